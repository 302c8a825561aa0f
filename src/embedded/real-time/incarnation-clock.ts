/**
 * A clock for one incarnation of a node. Its timers never fire after the incarnation ends.
 *
 * The clock can run ahead of its base clock. After a jump, `runDue` fires the timers that became due. All
 * timers share one timer of the base clock.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { TimerHeap } from '../../runtime/scheduling/timer-heap.ts'

/** Offsets from the base clock. */
export interface Ahead {
  readonly wallMs: number
  readonly monotonicMs: number
}

const NEVER: Timer = { cancel() {} }

export class IncarnationClock implements Clock {
  readonly #base: Clock
  readonly #ahead: () => Ahead
  #heap = new TimerHeap()
  #armed: Timer = NEVER
  /** In the base clock's time. */
  #armedForMs = Number.POSITIVE_INFINITY
  #isOver = false

  constructor(base: Clock, ahead: () => Ahead) {
    this.#base = base
    this.#ahead = ahead
  }

  wallMs(): number {
    return Math.floor(this.#base.wallMs() + this.#ahead().wallMs)
  }

  monotonicMs(): number {
    return this.#base.monotonicMs() + this.#ahead().monotonicMs
  }

  schedule(delayMs: number, callback: () => void): Timer {
    if (this.#isOver) return NEVER
    const timer = this.#heap.add(this.monotonicMs() + Math.max(0, delayMs), callback)
    this.#arm()
    return timer
  }

  endOfTurn(callback: () => void): void {
    this.#base.endOfTurn(() => {
      if (!this.#isOver) callback()
    })
  }

  /** Time until the next timer: 0 if one is due, and infinity if there is none. */
  get nextInMs(): number {
    return Math.max(0, this.#heap.earliestMs - this.monotonicMs())
  }

  /** Returns true if any timer fired. */
  runDue(): boolean {
    const nowMs = this.monotonicMs()
    let hasRun = false
    while (this.#heap.runOne(nowMs)) hasRun = true
    this.#armed.cancel()
    this.#armedForMs = Number.POSITIVE_INFINITY
    this.#arm()
    return hasRun
  }

  /** Cancels all timers for good. */
  end(): void {
    this.#isOver = true
    this.#armed.cancel()
    this.#heap = new TimerHeap()
  }

  #arm(): void {
    const dueMs = this.#heap.earliestMs - this.#ahead().monotonicMs
    if (this.#isOver || dueMs >= this.#armedForMs) return
    this.#armed.cancel()
    this.#armedForMs = dueMs
    this.#armed = this.#base.schedule(Math.max(0, dueMs - this.#base.monotonicMs()), () => void this.runDue())
  }
}
