/**
 * Sequences the truncation of an open log so that a crash at any point is safe:
 *
 * 1. Wait for the writes and syncs in flight.
 * 2. Lower the recovery point on disk.
 * 3. Truncate the files and the state in memory (`truncation-steps.ts`).
 * 4. Sync the truncation.
 *
 * The caller must not append until then. A transient disk error causes a retry.
 */
import type { DiskError } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import { isPassing, toDiskError } from './disk-failures.ts'
import type { LogCheckpointing } from './log-checkpointing.ts'
import type { LogState } from './log-state.ts'
import type { LogSyncer } from './log-syncer.ts'
import {
  type CutPlan,
  carryOutCut,
  planCut,
  type RefusedCut,
  restartLog,
  settleCut,
} from './log-truncation.ts'
import type { UpkeepOwner } from './log-upkeep.ts'
import type { LogDamage } from './partition-log.ts'

export interface CutLog {
  readonly state: LogState
  readonly syncer: LogSyncer
  readonly checkpointing: LogCheckpointing
  readonly isOffline: boolean
  readonly isClosing: boolean
  readonly damage: LogDamage | null
}

export interface CuttingOwner extends UpkeepOwner {
  /** Runs `callback` when no write or sync is in flight. */
  whenQuiet(callback: () => void): void
  forgetPlaces(): void
  /** The truncation removed the corrupt data. */
  healed(): void
}

interface CutWish {
  /** The highest recovery point that may be on disk when `truncate` runs. */
  readonly recoveryPoint: number
  /** `truncate` removes files without syncing the directory. */
  readonly removesFiles: boolean
  readonly cut: () => void
}

export class LogCutting {
  readonly #log: CutLog
  readonly #owner: CuttingOwner
  #isUnderWay = false

  constructor(log: CutLog, owner: CuttingOwner) {
    this.#log = log
    this.#owner = owner
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay
  }

  /** Removes everything at and above `offset`. `done` receives whether anything was removed. */
  cutTo(offset: number, done: (isCut: boolean) => void): void {
    this.#isUnderWay = true
    this.#owner.whenQuiet(() => this.#begin(offset, done))
  }

  #begin(offset: number, done: (isCut: boolean) => void): void {
    const { state, syncer, isOffline, isClosing, damage } = this.#log
    const isAbove = offset >= state.logEndOffset && damage === null
    // Remove epochs that start at or above the offset, even if no record is removed (KAFKA-10706).
    if (isAbove) state.epochs.truncateFromEnd(offset)
    if (isAbove || isOffline || isClosing) {
      this.#end(() => done(false))
      return
    }
    let plan: CutPlan | RefusedCut
    try {
      plan = planCut(state, offset, damage !== null)
    } catch (error) {
      this.#endure(toDiskError(error), () => this.#begin(offset, done), done)
      return
    }
    if (plan.type === 'refused') {
      this.#owner.foundDamage(plan.damage.offset, plan.damage.reason)
      this.#end(() => done(false))
      return
    }
    const removesFiles = plan.type === 'shorten' && plan.removesFiles
    const cut = (): void => this.#judge(carryOutCut(state, syncer, plan))
    this.#cut({ recoveryPoint: plan.endOffset, removesFiles, cut }, done)
  }

  /** Removes everything and continues with an empty log at `offset`. */
  restartAt(offset: number, done: () => void): void {
    this.#isUnderWay = true
    this.#owner.whenQuiet(() => {
      if (this.#log.isOffline) {
        this.#end(done)
        return
      }
      const restart = (): void => {
        restartLog(this.#log.state, this.#log.syncer, offset)
        this.#owner.healed()
      }
      this.#cut({ recoveryPoint: 0, removesFiles: false, cut: restart }, done)
    })
  }

  /** `found` is the corruption that the truncation itself detected. */
  #judge(unread: LogDamage | null): void {
    const { state, damage } = this.#log
    // Corruption below the new log end offset remains.
    if (damage !== null && damage.offset >= state.logEndOffset) this.#owner.healed()
    if (unread !== null) this.#owner.foundDamage(unread.offset, unread.reason)
  }

  #end(done: () => void): void {
    this.#isUnderWay = false
    done()
  }

  #cut(wish: CutWish, done: (isCut: boolean) => void): void {
    const { recoveryPoint, removesFiles, cut } = wish
    const { state, checkpointing } = this.#log
    const startBefore = state.logStartOffset
    checkpointing.lowerRecoveryPoint(recoveryPoint, () => {
      if (this.#log.isOffline || this.#log.isClosing) return this.#end(() => done(false))
      state.cuts++
      this.#owner.forgetPlaces()
      const failure = checkpointing.attemptCut(cut)
      // The steps are idempotent, so a retry repeats all of them.
      if (failure !== null) return this.#endure(failure, () => this.#cut(wish, done), done)
      if (state.logStartOffset !== startBefore) this.#owner.logStartMoved()
      settleCut(
        state,
        removesFiles,
        (error) => this.#owner.diskFailed(error),
        () => this.#end(() => done(true)),
      )
    })
  }

  #endure(failure: DiskError, again: () => void, done: (isCut: boolean) => void): void {
    if (isPassing(failure)) {
      this.#log.state.environment.clock.schedule(limits.syncRetryMs, again)
      return
    }
    this.#owner.diskFailed(failure)
    this.#end(() => done(false))
  }
}
