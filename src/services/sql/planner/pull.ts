/** Plans a pull query: which keys and windows to read, and what to do with the rows. */

import { type PersistentQuery, queriesWriting, requireSource } from '../catalog/catalog.ts'
import { checkDistinctNames } from '../catalog/checks.ts'
import { propertyOf } from '../catalog/config.ts'
import { columnsOf, type Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { Column } from '../expressions/compiled.ts'
import type { Expression, Ordering, Query } from '../syntax/ast.ts'
import { column, columnsIn, printExpression, sameExpression } from '../syntax/expressions.ts'
import { isNested, type Row, type SqlType } from '../types/sql-types.ts'
import { type Named, Names, type Selected } from './analysis.ts'
import { callsOf } from './grouping.ts'
import { type Bounds, Implications, keysToLookUp, UNBOUNDED } from './implications.ts'
import type { Step } from './plan.ts'
import { filter, namedSource, type PlannerInput, Planning, project, readSource } from './relation.ts'
import { selectedExpressions } from './select.ts'

export interface PullPlan {
  readonly source: Source
  /** The query whose store has the table. Null for a stream, which is read from its topic. */
  readonly holder: PersistentQuery | null
  /** Filters and projections on the source. After the selected columns come those of ORDER BY. */
  readonly step: Step
  readonly columns: readonly (Column & { readonly isKey: boolean })[]
  /** The keys to look up, or null for a scan of `keyBounds`. */
  readonly keys: readonly Row[] | null
  readonly keyBounds: Bounds
  readonly windowStart: Bounds
  readonly descending: readonly boolean[]
  readonly limit: number | null
}

interface PlannedRows {
  readonly step: Step
  readonly selected: readonly Selected[]
  /** The source, and the condition on it. Only that condition selects keys. */
  readonly innermost: { readonly step: Step; readonly where: Expression | null }
}

export const SORTED_ROWS_MAX = 100_000

function checkClauses(query: Query, { config }: PlannerInput): void {
  const clauses = {
    JOIN: query.joins[0],
    WINDOW: query.window,
    'GROUP BY': query.groupBy[0],
    'PARTITION BY': query.partitionBy[0],
    HAVING: query.having,
  }
  const [clause] = Object.entries(clauses).find(([, present]) => present) ?? []
  if (clause !== undefined)
    throw new SqlError(`A pull query cannot have ${clause}. For a push query, add EMIT CHANGES.`)
  if (query.orderBy.length > 0 && (query.limit ?? Number.POSITIVE_INFINITY) > SORTED_ROWS_MAX)
    throw new SqlError(`ORDER BY needs a LIMIT of at most ${SORTED_ROWS_MAX}`)
  if (query.limit !== null && !propertyOf(config, 'ksql.query.pull.limit.clause.enabled'))
    throw new SqlError('LIMIT is disabled in pull queries by ksql.query.pull.limit.clause.enabled')
}

function checkNoAggregate(query: Query, planning: Planning): void {
  const [call] = callsOf('AGGREGATE', selectedExpressions(query), planning)
  if (call !== undefined)
    throw new SqlError(
      `A pull query cannot have ${printExpression(call)}. Add EMIT CHANGES for a running total, after SET 'auto.offset.reset'='earliest' to include the records so far.`,
    )
}

function planFrom(
  { from, alias }: Query['from'],
  planning: Planning,
): { named: Named; input: Step; innermost?: PlannedRows['innermost'] } {
  if (typeof from === 'string') {
    const source = requireSource(planning.input.catalog, from)
    const named = namedSource(source, alias, true)
    return { named, input: readSource(source, alias, named.columns, planning).step }
  }
  if (from.limit !== null || from.emit !== null)
    throw new SqlError('The subquery of a pull query cannot have LIMIT or EMIT')
  const { step, selected, innermost } = planRows(from, alias, planning)
  return {
    named: { alias, columns: step.columns, listed: selected.map(({ name }) => name) },
    input: step,
    innermost,
  }
}

function planRows(query: Query, alias: string | null, planning: Planning): PlannedRows {
  checkClauses(query, planning.input)
  checkNoAggregate(query, planning)
  const { named, input, innermost } = planFrom(query.from, planning)
  const names = new Names([named])
  const where = query.where && names.resolve(query.where, 'WHERE')
  const selected = names.select(query.select, [], (expression) => planning.typeOf(expression, input))
  checkDistinctNames(selected)

  const sortKeyOf = ({ expression }: Ordering): Selected => {
    const isPosition = expression.kind === 'literal' && expression.type === 'INTEGER'
    const item = isPosition
      ? selected[Number(expression.text) - 1]
      : selected.find(({ name }) => sameExpression(expression, column(name)))
    if (isPosition && item === undefined)
      throw new SqlError(`ORDER BY ${expression.text}: SELECT has ${selected.length} columns`)
    const key = item ?? { name: '', expression: names.resolve(expression, 'ORDER BY') }
    if (isNested(planning.typeOf(key.expression, input)))
      throw new SqlError(`${printExpression(expression)} has no order`)
    return key
  }

  const all = [...selected, ...query.orderBy.map(sortKeyOf)]
  const position = [...all.map(({ expression }) => expression), ...(where ? [where] : [])]
    .flatMap(columnsIn)
    .find((part) => /^ROW(PARTITION|OFFSET)$/.test(part.name) && !names.isListed(part))
  if (position !== undefined) throw new SqlError(`A pull query cannot use ${position.name}`)

  const { step } = filter({ step: input, keys: [], partitioning: null }, where, planning)
  return {
    step: project(step, all, alias, planning),
    selected,
    innermost: innermost ?? { step: input, where },
  }
}

/** Stores keep these in the order of SQL. Strings are in the order of UTF-8, which agrees with it for bounds in ASCII. */
function isOrdered({ kind }: SqlType, { from, to }: Bounds): boolean {
  return kind === 'STRING'
    ? [from, to].every((bound) => !/\P{ASCII}/u.test(String(bound)))
    : ['INTEGER', 'BIGINT', 'DOUBLE', 'DATE', 'TIME', 'TIMESTAMP'].includes(kind)
}

function holderOf(source: Source, { catalog }: PlannerInput): PersistentQuery | null {
  if (source.kind === 'STREAM') return null
  const [holder] = queriesWriting(catalog, source.name)
  if (holder !== undefined) return holder
  throw new SqlError(
    `No query holds the rows of table ${source.name}. Create it with CREATE SOURCE TABLE or AS SELECT, or add EMIT CHANGES for a push query.`,
  )
}

export function planPull(query: Query, input: PlannerInput): PullPlan {
  const planning = new Planning(input)
  const { step, selected, innermost } = planRows(query, null, planning)
  const source = planning.sources[0] as Source
  const alias = innermost.step.columns[0]?.source ?? null
  const about = (name: string): Implications =>
    new Implications(column(name, alias), planning.scopeOf(innermost.step))

  const keyColumns = source.kind === 'TABLE' ? columnsOf(source, 'key') : []
  const keys =
    source.kind === 'TABLE'
      ? keysToLookUp(
          innermost.where,
          keyColumns.map(({ name }) => about(name)),
        )
      : null

  const [single] = keyColumns.length === 1 && source.window === null ? keyColumns : []
  const bounds =
    single === undefined || isNested(single.type) ? UNBOUNDED : about(single.name).bounds(innermost.where)
  const keyBounds = single !== undefined && isOrdered(single.type, bounds) ? bounds : UNBOUNDED

  const isRange =
    (keyBounds.from ?? keyBounds.to) !== null &&
    propertyOf(input.config, 'ksql.query.pull.range.scan.enabled')
  if (
    source.kind === 'TABLE' &&
    keys === null &&
    !isRange &&
    !propertyOf(input.config, 'ksql.query.pull.table.scan.enabled')
  )
    throw new SqlError(
      'The query needs a table scan, which ksql.query.pull.table.scan.enabled forbids. Give every key column with = or IN.',
    )

  const isKey = ({ expression }: Selected): boolean =>
    source.kind === 'TABLE' &&
    expression.kind === 'column' &&
    expression.source === alias &&
    (keyColumns.some(({ name }) => name === expression.name) || /^WINDOW(START|END)$/.test(expression.name))
  return {
    source,
    holder: holderOf(source, input),
    step,
    columns: selected.map((item, index) => ({ ...(step.columns[index] as Column), isKey: isKey(item) })),
    keys,
    keyBounds,
    windowStart: source.window === null ? UNBOUNDED : about('WINDOWSTART').bounds(innermost.where),
    descending: query.orderBy.map(({ isDescending }) => isDescending),
    limit: query.limit,
  }
}
