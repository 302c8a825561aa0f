/**
 * How long a call to the database may stay silent, unless the URL says so.
 *
 * A client cannot tell a dead connection from a long query. So a call that was cut off gets twice the time when it is repeated.
 * A long query thus succeeds eventually, after attempts that together took less than twice its time.
 */

const INITIAL_MS = 60_000
/** An extension expires unless calls keep needing it, because an outage causes one too. */
const EXTENSION_LIFETIME_MS = 24 * 3_600_000

export class AdaptiveDeadline {
  #extendedMs = INITIAL_MS
  #extendedUntilMs = 0

  timeoutMs(nowMs: number): number {
    return nowMs < this.#extendedUntilMs ? this.#extendedMs : INITIAL_MS
  }

  /** For every call, also one that has timed out. */
  observe(startMs: number, endMs: number): void {
    const timeoutMs = this.timeoutMs(startMs)
    const durationMs = endMs - startMs
    if (durationMs < timeoutMs / 4) return
    this.#extendedMs = Math.max(timeoutMs, Math.ceil(2 * durationMs))
    this.#extendedUntilMs = endMs + EXTENSION_LIFETIME_MS
  }
}
