/** The rows of a push or pull query, as the API sends them. */
import type { Field, Row } from '../types/sql-types.ts'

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
