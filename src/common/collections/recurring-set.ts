/**
 * An insertion-ordered set for members that are added and deleted again with every request.
 *
 * It avoids the garbage that a `Set` creates under that load (see `slot-set.ts`), because a deleted member
 * keeps its index entry. The owner must call `forget` for a member that will not return, or it leaks.
 */
const ABSENT = -1
/** Gaps tolerated before the array is compacted. */
const GAPS_MIN = 32

export class RecurringSet<T extends object> {
  /** Null marks a deleted member. Only the first `#end` slots are in use. */
  readonly #slots: (T | null)[] = []
  readonly #indexOf = new Map<T, number>()
  #end = 0
  #size = 0

  get size(): number {
    return this.#size
  }

  has(member: T): boolean {
    return (this.#indexOf.get(member) ?? ABSENT) !== ABSENT
  }

  add(member: T): void {
    if (this.has(member)) return
    this.#indexOf.set(member, this.#end)
    this.#slots[this.#end] = member
    this.#end++
    this.#size++
  }

  delete(member: T): boolean {
    const index = this.#indexOf.get(member) ?? ABSENT
    if (index === ABSENT) return false
    this.#indexOf.set(member, ABSENT)
    this.#slots[index] = null
    this.#size--
    if (this.#size === 0) this.#end = 0
    else if (this.#end > 2 * this.#size + GAPS_MIN) this.#compact()
    return true
  }

  clear(): void {
    for (let index = 0; index < this.#end; index++) {
      const member = this.#slots[index] ?? null
      if (member === null) continue
      this.#indexOf.set(member, ABSENT)
      this.#slots[index] = null
    }
    this.#end = 0
    this.#size = 0
  }

  /** Deletes the member and its index entry. */
  forget(member: T): void {
    this.delete(member)
    this.#indexOf.delete(member)
  }

  toArray(): T[] {
    const members: T[] = []
    for (let index = 0; index < this.#end; index++) {
      const member = this.#slots[index] ?? null
      if (member !== null) members.push(member)
    }
    return members
  }

  #compact(): void {
    let end = 0
    for (let index = 0; index < this.#end; index++) {
      const member = this.#slots[index] ?? null
      if (member === null) continue
      this.#slots[end] = member
      this.#indexOf.set(member, end)
      end++
    }
    this.#slots.fill(null, end, this.#end)
    this.#end = end
  }
}
