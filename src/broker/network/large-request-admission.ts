/**
 * Room for large requests while they arrive: one is read on only when all of it has a place.
 *
 * What a client has sent of a request cannot be used, nor given back, before the rest is there. So the bytes of all
 * that arrive at once are bounded by what they declare, and who is let in can always be finished. The others wait in
 * order, with next to nothing in memory. Small requests never come here.
 */
export interface Arrival {
  /** What the request declares. */
  readonly sizeBytes: number
  /** It may arrive from now on. */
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

  /** `admitted` is called at once or later; until `leave` the place is taken. */
  enter(arrival: Arrival): void {
    this.#waiting.add(arrival)
    this.#admit()
  }

  /** It is there, or never will be. */
  leave(arrival: Arrival): void {
    if (this.#inside.delete(arrival)) this.#takenBytes -= arrival.sizeBytes
    else this.#waiting.delete(arrival)
    this.#admit()
  }

  #admit(): void {
    for (const arrival of this.#waiting) {
      // One that is larger than the whole room has it for itself.
      if (this.#inside.size > 0 && this.#takenBytes + arrival.sizeBytes > this.#sizeBytesMax) return
      this.#waiting.delete(arrival)
      this.#inside.add(arrival)
      this.#takenBytes += arrival.sizeBytes
      arrival.admitted()
    }
  }
}
