/** Spaces transfers out to a rate of bytes that can change at run time. */
import type { Clock } from './clock.ts'
import { pause } from './waiting.ts'

export class Pacer {
  readonly #clock: Clock
  readonly #bytesPerSecond: () => number
  #freeMs = 0

  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock
    this.#bytesPerSecond = bytesPerSecond
  }

  /** Resolves when the transfers before this one have had their time, or when the signal aborts. */
  async wait(sizeBytes: number, signal?: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs()
    const dueMs = Math.max(nowMs, this.#freeMs)
    this.#freeMs = dueMs + (1_000 * sizeBytes) / this.#bytesPerSecond()
    if (dueMs - nowMs >= 1) await pause(this.#clock, dueMs - nowMs, signal)
  }
}
