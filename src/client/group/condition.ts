/** A condition variable for background loops. Closing it ends every wait, so that no timer outlives its owner. */
import type { Clock } from '../../runtime/clock.ts'
import { ClientError } from '../client-error.ts'

export function isRetriableError(error: unknown): error is ClientError {
  return error instanceof ClientError && error.retriable
}

export function closedError(): ClientError {
  return new ClientError('CLOSED', 'the consumer is closed', false)
}

export class Condition {
  readonly #clock: Clock
  readonly #waiters = new Set<() => void>()
  /** These ignore `notify`. */
  readonly #sleepers = new Set<() => void>()
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Resolves on `notify`, `close`, the timeout or the signal. The caller must check its condition again. */
  wait(timeoutMs = Number.POSITIVE_INFINITY, signal?: AbortSignal): Promise<void> {
    return this.#suspend(this.#waiters, timeoutMs, signal)
  }

  /** Resolves after the delay, or on `close`. */
  sleep(delayMs: number): Promise<void> {
    return this.#suspend(this.#sleepers, delayMs)
  }

  /** Stops waiting for `work` on `close`, the timeout or the signal, and rejects. The work itself continues. */
  race<T>(work: Promise<T>, timeoutMs = Number.POSITIVE_INFINITY, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      const cancel = this.#register(this.#sleepers, timeoutMs, signal, () => {
        if (signal?.aborted) reject(signal.reason)
        else if (this.#isClosed) reject(closedError())
        else reject(new ClientError('TIMED_OUT', `no response within ${Math.round(timeoutMs)} ms`, true))
      })
      work.then(resolve, reject).finally(cancel)
    })
  }

  notify(): void {
    for (const resume of this.#waiters) resume()
  }

  close(): void {
    this.#isClosed = true
    for (const resume of [...this.#waiters, ...this.#sleepers]) resume()
  }

  #suspend(queue: Set<() => void>, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => this.#register(queue, timeoutMs, signal, resolve))
  }

  /** Returns a function that cancels the registration. */
  #register(
    queue: Set<() => void>,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    callback: () => void,
  ): () => void {
    const resume = (): void => {
      cancel()
      callback()
    }
    // A rounding remainder would not advance a simulated clock, and the caller would wait for it forever.
    const delayMs = Math.max(0, Math.ceil(timeoutMs))
    const timer = Number.isFinite(delayMs) ? this.#clock.schedule(delayMs, resume) : null
    const cancel = (): void => {
      queue.delete(resume)
      timer?.cancel()
      signal?.removeEventListener('abort', resume)
    }
    queue.add(resume)
    signal?.addEventListener('abort', resume)
    if (this.#isClosed || signal?.aborted) resume()
    return cancel
  }
}
