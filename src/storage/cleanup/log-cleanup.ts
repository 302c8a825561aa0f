/** Runs retention and compaction on one log, and reports disk errors and corruption to that log. */

import type { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { awaitStep, isTransient, toDiskError } from '../disk-errors.ts'
import type { LogSyncer } from '../log/append/log-syncer.ts'
import { hasErasureDeadline } from '../log/log-config.ts'
import { dueOffsetOf, type LogState } from '../log/log-state.ts'
import { syncEpochs } from '../log/metadata-files.ts'
import type { LogIntegrity } from '../scrub/log-integrity.ts'
import { CorruptBatchError } from '../segment/segment-scan-async.ts'
import { Semaphore } from '../semaphore.ts'
import { Compaction, type CompactionBounds, type CompactionResult, cleanableSegments } from './compaction.ts'
import { type CleaningPlan, planCleaning } from './compaction-plan.ts'
import { MalformedBatchError } from './key-scan.ts'
import { applyRetention, type ReplicaFacts } from './retention.ts'

export interface CleanedLog {
  readonly state: LogState
  readonly syncer: LogSyncer
  readonly isOffline: boolean
  /** Another process may soon own the files. */
  readonly isClosing: boolean
  /** A truncation is pending, and the checkpoints may already be lowered. */
  readonly isTruncating: boolean
  readonly corruption: unknown
  readonly integrity: Pick<LogIntegrity, 'corruptRanges' | 'suspect'>
  readonly lastStableOffset: number
  readonly durableOffset: number
  roll(nowMs: number): void
}

export interface CleanupOwner {
  diskFailed(error: DiskError): void
  logStartMoved(): void
}

export class LogCleanup {
  readonly #log: CleanedLog
  readonly #owner: CleanupOwner
  /** The offset of a batch with malformed records, or -1. Compaction is suspended while that batch exists. */
  #malformedOffset = -1
  #lastTombstoneOffset = -1
  #pauseCount = 0
  readonly #retentions = new Semaphore(1)
  #isRewriting = false
  #purgeableMs: number | null = null

  constructor(log: CleanedLog, owner: CleanupOwner) {
    this.#log = log
    this.#owner = owner
  }

  /**
   * Compaction and repair use the same file names, so only one of them rewrites segments at a time. Returns null if a rewrite is
   * already running.
   */
  async rewriteExclusively<T>(rewrite: () => Promise<T>): Promise<T | null> {
    if (this.#isRewriting) return null
    this.#isRewriting = true
    try {
      return await rewrite()
    } finally {
      this.#isRewriting = false
    }
  }

  get isRewriting(): boolean {
    return this.#isRewriting
  }

  #tryRun<T>(work: () => T): T | null {
    if (this.#log.isOffline || this.#log.isClosing) return null
    try {
      return work()
    } catch (error) {
      this.#onDiskError(toDiskError(error))
      return null
    }
  }

  #onDiskError(error: DiskError): void {
    // A close abandons a write of the purge mark, which then fails. That says nothing about the disk.
    const isAbandoned = error.code === 'ENOENT' && this.#log.state.purgeFile.isAbandoned
    if (!isTransient(error) && !isAbandoned) this.#owner.diskFailed(error)
  }

  /** See `PartitionLog.pauseCleanup`. */
  pauseCleanup(): () => void {
    this.#pauseCount++
    return () => void this.#pauseCount--
  }

  get isPaused(): boolean {
    return this.#pauseCount > 0
  }

  /** `done` gets the number of bytes freed. A call waits for the earlier ones. */
  applyRetention(nowMs: number, replica: ReplicaFacts, done: (freedBytes: number) => void): void {
    const { state } = this.#log
    const { volume } = state.environment
    const isUrgent = (): boolean => (replica.uploaded === null ? volume.isFull : volume.isNearlyFull)
    const mayDelete = (): boolean =>
      !this.#log.isOffline && !this.#log.isClosing && (!this.isPaused || isUrgent())

    this.#retentions.acquire(() => {
      const startBefore = state.logStartOffset
      const onEnded = (error: DiskError | null, freedBytes: number): void => {
        if (error !== null) this.#onDiskError(error)
        if (replica.uploaded !== null && isUrgent()) volume.runRemovals()
        if (state.logStartOffset !== startBefore) this.#owner.logStartMoved()
        this.#retentions.release()
        done(freedBytes)
      }
      if (mayDelete()) applyRetention(this.#log, nowMs, replica, mayDelete, onEnded)
      else onEnded(null, 0)
    })
  }

  /** Since when the oldest compacted tombstone may be purged. Infinity if there is none, and null before this log's first compaction. */
  get purgeableMs(): number | null {
    return this.#purgeableMs
  }

  /** Whether compaction has kept a tombstone only because no record follows it. */
  get endsWithTombstone(): boolean {
    return this.#lastTombstoneOffset >= 0 && this.#lastTombstoneOffset + 1 === this.#log.state.logEndOffset
  }

  /** The active segment is never compacted. Without this, a log that gets no more writes would keep it for ever. */
  rollIfOverdue(nowMs: number): void {
    const { state, corruption, isTruncating } = this.#log
    const { config, arrivals, segments, environment } = state
    if (!hasErasureDeadline(config)) return
    if (corruption !== null || isTruncating || environment.volume.isStalled || this.isPaused) return
    // The next round, or an append, rolls a log that has queued appends.
    if (state.writtenOffset !== state.logEndOffset) return

    const arrivedMs = arrivals.timeOf(segments.active.baseOffset) ?? nowMs
    if (nowMs - arrivedMs > config.maxCompactionLagMs) this.#tryRun(() => this.#log.roll(nowMs))
  }

  /** Returns null if the log is not compacted, or cannot be compacted now. */
  planCleaning(
    cleanedOffset: number | null,
    nowMs: number = this.#log.state.environment.clock.wallMs(),
  ): CleaningPlan | null {
    const { state, corruption, lastStableOffset, durableOffset } = this.#log
    if (!state.config.compacts || corruption !== null || state.environment.volume.isStalled) return null
    if (this.#log.integrity.corruptRanges.length > 0) return null
    if (this.#pauseCount > 0 || this.#malformedOffset >= state.segments.first.baseOffset) return null
    return this.#tryRun(() =>
      planCleaning({
        nowMs,
        logStartOffset: state.logStartOffset,
        stableOffset: Math.min(lastStableOffset, durableOffset, dueOffsetOf(state, nowMs)),
        cleanedOffset,
        sealed: cleanableSegments(state),
        activeBaseOffset: state.segments.active.baseOffset,
        purgeableMs: this.#purgeableMs ?? this.#earliestPurgeableMs(cleanedOffset),
        config: state.config,
      }),
    )
  }

  /**
   * Only a compaction finds the tombstones that were left before a restart. With the default deadline, it waits as long as it may,
   * so that a restart does not compact every log. The last compaction purged all that was due, and ran after its records had arrived.
   */
  #earliestPurgeableMs(cleanedOffset: number | null): number {
    const { config, arrivals } = this.#log.state
    if (!config.hasDefaultCompactionLag || cleanedOffset === null) return 0
    return arrivals.timeOf(cleanedOffset - 1) ?? 0
  }

  /** Returns null if the compaction was aborted. A corrupt batch triggers a check of its segment. */
  async clean(
    plan: CleaningPlan,
    mapBytes: number = limits.compactionMapBytes,
    bounds: CompactionBounds = {
      nowMs: this.#log.state.environment.clock.wallMs(),
      copiedOffset: Number.POSITIVE_INFINITY,
    },
  ): Promise<CompactionResult | null> {
    const { state, syncer } = this.#log
    const { truncationCount } = state
    // Abort on truncation, or the cleaned segment would restore the truncated records.
    const mayContinue = (): boolean => {
      const { isOffline, isClosing, isTruncating } = this.#log
      return !isOffline && !isClosing && !isTruncating && state.truncationCount === truncationCount
    }
    try {
      const result = await this.rewriteExclusively(async () => {
        await awaitStep((done) => syncEpochs(state, done))
        return mayContinue()
          ? await new Compaction(state, syncer, mayContinue, plan, bounds).run(mapBytes)
          : null
      })
      // A slow follower can keep a tombstone past its horizon. That must not make the log due again at once.
      if (result !== null && result.cleanedOffset !== null) {
        this.#purgeableMs = Math.max(result.nextHorizonMs, bounds.nowMs)
        this.#lastTombstoneOffset = result.lastTombstoneOffset
      }
      return result
    } catch (error) {
      if (error instanceof CorruptBatchError) this.#log.integrity.suspect(error.segment)
      else if (error instanceof MalformedBatchError) this.#suspendCompaction(error)
      else this.#onDiskError(toDiskError(error))
      return null
    }
  }

  /** Every replica has the same bytes, so marking the log as corrupt would leave no replica to serve it. */
  #suspendCompaction({ offset, message: reason }: MalformedBatchError): void {
    const { topic, partition, environment } = this.#log.state
    this.#malformedOffset = offset
    environment.logger.error('Suspended compaction: the log has a batch with malformed records', {
      topic,
      partition,
      offset,
      reason,
    })
  }
}
