/** Promises and signals on a `Clock`, so that code that waits also runs in virtual time. */
import { reportedElsewhere } from '../../common/errors.ts'
import type { Clock, Timer } from '../clock.ts'

/** Rounds up, because a remainder of less than a millisecond might not advance a simulated clock. */
function scheduleAfter(clock: Clock, delayMs: number, callback: () => void): Timer | null {
  return Number.isFinite(delayMs) ? clock.schedule(Math.max(0, Math.ceil(delayMs)), callback) : null
}

/** Resolves after the delay, or as soon as the signal aborts. It never rejects, so the caller checks the signal. */
export function pause(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve()
  return new Promise((resolve) => {
    let timer: Timer | null = null
    const resume = (): void => {
      timer?.cancel()
      signal?.removeEventListener('abort', resume)
      resolve()
    }
    signal?.addEventListener('abort', resume)
    timer = scheduleAfter(clock, delayMs, resume)
  })
}

/** Like `AbortSignal.timeout`. Its timer cannot be cancelled, so pass a clock that does not keep the process alive. */
export function timeoutSignal(clock: Clock, timeoutMs: number): AbortSignal {
  const controller = new AbortController()
  scheduleAfter(clock, timeoutMs, () =>
    controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
  )
  return controller.signal
}

/** Rejects with `timeoutError` if `work` takes longer. The work itself goes on. */
export async function withTimeout<T>(
  clock: Clock,
  timeoutMs: number,
  work: Promise<T>,
  timeoutError: () => Error,
): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = clock.schedule(timeoutMs, () => late.reject(timeoutError()))
  try {
    return await Promise.race([work, late.promise])
  } finally {
    timer.cancel()
  }
}

/** Waits until `work` settles, for at most `timeoutMs`. Its failure must be reported elsewhere. */
export async function settleWithin(
  clock: Clock,
  timeoutMs: number,
  work: Promise<unknown> | null,
): Promise<void> {
  const timeout = Promise.withResolvers<void>()
  const timer = clock.schedule(timeoutMs, timeout.resolve)
  await reportedElsewhere(Promise.race([work, timeout.promise]))
  timer.cancel()
}

/** Like `setInterval`. */
export function repeat(clock: Clock, intervalMs: number, callback: () => void): Timer {
  const run = (): void => {
    timer = clock.schedule(intervalMs, run)
    callback()
  }
  let timer = clock.schedule(intervalMs, run)
  return { cancel: () => timer.cancel() }
}

/** Lets the event loop run its I/O and timers, for a loop whose other awaits may never wait. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.endOfTurn(resolve))
}

/** Spaces transfers out to a rate of bytes that can change at run time. */
export class Pacer {
  readonly #clock: Clock
  readonly #bytesPerSecond: () => number
  #freeMs = 0

  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock
    this.#bytesPerSecond = bytesPerSecond
  }

  /** Resolves when the transfers before this one have had their time, or when the signal aborts. */
  async wait(sizeBytes: number, signal?: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs()
    const dueMs = Math.max(nowMs, this.#freeMs)
    this.#freeMs = dueMs + (1_000 * sizeBytes) / this.#bytesPerSecond()
    if (dueMs - nowMs >= 1) await pause(this.#clock, dueMs - nowMs, signal)
  }
}
