/** Remembers what a value was about a minute ago. It needs no timer, so an idle value costs nothing. */
import { limits } from '../limits.ts'

const { recentStepMs, recentWindowMs } = limits

/** The start of the window that `RecentValues` covers. It is the same for all values, so their changes are comparable. */
export function recentWindowStartMs(nowMs: number): number {
  return Math.floor(nowMs / recentStepMs) * recentStepMs - recentWindowMs
}

export class RecentValues<T> {
  /** The value at the start of each step in which it changed, oldest first. */
  #samples: readonly { readonly timeMs: number; readonly value: T }[] = []
  #nextStepMs = Number.NEGATIVE_INFINITY

  /** Call before each change, with the value that is about to be replaced. */
  beforeChange(nowMs: number, value: T): void {
    if (nowMs < this.#nextStepMs) return
    const startMs = recentWindowStartMs(nowMs)
    const timeMs = startMs + recentWindowMs
    this.#samples = [...this.#samples.filter((sample) => sample.timeMs >= startMs), { timeMs, value }]
    this.#nextStepMs = timeMs + recentStepMs
  }

  /** Undefined if the value has not changed since then. */
  atWindowStart(nowMs: number): T | undefined {
    const startMs = recentWindowStartMs(nowMs)
    return this.#samples.find(({ timeMs }) => timeMs >= startMs)?.value
  }
}
