/** The segments of one log in offset order. The list is never empty, and the last segment is active. */

import { binarySearch } from '../../common/collections/binary-search.ts'
import type { Segment } from './segment.ts'

export class SegmentList {
  #list: Segment[]

  constructor(list: readonly Segment[]) {
    if (list.length === 0) throw new Error('a log has at least one segment')
    this.#list = [...list]
  }

  get all(): readonly Segment[] {
    return this.#list
  }

  get active(): Segment {
    const last = this.#list.at(-1)
    if (last === undefined) throw new Error('a log has at least one segment')
    return last
  }

  get first(): Segment {
    return this.#list[0] ?? this.active
  }

  get count(): number {
    return this.#list.length
  }

  get sizeBytes(): number {
    let total = 0
    for (const segment of this.#list) total += segment.sizeBytes
    return total
  }

  at(index: number): Segment | undefined {
    return this.#list[index]
  }

  add(segment: Segment): void {
    if (segment.baseOffset <= this.active.baseOffset) {
      throw new Error(`segment ${segment.baseOffset} does not follow ${this.active.baseOffset}`)
    }
    this.#list.push(segment)
  }

  /** The index of the last segment with a base offset at or below `offset`, or -1. */
  indexOf(offset: number): number {
    const count = this.#list.length
    // Most reads and appends are at the end.
    if (this.active.baseOffset <= offset) return count - 1
    return binarySearch(count, (index) => (this.#list[index]?.baseOffset ?? 0) > offset) - 1
  }

  /** The segment that contains `offset` and all later ones. */
  from(offset: number): Segment[] {
    return this.#list.slice(Math.max(0, this.indexOf(offset)))
  }

  /** The base offset of the following segment, or null. */
  nextBaseOffset(segment: Segment): number | null {
    return this.#list[this.indexOf(segment.baseOffset) + 1]?.baseOffset ?? null
  }

  /** The caller deletes the files. At least one segment must remain. */
  removeAll(retired: ReadonlySet<Segment>): void {
    const rest = this.#list.filter((segment) => !retired.has(segment))
    if (rest.length === 0) throw new Error('a log keeps at least one segment')
    for (const segment of retired) segment.isRetired = true
    this.#list = rest
  }

  /** `replaced` must be adjacent and in order. */
  replace(replaced: readonly Segment[], replacement: Segment): void {
    const start = replaced[0] === undefined ? -1 : this.#list.indexOf(replaced[0])
    if (start < 0) throw new Error(`segment ${replacement.baseOffset} replaces none of this log`)
    for (const segment of replaced) segment.isRetired = true
    this.#list.splice(start, replaced.length, replacement)
  }

  resetTo(fresh: Segment): void {
    for (const segment of this.#list) segment.isRetired = true
    this.#list = [fresh]
  }
}
