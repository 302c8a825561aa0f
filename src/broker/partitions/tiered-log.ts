/**
 * A partition's records as clients see them: first those in tiered storage, then those in the local log.
 *
 * Replication uses only the local log, whose start offset is Kafka's local log start offset.
 */

import type { TierState } from '../../coordination/tiering/tier-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import { lastOffset } from '../../protocol/records/batch.ts'
import { fillerBatches } from '../../storage/backup/log-filling.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { emptySlice, readFailure } from '../../storage/log/read/log-reader.ts'
import type {
  AbortedTransaction,
  ReadFailure,
  ReadOptions,
  TieredSlice,
  TimestampedOffset,
} from '../../storage/log/read/read-outcome.ts'

export interface RemoteRecords {
  /** See `TierReader.read`. */
  read(
    manifestKey: string,
    offset: number,
    options: ReadOptions,
    lost: TierState['lostRanges'],
  ): TieredSlice | number
  /** Rejects if the store fails or takes too long. */
  findTimestamp(state: TierState, timestampMs: number, log: PartitionLog): Promise<TimestampedOffset | null>
  /** A partition has a new `requestedStartOffset`. */
  onStartRequested(): void
}

interface Replica {
  readonly log: PartitionLog
  readonly isLeader: boolean
}

type LookupCallback = (found: TimestampedOffset | null, error: string | null) => void

export class TieredLog {
  /** Null unless the partition is tiered. */
  state: TierState | null = null
  /** The offset that DeleteRecords requested. The request waits until the committed `state` starts there. */
  requestedStartOffset = 0
  readonly #replica: Replica
  readonly #remote: () => RemoteRecords | null

  constructor(replica: Replica, remote: () => RemoteRecords | null) {
    this.#replica = replica
    this.#remote = remote
  }

  get logStartOffset(): number {
    const { state } = this
    const { logStartOffset } = this.#replica.log
    if (state === null) return logStartOffset
    // Local retention may have deleted records while the controller was committing the first tier state.
    const isEmpty = state.manifestKey === null && this.#replica.isLeader
    return isEmpty ? Math.max(state.startOffset, logStartOffset) : state.startOffset
  }

  /** The controller stores the start offset of a tiered partition before it applies. */
  get durableLogStartOffset(): number {
    return this.state === null ? this.#replica.log.durableLogStartOffset : this.logStartOffset
  }

  /** Whether some records are only in tiered storage. */
  get hasRemoteRecords(): boolean {
    return this.logStartOffset < this.#replica.log.logStartOffset
  }

  /** Applies a tier state that the controller has committed. */
  follow(state: TierState | null): void {
    const { log } = this.#replica
    this.state = state
    if (state !== null) log.deleteRecordsBefore(Math.min(state.startOffset, log.highWatermark))
  }

  /**
   * As a follower: adopts the leader's log start offset. A tiered partition drops only whole segments, so that its
   * local log starts at a producer snapshot.
   */
  followLogStart(offset: number): void {
    const { log } = this.#replica
    const isExact = this.state === null || offset <= this.state.startOffset || offset >= log.logEndOffset
    const startOffset = Math.min(offset, this.state?.startOffset ?? offset)
    log.deleteRecordsBefore(isExact ? offset : Math.max(startOffset, log.segmentAt(offset).baseOffset))
  }

  /**
   * As the leader: starts a DeleteRecords, which is complete when `logStartOffset` reaches `offset`. Returns false if
   * `offset` is above the high watermark.
   */
  deleteRecordsBefore(offset: number): boolean {
    const { log } = this.#replica
    if (this.state === null) return log.deleteRecordsBefore(offset)
    if (offset > log.highWatermark) return false
    this.requestedStartOffset = Math.max(this.requestedStartOffset, offset)
    this.#remote()?.onStartRequested()
    return true
  }

  /**
   * The offset at which this replica must restart its log before it may lead, or null. After an unclean election, the
   * log may end below the uploaded records or diverge from them. The leader must not assign their offsets again.
   */
  requiredRestartOffset(isElectedUncleanly: boolean): number | null {
    const { log } = this.#replica
    if (this.state === null) return null
    const { endOffset, leaderEpoch } = this.state
    // Only after an unclean election can records below the high watermark differ from the uploaded ones.
    if ((isElectedUncleanly ? log.logStartOffset : log.highWatermark) >= endOffset) return null

    const ownEpoch = log.leaderEpochOf(endOffset - 1)
    const hasDiverged = leaderEpoch >= 0 && ownEpoch >= 0 && ownEpoch !== leaderEpoch
    return log.logEndOffset < endOffset || hasDiverged ? endOffset : null
  }

  /** Like `PartitionLog.read`. Instead of waiting for the object store, it returns an empty `pending` slice. */
  read(fromOffset: number, options: ReadOptions, done: (outcome: TieredSlice | ReadFailure) => void): void {
    const { log } = this.#replica
    const isRemote = fromOffset < log.logStartOffset && fromOffset >= this.logStartOffset
    const found = isRemote ? this.#readRemotely(fromOffset, options) : fromOffset
    if (typeof found !== 'number') {
      done(found)
      return
    }

    log.read(found, options, (outcome) => {
      const wasDropped =
        found < log.logStartOffset && this.hasRemoteRecords && fromOffset >= this.logStartOffset
      if (!wasDropped) return done(outcome)
      // The segment and its transaction index were deleted during the read. Read again, from tiered storage.
      if (outcome.ok) outcome.release()
      this.read(fromOffset, options, done)
    })
  }

  /** Returns the offset at which the log continues if tiered storage has no batch from `fromOffset` on. */
  #readRemotely(fromOffset: number, options: ReadOptions): TieredSlice | ReadFailure | number {
    const { log, isLeader } = this.#replica
    const remote = this.#remote()
    // A follower's tier state may end below its local log start offset. A read would skip the records in between.
    if (!isLeader || remote === null)
      return readFailure(errorCode.NOT_LEADER_OR_FOLLOWER, 'only the leader reads from tiered storage')

    // A slice never spans a lost range, and comes with only the aborted transactions that overlap it. So a consumer does not
    // wait for an abort marker that was skipped, and keeps the producer's later records.
    const { manifestKey = null, lostRanges = [] } = this.state ?? {}
    for (let offset = fromOffset; manifestKey !== null && offset < log.logStartOffset;) {
      const [lostFrom, lostTo] = lostRanges.find(([, toOffset]) => toOffset > offset) ?? [Infinity, Infinity]
      const upperBoundOffset = Math.min(options.upperBoundOffset, lostFrom)
      const found =
        lostFrom <= offset
          ? lostTo
          : remote.read(manifestKey, offset, { ...options, upperBoundOffset }, lostRanges)
      if (typeof found !== 'number') return found
      offset = found
    }

    const isLast = lostRanges.length > 0 && log.logStartOffset === options.upperBoundOffset
    return isLast ? this.#fillerSlice(fromOffset, log.logStartOffset) : log.logStartOffset
  }

  /** If no record follows the lost offsets, only an empty batch moves a consumer to the end of the partition. */
  #fillerSlice(fromOffset: number, toOffset: number): TieredSlice {
    const batch = fillerBatches(fromOffset, toOffset, this.state?.leaderEpoch ?? -1)[0] as Buffer
    const nextOffset = lastOffset(batch, 0) + 1
    return { ...emptySlice(fromOffset), buffers: [batch], sizeBytes: batch.length, nextOffset, aborted: [] }
  }

  /** Call in the same event loop turn in which the read completed. Null if the transaction index is unreadable. */
  abortedIn({ aborted, baseOffset, nextOffset }: TieredSlice): readonly AbortedTransaction[] | null {
    return aborted ?? this.#replica.log.abortedTransactions(baseOffset, nextOffset)
  }

  offsetForTimestamp(timestampMs: number, done: LookupCallback): void {
    const { state } = this
    const { log } = this.#replica
    if (state === null) {
      log.offsetForTimestamp(timestampMs, done)
      return
    }

    const searchLocally = (): void =>
      log.offsetForTimestamp(timestampMs, (found, error) => {
        // The search has missed any records that were uploaded and deleted locally while it ran, so repeat it.
        if (log.logStartOffset > state.endOffset && this.state !== state)
          this.offsetForTimestamp(timestampMs, done)
        else done(found, error)
      })
    // The log may still have records whose object is lost.
    const isLocal = ({ offset }: TimestampedOffset): boolean =>
      state.lostRanges !== undefined && offset >= log.logStartOffset

    const remote = this.#remote()
    if (state.maxTimestampMs < timestampMs || (!this.hasRemoteRecords && remote === null)) searchLocally()
    else if (remote === null) done(null, 'tiered storage is not open')
    else
      remote.findTimestamp(state, timestampMs, log).then(
        (found) => (found === null || isLocal(found) ? searchLocally() : done(found, null)),
        (error: unknown) => done(null, String(error)),
      )
  }

  offsetOfMaxTimestamp(done: LookupCallback): void {
    this.#replica.log.offsetOfMaxTimestamp((local, error) => {
      const remoteMs = this.hasRemoteRecords ? (this.state?.maxTimestampMs ?? -1) : -1
      if (error !== null || remoteMs < Math.max(0, local?.timestampMs ?? 0)) done(local, error)
      else this.offsetForTimestamp(remoteMs, (found, failure) => done(found ?? local, failure))
    })
  }
}
