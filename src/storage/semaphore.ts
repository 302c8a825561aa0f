/**
 * Limits concurrent work, for example so that the syncs of a slow disk do not occupy the whole thread pool.
 */
export class Semaphore {
  readonly #slotsMax: number
  #used = 0
  /** The queue is two stacks, because `shift` copies a long array, and every log of a directory may be waiting. */
  #waiting: Array<() => void> = []
  /** Older than all of `#waiting`, with the oldest last. */
  #due: Array<() => void> = []

  constructor(slotsMax: number) {
    this.#slotsMax = slotsMax
  }

  /** Runs `start` when a slot is free. The caller must call `release` exactly once. */
  acquire(start: () => void): void {
    if (this.#used >= this.#slotsMax) {
      this.#waiting.push(start)
      return
    }
    this.#used++
    start()
  }

  release(): void {
    if (this.#due.length === 0 && this.#waiting.length > 0) {
      this.#due = this.#waiting.reverse()
      this.#waiting = []
    }
    const next = this.#due.pop()
    if (next === undefined) this.#used--
    else next()
  }
}
