/** Chooses the records that one fetch acquires from one share partition, as the log's batches are offered in order. */
import { shareLimits } from '../limits.ts'
import { type InFlightRange, sizeOf } from './in-flight-records.ts'
import type { AcquiredRange, DeliveryRules, SharePartition } from './share-partition.ts'

export interface AcquireRequest {
  readonly memberId: string
  readonly maxRecords: number
  /** The preferred size of an acquired range. */
  readonly batchSize: number
  /** The `record_limit` mode (KIP-1206). Otherwise the limits are rounded up to whole batches. */
  readonly isRecordLimit: boolean
}

export interface OfferedBatch {
  readonly baseOffset: number
  readonly lastOffset: number
  /** False for a control batch, an empty one, or an aborted one under read_committed. */
  readonly isDeliverable: boolean
}

export class Acquisition {
  readonly ranges: AcquiredRange[] = []
  count = 0
  readonly #partition: SharePartition
  readonly #request: AcquireRequest
  readonly #rules: DeliveryRules
  #freeLocks: number
  /** Every offset below has been considered. */
  #position = 0
  #isFull: boolean

  constructor(partition: SharePartition, request: AcquireRequest, rules: DeliveryRules) {
    this.#partition = partition
    this.#request = request
    this.#rules = rules
    this.#freeLocks = partition.freeLocks(rules)
    this.#isFull = request.maxRecords <= 0
  }

  get isFull(): boolean {
    return this.#isFull
  }

  /** No offset from here on has been delivered. */
  get endOffset(): number {
    return this.#partition.endOffset
  }

  /** Where to read next, and about how many offsets. Null if nothing more can be acquired. */
  nextRead(): { readonly offset: number; readonly count: number } | null {
    const offset = this.#partition.nextAvailableOffset(this.#position)
    const isNew = offset >= this.#partition.endOffset
    if (this.#isFull || (isNew && this.#freeLocks <= 0)) return null
    this.#position = offset
    const wanted = this.#request.maxRecords - this.count
    return { offset, count: Math.min(wanted, isNew ? this.#freeLocks : this.#rules.recordLocksMax) }
  }

  /** Takes the batches that were read from the offset of `nextRead`. Returns whether it acquired from this one. */
  offer(batch: OfferedBatch): boolean {
    const { baseOffset, lastOffset } = batch
    const partition = this.#partition
    if (this.#position < baseOffset) partition.skip(this.#position, baseOffset - 1)
    const firstOffset = Math.max(this.#position, baseOffset)
    const countBefore = this.count
    this.#position = lastOffset + 1
    if (!batch.isDeliverable) partition.skip(firstOffset, lastOffset)
    else for (const range of partition.availableBetween(firstOffset, lastOffset)) this.#take(range, batch)
    this.#isFull ||= this.count >= this.#request.maxRecords
    return this.count > countBefore
  }

  #take(range: InFlightRange, batch: OfferedBatch): void {
    if (this.#isFull) return
    const { memberId, maxRecords, isRecordLimit } = this.#request
    const isNew = range.firstOffset >= this.#partition.endOffset
    const throttled = this.#throttledCount(range, batch)
    let count = Math.min(sizeOf(range), throttled)
    if (isRecordLimit) count = Math.min(count, maxRecords - this.count)
    if (isNew) {
      const overshoot = isRecordLimit || this.#freeLocks <= 0 ? 0 : shareLimits.lockOvershootMax
      count = Math.min(count, this.#freeLocks + overshoot)
      this.#freeLocks -= count
    }
    this.#isFull = count < sizeOf(range) || Number.isFinite(throttled)
    if (count <= 0) return
    const { firstOffset } = range
    const taken = { firstOffset, lastOffset: firstOffset + count - 1, deliveryCount: range.deliveryCount + 1 }
    this.#partition.reserve(memberId, taken)
    this.#append(taken)
    this.count += count
  }

  /**
   * One record that crashes its consumers must not get its neighbours archived. So from half the delivery limit on,
   * each delivery has half as many records and no others, and the last has a single record.
   */
  #throttledCount({ deliveryCount }: InFlightRange, { baseOffset, lastOffset }: OfferedBatch): number {
    const limit = this.#rules.deliveryCountLimit
    const halvings = deliveryCount - Math.max(2, Math.ceil(limit / 2)) + 1
    if (halvings <= 0) return Number.POSITIVE_INFINITY
    if (this.count > 0) return 0
    return deliveryCount >= limit - 1 ? 1 : Math.max(1, (lastOffset - baseOffset + 1) >> halvings)
  }

  #append(range: AcquiredRange): void {
    const { batchSize, isRecordLimit } = this.#request
    const last = this.ranges.at(-1)
    const continues =
      last?.lastOffset === range.firstOffset - 1 &&
      last.deliveryCount === range.deliveryCount &&
      (isRecordLimit || sizeOf(last) < batchSize)
    if (continues)
      this.ranges[this.ranges.length - 1] = {
        firstOffset: last.firstOffset,
        lastOffset: range.lastOffset,
        deliveryCount: last.deliveryCount,
      }
    else this.ranges.push(range)
  }
}
