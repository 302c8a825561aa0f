/**
 * Limits the memory of large requests that are still arriving.
 *
 * A partly received request can be neither processed nor freed. So a connection reads a large request only
 * after its full declared size is reserved, which guarantees that every admitted request can finish. The
 * others wait in order and hold almost no memory. Small requests bypass admission.
 */
export interface LargeRequest {
  /** The declared size. */
  readonly sizeBytes: number
  /** Called when the connection may read the rest of the request. */
  readonly admitted: () => void
}

export class LargeRequestAdmission {
  readonly #sizeBytesMax: number
  #reservedBytes = 0
  readonly #admitted = new Set<LargeRequest>()
  readonly #waiting = new Set<LargeRequest>()

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** Calls `admitted` now or later. The reservation lasts until `leave`. */
  enter(arrival: LargeRequest): void {
    this.#waiting.add(arrival)
    this.#admit()
  }

  /** Call when the request is complete or its connection has closed. */
  leave(arrival: LargeRequest): void {
    if (this.#admitted.delete(arrival)) this.#reservedBytes -= arrival.sizeBytes
    else this.#waiting.delete(arrival)
    this.#admit()
  }

  #admit(): void {
    for (const arrival of this.#waiting) {
      // A request larger than the whole limit is admitted alone.
      if (this.#admitted.size > 0 && this.#reservedBytes + arrival.sizeBytes > this.#sizeBytesMax) return
      this.#waiting.delete(arrival)
      this.#admitted.add(arrival)
      this.#reservedBytes += arrival.sizeBytes
      arrival.admitted()
    }
  }
}
