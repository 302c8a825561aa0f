/**
 * What a gateway has received of a partition that another broker leads: the batches from the consumer's offset on, and the
 * leader's last report of the log's bounds. Each request continues where the last response has ended, so no batch is sent twice.
 */
import { assert } from '../../common/assert.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import { batchSizeBytes, lastOffset, recordCount } from '../../protocol/records/batch.ts'
import type { AbortedTransaction } from '../../storage/log/read/read-outcome.ts'
import type { FetchTarget } from '../fetch/fetch-sessions.ts'
import { emptyPart, type FetchedPartition, inResponseOrder } from '../fetch/partition-fetch.ts'

export type PartitionResponse = FetchResponse['responses'][number]['partitions'][number]

type Report = Pick<
  FetchedPartition,
  'errorCode' | 'highWatermark' | 'lastStableOffset' | 'logStartOffset' | 'preferredReadReplica'
>

/** The space for a partition in a response. */
export interface ReadLimit {
  readonly sizeBytesMax: number
  /** The response has no records yet, so the first batch may exceed the limit. */
  readonly atLeastOneBatch: boolean
}

export interface Failure {
  readonly code: number
  readonly count: number
  readonly sinceMs: number
  readonly retryMs: number
}

interface Batches {
  readonly records: Buffer[]
  readonly sizeBytes: number
  readonly nextOffset: bigint
}

export class RemotePartition {
  readonly topicId: string
  readonly index: number
  readonly readCommitted: boolean
  fetchOffset: bigint
  /** The offset after the held batches. */
  nextOffset: bigint
  heldBytes = 0
  /** The leader had nothing more to send: the log ends here, or its next batch is being loaded or repaired. */
  isExhausted = true
  /** If the leader has left out the next batch for lack of memory at this broker, at least that batch's size. */
  neededBytes = 0
  reportedMs = Number.NEGATIVE_INFINITY
  responseCount = 0
  /** Set while the leader does not serve the partition. */
  failure: Failure | null = null
  #report: Report | null = null
  #records: Buffer[] = []
  #aborted: AbortedTransaction[] = []
  /** Up to this limit, the leader would return no other batches than the held ones. */
  #completeBytes = 0

  constructor(topicId: string, { index, fetchOffset }: FetchTarget, readCommitted: boolean) {
    this.topicId = topicId
    this.index = index
    this.readCommitted = readCommitted
    this.fetchOffset = fetchOffset
    this.nextOffset = fetchOffset
  }

  /** The leader's last response had an error or a preferred replica, instead of records. */
  get isRejected(): boolean {
    return this.#report !== null && (this.#report.errorCode !== 0 || this.#report.preferredReadReplica >= 0)
  }

  /** The number of readable offsets after the held batches, at the last report. */
  get lag(): number {
    if (this.#report === null || this.isRejected) return 0
    const { highWatermark, lastStableOffset } = this.#report
    return Math.max(0, (this.readCommitted ? lastStableOffset : highWatermark) - Number(this.nextOffset))
  }

  /** Whether no later record could be part of a read within this limit. */
  fills({ sizeBytesMax, atLeastOneBatch }: ReadLimit): boolean {
    if (this.heldBytes === 0 && (atLeastOneBatch || this.isExhausted)) return false
    return sizeBytesMax <= this.#completeBytes
  }

  /** `response` is for `nextOffset`, and `granted` is the space that the leader had for it. */
  onResponse(response: PartitionResponse, granted: ReadLimit, neededBytes: number, nowMs: number): void {
    this.failure = null
    this.neededBytes = 0
    this.reportedMs = nowMs
    this.responseCount++
    this.#report = {
      errorCode: response.errorCode,
      highWatermark: Number(response.highWatermark),
      lastStableOffset: Number(response.lastStableOffset),
      logStartOffset: Number(response.logStartOffset),
      preferredReadReplica: response.preferredReadReplica,
    }
    if (this.isRejected || response.logStartOffset > this.fetchOffset) {
      // The held batches may have been deleted. The next request has the consumer's own offset, and so gets its error.
      if (this.heldBytes > 0) this.reportedMs = Number.NEGATIVE_INFINITY
      this.rewind()
      this.isExhausted = true
      return
    }

    const { records } = response
    const completeBytes = this.heldBytes + granted.sizeBytesMax
    if (records?.length) this.#append(records, response.abortedTransactions ?? [])
    else if (this.lag > 0) this.neededBytes = neededBytes
    this.isExhausted = this.lag === 0 || (granted.atLeastOneBatch && !records?.length && neededBytes === 0)
    this.#completeBytes = Math.max(this.heldBytes, this.isExhausted ? 0 : completeBytes)
  }

  /** Call with a part from the gateway's own replica. Returns it with bounds that are no lower than those reported before. */
  onReadLocally(part: FetchedPartition): FetchedPartition {
    assert(part.errorCode === 0, 'only the leader decides on an error')
    this.isExhausted = false
    this.#report = {
      errorCode: 0,
      highWatermark: Math.max(part.highWatermark, this.#report?.highWatermark ?? 0),
      lastStableOffset: Math.max(part.lastStableOffset, this.#report?.lastStableOffset ?? 0),
      logStartOffset: Math.max(part.logStartOffset, this.#report?.logStartOffset ?? 0),
      preferredReadReplica: part.preferredReadReplica,
    }
    return { ...part, ...this.#report, partition: null }
  }

  /** Returns what the leader would have read within `limit`. */
  read(target: FetchTarget, limit: ReadLimit): FetchedPartition {
    const { records, sizeBytes, nextOffset } = this.#batchesWithin(limit)
    if (sizeBytes === 0 && this.failure !== null) return this.#failedPart(target, this.failure)

    const overlapping = this.#aborted.filter(({ firstOffset }) => sizeBytes > 0 && firstOffset < nextOffset)
    const isLoading = this.heldBytes === 0 && this.isExhausted && this.lag > 0
    return {
      ...emptyPart(target, 0),
      ...this.#report,
      abortedTransactions:
        this.readCommitted && !this.#report?.errorCode
          ? inResponseOrder(overlapping, Number(this.fetchOffset), records)
          : null,
      records,
      sizeBytes,
      nextOffset: Number(nextOffset),
      isWithheld: sizeBytes === 0 && this.heldBytes + this.lag > 0,
      remote: isLoading ? { failure: null } : undefined,
    }
  }

  /** Call with the part that the consumer has received. */
  onDelivered({ sizeBytes, nextOffset }: FetchedPartition): void {
    // The leader may have withheld a batch for lack of memory, so the next fetch requests it again.
    this.#completeBytes = this.heldBytes
    if (this.isRejected) this.reportedMs = Number.NEGATIVE_INFINITY
    if (sizeBytes === 0) return

    // The rest goes too. The list of aborted transactions does not show which have ended before it.
    this.fetchOffset = BigInt(nextOffset)
    this.rewind()
  }

  /** Drops the held batches. */
  rewind(): void {
    this.isExhausted &&= this.nextOffset === this.fetchOffset
    this.nextOffset = this.fetchOffset
    this.#clear()
  }

  #clear(): void {
    this.#records = []
    this.#aborted = []
    this.heldBytes = 0
    this.#completeBytes = 0
  }

  #append(records: Buffer, aborted: NonNullable<PartitionResponse['abortedTransactions']>): void {
    // A leader skips the empty batches of a compacted log if records follow them.
    if (this.#records[0] !== undefined && recordCount(this.#records[0], 0) === 0) this.#clear()
    // The connection reuses the response's memory.
    this.#records.push(Buffer.from(records))
    this.heldBytes += records.length
    for (let at = 0; at < records.length; at += batchSizeBytes(records, at))
      if (at + batchSizeBytes(records, at) === records.length)
        this.nextOffset = BigInt(lastOffset(records, at) + 1)

    // A transaction that spans two responses is listed in both.
    const listed = new Set(this.#aborted.map(({ firstOffset }) => firstOffset))
    for (const { producerId, firstOffset } of aborted)
      if (!listed.has(Number(firstOffset)))
        this.#aborted.push({ producerId, firstOffset: Number(firstOffset) })
  }

  #batchesWithin({ sizeBytesMax, atLeastOneBatch }: ReadLimit): Batches {
    if (this.heldBytes <= sizeBytesMax)
      return { records: [...this.#records], sizeBytes: this.heldBytes, nextOffset: this.nextOffset }

    const records: Buffer[] = []
    let sizeBytes = 0
    let nextOffset = Number(this.fetchOffset)
    const fits = (batchBytes: number): boolean =>
      sizeBytes + batchBytes <= sizeBytesMax || (atLeastOneBatch && sizeBytes === 0)
    for (const buffer of this.#records) {
      let end = 0
      while (end < buffer.length && fits(batchSizeBytes(buffer, end))) {
        nextOffset = lastOffset(buffer, end) + 1
        sizeBytes += batchSizeBytes(buffer, end)
        end += batchSizeBytes(buffer, end)
      }
      if (end > 0) records.push(buffer.subarray(0, end))
      if (end < buffer.length) break
    }
    return { records, sizeBytes, nextOffset: BigInt(nextOffset) }
  }

  /** As on a leader, a storage error reaches the consumer only if no other partition of its fetch can be read. */
  #failedPart(target: FetchTarget, { code }: Failure): FetchedPartition {
    const remote = code === errorCode.KAFKA_STORAGE_ERROR ? { failure: code } : undefined
    return { ...emptyPart(target, 0), remote }
  }
}
