/** The delay before a broker repeats a request to the controller. */
import { backoffMs } from '../../../common/backoff.ts'
import { errorCode } from '../../../protocol/errors.ts'

const DELAY_MS_MAX = 1_000

/**
 * Doubles the delay while the controller fails to execute the request. Other errors end with an election or a
 * session timeout, and a longer delay would only slow the failover.
 */
export class RetryBackoff {
  #failures = 0

  onResponse(code: number): void {
    const hasFailed = code === errorCode.UNKNOWN_SERVER_ERROR || code === errorCode.UNSUPPORTED_VERSION
    this.#failures = hasFailed ? this.#failures + 1 : 0
  }

  /** Never less than `usualMs`. */
  delayMs(usualMs: number): number {
    return Math.max(usualMs, backoffMs({ initialMs: usualMs, maxMs: DELAY_MS_MAX }, this.#failures))
  }
}
