/** A clock for testing one class alone. Time moves only in `advance`. */
import { setImmediate as turn } from 'node:timers/promises'

export function manualClock() {
  let nowMs = 0
  const timers = new Set<{ dueMs: number; callback: () => void }>()
  return {
    wallMs: () => 1_700_000_000_000 + nowMs,
    monotonicMs: () => nowMs,
    endOfTurn: (callback) => queueMicrotask(callback),
    schedule(delayMs, callback) {
      const timer = { dueMs: nowMs + delayMs, callback }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
    get timerCount() {
      return timers.size
    },
    /** Runs the timers that become due, in order, and lets their promises settle after each. */
    async advance(ms = 0) {
      const endMs = nowMs + ms
      for (;;) {
        await turn()
        const [next] = [...timers].filter(({ dueMs }) => dueMs <= endMs).sort((a, b) => a.dueMs - b.dueMs)
        if (next === undefined) break
        nowMs = Math.max(nowMs, next.dueMs)
        timers.delete(next)
        next.callback()
      }
      nowMs = endMs
    },
  }
}

/** Exposes the outcome of a promise, which is `pending` until it settles. */
export function watch(promise) {
  const outcome = { state: 'pending', value: undefined }
  promise.then(
    (value) => Object.assign(outcome, { state: 'resolved', value }),
    (value) => Object.assign(outcome, { state: 'rejected', value }),
  )
  return outcome
}
