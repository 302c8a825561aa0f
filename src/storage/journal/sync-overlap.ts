/**
 * Decides how many syncs of a journal may be in flight.
 *
 * A network volume serves several at once, so a write need not wait for the sync of an earlier one. A disk that queues them gains
 * nothing, and a volume at its limit of operations would only delay its other work. Both show as overlapping syncs that take
 * longer than single ones.
 */
import type { Clock } from '../../runtime/clock.ts'

export const SYNCS_IN_FLIGHT_MAX = 3
/** On a faster disk, the wait is cheaper than a further sync. */
const SYNC_MS_MIN = 0.5
const SLOWDOWN_MAX = 1.4
const PAUSE_MS = 5_000
/** The weight of the latest sync in a mean. */
const WEIGHT = 1 / 32

export class SyncOverlap {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  #singleMs = 0
  /** The mean duration of the overlapping syncs, as a multiple of `singleMs`. */
  #slowdown = 1
  #pausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  get syncsMax(): number {
    const helps = this.#singleMs >= SYNC_MS_MIN && this.#clock.monotonicMs() >= this.#pausedUntilMs
    return helps ? SYNCS_IN_FLIGHT_MAX : 1
  }

  /** `isOverlapping` is set if another sync was in flight when this one started. */
  onSynced(startedMs: number, isOverlapping: boolean): void {
    const nowMs = this.#clock.monotonicMs()
    const tookMs = nowMs - startedMs
    if (!isOverlapping) {
      this.#singleMs += (tookMs - this.#singleMs) * WEIGHT
      return
    }

    this.#slowdown += (tookMs / this.#singleMs - this.#slowdown) * WEIGHT
    if (this.#slowdown <= SLOWDOWN_MAX) return
    this.#slowdown = 1
    this.#pausedUntilMs = nowMs + PAUSE_MS
  }
}
