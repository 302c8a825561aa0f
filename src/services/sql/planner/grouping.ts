/** Plans the steps that replace calls in SELECT by columns: aggregates, and table functions. */

import { defaultGraceMs } from '../../../streams/windows.ts'
import { WINDOW_COLUMNS } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { asksForNulls } from '../execution/failures.ts'
import { compileAggregate, compileCall } from '../expressions/calls.ts'
import type { Column } from '../expressions/compiled.ts'
import { compile } from '../expressions/compiler.ts'
import type { AggregateFunction, ScalarFunction, SqlFunction } from '../functions/definition.ts'
import type { Call, Expression, Query, WindowClause } from '../syntax/ast.ts'
import { column, partsOf, printExpression, rewrite } from '../syntax/expressions.ts'
import { INTEGER, type SqlType } from '../types/sql-types.ts'
import type { Selected } from './analysis.ts'
import { outputOf, type Step, type StepOf, stepsOf } from './plan.ts'
import { filter, isKeyedBy, keyTypesOf, type Planning, type Relation } from './relation.ts'

export interface Rewritten {
  readonly relation: Relation
  readonly selected: readonly Selected[]
}

/** Each record updates this many hopping windows at most. */
const OVERLAP_MAX = 10_000

export function callsOf(
  kind: SqlFunction['kind'],
  expressions: readonly Expression[],
  { input }: Planning,
): Call[] {
  const calls = expressions
    .flatMap((expression) => [...partsOf(expression)])
    .filter((part): part is Call => part.kind === 'call' && input.functions.require(part.name).kind === kind)
  return [...new Map(calls.map((call) => [printExpression(call), call])).values()]
}

/** Replaces each of `computed` by the column at its position. */
function replacing(
  computed: readonly Expression[],
  columns: readonly Column[],
  { labels }: Planning,
): (part: Expression) => Expression | undefined {
  for (const [index, expression] of computed.entries())
    labels.set((columns[index] as Column).name, printExpression(expression))
  const byText = new Map(
    computed.map((expression, index) => [
      printExpression(expression),
      column((columns[index] as Column).name),
    ]),
  )
  return (part) => byText.get(printExpression(part))
}

export function planTableFunctions({ relation, selected }: Rewritten, planning: Planning): Rewritten {
  const { step: input } = relation
  const calls = callsOf(
    'TABLE',
    selected.map(({ expression }) => expression),
    planning,
  )
  if (calls.length === 0) return { relation, selected }
  if (input.isTable)
    throw new SqlError(`${calls[0]?.name} returns several rows, so it cannot be used on a table`)

  const added = calls.map((call) => {
    const { type } = compileCall(
      call,
      planning.input.functions.require(call.name) as ScalarFunction,
      planning.scopeOf(input),
      compile,
    )
    return { source: null, name: planning.stepName('item'), type }
  })
  return {
    relation: {
      ...relation,
      step: { ...outputOf(input), kind: 'flatten', input, calls, columns: [...input.columns, ...added] },
    },
    selected: selected.map(({ name, expression }) => ({
      name,
      expression: rewrite(expression, replacing(calls, added, planning)),
    })),
  }
}

/** The default grace period is too long to wait for a final result, and any shorter one would drop records that the user expects. */
function windowsOf(
  window: WindowClause,
  emitsFinal: boolean,
  inheritedGraceMs: number | undefined,
): StepOf<'aggregate'>['windows'] {
  const { kind, sizeMs, advanceMs, retentionMs } = window
  const chosenMs = window.graceMs ?? inheritedGraceMs
  if (emitsFinal && chosenMs === undefined)
    throw new SqlError(
      `EMIT FINAL needs a grace period, because a final result lacks the records that arrive after it. Add how long to wait for them, as in WINDOW ${kind} (…, GRACE PERIOD 1 MINUTE).`,
    )
  const graceMs = chosenMs ?? defaultGraceMs(sizeMs, retentionMs ?? undefined)
  if (sizeMs < 1 || advanceMs > sizeMs || advanceMs * OVERLAP_MAX < sizeMs)
    throw new SqlError(
      `A ${kind} window needs a positive size, and must advance by at most that and at least 1/${OVERLAP_MAX} of it`,
    )
  if (retentionMs !== null && retentionMs < sizeMs + graceMs)
    throw new SqlError("RETENTION must be at least the window's size plus its GRACE PERIOD")
  return { ...window, graceMs }
}

function isSumOfInts({ name }: Call, argument: SqlType | undefined): boolean {
  const term = argument?.kind === 'ARRAY' ? argument.item : argument
  return (name === 'SUM' || name === 'SUM_LIST') && term?.kind === 'INTEGER'
}

/**
 * Any later query may join the table, and then needs the row of each time. Records can only be out of that order if tasks have written
 * them. The functions that go by offset keep the order of the offsets.
 */
function needsTimeOrder(input: Step, calls: readonly Call[], keepsKey: boolean, planning: Planning): boolean {
  const mixes = (step: Step): boolean =>
    step.kind === 'repartition' ||
    (step.kind === 'source' && planning.input.catalog.written.has(step.source.topic))
  return (!keepsKey || stepsOf(input).some(mixes)) && !calls.some(({ name }) => name.endsWith('_BY_OFFSET'))
}

export function planAggregate(
  { relation, selected }: Rewritten,
  clauses: Pick<Query, 'groupBy' | 'having' | 'window' | 'emit'>,
  planning: Planning,
): Rewritten {
  const { step: input } = relation
  const { groupBy, having, window } = clauses
  const { functions, config } = planning.input
  const calls = callsOf(
    'AGGREGATE',
    [...selected.map(({ expression }) => expression), ...(having ? [having] : [])],
    planning,
  )
  if (calls.length === 0) throw new SqlError('GROUP BY needs an aggregate function in SELECT or HAVING')
  if (window !== null && input.isTable) throw new SqlError('A table cannot be aggregated in windows')

  const keyTypes = keyTypesOf(groupBy, 'GROUP BY', input, planning)
  const name = planning.stepName('aggregate')
  // A query that is replaced keeps its types and groups, and one that asks for ksqlDB's results gets ksqlDB's.
  const replaced = planning.replacedStep('aggregate', name)
  const widensSums = replaced === undefined ? !asksForNulls(config) : replaced.hasWideSums === true
  const hasNullGroups = replaced === undefined ? !asksForNulls(config) : replaced.hasNullGroups
  let hasWideSums = false
  const results = calls.map((call) => {
    const { type, inputs, accumulator } = compileAggregate(
      call,
      functions.require(call.name) as AggregateFunction,
      config,
      planning.scopeOf(input),
      compile,
    )
    if (input.isTable && accumulator.remove === undefined)
      throw new SqlError(`${call.name} cannot aggregate a table, because it cannot take back an old value`)
    if (!isSumOfInts(call, inputs[0]?.type)) return type
    hasWideSums = widensSums
    return hasWideSums ? type : INTEGER
  })

  const computed = [...keyTypes, ...results].map((type, index) => ({
    source: null,
    name: `${name}-${index}`,
    type,
  }))
  const replace = replacing([...groupBy, ...calls], computed, planning)
  const grouped = (expression: Expression): Expression =>
    rewrite(expression, (part) => {
      const replaced = replace(part)
      if (replaced !== undefined || part.kind !== 'column') return replaced
      if (window !== null && WINDOW_COLUMNS.some((bound) => bound.name === part.name))
        return column(part.name)
      throw new SqlError(`${printExpression(part)} must be in GROUP BY, or inside an aggregate function`)
    })

  // After a left, right or full join, a column may be NULL where the key is not, and a row may have no key.
  const isPadded =
    hasNullGroups && stepsOf(input).some((step) => step.kind === 'join' && step.type !== 'INNER')
  const keepsKey =
    !isPadded &&
    !input.isTable &&
    input.window === null &&
    relation.partitioning !== null &&
    isKeyedBy(relation, groupBy)
  const emitsFinal = clauses.emit === 'FINAL'
  const output = {
    keyTypes,
    isTable: true,
    columns: [
      ...computed,
      ...(window === null ? [] : WINDOW_COLUMNS.map((bound) => ({ ...bound, source: null }))),
    ],
    window: window && { kind: window.kind, sizeMs: window.kind === 'SESSION' ? null : window.sizeMs },
  }

  const inTimeOrder =
    replaced === undefined
      ? window === null && needsTimeOrder(input, calls, keepsKey, planning)
      : replaced.inTimeOrder
  const graceMs = replaced?.windows?.graceMs ?? (emitsFinal && planning.mayOmitGrace ? 0 : undefined)
  const aggregated: Relation = {
    step: {
      ...output,
      kind: 'aggregate',
      name,
      input,
      groupBy,
      keepsKey,
      calls,
      emitsFinal,
      ...(hasWideSums ? { hasWideSums } : {}),
      ...(hasNullGroups && { hasNullGroups }),
      windows: window && windowsOf(window, emitsFinal, graceMs),
      ...(inTimeOrder && { inTimeOrder }),
    },
    keys: groupBy.map((key) => [grouped(key)]),
    partitioning: keepsKey ? relation.partitioning : { format: null, partitions: Number.NaN },
  }
  return {
    relation: filter(aggregated, having && grouped(having), planning),
    selected: selected.map((item) => ({ ...item, expression: grouped(item.expression) })),
  }
}
