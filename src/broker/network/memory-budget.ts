/**
 * Limits the bytes of requests and responses that all connections hold in memory.
 *
 * Each user gets only a share of the free bytes, so large consumers get less as the budget fills. Above the
 * limit, connections that hold memory stop reading. They resume in the same order once half of the budget is
 * free. No request is rejected or dropped.
 */
import { limits } from '../../runtime/limits.ts'

export interface Reader {
  updateFlowControl(): void
}

export class MemoryBudget {
  readonly #sizeBytesMax: number
  readonly #parked = new Set<Reader>()
  #usedBytes = 0
  #exhausted = false

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get exhausted(): boolean {
    return this.#exhausted
  }

  /**
   * How much of `wantedBytes` one user may take now: a share of the free bytes, with a floor for small needs.
   */
  share(wantedBytes: number): number {
    const freeBytes = this.#sizeBytesMax - this.#usedBytes
    return Math.min(
      wantedBytes,
      Math.max(limits.memoryShareBytesMin, Math.floor(freeBytes / limits.memoryShareDivisor)),
    )
  }

  reserve(sizeBytes: number): void {
    this.#usedBytes += sizeBytes
    if (this.#usedBytes > this.#sizeBytesMax) this.#exhausted = true
  }

  release(sizeBytes: number): void {
    this.#usedBytes -= sizeBytes
    if (this.#usedBytes < 0) throw new Error('Released more memory than was reserved')
    if (!this.#exhausted || this.#usedBytes > this.#sizeBytesMax / 2) return
    this.#exhausted = false
    const parked = [...this.#parked]
    this.#parked.clear()
    for (const reader of parked) reader.updateFlowControl()
  }

  /** Calls the reader's `updateFlowControl` when memory is available again. */
  whenFree(reader: Reader): void {
    this.#parked.add(reader)
  }
}
