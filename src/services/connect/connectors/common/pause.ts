/** A sleep that a stopping task does not have to sit out. */
import { setTimeout } from 'node:timers/promises'

const TIMER_MS_MAX = 2 ** 31 - 1

/** Resolves early when `signal` aborts. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return setTimeout(Math.min(Math.max(ms, 0), TIMER_MS_MAX), undefined, { signal }).catch(() => {})
}
