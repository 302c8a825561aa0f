/**
 * The options and the result of a read, which returns whole record batches as they are stored.
 *
 * The buffers are borrowed. The caller must not modify them, must call `release` exactly once, and must not
 * use them afterwards.
 */
import type { FileRegion } from '../../../runtime/disk.ts'

export interface OversizedBatchGate {
  /** Called before memory is allocated for a batch above the size limit. If it refuses, the result is empty. */
  admitsOversized(sizeBytes: number): boolean
}

export interface ReadOptions {
  /** The size limit. With `atLeastOneBatch`, the first batch may exceed it (KIP-74). */
  readonly sizeBytesMax: number
  /**
   * Excludes batches from this offset on: the high watermark, the last stable offset or, for a follower, the written
   * offset.
   */
  readonly upperBoundOffset: number
  readonly atLeastOneBatch: boolean
  readonly gate?: OversizedBatchGate | undefined
  /**
   * Skips leading batches that compaction emptied, if records follow below the bound. kafkajs stalls on such
   * batches. False for followers, which copy the log as it is.
   */
  readonly skipsEmptyBatches: boolean
  /** Also reads below the log start offset, while the segments exist. */
  readonly includesDeleted?: boolean
  /** For another replica's repair: also reads the valid batches of an unusable log. */
  readonly includesUnusable?: boolean
  /** The caller only sends the batches, and can do so from a file. Their checksums are then not verified. */
  readonly acceptsRegion?: boolean | undefined
}

export interface LogSlice {
  readonly ok: true
  /** Consecutive whole batches. Empty if there are none between the offset and the bound. */
  readonly buffers: readonly Buffer[]
  /** With `acceptsRegion`, this may hold the batches instead of `buffers`. */
  readonly region?: FileRegion
  readonly sizeBytes: number
  /**
   * The base offset of the first batch, which may be below the requested offset. If empty, the requested
   * offset.
   */
  readonly baseOffset: number
  /** The offset after the last batch. If empty, the requested offset. */
  readonly nextOffset: number
  release(): void
}

/** A slice of borrowed memory. Releasing it calls `onRelease`, and releasing it twice throws. */
export function borrowedSlice(slice: Omit<LogSlice, 'ok' | 'release'>, onRelease: () => void): LogSlice {
  let isReleased = false
  return {
    ok: true,
    ...slice,
    release() {
      if (isReleased) throw new Error('a log slice was released twice')
      isReleased = true
      onRelease()
    },
  }
}

export interface ReadFailure {
  readonly ok: false
  /** OFFSET_OUT_OF_RANGE (1) or KAFKA_STORAGE_ERROR (56). */
  readonly errorCode: number
  readonly message: string
  /** Set for a corrupt range, whose repair a consumer can wait for. */
  readonly pending?: PendingRead
}

/** A read that found nothing because its records are being loaded from tiered storage, or repaired. */
export interface PendingRead {
  /** Null unless the last load has failed. */
  readonly failure: unknown
  /** Resolves when another read may find more. */
  readonly retry: Promise<void>
}

/** A slice of the log, or of tiered storage. The latter comes with the aborted transactions that overlap it. */
export interface TieredSlice extends LogSlice {
  readonly aborted?: readonly AbortedTransaction[]
  readonly pending?: PendingRead
}

export type ReadOutcome = LogSlice | ReadFailure

/** The result of a timestamp lookup. */
export interface TimestampedOffset {
  readonly offset: number
  readonly timestampMs: number
  /** -1 if the batch has none. */
  readonly leaderEpoch: number
}

/** An aborted transaction in a Fetch response. */
export interface AbortedTransaction {
  readonly producerId: bigint
  readonly firstOffset: number
}

export interface AbortedRange extends AbortedTransaction {
  /** The offset of the marker. */
  readonly lastOffset: number
}

/** The end of a leader epoch. Both fields are -1 if the epoch is unknown. */
export interface EpochEndOffset {
  readonly leaderEpoch: number
  readonly endOffset: number
}
