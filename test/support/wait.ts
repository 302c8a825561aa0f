/** Waits for conditions, in real and in virtual time. A check returns false, null or undefined while it is pending. */
import { setTimeout as sleep } from 'node:timers/promises'

type Pending = false | null | undefined
export type Check<T> = () => T | Pending | Promise<T | Pending>

interface Time {
  nowMs(): number
  /** Lets time pass between two checks. */
  step(): Promise<unknown>
}

/** Virtual time that counts only its own steps. */
export function steppedTime(stepMs: number, advance: (ms: number) => Promise<unknown>): Time {
  let passedMs = 0
  return {
    nowMs: () => passedMs,
    step() {
      passedMs += stepMs
      return advance(stepMs)
    },
  }
}

export class WaitTimeout extends Error {}

/** Polls in the given time, and resolves to the check's result. An error of the check ends the wait. */
export async function untilIn<T>(time: Time, what: string, timeoutMs: number, check: Check<T>): Promise<T> {
  for (const deadlineMs = time.nowMs() + timeoutMs; ; await time.step()) {
    const result = await check()
    if (result !== false && result !== null && result !== undefined) return result
    if (time.nowMs() > deadlineMs)
      throw new WaitTimeout(`Timed out after ${timeoutMs} ms waiting for: ${what}`)
  }
}

/** Polls until `check` neither throws nor returns false, and resolves to its result. On timeout, throws the last error. */
export async function untilPasses<T>(time: Time, what: string, timeoutMs: number, check: () => T) {
  let failure: unknown
  const attempt = async () => {
    failure = undefined
    try {
      const result = await check()
      return result !== false && { result }
    } catch (error) {
      failure = error
      return false
    }
  }

  const { result } = await untilIn(time, what, timeoutMs, attempt).catch((error) => {
    throw error instanceof WaitTimeout ? (failure ?? error) : error
  })
  return result
}

/** Advances a manual clock with `step` until the promise settles. */
export async function stepUntilSettled<T>(
  promise: Promise<T>,
  stepsMax: number,
  step: (count: number) => unknown,
): Promise<T> {
  let isDone = false
  const finish = () => (isDone = true)
  promise.then(finish, finish)

  for (let steps = 0; !isDone; steps++) {
    if (steps > stepsMax) throw new WaitTimeout(`A promise did not settle within ${stepsMax} steps`)
    await step(steps + 1)
  }
  return promise
}

/** Polls in real time. */
export function until<T>(what: string, timeoutMs: number, check: Check<T>, intervalMs = 50): Promise<T> {
  return untilIn({ nowMs: () => performance.now(), step: () => sleep(intervalMs) }, what, timeoutMs, check)
}

/** `until` for a check whose source text says what it awaits. Every falsy result is pending. */
export function eventually<T>(check: Check<T>, timeoutMs = 30_000): Promise<T> {
  return until<T>(String(check), timeoutMs, async () => (await check()) || null, 25)
}

/** Rejects if `promise` does not settle in time. */
export function within<T>(promise: Promise<T>, timeoutMs: number): Promise<T> {
  if (timeoutMs === Number.POSITIVE_INFINITY) return promise
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => late.reject(new Error('Timed out')), timeoutMs)
  return Promise.race([promise, late.promise]).finally(() => clearTimeout(timer))
}
