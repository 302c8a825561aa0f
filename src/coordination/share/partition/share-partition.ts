/**
 * The delivery state of one partition's records in one share group (KIP-932), on the partition's leader.
 *
 *     available ──► acquired ──► acknowledged
 *         ▲            ├───────────────────────► archived
 *         └────────────┴───────► archiving ─────────┘
 *
 * A released record is available, but cannot be acquired until its back-off ends. Like a lock, that is not stored.
 *
 * Changes apply at once and collect in an update. The caller stores that update before it reveals a change to a
 * client. Unlike in Kafka this includes acquisitions, so a deposed leader cannot deliver what its successor has
 * completed, and no two deliveries of a record have the same delivery count.
 */

import { assert } from '../../../common/assert.ts'
import type { ShareConfigs } from '../../groups/share/share-configs.ts'
import { shareLimits } from '../limits.ts'
import { appendBatch, deliveryState, mergeBatches, type StateBatch } from '../state-batches.ts'
import {
  type Acknowledgement,
  acknowledgeType,
  invalidRecordState,
  invalidRequest,
  type ShareError,
} from './acknowledgements.ts'
import {
  type Delivery,
  type InFlightRange,
  InFlightRecords,
  isComplete,
  NO_DEADLINE,
  sizeOf,
  unlocked,
} from './in-flight-records.ts'

export type DeliveryRules = Pick<
  ShareConfigs,
  | 'deliveryCountLimit'
  | 'backoffMs'
  | 'recordLocksMax'
  | 'lockDurationMs'
  | 'allowsRenewal'
  | 'deadLetterTopic'
>

export interface AcquiredRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

export interface SharePartitionUpdate {
  readonly startOffset: number
  readonly deliveryCompleteCount: number
  readonly stateBatches: readonly StateBatch[]
}

const { available, acquired, acknowledged, archiving, archived } = deliveryState

/** The diagram above, and `skip`. Complete records never change. */
const VALID_NEXT: Readonly<Record<number, readonly number[]>> = {
  [available]: [acquired, archived],
  [acquired]: [available, acknowledged, archiving, archived],
  [archiving]: [archived],
}

/** Reserved records are acquired too, but their member has not received them yet. */
function isLockedBy(range: InFlightRange, memberId: string): boolean {
  return range.holder === memberId && range.deadlineMs !== NO_DEADLINE
}

function isAcquirable({ deliveryState: state, deadlineMs }: Delivery): boolean {
  return state === available && deadlineMs === NO_DEADLINE
}

function isBackingOff({ deliveryState: state, deadlineMs }: Delivery): boolean {
  return state === available && deadlineMs !== NO_DEADLINE
}

export class SharePartition {
  readonly #records: InFlightRecords
  #changes: StateBatch[] = []

  constructor(startOffset: number, stateBatches: readonly StateBatch[]) {
    this.#records = new InFlightRecords(startOffset)
    for (const batch of mergeBatches([], stateBatches, startOffset)) {
      const state = batch.deliveryState === acquired ? available : batch.deliveryState
      this.#records.set(batch.firstOffset, batch.lastOffset, unlocked(state, batch.deliveryCount))
    }
  }

  get startOffset(): number {
    return this.#records.startOffset
  }

  get endOffset(): number {
    return this.#records.endOffset
  }

  get ranges(): readonly InFlightRange[] {
    return this.#records.ranges
  }

  get hasUpdate(): boolean {
    return this.#changes.length > 0
  }

  get nextDeadlineMs(): number {
    return this.ranges.reduce((earliest, { deadlineMs }) => Math.min(earliest, deadlineMs), NO_DEADLINE)
  }

  get hasBackoffs(): boolean {
    return this.ranges.some(isBackingOff)
  }

  /**
   * How many offsets beyond the end offset may be acquired.
   *
   * Kafka counts every offset from the start offset on. One record that backs off for minutes would then stop its partition.
   * So with a back-off only the incomplete records count, or the ranges if there are more, which bounds the stored state.
   */
  freeLocks({ recordLocksMax, backoffMs }: DeliveryRules): number {
    const inFlightCount = this.endOffset - this.startOffset
    if (backoffMs === 0) return recordLocksMax - inFlightCount
    return recordLocksMax - Math.max(inFlightCount - this.#completeCount, this.ranges.length)
  }

  /** The first offset at or after `fromOffset` that can be acquired now. It may be beyond the end of the log. */
  nextAvailableOffset(fromOffset = 0): number {
    const range = this.ranges.find((one) => isAcquirable(one) && one.lastOffset >= fromOffset)
    return Math.max(fromOffset, range?.firstOffset ?? this.endOffset)
  }

  availableBetween(firstOffset: number, lastOffset: number): InFlightRange[] {
    return this.#records.between(firstOffset, lastOffset).filter(isAcquirable)
  }

  isHeldBy(memberId: string): boolean {
    return this.ranges.some(({ holder }) => holder === memberId)
  }

  /** Acquires available records. The lock starts with `lock`, so a slow write of the update cannot use it up. */
  reserve(memberId: string, { firstOffset, lastOffset, deliveryCount }: AcquiredRange): void {
    const delivery = { deliveryState: acquired, deliveryCount, holder: memberId, deadlineMs: NO_DEADLINE }
    this.#change(firstOffset, lastOffset, delivery)
  }

  /** The reserved records are being sent to their member. */
  lock(reserved: readonly AcquiredRange[], deadlineMs: number): void {
    for (const range of this.#stillReserved(reserved))
      this.#records.set(range.firstOffset, range.lastOffset, { ...range, deadlineMs })
  }

  /** The reserved records were never sent, so this delivery does not count. */
  cancel(reserved: readonly AcquiredRange[]): void {
    for (const { firstOffset, lastOffset, deliveryCount } of this.#stillReserved(reserved))
      this.#records.set(firstOffset, lastOffset, unlocked(available, deliveryCount - 1))
  }

  /** Archives the available offsets of a range that has nothing to deliver: compacted, aborted or control records. */
  skip(firstOffset: number, lastOffset: number): void {
    for (const range of this.availableBetween(firstOffset, lastOffset)) this.#moveTo(archived, range)
  }

  /** Archives deleted records. Those that are archiving still get their dead letter. */
  onLogStartOffset(logStartOffset: number): void {
    for (const range of this.#records.between(0, logStartOffset - 1))
      if (range.deliveryState === available || range.deliveryState === acquired) this.#moveTo(archived, range)
  }

  /** Applies all acknowledgements or none. As in Kafka, offsets below the start offset are ignored. */
  acknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    rules: DeliveryRules,
    nowMs: number,
  ): ShareError | null {
    for (const acknowledgement of acknowledgements) {
      const error = this.#validate(memberId, acknowledgement, rules)
      if (error !== null) return error
    }
    for (const { firstOffset, lastOffset, type } of acknowledgements)
      for (const range of this.#records.between(firstOffset, lastOffset)) {
        if (type === acknowledgeType.accept) this.#moveTo(acknowledged, range)
        else if (type === acknowledgeType.release) this.#release(range, rules, nowMs)
        else if (type === acknowledgeType.reject) this.#giveUp(range, rules)
        else if (type === acknowledgeType.gap) this.#moveTo(archived, range)
        else {
          const deadlineMs = nowMs + rules.lockDurationMs
          this.#records.set(range.firstOffset, range.lastOffset, { ...range, deadlineMs })
        }
      }
    return null
  }

  releaseAll(memberId: string, rules: DeliveryRules, nowMs: number): void {
    for (const range of this.ranges.filter((one) => isLockedBy(one, memberId)))
      this.#release(range, rules, nowMs)
  }

  /** Also ends the back-offs that are over. Returns the number of records whose lock has expired. */
  expireLocks(nowMs: number, rules: DeliveryRules): number {
    let expiredCount = 0
    for (const range of this.ranges.filter(({ deadlineMs }) => deadlineMs <= nowMs)) {
      if (isBackingOff(range)) {
        this.#records.set(range.firstOffset, range.lastOffset, unlocked(available, range.deliveryCount))
        continue
      }
      this.#release(range, rules, nowMs)
      expiredCount += sizeOf(range)
    }
    return expiredCount
  }

  /** The first `countMax` records that wait for their dead letter. */
  deadLetters(countMax: number): AcquiredRange[] {
    const found: AcquiredRange[] = []
    let left = countMax
    for (const range of this.ranges) {
      if (range.deliveryState !== archiving || left === 0) continue
      const count = Math.min(left, sizeOf(range))
      const { firstOffset, deliveryCount } = range
      found.push({ firstOffset, lastOffset: firstOffset + count - 1, deliveryCount })
      left -= count
    }
    return found
  }

  /** The dead letters of these records are written. */
  archive(ranges: readonly AcquiredRange[]): void {
    for (const range of ranges) {
      const current = this.#records.between(range.firstOffset, range.lastOffset)
      assert(
        current.every((one) => one.deliveryState === archiving),
        'only records that wait for a dead letter get one',
      )
      this.#moveTo(archived, range)
    }
  }

  /** Returns the changes since the last call. */
  takeUpdate(): SharePartitionUpdate {
    const { startOffset } = this
    const stateBatches = mergeBatches([], this.#changes, startOffset)
    this.#changes = []
    return { startOffset, deliveryCompleteCount: this.#completeCount, stateBatches }
  }

  /** Makes the next update include one that could not be stored. */
  restoreUpdate({ stateBatches }: SharePartitionUpdate): void {
    this.#changes = mergeBatches(stateBatches, this.#changes, this.startOffset)
  }

  get #completeCount(): number {
    return this.ranges.reduce((sum, one) => sum + (isComplete(one) ? sizeOf(one) : 0), 0)
  }

  #validate(
    memberId: string,
    { firstOffset, lastOffset, type }: Acknowledgement,
    rules: DeliveryRules,
  ): ShareError | null {
    if (lastOffset >= this.endOffset) {
      const message = `Offset ${lastOffset} has not been acquired.`
      return this.ranges.length === 0 ? invalidRecordState(message) : invalidRequest(message)
    }
    const other = this.#records.between(firstOffset, lastOffset).find((one) => !isLockedBy(one, memberId))
    if (other !== undefined)
      return invalidRecordState(
        `This member does not hold offset ${other.firstOffset}. Its lock may have expired.`,
      )
    return type === acknowledgeType.renew && !rules.allowsRenewal
      ? invalidRecordState('Renewing acquisition locks is not enabled for the group.')
      : null
  }

  /** The log start offset may have passed some of the records. */
  #stillReserved(reserved: readonly AcquiredRange[]): InFlightRange[] {
    return reserved
      .flatMap(({ firstOffset, lastOffset }) => this.#records.between(firstOffset, lastOffset))
      .filter((range) => range.deliveryState === acquired)
  }

  #release(range: InFlightRange, rules: DeliveryRules, nowMs: number): void {
    const { firstOffset, lastOffset, deliveryCount } = range
    if (deliveryCount >= rules.deliveryCountLimit) {
      this.#giveUp(range, rules)
      return
    }

    const { backoffFactor, backoffMsMax } = shareLimits
    const waitMs = Math.min(rules.backoffMs * backoffFactor ** (deliveryCount - 1), backoffMsMax)
    const deadlineMs = waitMs > 0 ? nowMs + waitMs : NO_DEADLINE
    this.#change(firstOffset, lastOffset, { ...unlocked(available, deliveryCount), deadlineMs })
  }

  #giveUp(range: InFlightRange, rules: DeliveryRules): void {
    this.#moveTo(rules.deadLetterTopic === null ? archived : archiving, range)
  }

  #moveTo(state: number, { firstOffset, lastOffset, deliveryCount }: AcquiredRange): void {
    this.#change(firstOffset, lastOffset, unlocked(state, deliveryCount))
  }

  /** Locks do not outlive the leader, so acquired records are stored as available. */
  #change(firstOffset: number, lastOffset: number, delivery: Delivery): void {
    const { deliveryState: state, deliveryCount } = delivery
    for (const current of this.#records.between(firstOffset, lastOffset))
      assert(
        VALID_NEXT[current.deliveryState]?.includes(state) === true,
        "a record's delivery state follows the diagram",
      )

    this.#records.set(firstOffset, lastOffset, delivery)
    appendBatch(this.#changes, {
      firstOffset,
      lastOffset,
      deliveryState: state === acquired ? available : state,
      deliveryCount,
    })
  }
}
