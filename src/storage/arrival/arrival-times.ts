/**
 * When a log's records arrived at the partition's leader, by offset. Does no I/O.
 *
 * Every time is an upper bound, so dropping a mark can only make records look younger. Marks name offsets and not files,
 * so compaction and repair leave them valid, and they apply to every copy of the log.
 */
import { binarySearch } from '../../common/collections/binary-search.ts'

/** Every record below `endOffset` had arrived by `timeMs`. */
export interface ArrivalMark {
  readonly endOffset: number
  readonly timeMs: number
}

/** The appends of this long share a mark. */
const MARK_SPAN_MS = 10_000
/** Older marks are merged, up to this share of their age. A week of steady writes then leaves about 200. */
const AGE_SHARE = 1 / 16

export class ArrivalTimes {
  /** Both ascend. */
  #endOffsets: number[] = []
  #timesMs: number[] = []
  /** Appends before this time extend the last mark. */
  #openUntilMs = Number.NEGATIVE_INFINITY
  /** The earliest time of the marks that have changed since they were saved, or infinity. */
  unsavedSinceMs = Number.POSITIVE_INFINITY

  /** The arrival of the records from this offset on is unknown. */
  get endOffset(): number {
    return this.#endOffsets.at(-1) ?? 0
  }

  /** Returns null if the arrival is unknown. The record must then count as new. */
  timeOf(offset: number): number | null {
    return this.#timesMs[this.#indexOf(offset)] ?? null
  }

  /** The marks for the offsets [fromOffset, toOffset). Those within `spanMs` of each other are merged. */
  between(fromOffset: number, toOffset: number, spanMs = 0): ArrivalMark[] {
    const marks: ArrivalMark[] = []
    let mergesUntilMs = Number.NEGATIVE_INFINITY
    let offset = fromOffset
    for (let index = this.#indexOf(offset); offset < Math.min(toOffset, this.endOffset); index++) {
      const timeMs = this.#timesMs[index] as number
      offset = Math.min(toOffset, this.#endOffsets[index] as number)
      if (timeMs < mergesUntilMs) marks.pop()
      else mergesUntilMs = timeMs + spanMs
      marks.push({ endOffset: offset, timeMs })
    }
    return marks
  }

  /**
   * Records that the offsets up to `endOffset` arrive now. A segment's first append has a mark of its own, so that the end of
   * the previous segment and the start of this one keep their exact times.
   */
  add(endOffset: number, nowMs: number, startsSegment: boolean): void {
    // A clock that was set back must not make earlier records older.
    const timeMs = Math.max(nowMs, this.#timesMs.at(-1) ?? nowMs)
    if (startsSegment) this.#openUntilMs = Number.NEGATIVE_INFINITY
    else if (timeMs < this.#openUntilMs) this.#pop()
    else this.#openUntilMs = timeMs + MARK_SPAN_MS
    this.#push(endOffset, timeMs)
  }

  /** Takes the marks of another copy of the log, up to `endOffset`. They replace later times of the offsets below them. */
  inherit(marks: readonly ArrivalMark[], endOffset: number): void {
    for (const mark of marks) {
      const offset = Math.min(mark.endOffset, endOffset)
      if (offset <= this.endOffset) continue
      while ((this.#timesMs.at(-1) ?? Number.NEGATIVE_INFINITY) >= mark.timeMs) this.#pop()
      this.#push(offset, mark.timeMs)
      this.#openUntilMs = Number.NEGATIVE_INFINITY
    }
  }

  /** Forgets the offsets from `endOffset` on. */
  truncateTo(endOffset: number): void {
    if (this.endOffset <= endOffset) return
    const index = this.#indexOf(endOffset - 1)
    this.#endOffsets[index] = endOffset
    this.#endOffsets.length = this.#timesMs.length = endOffset === 0 ? 0 : index + 1
    this.#openUntilMs = Number.NEGATIVE_INFINITY
  }

  /** No record arrived in the future. Such a time is from a clock that has been corrected, and would suspend retention. */
  limitTo(nowMs: number): void {
    const { endOffset } = this
    if ((this.#timesMs.at(-1) ?? nowMs) <= nowMs) return
    this.truncateTo(endOffset - 1)
    this.inherit([{ endOffset, timeMs: nowMs }], endOffset)
  }

  /** Drops the marks of deleted records, and merges old marks within a segment. `baseOffsets` are those of the segments. */
  thin(logStartOffset: number, baseOffsets: readonly number[], nowMs: number): void {
    const endOffsets: number[] = []
    const timesMs: number[] = []
    for (const [index, endOffset] of this.#endOffsets.entries()) {
      const nextMs = this.#timesMs[index + 1]
      const fromOffset = endOffsets.at(-1) ?? 0
      const nextBase =
        baseOffsets[binarySearch(baseOffsets.length, (at) => (baseOffsets[at] ?? 0) >= fromOffset)]
      const isAtBoundary = nextBase !== undefined && nextBase <= endOffset
      const isRedundant =
        nextMs !== undefined &&
        (endOffset <= logStartOffset ||
          (!isAtBoundary && nextMs - (timesMs.at(-1) ?? 0) <= AGE_SHARE * (nowMs - nextMs)))
      if (isRedundant) continue
      endOffsets.push(endOffset)
      timesMs.push(this.#timesMs[index] as number)
    }
    this.#endOffsets = endOffsets
    this.#timesMs = timesMs
  }

  #indexOf(offset: number): number {
    const endOffsets = this.#endOffsets
    return binarySearch(endOffsets.length, (index) => (endOffsets[index] as number) > offset)
  }

  #push(endOffset: number, timeMs: number): void {
    this.#endOffsets.push(endOffset)
    this.#timesMs.push(timeMs)
    if (timeMs < this.unsavedSinceMs) this.unsavedSinceMs = timeMs
  }

  #pop(): void {
    this.#endOffsets.pop()
    this.#timesMs.pop()
  }
}
