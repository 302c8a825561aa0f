/** The rows of a push or pull query, as the API sends them. */
import type { Clock } from '../../../runtime/clock.ts'
import { nextTurn } from '../../../runtime/scheduling/waiting.ts'
import type { Field, Row } from '../types/sql-types.ts'
import type { ResultWarnings } from './result-warnings.ts'

export interface ResultRow {
  readonly values: Row
  /** The table's row was deleted. Only the key columns have values. */
  readonly isTombstone?: boolean
}

/** It holds nothing until it is iterated, and ends soon after the signal of its query aborts. */
export type Batches = AsyncIterable<readonly ResultRow[]>

export interface QueryResult {
  readonly id: string
  readonly kind: 'push' | 'table-pull' | 'stream-pull' | 'print'
  readonly columns: readonly (Field & { readonly isKey?: boolean })[]
  /** For a push query on a table, the columns that identify a row. */
  readonly keyColumns?: readonly number[] | undefined
  readonly limit: number | null
  readonly batches: Batches
  /** They grow while the batches are read. */
  readonly warnings?: ResultWarnings
}

const SLICE_MS = 50
const SLICE_ROWS = 10_000

/** Evaluates each item. Costly ones are passed on in slices, between which the server handles its other requests. */
export async function* inSlices<Item, Result>(
  pages: AsyncIterable<readonly Item[]>,
  resultsOf: (item: Item) => readonly Result[],
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<Result[]> {
  for await (const page of pages) {
    let slice: Result[] = []
    let endMs = clock.monotonicMs() + SLICE_MS
    for (const item of page) {
      for (const result of resultsOf(item)) slice.push(result)
      if (slice.length < SLICE_ROWS && clock.monotonicMs() < endMs) continue

      yield slice
      await nextTurn(clock)
      if (signal.aborted) return
      slice = []
      endMs = clock.monotonicMs() + SLICE_MS
    }
    yield slice
  }
}

export async function* limited(batches: Batches, limit: number | null): Batches {
  let left = limit ?? Number.POSITIVE_INFINITY
  if (left === 0) return
  for await (const batch of batches) {
    if (batch.length > 0) yield batch.length > left ? batch.slice(0, left) : batch
    left -= batch.length
    if (left <= 0) return
  }
}
