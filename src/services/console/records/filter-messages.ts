/** The messages between the console and a filter's process. Each request gets one reply. */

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
