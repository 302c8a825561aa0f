/** The aggregates that keep numbers. */

import { createHash } from 'node:crypto'
import { binarySearch } from '../../../common/collections/binary-search.ts'
import { Decimal } from '../../../serde/values.ts'
import { addDecimals, fitDecimal, subtractDecimals } from '../types/decimals.ts'
import type { SqlType, SqlValue } from '../types/sql-types.ts'
import { identityOf } from '../types/values.ts'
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

function sumOf(type: SqlType): Accumulator<SqlValue> {
  const of = <T extends SqlValue>(zero: T, plus: (a: T, b: T) => T, minus: typeof plus): Accumulator<T> =>
    summing(
      zero,
      [plus, minus],
      (value: T) => value,
      (sum) => sum,
    )
  if (type.kind === 'INTEGER')
    return of<number>(
      0,
      (a, b) => (a + b) | 0,
      (a, b) => (a - b) | 0,
    )
  if (type.kind === 'BIGINT')
    return of<bigint>(
      0n,
      (a, b) => BigInt.asIntN(64, a + b),
      (a, b) => BigInt.asIntN(64, a - b),
    )
  if (type.kind !== 'DECIMAL')
    return of<number>(
      0,
      (a, b) => a + b,
      (a, b) => a - b,
    )
  return {
    ...of(new Decimal(0n, type.scale), addDecimals, subtractDecimals),
    result: (sum: Decimal) => fitDecimal(sum, type),
  }
}

function sumOfLists(type: SqlType): Accumulator<SqlValue> {
  const sum = sumOf(type)
  const folding = (step: 'add' | 'remove') => (state: SqlValue, items: SqlValue[] | null) =>
    (items ?? []).reduce((total, item) => sum[step]?.(total, item as never) ?? null, state)
  return { ...sum, add: folding('add'), remove: folding('remove') }
}

function vectorSum(
  size: number,
  termOf: (...values: never[]) => number[] | null,
  result: (sums: number[]) => SqlValue,
): Accumulator<number[]> {
  const combining = (sign: number) => (a: number[], b: number[]) =>
    a.map((value, index) => value + sign * (b[index] as number))
  return summing(Array<number>(size).fill(0), [combining(1), combining(-1)], termOf, result)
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
  return [count, sum / count, squaresA + squaresB + added, sum]
}

function variance(finish: (variance: number) => number): Accumulator<Moments> {
  return summing<Moments>(
    [0, 0, 0],
    [combineMoments, (state, [, value]) => combineMoments(state, [-1, value, 0])],
    (value: number | null) => (value === null ? null : [1, value, 0]),
    ([count, , squares]) => (count < 2 ? 0 : finish(Math.max(0, squares) / (count - 1))),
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

const HASHES_MAX = 2_048
const HASH_BYTES = 6

function insertHash(hashes: Buffer, hash: number): Buffer {
  const count = hashes.length / HASH_BYTES
  const hashAt = (index: number): number => hashes.readUIntBE(index * HASH_BYTES, HASH_BYTES)
  const place = binarySearch(count, (index) => hashAt(index) >= hash)
  if (place < count && hashAt(place) === hash) return hashes

  const inserted = Buffer.allocUnsafe(HASH_BYTES)
  inserted.writeUIntBE(hash, 0, HASH_BYTES)
  return Buffer.concat([
    hashes.subarray(0, place * HASH_BYTES),
    inserted,
    hashes.subarray(place * HASH_BYTES),
  ]).subarray(0, HASHES_MAX * HASH_BYTES)
}

/** Keeps the smallest hashes, sorted. Once it is full, the largest of them shows how dense all hashes are. */
const distinctCount: Accumulator<Buffer> = {
  initial: () => Buffer.alloc(0),
  add: (hashes, value: SqlValue) =>
    value === null
      ? hashes
      : insertHash(hashes, createHash('sha1').update(identityOf(value)).digest().readUIntBE(0, HASH_BYTES)),
  merge: (a, b) =>
    Array.from({ length: b.length / HASH_BYTES }, (_, index) =>
      b.readUIntBE(index * HASH_BYTES, HASH_BYTES),
    ).reduce(insertHash, a),
  result(hashes) {
    const count = hashes.length / HASH_BYTES
    if (count < HASHES_MAX) return BigInt(count)
    return BigInt(
      Math.round(
        ((count - 1) * 2 ** (8 * HASH_BYTES)) / hashes.readUIntBE(hashes.length - HASH_BYTES, HASH_BYTES),
      ),
    )
  },
}

export const NUMERIC_AGGREGATES: readonly AggregateFunction[] = [
  aggregate('AVG', 'The mean of the values that are not null.', {
    signature: '(x DOUBLE) DOUBLE',
    create: () =>
      vectorSum(
        2,
        (x: number | null) => (x === null ? null : [1, x]),
        ([count = 0, sum = 0]) => (count === 0 ? 0 : sum / count),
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
  aggregate(
    'COUNT_DISTINCT',
    'The number of distinct values. Above 2,047 it is an estimate, with a standard error of 2.2 %.',
    { signature: '(value T) BIGINT', create: () => distinctCount },
  ),
  aggregate('MAX', 'The greatest value.', { signature: '(value C) C', create: () => extremeOf(1) }),
  aggregate('MIN', 'The least value.', { signature: '(value C) C', create: () => extremeOf(-1) }),
  aggregate('STDDEV_SAMP', 'Despite its name the sample variance, as in ksqlDB. Use STDDEV_SAMPLE.', {
    signature: '(x DOUBLE) DOUBLE',
    create: () => variance((value) => value),
  }),
  aggregate('STDDEV_SAMPLE', 'The sample standard deviation.', {
    signature: '(x DOUBLE) DOUBLE',
    create: () => variance(Math.sqrt),
  }),
  aggregate('SUM', 'The sum, in the type of its argument.', {
    signature: '(x N) N',
    create: ({ result }) => sumOf(result),
  }),
  aggregate('SUM_LIST', 'The sum of the items of all arrays.', {
    signature: '(items ARRAY<N>) N',
    create: ({ result }) => sumOfLists(result),
  }),
]
