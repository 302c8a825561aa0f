/** Exponential back-off. */

export interface Backoff {
  readonly initialMs: number
  readonly maxMs: number
}

/** Keeps the factor finite: 0 times Infinity is NaN. */
const DOUBLINGS_MAX = 64

/** The delay before a retry. `retries` counts the earlier ones, so 0 gives `initialMs`. */
export function backoffMs({ initialMs, maxMs }: Backoff, retries: number): number {
  return Math.min(maxMs, initialMs * 2 ** Math.min(retries, DOUBLINGS_MAX))
}

/** Between half the delay and all of it, so that callers that failed together do not retry together. */
export function withJitter(delayMs: number, random: { below(limit: number): number }): number {
  const halfMs = Math.floor(delayMs / 2)
  return delayMs - halfMs + random.below(halfMs + 1)
}
