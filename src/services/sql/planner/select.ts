/** Plans a SELECT that runs continuously. */
import { requireSource } from '../catalog/catalog.ts'
import { checkDistinctNames } from '../catalog/checks.ts'
import { isSystemColumn, PSEUDO_COLUMNS, type Source, WINDOW_COLUMNS } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { JOINS_MAX } from '../limits.ts'
import type { Expression, Query, Relation as RelationClause } from '../syntax/ast.ts'
import { column, columnsIn, printExpression, sameExpression } from '../syntax/expressions.ts'
import { type Field, quoteName, type SqlType } from '../types/sql-types.ts'
import { type Named, Names, type Selected } from './analysis.ts'
import { callsOf, planAggregate, planTableFunctions, type Rewritten } from './grouping.ts'
import { planJoin } from './joins.ts'
import { type Step, type StepOf, stepsOf } from './plan.ts'
import {
  filter,
  namedSource,
  type PlannerInput,
  Planning,
  project,
  type Relation,
  readSource,
  rekey,
} from './relation.ts'

export interface Selection {
  /** Its columns are the values of the result. */
  readonly step: StepOf<'project'>
  /** The key columns, if the result goes to a topic. */
  readonly keys: readonly Field[]
  /** For a push query, the part of the key that each column copies, or -1. The window's bounds follow the key's columns. */
  readonly keyPositions: readonly number[]
  readonly sources: readonly [Source, ...Source[]]
}

export function sourceNamesOf({ from, joins }: Query): string[] {
  return [from, ...joins.map(({ right }) => right)].flatMap((relation) =>
    typeof relation.from === 'string' ? [relation.from] : sourceNamesOf(relation.from),
  )
}

export function selectedExpressions({ select }: Query): Expression[] {
  return select.flatMap((item) => ('expression' in item ? [item.expression] : []))
}

function checkClauses(query: Query): void {
  const isGrouped = query.groupBy.length > 0
  if (query.orderBy.length > 0)
    throw new SqlError('ORDER BY applies only to pull queries, because other results have no end')
  if (!isGrouped && (query.window !== null || query.having !== null))
    throw new SqlError(`${query.window === null ? 'HAVING' : 'WINDOW'} needs a GROUP BY`)
  if (isGrouped && query.partitionBy.length > 0)
    throw new SqlError('GROUP BY sets the key, so a query cannot also have PARTITION BY')
  if (query.emit === 'FINAL' && query.window === null)
    throw new SqlError('EMIT FINAL applies only to windowed aggregates')
}

/** Whether the query may use the column. A stream reads only those, which keeps the state of its joins small. */
function usageOf(query: Query, { listed }: Named): (name: string) => boolean {
  const expressions = [
    ...selectedExpressions(query),
    ...query.joins.map(({ on }) => on),
    query.where,
    query.having,
    ...query.groupBy,
    ...query.partitionBy,
  ]
  const names = new Set(
    expressions.flatMap((expression) =>
      expression === null ? [] : columnsIn(expression).map(({ name }) => name),
    ),
  )
  const hasStar = query.select.some(({ kind }) => kind === 'all')
  return (name) => names.has(name) || (hasStar && listed.includes(name))
}

function planSubquery(query: Query, alias: string, planning: Planning): [Named, Relation] {
  if (query.limit !== null) throw new SqlError('A subquery cannot have a LIMIT')
  const { relation, selected } = planClauses(query, true, planning)
  checkDistinctNames(selected)
  const step = project(relation.step, selected, alias, planning)
  const keys = relation.keys.map((equal) =>
    selected
      .filter(({ expression }) => equal.some((key) => sameExpression(key, expression)))
      .map(({ name }) => column(name, alias)),
  )
  return [
    { alias, columns: step.columns, listed: selected.map(({ name }) => name) },
    { ...relation, step, keys },
  ]
}

function planRelation(
  { from, alias }: RelationClause,
  query: Query,
  isTransient: boolean,
  planning: Planning,
): [Named, Relation] {
  if (typeof from !== 'string') return planSubquery(from, alias, planning)
  const source = requireSource(planning.input.catalog, from)
  if (planning.sources.length > JOINS_MAX) throw new SqlError(`A query has at most ${JOINS_MAX} joins`)
  if (!isTransient && source.kind === 'TABLE' && source.window !== null)
    throw new SqlError(`${source.name} is a windowed table, which only push and pull queries can read`)

  const isJoined = query.joins.length > 0
  const all = namedSource(source, alias, isTransient || isJoined)
  const isKey = (name: string): boolean =>
    source.columns.some((other) => other.name === name && other.role === 'key')

  // With a new key, `*` has the old one last. After a join, ksqlDB also lists the pseudo-columns.
  const pseudo = isJoined && !planning.input.keepsOldColumns ? PSEUDO_COLUMNS.map(({ name }) => name) : []
  const relisted = [...new Set([...all.listed, ...pseudo])].sort(
    (a, b) => Number(isKey(a)) - Number(isKey(b)),
  )
  const named = query.partitionBy.length > 0 ? { ...all, listed: relisted } : all

  const isUsed = usageOf(query, named)
  const columns = named.columns.filter(({ name }) => source.kind === 'TABLE' || isUsed(name) || isKey(name))
  return [named, readSource(source, alias, columns, planning)]
}

/** Joins the sources. If no column equals the key then, the key gets a name of its own. */
function planFrom(
  query: Query,
  isTransient: boolean,
  planning: Planning,
): { relation: Relation; names: Names; joinKey: Selected | null } {
  const planned = [query.from, ...query.joins.map(({ right }) => right)].map((clause) =>
    planRelation(clause, query, isTransient, planning),
  )
  const names = new Names(
    planned.map(([named]) => named),
    !planning.input.keepsOldColumns,
  )
  const [first, ...others] = planned.map(([, relation]) => relation)
  const joined = query.joins.reduce(
    (left, join, index) => planJoin([left, others[index] as Relation], join, names, planning),
    first as Relation,
  )

  const equal = joined.keys[0] ?? []
  const copy = equal.at(-1)
  if (copy?.kind !== 'column' || copy.source !== null) return { relation: joined, names, joinKey: null }
  const columns = equal.filter((key) => key.kind === 'column' && key.source !== null)
  if (columns.length > 0) return { relation: { ...joined, keys: [columns] }, names, joinKey: null }

  const reference = names.addSynthetic(names.generate('ROWKEY'))
  const step = {
    ...joined.step,
    columns: joined.step.columns.map((each) =>
      each.source === null && each.name === copy.name ? { ...each, name: reference.name } : each,
    ),
  }
  return {
    relation: { ...joined, step, keys: [[reference]] },
    names,
    joinKey: { name: reference.name, expression: reference },
  }
}

/** The keys of PARTITION BY that `*` adds to the columns of the sources. */
function unlistedKeys(keys: readonly Expression[], names: Names, { input }: Planning): Selected[] {
  return keys.flatMap((expression) => {
    if (expression.kind !== 'column') return { name: names.nameOf(expression), expression }
    if (!isSystemColumn(expression.name) || (names.isListed(expression) && !input.keepsOldColumns)) return []
    const keepsName = expression.name.startsWith('ROW') && !input.keepsOldColumns
    return { name: keepsName ? expression.name : names.generate(), expression }
  })
}

/** Everything but the final projection. */
function planClauses(query: Query, isTransient: boolean, planning: Planning): Rewritten {
  checkClauses(query)
  const from = planFrom(query, isTransient, planning)
  const { names } = from
  const resolve = (expression: Expression | null, clause: string): Expression | null =>
    expression && names.resolve(expression, clause)
  const groupBy = query.groupBy.map((key) => names.resolve(key, 'GROUP BY'))
  const having = resolve(query.having, 'HAVING')
  const partitionBy = query.partitionBy.map((key) => names.resolve(key, 'PARTITION BY'))

  let relation = filter(from.relation, resolve(query.where, 'WHERE'), planning)
  const isKeyless =
    partitionBy.length === 1 && partitionBy[0]?.kind === 'literal' && partitionBy[0].type === 'NULL'
  if (partitionBy.length > 0) {
    if (relation.step.isTable) throw new SqlError('PARTITION BY applies only to streams')
    relation = rekey(relation, isKeyless ? [] : partitionBy, 'PARTITION BY', planning)
  }

  const hasStar = query.select.some(({ kind }) => kind === 'all')
  const newKeys = hasStar && !isKeyless ? unlistedKeys(partitionBy, names, planning) : []
  // Only SELECT sees the bounds of the query's own window.
  if (query.window !== null) for (const { name } of WINDOW_COLUMNS) names.addSynthetic(name)
  const selected = names.select(
    query.select,
    [...(from.joinKey ? [from.joinKey] : []), ...newKeys],
    (expression) => typeBeforeGrouping(expression, relation.step, planning),
  )

  const flattened = planTableFunctions({ relation, selected }, planning)
  if (groupBy.length > 0) return planAggregate(flattened, { ...query, groupBy, having }, planning)
  const [ungrouped] = callsOf(
    'AGGREGATE',
    selected.map(({ expression }) => expression),
    planning,
  )
  if (ungrouped !== undefined)
    throw new SqlError(`${ungrouped.name} needs a GROUP BY. For one group, use GROUP BY 1.`)
  return flattened
}

/** `expression->*` must be expanded before the steps for its aggregates and table functions exist. */
function typeBeforeGrouping(expression: Expression, input: Step, planning: Planning): SqlType {
  const trial = new Planning(planning.input)
  let rewritten = planTableFunctions(
    { relation: { step: input, keys: [], partitioning: null }, selected: [{ name: '', expression }] },
    trial,
  )
  if (callsOf('AGGREGATE', [expression], trial).length > 0)
    rewritten = planAggregate(rewritten, { groupBy: [], having: null, window: null, emit: null }, trial)
  return trial.typeOf((rewritten.selected[0] as Selected).expression, rewritten.relation.step)
}

/** The selected column that becomes the key column. */
function keyItemOf(
  equal: readonly Expression[],
  selected: readonly Selected[],
  original: Expression | undefined,
): Selected {
  const matches =
    equal
      .map((key) => selected.filter(({ expression }) => sameExpression(expression, key)))
      .find((items) => items.length > 0) ?? []
  const [item, repeated] = matches
  if (item === undefined)
    throw new SqlError(
      `SELECT must include the key of the result: ${(original ? [original] : equal).map(printExpression).join(' or ') || 'the key of the subquery'}`,
    )
  if (repeated !== undefined)
    throw new SqlError(
      `SELECT has the key twice, as ${quoteName(item.name)} and ${quoteName(repeated.name)}. For a copy in the value, use AS_VALUE.`,
    )
  return item
}

function keyPositionOf(expression: Expression, { keys }: Relation): number {
  const bound = WINDOW_COLUMNS.findIndex(
    ({ name }) => expression.kind === 'column' && expression.name === name,
  )
  return bound >= 0
    ? keys.length + bound
    : keys.findIndex((equal) => equal.some((key) => sameExpression(key, expression)))
}

/** A push query may aggregate without GROUP BY, and then has one group. */
function withOneGroup(query: Query, planning: Planning): Query {
  const aggregates =
    query.groupBy.length === 0 && callsOf('AGGREGATE', selectedExpressions(query), planning).length > 0
  return aggregates ? { ...query, groupBy: [{ kind: 'literal', type: 'INTEGER', text: '1' }] } : query
}

export function planSelect(query: Query, isTransient: boolean, input: PlannerInput): Selection {
  if (!isTransient && query.limit !== null) throw new SqlError('A persistent query cannot have a LIMIT')
  const planning = new Planning(input)
  try {
    return planSelection(isTransient ? withOneGroup(query, planning) : query, isTransient, planning)
  } catch (error) {
    if (!(error instanceof SqlError)) throw error
    throw new SqlError(
      error.message.replace(/`([^`]+)`/g, (quoted, name) => planning.labels.get(name) ?? quoted),
    )
  }
}

/** Whether the query has PARTITION BY NULL. */
export function dropsKey({ step, keys }: Selection): boolean {
  return keys.length === 0 && stepsOf(step).some(({ kind }) => kind === 'rekey')
}

function planSelection(query: Query, isTransient: boolean, planning: Planning): Selection {
  const { relation, selected } = planClauses(query, isTransient, planning)
  const sources = planning.sources as [Source, ...Source[]]
  checkDistinctNames(selected)
  if (isTransient)
    return {
      step: project(relation.step, selected, null, planning),
      keys: [],
      keyPositions: selected.map(({ expression }) => keyPositionOf(expression, relation)),
      sources,
    }

  const keyItems = relation.keys.map((equal, index) => keyItemOf(equal, selected, query.groupBy[index]))
  const values = selected.filter((item) => !keyItems.includes(item))
  if (values.length === 0)
    throw new SqlError(
      'SELECT has only the key. A record without a value would be a tombstone, so add a column, such as AS_VALUE(key).',
    )
  const keys = keyItems.map(({ name }, index) => ({ name, type: relation.step.keyTypes[index] as SqlType }))
  return { step: project(relation.step, values, null, planning), keys, keyPositions: [], sources }
}
