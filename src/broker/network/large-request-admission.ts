/**
 * Limits the memory of large requests that are still arriving.
 *
 * A partly received request can be neither processed nor freed. So a connection reads a large request only
 * after its full declared size is reserved, which guarantees that every admitted request can finish. The
 * others wait in order and hold almost no memory. Small requests bypass admission.
 */
export interface Arrival {
  /** The declared size. */
  readonly sizeBytes: number
  /** Called when the connection may read the rest of the request. */
  readonly admitted: () => void
}

export class ArrivalRoom {
  readonly #sizeBytesMax: number
  #takenBytes = 0
  readonly #inside = new Set<Arrival>()
  readonly #waiting = new Set<Arrival>()

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** Calls `admitted` now or later. The reservation lasts until `leave`. */
  enter(arrival: Arrival): void {
    this.#waiting.add(arrival)
    this.#admit()
  }

  /** Call when the request is complete or its connection has closed. */
  leave(arrival: Arrival): void {
    if (this.#inside.delete(arrival)) this.#takenBytes -= arrival.sizeBytes
    else this.#waiting.delete(arrival)
    this.#admit()
  }

  #admit(): void {
    for (const arrival of this.#waiting) {
      // A request larger than the whole limit is admitted alone.
      if (this.#inside.size > 0 && this.#takenBytes + arrival.sizeBytes > this.#sizeBytesMax) return
      this.#waiting.delete(arrival)
      this.#inside.add(arrival)
      this.#takenBytes += arrival.sizeBytes
      arrival.admitted()
    }
  }
}
