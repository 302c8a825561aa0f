/**
 * Limits concurrent work, for example so that the syncs of a slow disk do not occupy the whole thread pool.
 */
import { assert } from '../common/assert.ts'
export class Semaphore {
  readonly #slotsMax: number
  #used = 0
  /** The queue is two stacks, because `shift` copies a long array, and every log of a directory may be waiting. */
  #waiting: Waiter[] = []
  /** Older than all of `#waiting`, with the oldest last. */
  #due: Waiter[] = []
  #isStartingWaiters = false

  constructor(slotsMax: number) {
    this.#slotsMax = slotsMax
  }

  get hasFreeSlot(): boolean {
    return !this.hasWaiters && this.#fits(1)
  }

  get hasWaiters(): boolean {
    return this.#due.length + this.#waiting.length > 0
  }

  /**
   * Runs `start` when `slots` are free and all earlier callers have started. A caller that needs more than `slotsMax` runs alone.
   * The caller must call `release` exactly once, with the same number.
   */
  acquire(start: () => void, slots = 1): void {
    if (this.hasWaiters || !this.#fits(slots)) {
      this.#waiting.push({ start, slots })
      return
    }
    this.#used += slots
    start()
  }

  release(slots = 1): void {
    assert(slots <= this.#used, 'only acquired slots are released')
    this.#used -= slots
    // A waiter that fails at once releases its slot inside `start`. Thousands of those must not recurse.
    if (this.#isStartingWaiters) return
    this.#isStartingWaiters = true
    try {
      for (let next = this.#oldest(); next !== undefined && this.#fits(next.slots); next = this.#oldest()) {
        this.#due.pop()
        this.#used += next.slots
        next.start()
      }
    } finally {
      this.#isStartingWaiters = false
    }
  }

  #fits(slots: number): boolean {
    return this.#used === 0 || this.#used + slots <= this.#slotsMax
  }

  #oldest(): Waiter | undefined {
    if (this.#due.length === 0 && this.#waiting.length > 0) {
      this.#due = this.#waiting.reverse()
      this.#waiting = []
    }
    return this.#due.at(-1)
  }
}

interface Waiter {
  readonly start: () => void
  readonly slots: number
}
