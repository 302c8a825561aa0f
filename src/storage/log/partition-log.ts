/**
 * The interface between the broker and one partition's log.
 *
 * Offsets are safe integers, and producer ids are bigints. State changes take effect when a method returns,
 * and the files follow in order. The log knows nothing of replication: the broker sets the high watermark,
 * and retention and the last stable offset respect it.
 */

import type { ArrivalMark, ArrivalTimes } from '../arrival/arrival-times.ts'
import type { RetentionInput } from '../cleanup/retention-plan.ts'
import type { ProducerDescription, ProducerEntry } from '../producers/producer-entry.ts'
import type { VerificationGuard } from '../producers/transaction-verification.ts'
import type { LogCorruption } from '../scrub/corrupt-range.ts'
import type { LogIntegrity } from '../scrub/log-integrity.ts'
import type { PayloadStreams } from '../segment/payload-streams.ts'
import type { AppendOptions, AppendOutcome } from './append/append-outcome.ts'
import type { LogConfig } from './log-config.ts'
import type { LogListener } from './log-listener.ts'
import type { PurgeMark } from './log-state.ts'
import type {
  AbortedRange,
  AbortedTransaction,
  EpochEndOffset,
  ReadOptions,
  ReadOutcome,
  TimestampedOffset,
} from './read/read-outcome.ts'

export interface PartitionLog {
  readonly topic: string
  readonly partition: number
  /** In base64url, or null until the broker assigns it. */
  readonly topicId: string | null
  /** The `log.dirs` entry that holds the log. */
  readonly directoryPath: string
  readonly config: LogConfig
  readonly payloads: PayloadStreams

  readonly logStartOffset: number
  /** Lags behind `logStartOffset` until a crash can no longer undo `deleteRecordsBefore`. */
  readonly durableLogStartOffset: number
  /** The next offset to assign. It is ahead of `writtenOffset` while appends are queued. */
  readonly logEndOffset: number
  /** The offset after the last written record. Reads stop here. */
  readonly writtenOffset: number
  /** The offset after the last synced record. */
  readonly durableOffset: number
  /**
   * The offset that counts towards the high watermark: `durableOffset` if appends wait for a sync, else
   * `writtenOffset`.
   */
  readonly persistedOffset: number
  readonly highWatermark: number
  /**
   * The first offset of the earliest transaction that is open, or whose marker is unwritten or not below the high
   * watermark. It is capped at the high watermark. Every abort below it is indexed.
   */
  readonly lastStableOffset: number
  /** The epoch of the last batch or of the last `assignLeaderEpoch`, or -1. */
  readonly latestLeaderEpoch: number
  /** The total size of all segments. */
  readonly sizeBytes: number
  readonly segmentCount: number
  readonly isOffline: boolean
  readonly corruption: LogCorruption | null
  readonly integrity: LogIntegrity
  readonly purgeMark: PurgeMark
  /** See `LogState.removalCount`. */
  readonly removalCount: number
  readonly arrivals: Pick<ArrivalTimes, 'timeOf' | 'between'>

  /** Replaces the previous listener. */
  setListener(listener: LogListener): void
  /** Takes effect at the next append, roll or cleanup. */
  updateConfig(config: LogConfig): void
  /** Writes the topic id to `partition.metadata`. */
  assignTopicId(topicId: string): void

  /**
   * Validates `records`, patches base offset, leader epoch and LogAppendTime in place, and queues the write
   * for the end of the turn. The caller must not modify `records` before `released` is called.
   */
  append(records: Buffer, options: AppendOptions): AppendOutcome
  /**
   * Requests a sync of all appends so far, which `LogListener.onDurable` reports. Concurrent requests share a
   * sync.
   */
  requestDurable(): void
  /** Calls back with true when all earlier appends are durable, or with false if they never will be. */
  whenDurable(done: (durable: boolean) => void): void

  /** Call before appending batches from a log that is purged below `sourceOffset`. */
  inheritPurgeMark(sourceOffset: number): void

  /**
   * Pauses cleanup until the caller calls the returned function, which it must do exactly once. Meanwhile the cleaner
   * plans no compaction, and retention runs only if the disk is full, or for a tiered log nearly full. A compaction that is
   * already planned stays below the high watermark.
   */
  pauseCleanup(): () => void

  /** Clamped to [logStartOffset, logEndOffset]. */
  setHighWatermark(offset: number): void
  /** Records the start of a new leader's epoch. Call before the first append in that epoch. */
  assignLeaderEpoch(leaderEpoch: number): void

  /**
   * Reads whole batches below `writtenOffset`, starting with the one that contains `fromOffset`. For recent
   * data, `done` runs before `read` returns.
   */
  read(fromOffset: number, options: ReadOptions, done: (outcome: ReadOutcome) => void): void
  /** Finds the first record with a timestamp at or after `timestampMs`, or null. */
  offsetForTimestamp(
    timestampMs: number,
    done: (found: TimestampedOffset | null, error: string | null) => void,
  ): void
  /** Finds the record with the largest timestamp at or above the log start offset (KIP-734). Null if there is none. */
  offsetOfMaxTimestamp(done: (found: TimestampedOffset | null, error: string | null) => void): void
  /** The largest epoch at or below `leaderEpoch`, and its end offset (KIP-101, KIP-320). */
  endOffsetForLeaderEpoch(leaderEpoch: number): EpochEndOffset
  /** The epoch that wrote `offset`, or -1 if unknown. */
  leaderEpochOf(offset: number): number
  /** The aborted transactions that overlap [fromOffset, upperOffset). Null if the index cannot be read. */
  abortedTransactions(fromOffset: number, upperOffset: number): AbortedTransaction[] | null

  /** Like `abortedTransactions`, with the offset of each abort marker. */
  abortedRanges(fromOffset: number, upperOffset: number): AbortedRange[] | null
  /** The offsets of the segment that holds `offset`, or of the nearest one. */
  segmentAt(offset: number): { readonly baseOffset: number; readonly nextOffset: number }
  /** The disk is so full that the log refuses producers, or soon will. */
  readonly isDiskNearlyFull: boolean
  /** The sizes of the closed segments that end above `offset`. */
  closedSegmentSizes(offset: number): number[]
  /** The bytes from `offset` to the end. Within a segment, it takes all records to have the same size. */
  sizeBytesFrom(offset: number): number
  /** The state of the producers before `offset`, or null if it cannot be read. It is cheap at the base offset of a segment. */
  producersAt(offset: number): ProducerEntry[] | null

  /** Returns null if the producer already has an open transaction here, which needs no verification. */
  beginVerification(
    producerId: bigint,
    producerEpoch: number,
    baseSequence: number,
    supportsEpochBump: boolean,
  ): VerificationGuard | null
  producerEntry(producerId: bigint): ProducerEntry | undefined
  readonly producerCount: number
  activeProducers(): ProducerDescription[]
  /** The producers with an open transaction, oldest first. */
  openTransactions(): ProducerDescription[]
  hasOpenTransaction(producerId: bigint, producerEpoch: number): boolean

  /** The first offset that `delivery.delay.ms` still holds back, or infinity without a delay. */
  dueOffset(nowMs: number): number
  /** The marks that a follower needs with the offsets [fromOffset, toOffset). Null if they are so new that its own clock will do. */
  pastArrivals(fromOffset: number, toOffset: number): ArrivalMark[] | null
  /** The current input for planning retention. With `verifies`, reading a segment's timestamp checks it against its batch. */
  retentionInput(nowMs: number, verifies?: boolean): RetentionInput
  /** How far the log end offset has advanced in about the last minute. */
  recentRecordCount(nowMs: number): number

  /**
   * Removes everything at and above `offset`, including producer state, epochs and index entries. The caller
   * must not append until `done` runs, which is when the truncation is durable.
   *
   * `truncated` is false if there was nothing to remove, and `done` may then run synchronously. It is also
   * false if the data to retain is corrupt: nothing is removed, and `corruption` is set.
   */
  truncateTo(offset: number, done: (truncated: boolean) => void): void
  /**
   * Removes everything and continues at `offset`. `producers` is the producer state at that offset. `done` is as for
   * `truncateTo`.
   */
  truncateFullyAndStartAt(offset: number, done: () => void, producers?: readonly ProducerEntry[]): void
  /** Implements DeleteRecords. Returns false if `offset` is above the high watermark. */
  deleteRecordsBefore(offset: number): boolean
  /** Starts a new segment at the log end offset, unless the active segment is empty. */
  roll(nowMs: number): void
}

/**
 * The epoch by which two copies of a log are ranked. An epoch without a batch counts only in an empty log,
 * because a restart may forget it.
 */
export function lastRecordEpoch(log: PartitionLog): number {
  const { logStartOffset, logEndOffset } = log
  return logEndOffset > logStartOffset ? log.leaderEpochOf(logEndOffset - 1) : log.latestLeaderEpoch
}
