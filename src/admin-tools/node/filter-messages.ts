/** The messages between a search and its filter's process, and that process's limits. Each request gets one reply. */

export const filterLimits = {
  batchTimeoutMs: 2_000,
  heapMiB: 128,
  /** The whole process, with Node.js itself and what lies outside the heap. */
  residentMiB: 256,
  errorLengthMax: 400,
} as const

/** Records of one partition, in columns. A column that the filter does not name is empty. */
export interface FilterBatch {
  readonly partition: number
  readonly offsets: readonly number[]
  readonly timestampsMs: readonly number[]
  readonly keys: readonly (string | null)[]
  readonly values: readonly (string | null)[]
  readonly headers: readonly (readonly (readonly [string, string | null])[])[]
}

/** The first request has the source. */
export type FilterRequest = { readonly source: string } | FilterBatch

export interface FilterResult {
  /** Indexes into the batch. */
  readonly matches: readonly number[]
  readonly failedCount: number
  readonly firstFailure: string | null
}

export type FilterReply = FilterResult | { readonly error: string }
