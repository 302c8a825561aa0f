/**
 * Which letters of a partition have been sent again. It is stored as a committed offset of the topic's resend group, so that it
 * changes in the transaction that sends them, and is deleted with the topic.
 */
import type { PartitionOffset } from '../../client/index.ts'
import { Refusal } from '../refusal.ts'

/** The default of `offset.metadata.max.bytes`. */
const METADATA_LENGTH_MAX = 4_096

const DIVERTED_RANGES_MAX = 40

type Range = readonly [from: number, to: number]

/** `ranges` ascend and do not touch, and so does the result. */
function withRange(ranges: readonly Range[], from: number, to: number): Range[] {
  const touching = ranges.filter(([start, end]) => start <= to && from <= end)
  const merged: Range = [Math.min(from, touching[0]?.[0] ?? from), Math.max(to, touching.at(-1)?.[1] ?? to)]
  return [...ranges.filter((range) => !touching.includes(range)), merged].sort(([a], [b]) => a - b)
}

/** Closes the smallest gap. A replay of the records in it then counts as a new failure, which loses none. */
function withFewerRanges(ranges: readonly Range[]): Range[] {
  const gaps = ranges.slice(1).map(([from], index): Range => [(ranges[index] as Range)[1], from])
  const [from, to] = gaps.reduce((a, b) => (b[1] - b[0] < a[1] - a[0] ? b : a))
  return withRange(ranges, from, to)
}

export class SentOffsets {
  /** Every letter below it has been sent. */
  #offset: number
  /** The ranges above it that have been sent too. They ascend and do not touch. */
  #ranges: Range[]
  /** They cover every sent letter that may have gone to another topic than its source. */
  #diverted: Range[]

  constructor({ offset = 0, metadata }: Partial<PartitionOffset> = {}) {
    this.#offset = offset
    this.#ranges = Array.from((metadata ?? '').matchAll(/(\d+)\+(\d+)/g), ([, distance, length]) => {
      const from = offset + Number(distance)
      return [from, from + Number(length)]
    })
    const diverted = metadata?.split(';')[1]
    // The marks of 0.7.0 do not say where a letter went.
    if (diverted === undefined) this.#diverted = this.end === 0 ? [] : [[0, this.end]]
    else
      this.#diverted = Array.from(diverted.matchAll(/(\d+)-(\d+)/g), ([, from, to]) => [
        Number(from),
        Number(to),
      ])
  }

  /** No letter from this offset on has been sent. */
  get end(): number {
    return this.#ranges.at(-1)?.[1] ?? this.#offset
  }

  get firstUnsent(): number {
    return this.#offset
  }

  /** The offsets that have been sent. They ascend. */
  get ranges(): Range[] {
    return this.#offset === 0 ? [...this.#ranges] : [[0, this.#offset], ...this.#ranges]
  }

  has(offset: number): boolean {
    return offset < this.#offset || this.#ranges.some(([from, to]) => from <= offset && offset < to)
  }

  hasReturnedToSource(offset: number): boolean {
    return this.has(offset) && !this.#diverted.some(([from, to]) => from <= offset && offset < to)
  }

  /** Adds the offsets from `from` up to, but not including, `to`. */
  add(from: number, to: number, isDiverted = false): void {
    const [[, firstUnsent], ...above] = withRange([[0, this.#offset], ...this.#ranges], from, to) as [
      Range,
      ...Range[],
    ]
    this.#offset = firstUnsent
    this.#ranges = above
    if (isDiverted) this.#diverted = withRange(this.#diverted, from, to)
    while (this.#diverted.length > DIVERTED_RANGES_MAX) this.#diverted = withFewerRanges(this.#diverted)
  }

  toCommit(): { readonly offset: number; readonly metadata: string } {
    const sent = this.#ranges.map(([from, to]) => `${from - this.#offset}+${to - from}`).join()
    const metadata = `${sent};${this.#diverted.map(([from, to]) => `${from}-${to}`).join()}`
    if (metadata.length > METADATA_LENGTH_MAX)
      throw new Refusal(
        `too many letters have been sent out of order. Send the oldest ones first, from offset ${this.#offset} on, if need be to another topic`,
      )
    return { offset: this.#offset, metadata }
  }
}
