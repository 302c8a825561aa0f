/** The aggregates that keep numbers. */

import { Decimal } from '../../../serde/values.ts'
import { EvaluationError } from '../errors.ts'
import { addDecimals, fitDecimal, subtractDecimals } from '../types/decimals.ts'
import { checkedBigint, checkedDouble, checkedInteger } from '../types/ranges.ts'
import type { SqlType, SqlValue } from '../types/sql-types.ts'
import { type Accumulator, type AggregateFunction, aggregate } from './definition.ts'
import { extreme } from './math.ts'

/** For a state that is a sum of one term per row. A null term is skipped. */
function summing<State>(
  zero: State,
  [plus, minus]: readonly [(a: State, b: State) => State, (a: State, b: State) => State],
  termOf: (...values: never[]) => State | null,
  result: (state: State) => SqlValue,
): Accumulator<State> {
  const applying =
    (combine: typeof plus) =>
    (state: State, ...values: never[]): State => {
      const term = termOf(...values)
      return term === null ? state : combine(state, term)
    }
  return { initial: () => zero, add: applying(plus), remove: applying(minus), merge: plus, result }
}

/** A sum of INTs is a number while that is exact, because numbers are stored faster. */
type Whole = number | bigint

function addWhole(a: Whole, b: Whole): Whole {
  if (typeof a === 'number' && typeof b === 'number' && Number.isSafeInteger(a + b)) return a + b
  return BigInt(a) + BigInt(b)
}

const addDoubles = (a: number, b: number): number => checkedDouble(a + b, a, b)

function subtractDoubles(a: number, b: number): number {
  if (!Number.isFinite(b)) throw new EvaluationError(`${b} cannot be taken out of a sum again`)
  return checkedDouble(a - b, a, b)
}

/** The state of an exact type has no bound, so that a sum which comes back into range is right again. */
function sumOf(type: SqlType): Accumulator<unknown> {
  const itself = <T>(value: T): T => value
  if (type.kind === 'DOUBLE') return summing(0, [addDoubles, subtractDoubles], itself, itself)
  if (type.kind === 'DECIMAL')
    return summing(new Decimal(0n, type.scale), [addDecimals, subtractDecimals], itself, (sum) =>
      fitDecimal(sum, type),
    )
  const result = (sum: Whole): SqlValue =>
    type.kind === 'INTEGER' ? checkedInteger(Number(sum)) : checkedBigint(BigInt(sum))
  return summing<Whole>(0, [addWhole, (a, b) => addWhole(a, -b)], itself, result)
}

function sumOfLists(type: SqlType): Accumulator<unknown> {
  const sum = sumOf(type)
  const folding = (step: 'add' | 'remove') => (state: unknown, items: SqlValue[] | null) =>
    (items ?? []).reduce((total, item) => sum[step]?.(total, item as never) ?? null, state)
  return { ...sum, add: folding('add'), remove: folding('remove') }
}

function vectorSum(
  size: number,
  termOf: (...values: never[]) => number[] | null,
  result: (sums: number[]) => SqlValue,
): Accumulator<number[]> {
  const combining = (combine: typeof addDoubles) => (a: number[], b: number[]) =>
    a.map((value, index) => combine(value, b[index] as number))
  return summing(
    Array<number>(size).fill(0),
    [combining(addDoubles), combining(subtractDoubles)],
    termOf,
    result,
  )
}

/** The states that release 0.1.0 stored have no sum. */
type Moments = readonly [count: number, mean: number, squaredDeviations: number, sum?: number]

/** The formula of Youngs and Cramer, as in ksqlDB. It does not lose the digits that a sum of squares would. A negative count removes. */
function combineMoments(a: Moments, b: Moments): Moments {
  const [countA, meanA, squaresA, sumA = countA * meanA] = a
  const [countB, meanB, squaresB, sumB = countB * meanB] = b
  const count = countA + countB
  if (count === 0) return [0, 0, 0]

  const sum = sumA + sumB
  const delta = sumB * count - sum * countB
  const added = countA * countB === 0 ? 0 : (delta * delta) / (count * countA * countB)
  return [count, sum / count, checkedDouble(squaresA + squaresB + added, sumA, sumB), sum]
}

function standardDeviation(): Accumulator<Moments> {
  return summing<Moments>(
    [0, 0, 0],
    [combineMoments, (state, [, value]) => combineMoments(state, [-1, value, 0])],
    (value: number | null) => (value === null ? null : [1, value, 0]),
    ([count, , squares]) => (count < 2 ? null : Math.sqrt(Math.max(0, squares) / (count - 1))),
  )
}

function correlation([count = 0, x = 0, y = 0, xx = 0, yy = 0, xy = 0]: number[]): number {
  return count < 2
    ? Number.NaN
    : (count * xy - x * y) / Math.sqrt((count * xx - x * x) * (count * yy - y * y))
}

function extremeOf(sign: 1 | -1): Accumulator<SqlValue> {
  const pick = (a: SqlValue, b: SqlValue): SqlValue => extreme([a, b], sign)
  return { initial: () => null, add: pick, merge: pick, result: (value) => value }
}

export const NUMERIC_AGGREGATES: readonly AggregateFunction[] = [
  aggregate('AVG', 'The mean of the values that are not null.', {
    signature: '(x DOUBLE) DOUBLE',
    create: () =>
      vectorSum(
        2,
        (x: number | null) => (x === null ? null : [1, x]),
        ([count = 0, sum = 0]) => (count === 0 ? null : sum / count),
      ),
  }),
  aggregate('CORRELATION', "Pearson's correlation of the pairs without a null.", {
    signature: '(x DOUBLE, y DOUBLE) DOUBLE',
    create: () =>
      vectorSum(
        6,
        (x: number | null, y: number | null) =>
          x === null || y === null ? null : [1, x, y, x * x, y * y, x * y],
        correlation,
      ),
  }),
  aggregate('COUNT', 'The number of values that are not null. COUNT(*) counts rows.', {
    signature: '(value T?) BIGINT',
    create: () =>
      summing<number>(
        0,
        [(a, b) => a + b, (a, b) => a - b],
        (value?: SqlValue) => (value === null ? null : 1),
        BigInt,
      ),
  }),
  aggregate('MAX', 'The greatest value.', { signature: '(value C) C', create: () => extremeOf(1) }),
  aggregate('MIN', 'The least value.', { signature: '(value C) C', create: () => extremeOf(-1) }),
  ...['STDDEV_SAMP', 'STDDEV_SAMPLE'].map((name) =>
    aggregate(name, 'The sample standard deviation, or null for fewer than two values.', {
      signature: '(x DOUBLE) DOUBLE',
      create: standardDeviation,
    }),
  ),
  aggregate(
    'SUM',
    'The sum, which is 0 without a value.',
    { signature: '(x INT) BIGINT', create: ({ result }) => sumOf(result) },
    { signature: '(x N) N', create: ({ result }) => sumOf(result) },
  ),
  aggregate(
    'SUM_LIST',
    'The sum of the items of all arrays.',
    { signature: '(items ARRAY<INT>) BIGINT', create: ({ result }) => sumOfLists(result) },
    { signature: '(items ARRAY<N>) N', create: ({ result }) => sumOfLists(result) },
  ),
]
