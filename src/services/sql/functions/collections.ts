/** Functions on arrays and maps, on nulls, and the table functions. */

import { excerpt } from '../../../common/errors.ts'
import { EvaluationError } from '../errors.ts'
import { BudgetError } from '../expressions/budget.ts'
import { GENERATED_LENGTH_MAX } from '../limits.ts'
import {
  arrayType,
  type Row,
  type SqlMap,
  type SqlValue,
  STRING,
  structType,
  type TypeOf,
} from '../types/sql-types.ts'
import { printValue } from '../types/text.ts'
import { compareValues, distinct, equalValues, identityOf } from '../types/values.ts'
import { overload, type ScalarFunction, scalar, simple, withNulls } from './definition.ts'
import { extreme } from './math.ts'

type List = SqlValue[]
type Evaluator = (row: Row) => SqlValue
type Lambda = (...values: List) => SqlValue

/** It returns 2^n rows. */
const CUBE_COLUMNS_MAX = 16

function seriesLength(start: bigint, end: bigint, step: bigint): number {
  if (step === 0n || (end - start) * step < 0n)
    throw new EvaluationError('The step must lead from the start to the end')
  const length = Number((end - start) / step) + 1
  if (length > GENERATED_LENGTH_MAX)
    throw new EvaluationError(`A series has at most ${GENERATED_LENGTH_MAX} items`)
  return length
}

function bigintSeries(start: bigint, end: bigint, step: bigint = end >= start ? 1n : -1n): bigint[] {
  return Array.from({ length: seriesLength(start, end, step) }, (_, index) => start + BigInt(index) * step)
}

function integerSeries(start: number, end: number, step = end >= start ? 1 : -1): number[] {
  const length = seriesLength(BigInt(start), BigInt(end), BigInt(step))
  return Array.from({ length }, (_, index) => start + index * step)
}

function select(items: List, others: List, areInOthers: boolean): List {
  const identities = new Set(others.map(identityOf))
  return distinct(items).filter((item) => identities.has(identityOf(item)) === areInOthers)
}

function sort(items: List, direction = 'ASC'): List {
  if (!/^(ASC|DESC)(ENDING)?$/i.test(direction))
    throw new EvaluationError(`The direction is ASC or DESC, not ${excerpt(direction)}`)
  const sign = /^A/i.test(direction) ? 1 : -1
  return items.toSorted((a, b) =>
    a === null || b === null ? Number(a === null) - Number(b === null) : sign * compareValues(a, b),
  )
}

function cube(columns: List): List {
  if (columns.length > CUBE_COLUMNS_MAX)
    throw new EvaluationError(`A cube has at most ${CUBE_COLUMNS_MAX} columns`)
  return columns.reduce<List[]>(
    (rows, value) =>
      rows.flatMap((row) => (value === null ? [null] : [null, value]).map((choice) => [...row, choice])),
    [[]],
  )
}

function transformMap(map: SqlMap, keyOf: Lambda, valueOf_: Lambda): SqlMap {
  const result: SqlMap = new Map([...map].map(([key, value]) => [keyOf(key, value), valueOf_(key, value)]))
  if (result.size < map.size) throw new EvaluationError('TRANSFORM gave two entries the same key')
  return result
}

const ARRAY_FUNCTIONS: readonly ScalarFunction[] = [
  scalar(
    'ARRAY_CONCAT',
    'The items of both arrays.',
    withNulls('(a ARRAY<T>, b ARRAY<T>) ARRAY<T>', (a: List | null, b: List | null) =>
      a && b ? [...a, ...b] : (a ?? b),
    ),
  ),
  scalar(
    'ARRAY_CONTAINS',
    'Whether the array has the item.',
    withNulls(
      '(items ARRAY<T>, item T) BOOLEAN',
      (items: List | null, item: SqlValue) => items?.some((other) => equalValues(other, item)) ?? false,
    ),
  ),
  simple('ARRAY_DISTINCT', '(items ARRAY<T>) ARRAY<T>', 'The first of each set of equal items.', distinct),
  simple(
    'ARRAY_EXCEPT',
    '(a ARRAY<T>, b ARRAY<T>) ARRAY<T>',
    'The distinct items of a that b lacks.',
    (a: List, b: List) => select(a, b, false),
  ),
  simple(
    'ARRAY_INTERSECT',
    '(a ARRAY<T>, b ARRAY<T>) ARRAY<T>',
    'The distinct items that both have.',
    (a: List, b: List) => select(a, b, true),
  ),
  scalar('ARRAY_JOIN', 'The items as text, separated by the delimiter or by commas.', {
    signature: '(items ARRAY<C>, delimiter STRING?) STRING',
    takesNulls: true,
    create:
      ({ types: [type], budget }) =>
      (items: List | null, delimiter: string | null = ',') => {
        if (items === null) return null
        budget.spend(items.length * (delimiter?.length ?? 0))
        return items.map((item) => printValue(item, (type as TypeOf<'ARRAY'>).item)).join(delimiter ?? '')
      },
  }),
  simple('ARRAY_LENGTH', '(items ARRAY<T>) INT', 'The number of items.', (items: List) => items.length),
  simple('ARRAY_MAX', '(items ARRAY<C>) C', 'The greatest item.', (items: List) => extreme(items, 1)),
  simple('ARRAY_MIN', '(items ARRAY<C>) C', 'The least item.', (items: List) => extreme(items, -1)),
  scalar(
    'ARRAY_REMOVE',
    'The array without the item.',
    withNulls(
      '(items ARRAY<T>, item T) ARRAY<T>',
      (items: List | null, item: SqlValue) => items?.filter((other) => !equalValues(other, item)) ?? null,
    ),
  ),
  simple(
    'ARRAY_SORT',
    '(items ARRAY<C>, direction STRING?) ARRAY<C>',
    'Sorts by ASC, the default, or DESC. Nulls are last.',
    sort,
    ({ direction }: { direction?: string }) => sort([], direction),
  ),
  simple(
    'ARRAY_UNION',
    '(a ARRAY<T>, b ARRAY<T>) ARRAY<T>',
    'The distinct items of both.',
    (a: List, b: List) => distinct([...a, ...b]),
  ),
  scalar(
    'GENERATE_SERIES',
    'The numbers from start to end, inclusive.',
    overload('(start INT, end INT, step INT?) ARRAY<INT>', integerSeries),
    overload('(start BIGINT, end BIGINT, step BIGINT?) ARRAY<BIGINT>', bigintSeries),
  ),
  scalar(
    'SLICE',
    'The items between two positions, inclusive. The first position is 1.',
    withNulls(
      '(items ARRAY<T>, from INT, to INT) ARRAY<T>',
      (items: List | null, from: number | null, to: number | null) => {
        const start = (from ?? 1) - 1
        const end = to ?? items?.length ?? 0
        return items === null || start < 0 || end > items.length || start > end
          ? null
          : items.slice(start, end)
      },
    ),
  ),
]

const MAP_FUNCTIONS: readonly ScalarFunction[] = [
  simple(
    'AS_MAP',
    '(keys ARRAY<STRING>, values ARRAY<T>) MAP<STRING, T>',
    'Pairs the keys with the values.',
    (keys: List, values: List) => new Map(keys.map((key, index) => [key, values[index] ?? null])),
  ),
  scalar(
    'ENTRIES',
    'The entries as structs with the fields K and V, optionally sorted by key.',
    overload(
      '(map MAP<STRING, T>, sorted BOOLEAN) ARRAY<A>',
      (map: SqlMap, sorts: boolean) =>
        (sorts ? sort([...map.keys()]) : [...map.keys()]).map((key) => ({ K: key, V: map.get(key) ?? null })),
      {
        resultOf: ([map]) =>
          arrayType(
            structType([
              { name: 'K', type: STRING },
              { name: 'V', type: (map as TypeOf<'MAP'>).value },
            ]),
          ),
      },
    ),
  ),
  simple('MAP_KEYS', '(map MAP<K, V>) ARRAY<K>', 'The keys.', (map: SqlMap) => [...map.keys()]),
  simple('MAP_VALUES', '(map MAP<K, V>) ARRAY<V>', 'The values.', (map: SqlMap) => [...map.values()]),
  scalar(
    'MAP_UNION',
    'The entries of both. Those of b win.',
    withNulls('(a MAP<K, V>, b MAP<K, V>) MAP<K, V>', (a: SqlMap | null, b: SqlMap | null) =>
      a && b ? new Map([...a, ...b]) : (a ?? b),
    ),
  ),
]

const LAMBDA_FUNCTIONS: readonly ScalarFunction[] = [
  scalar(
    'FILTER',
    'Keeps the items or entries for which the lambda is true.',
    overload('(items ARRAY<T>, keep (T) => BOOLEAN) ARRAY<T>', (items: List, keeps: Lambda) =>
      items.filter((item) => keeps(item)),
    ),
    overload(
      '(map MAP<K, V>, keep (K, V) => BOOLEAN) MAP<K, V>',
      (map: SqlMap, keeps: Lambda) => new Map([...map].filter((entry) => keeps(...entry))),
    ),
  ),
  scalar(
    'REDUCE',
    'Folds the items or entries into one value.',
    withNulls(
      '(items ARRAY<T>, initial S, step (S, T) => S) S',
      (items: List | null, initial: SqlValue, step: Lambda) =>
        initial === null ? null : (items ?? []).reduce((state, item) => step(state, item), initial),
    ),
    withNulls(
      '(map MAP<K, V>, initial S, step (S, K, V) => S) S',
      (map: SqlMap | null, initial: SqlValue, step: Lambda) =>
        initial === null
          ? null
          : [...(map ?? [])].reduce<SqlValue>((state, entry) => step(state, ...entry), initial),
    ),
  ),
  scalar(
    'TRANSFORM',
    'Replaces each item, or each key and value.',
    overload('(items ARRAY<T>, item (T) => U) ARRAY<U>', (items: List, map: Lambda) =>
      items.map((item) => map(item)),
    ),
    overload('(map MAP<K, V>, key (K, V) => T, value (K, V) => U) MAP<T, U>', transformMap),
  ),
]

const itself = (value: SqlValue): SqlValue => value

/** A later argument is not evaluated, and so cannot fail, unless it is needed. */
function firstPresent(operands: readonly Evaluator[], row: Row): SqlValue {
  for (const evaluate of operands) {
    const value = evaluate(row)
    if (value !== null) return value
  }
  return null
}

function nullOnFailure([evaluate]: readonly [Evaluator], row: Row): SqlValue {
  try {
    return evaluate(row)
  } catch (error) {
    if (error instanceof BudgetError) throw error
    return null
  }
}

export const COLLECTION_FUNCTIONS: readonly ScalarFunction[] = [
  ...ARRAY_FUNCTIONS,
  ...MAP_FUNCTIONS,
  ...LAMBDA_FUNCTIONS,
  simple('AS_VALUE', '(key T) T', 'Copies a key column into the value.', itself),
  scalar(
    'COALESCE',
    'The first value that is not null.',
    overload('(first T, others T...) T', firstPresent, { isLazy: true }),
  ),
  scalar(
    'IFNULL',
    'The value, or the alternative if it is null.',
    overload('(value T, alternative T) T', firstPresent, { isLazy: true }),
  ),
  {
    ...scalar(
      'TRY',
      'The value, or null if its evaluation fails.',
      overload('(value T) T', nullOnFailure, { isLazy: true }),
    ),
    catchesFailures: true,
  },
  scalar(
    'NULLIF',
    'Null if both are equal, and otherwise a.',
    withNulls('(a T, b T) T', (a: SqlValue, b: SqlValue) => (equalValues(a, b) ? null : a)),
  ),
  { ...simple('EXPLODE', '(items ARRAY<T>) T', 'One row per item.', itself), kind: 'TABLE' },
  {
    ...simple(
      'CUBE_EXPLODE',
      '(columns ARRAY<T>) ARRAY<T>',
      'One row for each way to replace some of the items by null.',
      cube,
    ),
    kind: 'TABLE',
  },
]
