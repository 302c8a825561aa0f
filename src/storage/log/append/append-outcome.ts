/**
 * The options and the result of an append.
 *
 * An `ok` outcome means that the batches are validated, have offsets and are queued. The log reports the
 * write later, through `LogListener.onWritten`, `onDurable` or `onFailed`.
 */

import type { ArrivalMark } from '../../arrival/arrival-times.ts'
import type { VerificationGuard } from '../../producers/transaction-verification.ts'
import type { BatchInfo } from '../../segment/batch-info.ts'

/**
 * The source of an append.
 * - `client`: the log validates everything and assigns offsets.
 * - `coordinator`: the log assigns offsets and skips the client rules, so control batches are allowed.
 * - `replica`: the log keeps the leader's offsets and epochs.
 */
export type AppendOrigin = 'client' | 'coordinator' | 'replica'

export interface InspectedBatches {
  readonly ok: true
  /** The bytes to append: the received buffer, or a new one if a batch was recompressed. */
  readonly records: Buffer
  readonly batches: readonly BatchInfo[]
  /** The size of the complete batches. It is less than the buffer if a replica fetch ended inside a batch. */
  readonly sizeBytes: number
}

export interface AppendOptions {
  readonly origin: AppendOrigin
  /**
   * For a client or a coordinator, the epoch to write into each batch. For a replica, the epoch of the leader
   * that it fetched from: batches with a higher epoch are not appended.
   */
  readonly leaderEpoch: number
  /** Wall-clock time, for the arrival, LogAppendTime and the timestamp limits. */
  readonly nowMs: number
  /** For a replica: the batches from this offset on are newly produced. If it is absent, all batches may be old. */
  readonly leaderHighWatermark?: number
  /** For a replica: when the batches arrived at their source. Those that the marks do not cover arrive now. */
  readonly arrivals?: readonly ArrivalMark[] | undefined
  /** The result of the caller's validation of these records. Without it, the log validates them synchronously. */
  readonly validated?: InspectedBatches
  /** The guard from `beginVerification`, for a client's transactional batches (KIP-890). */
  readonly verificationGuard?: VerificationGuard | null
  /** The caller has found that the batch is new, although it has recent sequence numbers (`sequence-reuse.ts`). */
  readonly reusesSequence?: boolean
  /**
   * The monotonic time at which the first broker received the records. The log rejects a transactional batch if its
   * producer's transaction has been aborted since.
   */
  readonly arrivedMs?: number
  /** For a transaction marker. Version 2 requires a producer epoch above the current one (KIP-890). */
  readonly transactionVersion?: number
  /**
   * Called exactly once, when `records` are written or rolled back. If the log does not keep the buffer
   * (failure, duplicate, recompression), it is called before `append` returns.
   */
  readonly released?: (() => void) | undefined
  /** The memory that backs `records`. Without it, the log does not cache them for readers. */
  readonly memory?: RecordsMemory | undefined
}

/** Reference-counted memory, reused after the last release. */
export interface RecordsMemory {
  retain(): void
  release(): void
}

/** For records whose buffer is never reused. */
export const UNPOOLED_MEMORY: RecordsMemory = { retain() {}, release() {} }

/** A rejected record. `batchIndex` counts from the first record of the append. */
export interface RecordError {
  readonly batchIndex: number
  readonly message: string
}

export interface AppendSuccess {
  readonly ok: true
  /** The offset of the first record. For a duplicate, that of the original append. */
  readonly baseOffset: number
  readonly lastOffset: number
  /** -1 under CreateTime. */
  readonly logAppendTimeMs: number
  readonly logStartOffset: number
  /** The batch was already in the log, so nothing was appended. It may still be above the high watermark. */
  readonly duplicate: boolean
  readonly recordCount: number
  readonly sizeBytes: number
}

export interface AppendFailure {
  readonly ok: false
  /** A Kafka error code. Nothing was appended. */
  readonly errorCode: number
  readonly message: string
  readonly recordErrors: readonly RecordError[]
}

export type AppendOutcome = AppendSuccess | AppendFailure

export function appendFailure(
  errorCode: number,
  message: string,
  recordErrors: readonly RecordError[] = [],
): AppendFailure {
  return { ok: false, errorCode, message, recordErrors }
}
