/** Slows down the guessing of passwords. */
import { HttpError } from '../../common/http/errors.ts'
import { consoleLimits } from '../limits.ts'

const KEYS_MAX = 10_000

export class LoginLimiter {
  /** In the order in which the windows end. */
  readonly #windows = new Map<string, { readonly endMs: number; count: number }>()

  /**
   * Counts an attempt as failed before it starts, so that parallel attempts cannot pass the limit. Returns the function
   * that takes it back.
   */
  admit(address: string, user: string, nowMs: number): () => void {
    for (const [key, { endMs }] of this.#windows) {
      if (endMs > nowMs) break
      this.#windows.delete(key)
    }

    const keys = [`address ${address}`, ...(user === '' ? [] : [`user ${user}`])]
    const isExhausted = (key: string): boolean =>
      (this.#windows.get(key)?.count ?? 0) >= consoleLimits.failedLoginsMax
    if (keys.some(isExhausted) || this.#windows.size >= KEYS_MAX)
      throw new HttpError(429, 'Too many failed logins. Try again in a minute.')

    const windows = keys.map((key) => {
      const window = this.#windows.get(key) ?? { endMs: nowMs + consoleLimits.failedLoginsWindowMs, count: 0 }
      this.#windows.set(key, window)
      window.count++
      return window
    })
    return () => {
      for (const window of windows) window.count--
    }
  }
}
