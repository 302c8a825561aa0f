/** A step with what the planner knows about its key, and the steps that need no further decision. */
import type { Catalog } from '../catalog/catalog.ts'
import { checkKeyTypes } from '../catalog/checks.ts'
import type { Config } from '../catalog/config.ts'
import { columnsOf, PSEUDO_COLUMNS, type Source, storedColumnsOf, WINDOW_COLUMNS } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { asksForNulls } from '../execution/failures.ts'
import { RowBudget } from '../expressions/budget.ts'
import type { Column, Scope } from '../expressions/compiled.ts'
import { compile, compileCondition } from '../expressions/compiler.ts'
import type { Format } from '../formats/format.ts'
import type { FunctionLibrary } from '../functions/library.ts'
import type { Expression } from '../syntax/ast.ts'
import { column, printExpression, sameExpression } from '../syntax/expressions.ts'
import type { SqlType } from '../types/sql-types.ts'
import type { Named, Selected } from './analysis.ts'
import { outputOf, type Step, type StepOf } from './plan.ts'

export interface Relation {
  readonly step: Step
  /** For each key column, the expressions that are known to equal it, the preferred one first. */
  readonly keys: readonly (readonly Expression[])[]
  /** How the records were spread over partitions. Null if the key has changed since. The count is NaN until the query starts. */
  readonly partitioning: {
    readonly format: Format | null
    readonly partitions: number
    /** Another client has chosen the partitions, by any hash of any spelling of the key. */
    readonly isForeign?: boolean
  } | null
}

export interface PlannerInput {
  readonly catalog: Catalog
  readonly functions: FunctionLibrary
  readonly config: Config
  /** By topic, for those of the query's sources. */
  readonly partitionCounts: ReadonlyMap<string, number>
  /** Names and lists the columns as release 0.1.0 did, to replace a query that it has created. */
  readonly keepsOldColumns?: boolean
  /** Joins as releases up to 0.4.0 did, which assume that all clients partition alike, to replace a query that one has created. */
  readonly keepsOldJoins?: boolean
  /** The steps of the query that OR REPLACE continues. What the statement leaves to a default stays as it is there. */
  readonly replaced?: readonly Step[] | undefined
}

export class Planning {
  readonly input: PlannerInput
  readonly sources: Source[] = []
  /** By the name of a column that the planner has added, the SQL that it stands for. */
  readonly labels = new Map<string, string>()
  readonly #counts = new Map<string, number>()

  constructor(input: PlannerInput) {
    this.input = input
  }

  /** Numbers only the steps of one kind, so that a new filter or projection renames no store. */
  stepName(kind: string): string {
    const count = (this.#counts.get(kind) ?? 0) + 1
    this.#counts.set(kind, count)
    return `${kind}-${count}`
  }

  /** Whether the query has asked for ksqlDB's results, which do not wait for a late record before they count as final. */
  get mayOmitGrace(): boolean {
    return asksForNulls(this.input.config)
  }

  replacedStep<Kind extends 'aggregate' | 'join'>(kind: Kind, name: string): StepOf<Kind> | undefined {
    return this.input.replaced?.find(
      (step): step is StepOf<Kind> => step.kind === kind && 'name' in step && step.name === name,
    )
  }

  scopeOf({ columns }: Step): Scope {
    return { columns, functions: this.input.functions, budget: new RowBudget() }
  }

  typeOf(expression: Expression, step: Step): SqlType {
    return compile(expression, this.scopeOf(step)).type
  }
}

/** With `listsWindow`, `*` includes the window's bounds. */
export function namedSource(source: Source, alias: string, listsWindow: boolean): Named {
  const keys = columnsOf(source, 'key')
  const others = source.columns.filter(({ role }) => role !== 'key')
  const bounds = source.window === null ? [] : WINDOW_COLUMNS
  const pseudo = PSEUDO_COLUMNS.filter(({ name }) => !keys.some((key) => key.name === name))
  const columns = [...pseudo, ...bounds, ...storedColumnsOf(source)].map(({ name, type }) => ({
    source: alias,
    name,
    type,
  }))
  return {
    alias,
    columns,
    listed: [...keys, ...(listsWindow ? bounds : []), ...others].map(({ name }) => name),
  }
}

/** `columns` are those that it reads. */
export function readSource(
  source: Source,
  alias: string,
  columns: readonly Column[],
  planning: Planning,
): Relation {
  const sharing = planning.sources.find(({ topic }) => topic === source.topic)
  if (sharing !== undefined)
    throw new SqlError(
      `${sharing.name} and ${source.name} read the same topic, and a query can read it only once. Copy one with AS SELECT.`,
    )
  planning.sources.push(source)
  const keys = columnsOf(source, 'key')
  const output = {
    columns,
    keyTypes: keys.map(({ type }) => type),
    window: source.window,
    isTable: source.kind === 'TABLE',
  }
  const partitions = planning.input.partitionCounts.get(source.topic) ?? 1
  return {
    step: { kind: 'source', name: planning.stepName('source'), source, ...output },
    keys: keys.map(({ name }) => [column(name, alias)]),
    partitioning: {
      format: source.keyFormat,
      partitions,
      isForeign: partitions > 1 && !source.isDerived && !planning.input.keepsOldJoins,
    },
  }
}

export function filter(relation: Relation, predicate: Expression | null, planning: Planning): Relation {
  if (predicate === null) return relation
  const { step: input } = relation
  compileCondition(predicate, planning.scopeOf(input))
  return { ...relation, step: { ...outputOf(input), kind: 'filter', input, predicate } }
}

export function project(
  input: Step,
  selected: readonly Selected[],
  alias: string | null,
  planning: Planning,
): StepOf<'project'> {
  const columns = selected.map(({ name, expression }) => ({
    source: alias,
    name,
    type: planning.typeOf(expression, input),
  }))
  return {
    ...outputOf(input),
    kind: 'project',
    input,
    columns,
    values: selected.map(({ expression }) => expression),
  }
}

export function isKeyedBy({ keys }: Relation, expressions: readonly Expression[]): boolean {
  return (
    keys.length === expressions.length &&
    expressions.every((expression, index) => keys[index]?.some((key) => sameExpression(key, expression)))
  )
}

export function keyTypesOf(
  expressions: readonly Expression[],
  clause: string,
  input: Step,
  planning: Planning,
): SqlType[] {
  const fields = expressions.map((expression) => ({
    name: printExpression(expression),
    type: planning.typeOf(expression, input),
  }))
  const repeated = fields.find(
    ({ name }, index) => fields.findIndex((other) => other.name === name) !== index,
  )
  if (repeated !== undefined) throw new SqlError(`${clause} has ${repeated.name} twice`)
  checkKeyTypes(fields)
  if (fields.some(({ type }) => type.kind === 'NULL'))
    throw new SqlError(`${clause} cannot have NULL among its keys`)
  return fields.map(({ type }) => type)
}

export function rekey(
  relation: Relation,
  keys: readonly Expression[],
  clause: string,
  planning: Planning,
): Relation {
  const { step: input } = relation
  if (keys.length > 0 && isKeyedBy(relation, keys)) return relation
  const oldKeys = relation.keys.map(([preferred = null]) => preferred)
  const output = { ...outputOf(input), keyTypes: keyTypesOf(keys, clause, input, planning), window: null }
  return {
    step: { ...output, kind: 'rekey', input, keys, oldKeys },
    keys: keys.map((key) => [key]),
    partitioning: null,
  }
}
