/** The delivery state of each offset between a share partition's start and end offsets, as contiguous ranges. */

import { assert } from '../../../common/assert.ts'
import { binarySearch } from '../../../common/collections/binary-search.ts'
import { deliveryState, type StateBatch } from '../state-batches.ts'

export interface Delivery {
  readonly deliveryState: number
  readonly deliveryCount: number
  /** The member that has acquired the records, or null. */
  readonly holder: string | null
  /** When the lock of an acquired record expires, or the back-off of an available one ends. Otherwise infinite. */
  readonly deadlineMs: number
}

export interface InFlightRange extends Delivery, StateBatch {}

export const NO_DEADLINE = Number.POSITIVE_INFINITY

export function unlocked(state: number, deliveryCount: number): Delivery {
  return { deliveryState: state, deliveryCount, holder: null, deadlineMs: NO_DEADLINE }
}

export const NEVER_DELIVERED = unlocked(deliveryState.available, 0)

export function isComplete({ deliveryState: state }: Delivery): boolean {
  return state === deliveryState.acknowledged || state === deliveryState.archived
}

export function sizeOf({ firstOffset, lastOffset }: Pick<StateBatch, 'firstOffset' | 'lastOffset'>): number {
  return lastOffset - firstOffset + 1
}

function rangeOf(firstOffset: number, lastOffset: number, delivery: Delivery): InFlightRange {
  const { deliveryState: state, deliveryCount, holder, deadlineMs } = delivery
  return { firstOffset, lastOffset, deliveryState: state, deliveryCount, holder, deadlineMs }
}

function isSame(a: Delivery, b: Delivery | undefined): boolean {
  return (
    a.deliveryState === b?.deliveryState &&
    a.deliveryCount === b.deliveryCount &&
    a.holder === b.holder &&
    a.deadlineMs === b.deadlineMs
  )
}

export class InFlightRecords {
  readonly #ranges: InFlightRange[] = []
  #startOffset: number

  constructor(startOffset: number) {
    this.#startOffset = startOffset
  }

  /** Every offset below it is complete. */
  get startOffset(): number {
    return this.#startOffset
  }

  /** No offset from here on has been delivered. */
  get endOffset(): number {
    return (this.#ranges.at(-1)?.lastOffset ?? this.#startOffset - 1) + 1
  }

  get ranges(): readonly InFlightRange[] {
    return this.#ranges
  }

  /** The ranges that overlap the offsets, clipped to them. Offsets from the end offset on are available. */
  between(firstOffset: number, lastOffset: number): InFlightRange[] {
    const found: InFlightRange[] = []
    let offset = Math.max(firstOffset, this.#startOffset)
    for (let index = this.#indexOf(offset); offset <= lastOffset; index++) {
      const range = this.#ranges[index]
      const last = Math.min(lastOffset, range?.lastOffset ?? lastOffset)
      found.push(rangeOf(offset, last, range ?? NEVER_DELIVERED))
      offset = last + 1
    }
    return found
  }

  /** Also moves the start offset past complete records. */
  set(firstOffset: number, lastOffset: number, delivery: Delivery): void {
    assert(this.#startOffset <= firstOffset && firstOffset <= lastOffset, 'only records in flight change')
    const ranges = this.#ranges
    if (firstOffset > this.endOffset) this.set(this.endOffset, firstOffset - 1, NEVER_DELIVERED)
    // The ranges that hold the neighbouring offsets are replaced too: each is either shortened or absorbed.
    const from = this.#indexOf(firstOffset - 1)
    const to = this.#indexOf(lastOffset + 1)
    const before = firstOffset > this.#startOffset ? ranges[from] : undefined
    const after = ranges[to]
    const first = before !== undefined && isSame(delivery, before) ? before.firstOffset : firstOffset
    const last = after !== undefined && isSame(delivery, after) ? after.lastOffset : lastOffset
    const replacement = [rangeOf(first, last, delivery)]
    if (before !== undefined && before.firstOffset < first)
      replacement.unshift(rangeOf(before.firstOffset, first - 1, before))
    if (after !== undefined && after.lastOffset > last)
      replacement.push(rangeOf(last + 1, after.lastOffset, after))
    ranges.splice(from, to - from + 1, ...replacement)
    for (let head = ranges[0]; head !== undefined && isComplete(head); head = ranges[0]) {
      this.#startOffset = head.lastOffset + 1
      ranges.shift()
    }
  }

  /** The index of the first range that ends at or after `offset`. */
  #indexOf(offset: number): number {
    return binarySearch(
      this.#ranges.length,
      (index) => (this.#ranges[index] as InFlightRange).lastOffset >= offset,
    )
  }
}
