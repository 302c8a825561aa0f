/** Runs retention and compaction on one log, and reports disk errors and corruption to that log. */
import type { DiskError } from '../runtime/disk.ts'
import { Compaction, type CompactionResult, cleanableSegments, UnreadableBatchError } from './compaction.ts'
import { type CleaningPlan, planCleaning } from './compaction-plan.ts'
import { isPassing, toDiskError } from './disk-failures.ts'
import { syncEpochs } from './log-files.ts'
import { applyRetention } from './log-retention.ts'
import type { LogState } from './log-state.ts'
import type { LogSyncer } from './log-syncer.ts'
import { BadBatchError } from './segment-stream.ts'

export interface KeptLog {
  readonly state: LogState
  readonly syncer: LogSyncer
  readonly isOffline: boolean
  /** Another process may soon own the files. */
  readonly isClosing: boolean
  /** A truncation is pending, and the checkpoints may already be lowered. */
  readonly isCutting: boolean
  readonly damage: unknown
  readonly lastStableOffset: number
  readonly durableOffset: number
  roll(nowMs: number): void
}

export interface UpkeepOwner {
  diskFailed(error: DiskError): void
  foundDamage(offset: number, reason: string): void
  logStartMoved(): void
}

export class LogUpkeep {
  readonly #log: KeptLog
  readonly #owner: UpkeepOwner
  /** The offset of a batch with malformed records, or -1. Compaction is suspended while that batch exists. */
  #unreadableOffset = -1

  constructor(log: KeptLog, owner: UpkeepOwner) {
    this.#log = log
    this.#owner = owner
  }

  #attempt<T>(work: () => T): T | null {
    if (this.#log.isOffline || this.#log.isClosing) return null
    try {
      return work()
    } catch (error) {
      this.#onDiskError(toDiskError(error))
      return null
    }
  }

  #onDiskError(error: DiskError): void {
    if (!isPassing(error)) this.#owner.diskFailed(error)
  }

  /** Returns the number of bytes freed. */
  applyRetention(nowMs: number): number {
    const { state } = this.#log
    const startBefore = state.logStartOffset
    const freedBytes = this.#attempt(() => applyRetention(this.#log, nowMs))
    if (state.logStartOffset !== startBefore) this.#owner.logStartMoved()
    return freedBytes ?? 0
  }

  /** Returns null if the log is not compacted, or cannot be compacted now. */
  planCleaning(cleanedOffset: number | null): CleaningPlan | null {
    const { state, damage, lastStableOffset, durableOffset } = this.#log
    if (!state.config.compacts || damage !== null) return null
    if (this.#unreadableOffset >= state.segments.first.baseOffset) return null
    return this.#attempt(() =>
      planCleaning({
        nowMs: state.environment.clock.wallMs(),
        logStartOffset: state.logStartOffset,
        stableOffset: Math.min(lastStableOffset, durableOffset),
        cleanedOffset,
        sealed: cleanableSegments(state),
        activeBaseOffset: state.segments.active.baseOffset,
        config: state.config,
      }),
    )
  }

  /** Returns null if the compaction was aborted. A corrupt batch marks the log as corrupt. */
  async clean(plan: CleaningPlan): Promise<CompactionResult | null> {
    const { state, syncer } = this.#log
    const { cuts } = state
    // Abort on truncation, or the cleaned segment would restore the truncated records.
    const isAlive = (): boolean => {
      const { isOffline, isClosing, isCutting } = this.#log
      return !isOffline && !isClosing && !isCutting && state.cuts === cuts
    }
    try {
      if (!syncEpochs(state)) return null
      return await new Compaction(state, syncer, isAlive).run(plan)
    } catch (error) {
      if (error instanceof BadBatchError) this.#owner.foundDamage(error.offset, error.message)
      else if (error instanceof UnreadableBatchError) this.#cannotClean(error)
      else this.#onDiskError(toDiskError(error))
      return null
    }
  }

  /** Every replica has the same bytes, so marking the log as corrupt would leave no replica to serve it. */
  #cannotClean({ offset, message: reason }: UnreadableBatchError): void {
    const { topic, partition, environment } = this.#log.state
    this.#unreadableOffset = offset
    environment.events.error('Suspended compaction: the log has a batch with malformed records', {
      topic,
      partition,
      offset,
      reason,
    })
  }
}
