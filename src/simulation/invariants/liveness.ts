/**
 * Liveness: after the last fault, leaders are elected, ISRs fill, requests complete and consumers catch up
 * within their limits.
 */
import type { History } from '../history.ts'

export function liveness({ milestones }: History): string[] {
  return milestones
    .filter(({ tookMs, limitMs }) => tookMs > limitMs)
    .map(({ what, tookMs, limitMs }) =>
      tookMs === Number.POSITIVE_INFINITY
        ? `${what}: not within ${limitMs} ms`
        : `${what}: after ${tookMs} ms, not within ${limitMs} ms`,
    )
}
