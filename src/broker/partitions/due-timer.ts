/**
 * Notifies the consumers that wait on a partition when records become due under `delivery.delay.ms`.
 *
 * It only wakes them. What they may read follows from the log's arrival times and the clock, on any replica.
 */

import type { Clock, Timer } from '../../runtime/clock.ts'
import type { World } from '../../runtime/world.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

export type DueClock = Pick<Clock, 'wallMs' | 'monotonicMs' | 'schedule'>

/**
 * Records become due by the clock that dates their arrival. The calendar's wall time stays behind after a jump until the
 * operator confirms it, so a machine that had slept would deliver no new record.
 */
export function dueClockOf({ clock, calendar }: Pick<World, 'clock' | 'calendar'>): DueClock {
  return {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => calendar.monotonicMs(),
    schedule: (delayMs, callback) => calendar.schedule(delayMs, callback),
  }
}

interface DelayedPartition {
  readonly log: PartitionLog
  readonly dueOffset: number
}

/** A crash can leave records without an arrival time, which the log assigns within seconds. */
const UNKNOWN_ARRIVAL_WAIT_MS = 1_000
/** The wall clock may be corrected during a long wait. */
const WAIT_MS_MAX = 3_600_000

export class DueTimer {
  readonly #partition: DelayedPartition
  readonly #clock: DueClock
  readonly #onDue: () => void
  /** The due offset at the last notification. A record may become due between a consumer's read and its wait. */
  #notifiedOffset = 0
  #pending: { readonly timer: Timer; readonly atMs: number } | null = null

  constructor(partition: DelayedPartition, clock: DueClock, onDue: () => void) {
    this.#partition = partition
    this.#clock = clock
    this.#onDue = onDue
  }

  /** Schedules one notification, for when the next committed record is due. */
  schedule(): void {
    const { log, dueOffset } = this.#partition
    const offset = Math.min(this.#notifiedOffset, dueOffset)
    if (offset >= log.highWatermark) return

    const nowMs = this.#clock.wallMs()
    const arrivedMs = log.arrivals.timeOf(offset)
    const dueMs =
      arrivedMs === null ? nowMs + UNKNOWN_ARRIVAL_WAIT_MS : arrivedMs + log.config.deliveryDelayMs
    const waitMs = offset < dueOffset ? 0 : Math.min(Math.max(1, dueMs - nowMs), WAIT_MS_MAX)
    const atMs = this.#clock.monotonicMs() + waitMs
    // The wall clock has whole milliseconds, so the same due time can look slightly earlier.
    if (this.#pending !== null && this.#pending.atMs <= atMs + 1) return

    this.cancel()
    const timer = this.#clock.schedule(waitMs, () => {
      this.#pending = null
      this.#notifiedOffset = Math.min(this.#partition.dueOffset, this.#partition.log.highWatermark)
      this.#onDue()
    })
    this.#pending = { timer, atMs }
  }

  cancel(): void {
    this.#pending?.timer.cancel()
    this.#pending = null
  }
}
