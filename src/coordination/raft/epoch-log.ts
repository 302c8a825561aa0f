/**
 * The shape of the metadata log without its entries: start offset, end offset and the epoch of every offset
 * (KIP-101, KIP-595).
 *
 * Everything before the start offset is in a snapshot and therefore committed. It cannot conflict with a
 * leader's log and is never truncated.
 */
import { assert } from '../../common/assert.ts'
import type { EntrySpan, LogEnd, SnapshotId } from './message.ts'

export class EpochLog {
  /** One span per epoch, oldest first and contiguous. */
  #spans: EntrySpan[] = []
  #startOffset: number
  /** Epoch of the last entry before the start offset; null if unknown. */
  #startEpoch: number | null

  constructor(startOffset: number, startEpoch: number | null, spans: readonly EntrySpan[]) {
    this.#startOffset = startOffset
    this.#startEpoch = startOffset === 0 ? 0 : startEpoch
    for (const span of spans) this.append(span)
  }

  get startOffset(): number {
    return this.#startOffset
  }

  get endOffset(): number {
    return this.#spans.at(-1)?.endOffset ?? this.#startOffset
  }

  get end(): LogEnd {
    const last = this.#spans.at(-1)
    return { endOffset: this.endOffset, epoch: last?.epoch ?? this.#startEpoch ?? 0 }
  }

  /** The log end that a log truncated to `offset` would have; null if that is no longer known. */
  pointAt(offset: number): LogEnd | null {
    if (offset > this.endOffset || offset < this.#startOffset) return null
    if (offset === this.#startOffset) {
      return this.#startEpoch === null ? null : { endOffset: offset, epoch: this.#startEpoch }
    }
    const span = this.#spans.findLast(({ baseOffset }) => baseOffset < offset)
    assert(span !== undefined, 'the spans begin at the log start offset')
    return { endOffset: offset, epoch: span.epoch }
  }

  /** Whether this log matches a log that ends at `point`. */
  matches(point: LogEnd): boolean {
    if (point.endOffset > this.endOffset) return false
    if (point.endOffset < this.#startOffset) return true
    const local = this.pointAt(point.endOffset)
    return local === null || local.epoch === point.epoch
  }

  /** The end of the largest epoch not above `epoch`; null if it precedes the log start offset. */
  endOfEpoch(epoch: number): LogEnd | null {
    const span = this.#spans.findLast((candidate) => candidate.epoch <= epoch)
    if (span !== undefined) return { endOffset: span.endOffset, epoch: span.epoch }
    if (this.#startEpoch === null || this.#startEpoch > epoch) return null
    return { endOffset: this.#startOffset, epoch: this.#startEpoch }
  }

  /**
   * The highest offset up to which another log can match this one, given the `end` of one of its epochs.
   * Returns -1 if that precedes the log start offset. The result is an epoch boundary in one of the logs, so
   * it never splits a batch.
   */
  highestPossibleMatch(end: LogEnd): number {
    const local = this.endOfEpoch(end.epoch)
    if (local === null) return -1
    return local.epoch === end.epoch ? Math.min(local.endOffset, end.endOffset) : local.endOffset
  }

  /** The offset up to which this log matches `spans`. The logs must already match at `fromOffset`. */
  matchingEndOffset(fromOffset: number, spans: readonly EntrySpan[]): number {
    let offset = fromOffset
    for (const span of spans) {
      if (offset < this.#startOffset) offset = Math.min(span.endOffset, this.#startOffset)
      while (offset < span.endOffset) {
        const local = this.#spans.findLast(({ baseOffset }) => baseOffset <= offset)
        if (local === undefined || offset >= local.endOffset || local.epoch !== span.epoch) return offset
        offset = Math.min(local.endOffset, span.endOffset)
      }
    }
    return offset
  }

  /** Throws if the span is not contiguous, which means that the host's log differs from this one. */
  append(span: EntrySpan): void {
    const { endOffset, epoch } = this.end
    assert(
      span.baseOffset === endOffset && span.endOffset > endOffset,
      'appended entries start at the log end offset',
    )
    assert(span.epoch >= epoch, 'epochs in the log never decrease')
    const last = this.#spans.at(-1)
    if (last?.epoch === span.epoch)
      this.#spans[this.#spans.length - 1] = { ...last, endOffset: span.endOffset }
    else this.#spans.push(span)
  }

  truncate(offset: number): void {
    assert(offset >= this.#startOffset, 'truncation stays above the log start offset')
    this.#spans = this.#spans
      .filter(({ baseOffset }) => baseOffset < offset)
      .map((span) => ({ ...span, endOffset: Math.min(span.endOffset, offset) }))
  }

  /** Advances the log start offset after a snapshot. */
  advanceStartOffset(offset: number): void {
    if (offset <= this.#startOffset) return
    const point = this.pointAt(offset)
    assert(point !== null, 'the log start offset is within the log')
    this.#spans = this.#spans
      .filter(({ endOffset }) => endOffset > offset)
      .map((span) => ({ ...span, baseOffset: Math.max(span.baseOffset, offset) }))
    this.#startOffset = offset
    this.#startEpoch = point.epoch
  }

  /** Replaces the whole log with a snapshot. */
  reset(snapshot: SnapshotId): void {
    this.#spans = []
    this.#startOffset = snapshot.endOffset
    this.#startEpoch = snapshot.epoch
  }
}
