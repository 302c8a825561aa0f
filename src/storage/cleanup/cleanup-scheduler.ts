/**
 * Schedules retention, compaction, producer expiration and the saving of arrival times for all logs.
 *
 * The work runs in time slices, so it does not delay clients. Compaction takes one log at a time, dirtiest
 * first.
 */

import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log as EventLog } from '../../runtime/log.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import type { LogManager } from '../directories/log-manager.ts'
import { partitionDirName } from '../directories/partition-dir-names.ts'
import type { Log } from '../log/log.ts'
import type { CleaningPlan } from './compaction-plan.ts'

export interface CleanupOptions {
  /** `log.retention.check.interval.ms` */
  readonly retentionCheckIntervalMs: number
  /** The current `log.cleaner.backoff.ms`: the pause when no log needs compaction. */
  readonly cleanerBackoffMs: () => number
  /** The current `log.cleaner.dedupe.buffer.size`. */
  readonly dedupeBufferBytes?: () => number
  /** `log.cleaner.enable` */
  readonly cleans: boolean
  /** `producer.id.expiration.check.interval.ms` */
  readonly producerCheckIntervalMs: number
}

/** What cleanup needs to know about replication. */
export interface ReplicaRoles {
  isFollower(log: Log): boolean
  /** The offset below which the records are in tiered storage, or null if the partition is not tiered. */
  uploadedOffset(log: Log): number | null
  /** The lowest end offset among the followers that are fetching from the log, or infinity. */
  slowestFollowerOffset(log: Log): number
}

const POSTPONED_MS = 250
const ARRIVAL_CHECK_INTERVAL_MS = 5_000

const UNREPLICATED: ReplicaRoles = {
  isFollower: () => false,
  uploadedOffset: () => null,
  slowestFollowerOffset: () => Number.POSITIVE_INFINITY,
}

interface DueLog {
  readonly log: Log
  readonly plan: CleaningPlan
}

export class CleanupScheduler {
  readonly #manager: LogManager
  readonly #clock: Clock
  readonly #logger: EventLog
  readonly #options: CleanupOptions
  #roles = UNREPLICATED
  #timers: Timer[] = []
  #isRunning = false
  #isCleaning = false
  #isHurrying = false
  #isDropping = false
  /** The uploaded offset of each tiered log when `dropUploaded` last looked at it. */
  readonly #droppedAt = new WeakMap<Log, number>()
  /** The logs that skipped retention because cleanup was paused, each with its `rollsExpired` argument. */
  readonly #postponed = new Map<Log, boolean>()

  constructor(manager: LogManager, clock: Clock, logger: EventLog, options: CleanupOptions) {
    this.#manager = manager
    this.#clock = clock
    this.#logger = logger
    this.#options = options
  }

  start(roles = UNREPLICATED): void {
    this.#roles = roles
    this.#isRunning = true
    const { retentionCheckIntervalMs, producerCheckIntervalMs, cleanerBackoffMs, cleans } = this.#options
    this.#repeat(
      () => retentionCheckIntervalMs,
      () => this.applyRetention(true),
    )
    this.#repeat(
      () => producerCheckIntervalMs,
      () => this.expireProducers(),
    )
    this.#repeat(
      () => ARRIVAL_CHECK_INTERVAL_MS,
      () => this.checkpointArrivals(),
    )
    this.#repeat(cleanerBackoffMs, async () => {
      await this.#followLeadersRetention()
      if (cleans) await this.clean()
    })
  }

  stop(): void {
    this.#isRunning = false
    for (const timer of this.#timers) timer.cancel()
    this.#timers = []
  }

  get isCleaning(): boolean {
    return this.#isCleaning
  }

  /** Starts an extra round of retention, unless the previous extra round is still running. */
  hurryRetention(): void {
    if (!this.#isRunning || this.#isHurrying) return
    this.#isHurrying = true
    void this.#run(() => this.applyRetention()).then(() => {
      this.#isHurrying = false
    })
  }

  /** Applies local retention to the tiered logs that have new uploads, or whose disk is running out of space. */
  dropUploaded(): void {
    if (!this.#isRunning || this.#isDropping) return
    this.#isDropping = true
    const maybeDrop = async (log: Log): Promise<void> => {
      const offset = log.config.tiering === null ? null : this.#roles.uploadedOffset(log)
      if (
        offset === null ||
        (offset === this.#droppedAt.get(log) && !log.state.environment.volume.isNearlyFull)
      )
        return
      // Retention skips a log with queued appends, and the next call must then come back to it.
      if (log.writtenOffset === log.logEndOffset) this.#droppedAt.set(log, offset)
      await this.#applyRetentionTo(log, false)
    }
    void this.#run(() => this.#forEachLog(maybeDrop)).then(() => {
      this.#isDropping = false
    })
  }

  #applyRetentionTo(log: Log, rollsExpired: boolean): Promise<number> {
    if (log.cleanup.isPaused) this.#postpone(log, rollsExpired)
    const endOffset = this.#roles.uploadedOffset(log)
    const uploaded = endOffset === null ? null : { endOffset, rollsExpired }
    const replica = { isFollower: this.#roles.isFollower(log), uploaded }
    return new Promise((resolve) => log.cleanup.applyRetention(this.#clock.wallMs(), replica, resolve))
  }

  /** A restore point pauses cleanup for seconds, which must not delay retention by a whole interval. */
  #postpone(log: Log, rollsExpired: boolean): void {
    if (this.#postponed.size === 0)
      this.#clock.schedule(POSTPONED_MS, () => void this.#run(() => this.#applyPostponed()))
    this.#postponed.set(log, rollsExpired || this.#postponed.get(log) === true)
  }

  async #applyPostponed(): Promise<void> {
    const due = new Map(this.#postponed)
    this.#postponed.clear()
    await this.#forEachLog(async (log) => {
      const rollsExpired = due.get(log)
      if (this.#isRunning && rollsExpired !== undefined) await this.#applyRetentionTo(log, rollsExpired)
    })
  }

  /** Never rejects. */
  #run(work: () => Promise<unknown>): Promise<unknown> {
    return work().catch((error: unknown) =>
      this.#logger.error('Log cleanup failed; it will run again at the next interval', {
        error: String(error),
      }),
    )
  }

  /** Repeats `work`. Each interval starts when the previous run ends. */
  #repeat(intervalMs: () => number, work: () => Promise<unknown>): void {
    const timer = this.#clock.schedule(intervalMs(), () => {
      this.#timers = this.#timers.filter((pending) => pending !== timer)
      void this.#run(work).then(() => this.#reschedule(intervalMs, work))
    })
    this.#timers.push(timer)
  }

  #reschedule(intervalMs: () => number, work: () => Promise<unknown>): void {
    if (this.#isRunning) this.#repeat(intervalMs, work)
  }

  async #forEachLog(work: (log: Log) => Promise<void> | void): Promise<void> {
    const slicer = new TimeSlicer(this.#clock)
    for (const log of [...this.#manager.logs()]) {
      await work(log)
      const pause = slicer.maybeYield()
      if (pause !== null) await pause
    }
  }

  /** Returns the number of bytes freed. Only the scheduled rounds roll tiered logs, whose objects would otherwise be tiny. */
  async applyRetention(isScheduled = false): Promise<number> {
    let freedBytes = 0
    await this.#forEachLog(async (log) => {
      // Only a scheduled round comes late enough after a start to rely on the clock.
      if (isScheduled) log.arrivals.limitTo(log.state.environment.clock.wallMs())
      freedBytes += await this.#applyRetentionTo(log, isScheduled)
    })
    return freedBytes
  }

  /** Frees what the leaders have deleted, so that a follower's disk does not wait for a second retention interval. */
  async #followLeadersRetention(): Promise<void> {
    await this.#forEachLog(async (log) => {
      const hasDeletedRecords = log.logStartOffset > log.state.segments.first.baseOffset
      if (hasDeletedRecords && this.#roles.isFollower(log)) await this.#applyRetentionTo(log, false)
    })
  }

  /** One log at a time, so that appends share the disk with a single sync. */
  async checkpointArrivals(): Promise<void> {
    for (const log of [...this.#manager.logs()]) {
      const saved = log.checkpointArrivals()
      if (saved !== null) await saved
    }
  }

  async expireProducers(): Promise<void> {
    const slicer = new TimeSlicer(this.#clock)
    for (const log of [...this.#manager.logs()])
      for (let hasMore = true; hasMore;) {
        hasMore = log.expireProducers(this.#clock.wallMs()) === limits.producerExpiriesPerStepMax
        const pause = slicer.maybeYield()
        if (pause !== null) await pause
      }
  }

  /** Compacts every log that is due, dirtiest first. Returns the number of logs compacted. */
  async clean(): Promise<number> {
    if (this.#isCleaning) return 0
    this.#isCleaning = true
    let cleaned = 0
    try {
      for (const log of await this.#dueLogs()) {
        // The log may have changed or been deleted while it waited for its turn.
        const plan = this.#duePlan(log)
        if (plan !== null && (await this.#cleanLog({ log, plan }))) cleaned++
      }
      return cleaned
    } finally {
      this.#isCleaning = false
    }
  }

  /** Dirtiest first. */
  async #dueLogs(): Promise<Log[]> {
    const due: DueLog[] = []
    await this.#forEachLog((log) => {
      log.cleanup.rollIfOverdue(this.#clock.wallMs())
      const plan = this.#duePlan(log)
      if (plan !== null) due.push({ log, plan })
    })
    return due.sort((a, b) => b.plan.dirtyRatio - a.plan.dirtyRatio).map(({ log }) => log)
  }

  #duePlan(log: Log): CleaningPlan | null {
    if (log.isOffline || log.isClosing) return null
    const plan = log.cleanup.planCleaning(this.#manager.cleanedOffsetOf(log), this.#clock.wallMs())
    return plan?.isDue === true ? plan : null
  }

  async #cleanLog({ log, plan }: DueLog): Promise<boolean> {
    const movedOffset =
      this.#manager.futureLog(log.topic, log.partition)?.logEndOffset ?? Number.POSITIVE_INFINITY
    const copiedOffset = Math.min(movedOffset, this.#roles.slowestFollowerOffset(log))
    const bounds = { nowMs: this.#clock.wallMs(), copiedOffset }
    const result = await log.cleanup.clean(plan, this.#options.dedupeBufferBytes?.(), bounds)
    if (result === null || result.cleanedOffset === null) return false
    this.#manager
      .directoryOf(log)
      ?.setCleanerOffset(partitionDirName(log.topic, log.partition), result.cleanedOffset)
    this.#logger.info('Compacted log', {
      topic: log.topic,
      partition: log.partition,
      cleanedOffset: result.cleanedOffset,
      bytesBefore: result.bytesBefore,
      bytesAfter: result.bytesAfter,
      recordsDropped: result.recordsDropped,
    })
    return true
  }
}
