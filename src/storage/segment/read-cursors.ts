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
  /**
   * How many reads may continue from here with a file region, whose checksums are not verified. Each read of large
   * batches that ends here adds one. So when a follower rejects its region and fetches the same offset again, that read
   * is verified.
   */
  regionReads: number
}

export class ReadCursors {
  #cursors: ReadCursor[] = []
  #next = 0

  find(offset: number, segment: Segment): ReadCursor | undefined {
    return this.#cursors.find((cursor) => cursor.offset === offset && cursor.segment === segment)
  }

  remember(cursor: ReadCursor): void {
    const known = this.find(cursor.offset, cursor.segment)
    if (known !== undefined) {
      known.regionReads = Math.min(CURSORS_MAX, known.regionReads + cursor.regionReads)
      return
    }
    this.#cursors[this.#next] = cursor
    this.#next = (this.#next + 1) % CURSORS_MAX
  }

  clear(): void {
    this.#cursors = []
    this.#next = 0
  }
}
