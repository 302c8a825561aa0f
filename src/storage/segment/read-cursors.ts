/**
 * Caches the file positions at which recent reads ended, so that sequential readers need no index lookup.
 *
 * A few entries suffice for the followers and consumers at the tail. The oldest entry is overwritten.
 */
import type { Segment } from './segment.ts'

const CURSORS_MAX = 8

export interface ReadCursor {
  readonly offset: number
  readonly segment: Segment
  /** The position in `segment` at which to continue reading from `offset`. */
  readonly position: number
  readonly hadLargeBatches: boolean
}

export class ReadCursors {
  #cursors: ReadCursor[] = []
  #next = 0

  find(offset: number, segment: Segment): ReadCursor | undefined {
    return this.#cursors.find((cursor) => cursor.offset === offset && cursor.segment === segment)
  }

  remember(cursor: ReadCursor): void {
    if (this.find(cursor.offset, cursor.segment) !== undefined) return
    this.#cursors[this.#next] = cursor
    this.#next = (this.#next + 1) % CURSORS_MAX
  }

  clear(): void {
    this.#cursors = []
    this.#next = 0
  }
}
