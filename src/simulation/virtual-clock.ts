/**
 * The clocks of one node incarnation: a monotonic clock that may drift, and a wall clock that may be skewed
 * or jump.
 *
 * Both derive from the simulation's virtual time. Timers do not fire after the incarnation has ended.
 */
import type { Clock, Timer } from '../runtime/clock.ts'
import type { EventQueue, EventSource } from './event-queue.ts'

/** A machine's clock errors. Faults change them during a run. */
export interface ClockErrors {
  /** How far the wall clock is ahead of true time. */
  skewMs: number
  /** Machine milliseconds per true millisecond. Constant within an incarnation. */
  rate: number
  /** The time at which the wall clock is stopped, or null. */
  frozenMs: number | null
}

/** The wall time at which a simulation starts: 2025-01-01T00:00:00Z. */
export const EPOCH_MS = 1_735_689_600_000

/** A machine's wall time at virtual time `nowMs`. */
export function wallMs(nowMs: number, { skewMs, frozenMs }: ClockErrors): number {
  return frozenMs ?? Math.floor(EPOCH_MS + nowMs + skewMs)
}

export class VirtualClock implements Clock {
  readonly #queue: EventQueue
  readonly #source: EventSource
  readonly #errors: ClockErrors

  constructor(
    queue: EventQueue,
    source: EventSource,
    errors: ClockErrors = { skewMs: 0, rate: 1, frozenMs: null },
  ) {
    this.#queue = queue
    this.#source = source
    this.#errors = errors
  }

  wallMs(): number {
    return wallMs(this.#queue.nowMs, this.#errors)
  }

  monotonicMs(): number {
    return this.#queue.nowMs * this.#errors.rate
  }

  schedule(delayMs: number, callback: () => void): Timer {
    const { nowMs } = this.#queue
    let atMs = nowMs + Math.max(0, delayMs) / this.#errors.rate
    // Rounding must not make a timer fire early.
    const dueMs = nowMs * this.#errors.rate + Math.max(0, delayMs)
    while (atMs * this.#errors.rate < dueMs) atMs += Number.EPSILON * Math.max(1, atMs)
    return this.#source.schedule(atMs, callback)
  }

  endOfTurn(callback: () => void): void {
    this.#source.endOfTurn(callback)
  }
}
