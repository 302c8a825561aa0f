/**
 * Limits concurrent work, for example so that the syncs of a slow disk do not occupy the whole thread pool.
 */
export class Semaphore {
  readonly #slotsMax: number
  #used = 0
  readonly #waiting: Array<() => void> = []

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
    const next = this.#waiting.shift()
    if (next === undefined) this.#used--
    else next()
  }
}
