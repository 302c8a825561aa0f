/** Bounds the time for which one connection starts requests in an event loop turn. */
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'

export class TimeSlice {
  readonly #clock: Clock
  readonly #resume: () => void
  #startedCount = 0
  #startMs = 0
  #isResumeScheduled = false

  /** `resume` runs in a later turn, after `tryStart` has returned false. */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock
    this.#resume = resume
  }

  /** Returns whether another request may start in this turn. */
  tryStart(): boolean {
    const clock = this.#clock
    if (this.#startedCount === 0) {
      this.#startMs = clock.monotonicMs()
      clock.endOfTurn(this.#end)
    }
    if (++this.#startedCount <= limits.requestsPerSliceMin) return true
    if (clock.monotonicMs() - this.#startMs < limits.requestSliceMs) return true

    if (!this.#isResumeScheduled) {
      this.#isResumeScheduled = true
      clock.schedule(0, () => {
        this.#isResumeScheduled = false
        this.#resume()
      })
    }
    return false
  }

  readonly #end = (): void => {
    this.#startedCount = 0
  }
}
