/**
 * Which letters of a partition have been sent again. It is stored as a committed offset of the topic's resend group, so that it
 * changes in the transaction that sends them, and is deleted with the topic.
 */
import type { PartitionOffset } from '../../client/index.ts'
import { Refusal } from '../refusal.ts'

/** The default of `offset.metadata.max.bytes`. */
const METADATA_LENGTH_MAX = 4_096

/** Older ranges are forgotten, so a replay of their records counts as a new failure. */
const RETURNED_RANGES_MAX = 40

type Range = readonly [from: number, to: number]

/** `ranges` ascend and do not touch, and so does the result. */
function withRange(ranges: readonly Range[], from: number, to: number): Range[] {
  const touching = ranges.filter(([start, end]) => start <= to && from <= end)
  const merged: Range = [Math.min(from, touching[0]?.[0] ?? from), Math.max(to, touching.at(-1)?.[1] ?? to)]
  return [...ranges.filter((range) => !touching.includes(range)), merged].sort(([a], [b]) => a - b)
}

export class SentOffsets {
  /** Every letter below it has been sent. */
  #offset: number
  /** The ranges above it that have been sent too. They ascend and do not touch. */
  #ranges: Range[]
  /** The sent letters that went to their source, and not to another topic. */
  #returned: Range[]

  constructor({ offset = 0, metadata }: Partial<PartitionOffset> = {}) {
    this.#offset = offset
    this.#ranges = Array.from((metadata ?? '').matchAll(/(\d+)\+(\d+)/g), ([, distance, length]) => {
      const from = offset + Number(distance)
      return [from, from + Number(length)]
    })
    this.#returned = Array.from((metadata ?? '').matchAll(/;(\d+)-(\d+)/g), ([, from, to]) => [
      Number(from),
      Number(to),
    ])
  }

  get returnedRanges(): readonly Range[] {
    return this.#returned
  }

  get firstUnsent(): number {
    return this.#offset
  }

  has(offset: number): boolean {
    return offset < this.#offset || this.#ranges.some(([from, to]) => from <= offset && offset < to)
  }

  /** Adds the offsets from `from` up to, but not including, `to`. */
  add(from: number, to: number, isReturned = false): void {
    const [[, firstUnsent], ...above] = withRange([[0, this.#offset], ...this.#ranges], from, to) as [
      Range,
      ...Range[],
    ]
    this.#offset = firstUnsent
    this.#ranges = above
    if (isReturned) this.#returned = withRange(this.#returned, from, to).slice(-RETURNED_RANGES_MAX)
  }

  toCommit(): { readonly offset: number; readonly metadata: string } {
    const sent = this.#ranges.map(([from, to]) => `${from - this.#offset}+${to - from}`).join()
    const metadata = sent + this.#returned.map(([from, to]) => `;${from}-${to}`).join('')
    if (metadata.length > METADATA_LENGTH_MAX)
      throw new Refusal(
        `too many letters have been sent out of order. Send the oldest ones first, from offset ${this.#offset} on, if need be to another topic`,
      )
    return { offset: this.#offset, metadata }
  }
}
