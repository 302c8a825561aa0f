/** Lets the pages and the sampler of a session share one load of something expensive. */
import type { Clock } from '../../../runtime/clock.ts'

const AGE_MS_MIN = 1_000
/** A result stays fresh for this multiple of the time that it took, which bounds the load on a large cluster. */
const AGE_PER_LOAD_TIME = 2
const AGE_MS_MAX = 5_000

export class Cached<Value> {
  readonly #clock: Clock
  readonly #load: () => Promise<Value>
  readonly #ageMsMax: number
  #current: { readonly value: Promise<Value>; staleMs: number } | null = null

  /** With an `ageMsMax` of 0, only a load in flight is shared. */
  constructor(clock: Clock, load: () => Promise<Value>, ageMsMax = AGE_MS_MAX) {
    this.#ageMsMax = ageMsMax
    this.#clock = clock
    this.#load = load
  }

  get(): Promise<Value> {
    const startMs = this.#clock.monotonicMs()
    if (this.#current !== null && startMs < this.#current.staleMs) return this.#current.value
    const current = { value: this.#load(), staleMs: Number.POSITIVE_INFINITY }
    this.#current = current
    current.value.then(
      () => {
        const endMs = this.#clock.monotonicMs()
        current.staleMs =
          endMs + Math.min(this.#ageMsMax, Math.max(AGE_MS_MIN, (endMs - startMs) * AGE_PER_LOAD_TIME))
      },
      () => (current.staleMs = 0),
    )
    return current.value
  }

  invalidate(): void {
    this.#current = null
  }
}
