/**
 * Rate-limits a warning that may repeat quickly, such as a rejected request or a full disk.
 *
 * The next logged line reports how many were suppressed.
 */
import type { Clock } from './clock.ts'
import { limits } from './limits.ts'
import type { Log, LogFields } from './log.ts'

const SECOND_MS = 1_000

export class RateLimitedWarning {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #log: Log
  readonly #event: string
  #windowStartMs = Number.NEGATIVE_INFINITY
  #linesInWindow = 0
  #suppressed = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>, log: Log, event: string) {
    this.#clock = clock
    this.#log = log
    this.#event = event
  }

  warn(fields: LogFields): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#windowStartMs >= SECOND_MS) {
      this.#windowStartMs = nowMs
      this.#linesInWindow = 0
    }
    if (this.#linesInWindow >= limits.warningsPerSecondMax) {
      this.#suppressed++
      return
    }
    this.#linesInWindow++
    this.#log.warn(
      this.#event,
      this.#suppressed === 0 ? fields : { ...fields, untoldBefore: this.#suppressed },
    )
    this.#suppressed = 0
  }
}
