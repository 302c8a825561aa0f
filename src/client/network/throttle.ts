/**
 * Holds back a connection's requests while the broker throttles the client (KIP-219).
 *
 * A broker reports the throttle time in a response and then stops reading from the connection. A request that was sent
 * in that time would time out, and the client would reconnect and send it again, which adds to the load.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'

export class Throttle {
  readonly #clock: Clock
  readonly #onQueued: (count: number) => void
  #untilMs = Number.NEGATIVE_INFINITY
  #timer: Timer | null = null
  readonly #waiting: (() => void)[] = []

  /** `onQueued` receives the number of waiting requests whenever it changes. */
  constructor(clock: Clock, onQueued: (count: number) => void) {
    this.#clock = clock
    this.#onQueued = onQueued
  }

  /** The monotonic time at which the latest throttle ends or ended. */
  get untilMs(): number {
    return this.#untilMs
  }

  extend(throttleMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, this.#clock.monotonicMs() + throttleMs)
  }

  /** Calls `send` at once, or in order when the throttle ends. */
  run<T>(send: () => Promise<T>): Promise<T> {
    if (this.#timer === null) {
      if (this.#clock.monotonicMs() >= this.#untilMs) return send()
      this.#wait()
    }
    return new Promise((resolve) => this.#onQueued(this.#waiting.push(() => resolve(send()))))
  }

  /** Ends the throttle. */
  release(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#untilMs = Math.min(this.#untilMs, this.#clock.monotonicMs())
    if (this.#waiting.length === 0) return
    for (const send of this.#waiting.splice(0)) send()
    this.#onQueued(0)
  }

  #wait(): void {
    const untilMs = this.#untilMs
    this.#timer = this.#clock.schedule(Math.max(0, untilMs - this.#clock.monotonicMs()), () =>
      this.#untilMs > untilMs ? this.#wait() : this.release(),
    )
  }
}
