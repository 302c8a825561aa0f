/** The aggregates that count distinct values by their hashes. Each can continue from the other's state, unless that lacks values. */

import { hash } from 'node:crypto'
import { binarySearch } from '../../../common/collections/binary-search.ts'
import { EvaluationError } from '../errors.ts'
import { DISTINCT_VALUES_MAX } from '../limits.ts'
import type { SqlValue } from '../types/sql-types.ts'
import { identityOf } from '../types/values.ts'
import { type Accumulator, type AggregateFunction, aggregate } from './definition.ts'

/** The hash of every value, sorted. `width` is the bytes of each. */
type Hashes = readonly [width: number, sorted: Buffer]
/** The smallest hashes, sorted. Once it is full, the largest of them shows how dense all hashes are. */
type Sketch = Buffer
type State = Hashes | Sketch

/** Two of the most values that are counted share a hash in fewer than one of ten billion groups. */
const EXACT_WIDTH = 8
const SKETCH_WIDTH = 6
const SKETCH_SIZE = 2_048

const ADVICE = 'For an estimate, repeat the statement with OR REPLACE and APPROX_COUNT_DISTINCT.'

const digestOf = (value: SqlValue): Buffer => hash('sha1', identityOf(value), 'buffer')
const countOf = ([width, sorted]: Hashes): number => sorted.length / width
const hashesOf = (state: State): Hashes => (Buffer.isBuffer(state) ? [SKETCH_WIDTH, state] : state)

function inserted(hashes: Hashes, digest: Buffer): Hashes {
  const [width, sorted] = hashes
  const compareAt = (index: number): number =>
    sorted.compare(digest, 0, width, index * width, (index + 1) * width)
  const place = binarySearch(countOf(hashes), (index) => compareAt(index) >= 0)
  if (place < countOf(hashes) && compareAt(place) === 0) return hashes
  const parts = [sorted.subarray(0, place * width), digest.subarray(0, width), sorted.subarray(place * width)]
  return [width, Buffer.concat(parts)]
}

/** `width` is at most that of each part. */
function union(width: number, parts: readonly Hashes[]): Hashes {
  const texts = parts.flatMap((part) =>
    Array.from({ length: countOf(part) }, (_, index) =>
      part[1].toString('hex', index * part[0], index * part[0] + width),
    ),
  )
  return [width, Buffer.from([...new Set(texts)].sort().join(''), 'hex')]
}

function allHashesOf(state: State): Hashes {
  if (Buffer.isBuffer(state) && state.length === SKETCH_SIZE * SKETCH_WIDTH)
    throw new EvaluationError(`Its stored count is an estimate, which cannot become exact again. ${ADVICE}`)
  return hashesOf(state)
}

function withinLimit(hashes: Hashes): Hashes {
  if (countOf(hashes) <= DISTINCT_VALUES_MAX) return hashes
  throw new EvaluationError(`There are more than ${DISTINCT_VALUES_MAX} distinct values. ${ADVICE}`)
}

const exactCount: Accumulator<State> = {
  initial: () => [EXACT_WIDTH, Buffer.alloc(0)],
  add: (state, value: SqlValue) =>
    value === null ? state : withinLimit(inserted(allHashesOf(state), digestOf(value))),
  merge(a, b) {
    const parts = [a, b].map(allHashesOf)
    return withinLimit(union(Math.min(...parts.map(([width]) => width)), parts))
  },
  result: (state) => BigInt(countOf(allHashesOf(state))),
}

const smallest = ([, sorted]: Hashes): Sketch => sorted.subarray(0, SKETCH_SIZE * SKETCH_WIDTH)
const sketchOf = (state: State): Sketch =>
  Buffer.isBuffer(state) ? state : smallest(union(SKETCH_WIDTH, [state]))

const estimatedCount: Accumulator<State> = {
  initial: () => Buffer.alloc(0),
  add: (state, value: SqlValue) =>
    value === null ? state : smallest(inserted([SKETCH_WIDTH, sketchOf(state)], digestOf(value))),
  merge: (a, b) => smallest(union(SKETCH_WIDTH, [a, b].map(hashesOf))),
  result(state) {
    const sketch = sketchOf(state)
    const count = sketch.length / SKETCH_WIDTH
    if (count < SKETCH_SIZE) return BigInt(count)
    const largest = sketch.readUIntBE(sketch.length - SKETCH_WIDTH, SKETCH_WIDTH)
    return BigInt(Math.round(((count - 1) * 2 ** (8 * SKETCH_WIDTH)) / largest))
  },
}

export const DISTINCT_COUNTS: readonly AggregateFunction[] = [
  aggregate(
    'APPROX_COUNT_DISTINCT',
    'An estimate of the number of distinct values, without a limit. Above 2,047 its standard error is 2.2 %.',
    { signature: '(value T) BIGINT', create: () => estimatedCount },
  ),
  aggregate('COUNT_DISTINCT', 'The number of distinct values. It fails above 50,000.', {
    signature: '(value T) BIGINT',
    create: () => exactCount,
  }),
]
