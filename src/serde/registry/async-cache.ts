/** A cache of promises that evicts the least recently used. Concurrent callers share one load, and a failure is not kept. */
import type { Clock } from '../../runtime/clock.ts'

export class AsyncCache<T> {
  readonly #entries = new Map<string, { readonly value: Promise<T>; expiresMs: number }>()
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #sizeMax: number
  readonly #ttlMs: number

  constructor(clock: Pick<Clock, 'monotonicMs'>, sizeMax: number, ttlMs = Infinity) {
    this.#clock = clock
    this.#sizeMax = sizeMax
    this.#ttlMs = ttlMs
  }

  get(key: string, load: () => Promise<T>): Promise<T> {
    const known = this.#entries.get(key)
    const entry = known && known.expiresMs > this.#clock.monotonicMs() ? known : this.#load(key, load)
    // A Map iterates in the order of insertion.
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    if (this.#entries.size > this.#sizeMax) this.#entries.delete(this.#entries.keys().next().value as string)
    return entry.value
  }

  clear(): void {
    this.#entries.clear()
  }

  #load(key: string, load: () => Promise<T>): { readonly value: Promise<T>; expiresMs: number } {
    const entry = { value: load(), expiresMs: Infinity }
    entry.value.then(
      () => (entry.expiresMs = this.#clock.monotonicMs() + this.#ttlMs),
      () => this.#entries.get(key) === entry && this.#entries.delete(key),
    )
    return entry
  }
}
