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
/** A delayed record is due when its mark is, so a shared mark makes it up to this much late. */
const DELAYED_SPAN_MS = 10
/** With this many marks pending, each further one spans this share of the delay. That bounds their number to twice as many. */
const PRECISE_MARKS_MAX = 4_096

export class ArrivalTimes {
  /** Both ascend. */
  #endOffsets: number[] = []
  #timesMs: number[] = []
  /** When the last mark was added, if later appends may extend it. */
  #openedMs = Number.NEGATIVE_INFINITY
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

  /** Every record below the returned offset had arrived by `timeMs`. */
  endOffsetAt(timeMs: number): number {
    return this.#endOffsets[this.#countUntil(timeMs) - 1] ?? 0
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
  add(endOffset: number, nowMs: number, startsSegment: boolean, delayMs = 0): void {
    // A clock that was set back must not make earlier records older.
    const timeMs = Math.max(nowMs, this.#timesMs.at(-1) ?? nowMs)
    if (startsSegment) this.#openedMs = Number.NEGATIVE_INFINITY
    else if (timeMs < this.#openedMs + this.#spanMs(timeMs, delayMs)) this.#pop()
    else this.#openedMs = timeMs
    this.#push(endOffset, timeMs)
  }

  /** The span never exceeds the delay. Otherwise an append could extend a mark that is due, and hide its records again. */
  #spanMs(nowMs: number, delayMs: number): number {
    if (delayMs === 0) return MARK_SPAN_MS
    const preciseMs = Math.min(DELAYED_SPAN_MS, delayMs)
    const pendingCount = this.#timesMs.length - this.#countUntil(nowMs - delayMs)
    return pendingCount < PRECISE_MARKS_MAX ? preciseMs : Math.max(preciseMs, delayMs / PRECISE_MARKS_MAX)
  }

  /** Takes the marks of another copy of the log, up to `endOffset`. They replace later times of the offsets below them. */
  inherit(marks: readonly ArrivalMark[], endOffset: number): void {
    for (const mark of marks) {
      const offset = Math.min(mark.endOffset, endOffset)
      if (offset <= this.endOffset) continue
      while ((this.#timesMs.at(-1) ?? Number.NEGATIVE_INFINITY) >= mark.timeMs) this.#pop()
      this.#push(offset, mark.timeMs)
      this.#openedMs = Number.NEGATIVE_INFINITY
    }
  }

  /** Forgets the offsets from `endOffset` on. */
  truncateTo(endOffset: number): void {
    if (this.endOffset <= endOffset) return
    const index = this.#indexOf(endOffset - 1)
    this.#endOffsets[index] = endOffset
    this.#endOffsets.length = this.#timesMs.length = endOffset === 0 ? 0 : index + 1
    this.#openedMs = Number.NEGATIVE_INFINITY
  }

  /** No record arrived in the future. Such a time is from a clock that has been corrected, and would suspend retention. */
  limitTo(nowMs: number): void {
    const { endOffset } = this
    if ((this.#timesMs.at(-1) ?? nowMs) <= nowMs) return
    this.truncateTo(endOffset - 1)
    this.inherit([{ endOffset, timeMs: nowMs }], endOffset)
  }

  /**
   * Drops the marks of deleted records, and merges old marks within a segment. `baseOffsets` are those of the segments. The age
   * of a mark counts up to `untilMs`, and later marks are not merged.
   */
  thin(logStartOffset: number, baseOffsets: readonly number[], untilMs: number): void {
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
          (!isAtBoundary && nextMs - (timesMs.at(-1) ?? 0) <= AGE_SHARE * (untilMs - nextMs)))
      if (isRedundant) continue
      endOffsets.push(endOffset)
      timesMs.push(this.#timesMs[index] as number)
    }
    this.#endOffsets = endOffsets
    this.#timesMs = timesMs
  }

  #countUntil(timeMs: number): number {
    const timesMs = this.#timesMs
    return binarySearch(timesMs.length, (index) => (timesMs[index] as number) > timeMs)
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
