/**
 * An unordered collection with reusable slots, for waiters that come and go with every request.
 *
 * A `Set` allocates a new table every few deletions and links the old table to it for live iterators. Once
 * one table is in the old generation, all its successors survive until the next full GC. At 1,000 waits per
 * second that cost 2 MB/s of old-generation memory and a pause every four seconds.
 */
export class SlotSet<T extends object> implements Iterable<T> {
  readonly #members: (T | null)[] = []
  readonly #free: number[] = []

  get count(): number {
    return this.#members.length - this.#free.length
  }

  /** Returns the slot to pass to `delete`. A member may occupy several slots. */
  add(member: T): number {
    const slot = this.#free.pop()
    if (slot === undefined) return this.#members.push(member) - 1
    this.#members[slot] = member
    return slot
  }

  delete(slot: number): void {
    if ((this.#members[slot] ?? null) === null) throw new Error(`slot ${slot} is empty`)
    this.#members[slot] = null
    this.#free.push(slot)
  }

  /** Skips members that are deleted during the iteration. */
  *[Symbol.iterator](): Generator<T, void, void> {
    const slotCount = this.#members.length
    for (let slot = 0; slot < slotCount; slot++) {
      const member = this.#members[slot] ?? null
      if (member !== null) yield member
    }
  }
}
