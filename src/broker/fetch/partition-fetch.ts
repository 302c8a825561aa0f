/**
 * Reads the partitions of one fetch in request order until the response is full.
 *
 * Consumers read up to the partition's readable offset, and followers up to the written offset. The first
 * batch is returned whole even if it exceeds the size limits (KIP-74). The callback runs synchronously if no read had
 * to wait. The result holds pooled buffers until `release`.
 */

import { assert } from '../../common/assert.ts'
import { errorCode } from '../../protocol/errors.ts'
import { BATCH_HEADER_BYTES, baseOffset, batchSizeBytes, producerId } from '../../protocol/records/batch.ts'
import type { FileRegion } from '../../runtime/disk.ts'
import type {
  AbortedTransaction,
  OversizedBatchGate,
  PendingRead,
  ReadFailure,
  TieredSlice,
} from '../../storage/log/read/read-outcome.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { TieredLog } from '../partitions/tiered-log.ts'
import type { FetchTarget } from './fetch-sessions.ts'

export interface FetchedPartition {
  readonly target: FetchTarget
  readonly partition: Partition | null
  readonly errorCode: number
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStartOffset: number
  /** Null unless the isolation level is read_committed. */
  readonly abortedTransactions: readonly AbortedTransaction[] | null
  readonly records: readonly (Buffer | FileRegion)[]
  readonly sizeBytes: number
  /** The offset after the records, or the fetch offset if there are none. -1 after an error. */
  readonly nextOffset: number
  /** The truncation point, if the fetcher's log has diverged from this one (KIP-595). */
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: number } | null
  /** A replica closer to the consumer (KIP-392), or -1. */
  readonly preferredReadReplica: number
  /** The partition has readable records but returns none, for example because of a size limit or a throttle. */
  readonly isWithheld: boolean
  /**
   * `'read'` if the records came from tiered storage. A `PendingRead` while they are being loaded or repaired, without `retry` if
   * another broker does that.
   */
  readonly remote?: 'read' | Partial<PendingRead> | undefined
  /** With OFFSET_MOVED_TO_TIERED_STORAGE: where the follower starts its log. */
  readonly restartOffset?: number
}

export interface FetchOutcome {
  readonly parts: readonly FetchedPartition[]
  readonly sizeBytes: number
  /** A partition has an error, a diverging epoch or a preferred replica, so the response must not wait. */
  readonly mustRespondNow: boolean
  release(): void
}

export interface FetchParams {
  /** The size limit of the response, lowered to the memory available when the read begins. */
  maxBytes: number
  readonly readCommitted: boolean
  /** A consumer also reads the records that are not due. */
  readonly includesDelayed?: boolean
  readonly byTopicId: boolean
  readonly reader: FetchReader
  /** The connection can send records from their file. */
  readonly acceptsRegions?: boolean
  /**
   * Limits the memory of oversized batches. Followers have no gate: they are few, and replication must not wait for
   * consumers.
   */
  readonly gate?: OversizedBatchGate | undefined
  readonly readRemote?: RemoteReader
  /** False if not even the first batch may exceed the limits. */
  readonly atLeastOneBatch?: boolean | undefined
}

/** Reads a partition from its leader, for a response with `freeBytes` left. Returns false if this broker must read it. */
export type RemoteReader = (
  target: FetchTarget,
  freeBytes: number,
  atLeastOneBatch: boolean,
  onRead: (part: FetchedPartition) => void,
) => boolean

export type FetchReader =
  | {
      readonly kind: 'consumer'
      /** The request version supports fetching from followers. */
      readonly acceptsFollowers: boolean
      /** Returns -1 for this replica. */
      readonly preferredReplica: (partition: Partition, fetchOffset: number) => number
      /** Returns an error code unless the client may read the topic. Null if it may read all topics. */
      readonly topicError: ((target: FetchTarget) => number) | null
      /** False if another broker may have taken over this one's partitions without its knowledge. */
      readonly holdsLease: () => boolean
    }
  | {
      readonly kind: 'replica'
      /** Returns an error code if the fetcher may not replicate the partition, otherwise 0. */
      readonly replicaError: (partition: Partition, target: FetchTarget) => number
      /**
       * Called when the follower's log is a prefix of the leader's or ends before its start. Returns an error
       * code or 0.
       */
      readonly onPosition: (partition: Partition, target: FetchTarget) => number
      /** Whether the replication throttle holds back the partition's records. */
      readonly isThrottled: (partition: Partition) => boolean
      /** `follower.fetch.last.tiered.offset.enable` (KIP-1023) */
      readonly skipsUploaded: boolean
    }

const NO_PREFERRED_REPLICA = -1
/**
 * Once less than this share of the response is free, a batch that does not fit makes the response full. The remaining
 * partitions then return no records.
 */
export const NEARLY_FULL_SHARE = 1 / 16

export function emptyPart(target: FetchTarget, code: number): FetchedPartition {
  return {
    target,
    partition: null,
    errorCode: code,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    abortedTransactions: null,
    records: [],
    sizeBytes: 0,
    nextOffset: -1,
    divergingEpoch: null,
    preferredReadReplica: NO_PREFERRED_REPLICA,
    isWithheld: false,
  }
}

/** Returns null if the fetcher's log is a prefix of this one. */
function divergence(partition: Partition, target: FetchTarget): FetchedPartition['divergingEpoch'] {
  if (target.lastFetchedEpoch < 0) return null
  const end = partition.log.endOffsetForLeaderEpoch(target.lastFetchedEpoch)
  if (end.leaderEpoch < 0) return null
  if (end.leaderEpoch < target.lastFetchedEpoch || end.endOffset < Number(target.fetchOffset))
    return { epoch: end.leaderEpoch, endOffset: end.endOffset }
  return null
}

/** The offset of each producer's first batch. */
function firstBatchOffsets(buffers: readonly Buffer[]): Map<bigint, number> {
  const batches = buffers.length === 1 && buffers[0] !== undefined ? buffers[0] : Buffer.concat(buffers)
  const offsets = new Map<bigint, number>()
  for (let at = 0; at + BATCH_HEADER_BYTES <= batches.length; at += batchSizeBytes(batches, at)) {
    const producer = producerId(batches, at)
    if (!offsets.has(producer)) offsets.set(producer, baseOffset(batches, at))
  }
  return offsets
}

/**
 * Orders the aborted transactions of a Fetch response by their first batch in that response.
 *
 * Kafka lists them by their markers, and most clients sort the list themselves. kafkajs does not: it takes at most one
 * entry per record from the head of the list, so it delivers aborted records when transactions interleave. In this order,
 * it reaches every entry in time.
 *
 * `buffers` hold the response's batches, the first of which begins at `fromOffset`.
 */
export function inResponseOrder(
  aborted: readonly AbortedTransaction[],
  fromOffset: number,
  buffers: readonly Buffer[],
): readonly AbortedTransaction[] {
  if (aborted.length < 2) return aborted
  const hasEarlier = aborted.some(({ firstOffset }) => firstOffset < fromOffset)
  const firstBatches = hasEarlier ? firstBatchOffsets(buffers) : null
  const positionOf = (transaction: AbortedTransaction): number =>
    transaction.firstOffset >= fromOffset
      ? transaction.firstOffset
      : (firstBatches?.get(transaction.producerId) ?? Number.MAX_SAFE_INTEGER)
  return aborted.toSorted((a, b) => positionOf(a) - positionOf(b))
}

class FetchRead {
  readonly #registry: PartitionRegistry
  readonly #targets: readonly FetchTarget[]
  readonly #params: FetchParams
  readonly #done: (outcome: FetchOutcome) => void
  readonly #parts: FetchedPartition[] = []
  readonly #releases: Array<() => void> = []
  #sizeBytes = 0
  #isFull = false
  #mustRespondNow = false
  #next = 0
  #stepping = false

  constructor(
    registry: PartitionRegistry,
    targets: readonly FetchTarget[],
    params: FetchParams,
    done: (outcome: FetchOutcome) => void,
  ) {
    this.#registry = registry
    this.#targets = targets
    this.#params = params
    this.#done = done
  }

  /**
   * Runs until a read has to wait. A read that completes synchronously continues the loop instead of
   * recursing.
   */
  step(): void {
    if (this.#stepping) return
    this.#stepping = true
    let waiting = false
    while (!waiting && this.#next < this.#targets.length) {
      const target = this.#targets[this.#next] as FetchTarget
      let calledBack = false
      this.#readPartition(target, () => {
        calledBack = true
        this.#next++
        this.step()
      })
      waiting = !calledBack
    }
    this.#stepping = false
    if (!waiting) this.#finish()
  }

  #finish(): void {
    assert(this.#parts.length === this.#targets.length, 'each requested partition has one result')
    const releases = this.#releases
    this.#done({
      parts: this.#parts,
      sizeBytes: this.#sizeBytes,
      mustRespondNow: this.#mustRespondNow,
      release: () => {
        for (const release of releases) release()
      },
    })
  }

  #readPartition(target: FetchTarget, next: () => void): void {
    const { reader } = this.#params
    // Authorize first: the other errors would reveal whether the partition exists.
    const topicCode = reader.kind === 'consumer' && reader.topicError !== null ? reader.topicError(target) : 0
    if (topicCode !== 0) {
      this.#fail(target, topicCode, next)
      return
    }
    if (this.#params.readRemote !== undefined && this.#readRemote(this.#params.readRemote, target, next))
      return

    const found = this.#params.byTopicId
      ? this.#registry.byTopicId(target.topicId, target.index)
      : this.#registry.byName(target.topic, target.index)
    const code = typeof found === 'number' ? found : this.#accessError(found, target)
    if (typeof found === 'number' || code !== 0) {
      this.#fail(target, code, next)
      return
    }

    const outOfRange = reader.kind === 'replica' ? this.#belowLogStart(found, target, reader) : null
    const diverging = divergence(found, target)
    if (outOfRange !== null) this.#push(outOfRange)
    else if (diverging !== null) this.#push(this.#part(target, found, { divergingEpoch: diverging }))
    else if (!this.#redirect(found, target)) {
      this.#read(target, found, next)
      return
    }
    next()
  }

  #readRemote(readRemote: RemoteReader, target: FetchTarget, next: () => void): boolean {
    const freeBytes = this.#isFull ? 0 : this.#params.maxBytes - this.#sizeBytes
    return readRemote(target, freeBytes, this.#sizeBytes === 0, (part) => {
      this.#isFull ||= this.#isNearlyFull && part.isWithheld && part.remote === undefined
      this.#push(part)
      next()
    })
  }

  get #isNearlyFull(): boolean {
    return this.#params.maxBytes - this.#sizeBytes < this.#params.maxBytes * NEARLY_FULL_SHARE
  }

  #fail(target: FetchTarget, code: number, next: () => void): void {
    this.#push(emptyPart(target, code))
    next()
  }

  /** Returns an error code or 0. */
  #accessError(partition: Partition, target: FetchTarget): number {
    const { reader } = this.#params
    const code =
      reader.kind === 'consumer' && reader.acceptsFollowers
        ? partition.replicaError(target.currentLeaderEpoch)
        : partition.leaderError(target.currentLeaderEpoch)
    return code === 0 && reader.kind === 'replica' ? reader.replicaError(partition, target) : code
  }

  /** The response to a follower whose log ends below the first offset that it should replicate, or null. */
  #belowLogStart(
    partition: Partition,
    target: FetchTarget,
    reader: Extract<FetchReader, { kind: 'replica' }>,
  ): FetchedPartition | null {
    const { log, records } = partition
    const fetchOffset = Number(target.fetchOffset)
    const skipsUploaded = reader.skipsUploaded && target.fetchOffset === target.logStartOffset
    const uploadedOffset = skipsUploaded ? Math.min(records.state?.endOffset ?? 0, log.highWatermark) : 0
    const restartOffset = Math.max(
      log.logStartOffset,
      skipsUploaded ? log.segmentAt(uploadedOffset).baseOffset : 0,
    )
    if (fetchOffset >= restartOffset) return null

    // Below the log start offset the epochs cannot be compared. Still record the position: the follower may have lost committed
    // records.
    const isTiered = fetchOffset >= 0 && restartOffset > records.logStartOffset
    const code = reader.onPosition(partition, target)
    if (code !== 0 || !isTiered) return emptyPart(target, code || errorCode.OFFSET_OUT_OF_RANGE)
    return { ...emptyPart(target, errorCode.OFFSET_MOVED_TO_TIERED_STORAGE), partition, restartOffset }
  }

  /** Followers replicate only the local log. Consumers also read from tiered storage. */
  #sourceOf(partition: Partition): Pick<TieredLog, 'logStartOffset' | 'read'> {
    return this.#params.reader.kind === 'replica' ? partition.log : partition.records
  }

  #upperBoundOf(partition: Partition): number {
    const { reader, readCommitted, includesDelayed } = this.#params
    if (reader.kind === 'replica') return partition.log.writtenOffset
    return partition.readableOffset(readCommitted, includesDelayed)
  }

  /** For a consumer, a delayed partition ends at the due offset. So its lag leaves out the records that it cannot read yet. */
  #highWatermark(partition: Partition): number {
    const { reader, includesDelayed } = this.#params
    return partition.readableOffset(false, reader.kind === 'replica' || includesDelayed)
  }

  /** Redirects a consumer to a closer replica, if there is one. */
  #redirect(partition: Partition, target: FetchTarget): boolean {
    const { reader } = this.#params
    if (reader.kind !== 'consumer') return false
    const preferredReadReplica = reader.preferredReplica(partition, Number(target.fetchOffset))
    if (preferredReadReplica === NO_PREFERRED_REPLICA) return false
    this.#push(this.#part(target, partition, { preferredReadReplica }))
    return true
  }

  /**
   * A new leader sends its followers -1 until its high watermark covers what earlier leaders committed. Sluice's
   * followers derive `isHighWatermarkCurrent` from that, and Kafka's ignore the field.
   */
  #lastStableOffset({ log, isHighWatermarkBehind }: Partition, highWatermark: number): number {
    if (this.#params.reader.kind === 'replica' && isHighWatermarkBehind) return -1
    return Math.min(log.lastStableOffset, highWatermark)
  }

  #read(target: FetchTarget, partition: Partition, next: () => void): void {
    const { log } = partition
    const { reader } = this.#params
    const source = this.#sourceOf(partition)
    const fetchOffset = Number(target.fetchOffset)

    // An offset between the high watermark and the log end is in range, and the fetch waits.
    if (fetchOffset > log.logEndOffset || fetchOffset < source.logStartOffset) {
      // In three cases the log has yet to reach a valid offset, so the consumer must retry and not reset:
      // - The leader redirected the consumer to this follower, which lags (KIP-392).
      // - This leader is cut off, and the consumer has read on from its successor. kafkajs sends no leader epoch that would show that.
      // - The topic is being restored, and a group's offsets are restored before the records.
      const isBehind =
        fetchOffset > log.logEndOffset &&
        (!partition.isLeader ||
          (reader.kind === 'consumer' && (partition.isRestoring || !reader.holdsLease())))
      this.#push(
        isBehind ? emptyPart(target, errorCode.OFFSET_NOT_AVAILABLE) : this.#outOfRange(target, partition),
      )
      next()
      return
    }

    // The consumer has read from an epoch that this leader's log never had.
    if (reader.kind === 'consumer' && partition.isLeader && target.lastFetchedEpoch > partition.leaderEpoch) {
      this.#fail(target, errorCode.OFFSET_OUT_OF_RANGE, next)
      return
    }

    const positionCode = reader.kind === 'replica' ? reader.onPosition(partition, target) : 0
    if (positionCode !== 0) {
      this.#fail(target, positionCode, next)
      return
    }

    const upperBoundOffset = this.#upperBoundOf(partition)
    const remainingBytes = this.#params.maxBytes - this.#sizeBytes
    this.#isFull ||= remainingBytes <= 0 && this.#sizeBytes > 0
    const isThrottled =
      reader.kind === 'replica' && fetchOffset < upperBoundOffset && reader.isThrottled(partition)
    if (fetchOffset >= upperBoundOffset || this.#isFull || isThrottled) {
      this.#push(this.#part(target, partition, { isWithheld: fetchOffset < upperBoundOffset }))
      next()
      return
    }

    source.read(
      fetchOffset,
      {
        sizeBytesMax: Math.max(0, Math.min(target.partitionMaxBytes, remainingBytes)),
        upperBoundOffset,
        atLeastOneBatch: this.#sizeBytes === 0 && this.#params.atLeastOneBatch !== false,
        gate: this.#sizeBytes === 0 ? this.#params.gate : undefined,
        acceptsRegion: this.#params.acceptsRegions,
        skipsEmptyBatches: reader.kind === 'consumer',
      },
      (outcome) => {
        // A truncation during the read has lowered the bound. It may have removed the abort marker of these records.
        if (outcome.ok && this.#upperBoundOf(partition) < upperBoundOffset) {
          outcome.release()
          this.#push(this.#part(target, partition, {}))
          next()
          return
        }

        this.#isFull = this.#isNearlyFull && outcome.ok && outcome.sizeBytes === 0 && !outcome.pending
        this.#push(
          outcome.ok
            ? this.#part(target, partition, { slice: outcome, isWithheld: outcome.sizeBytes === 0 })
            : this.#failedPart(target, partition, outcome),
        )
        next()
      },
    )
  }

  /** For a consumer that is below the log start offset, the part has the log's bounds. `missed-records.ts` needs them. */
  #outOfRange(target: FetchTarget, partition: Partition): FetchedPartition {
    const isBelow =
      this.#params.reader.kind === 'consumer' && target.fetchOffset < partition.records.logStartOffset
    if (!isBelow || target.fetchOffset < 0n) return emptyPart(target, errorCode.OFFSET_OUT_OF_RANGE)
    return { ...this.#part(target, partition, {}), errorCode: errorCode.OFFSET_OUT_OF_RANGE, nextOffset: -1 }
  }

  /**
   * A consumer's fetch waits for the repair of a corrupt range, as it does for tiered records. On an error, kafkajs
   * would discard the other partitions of the response and soon exhaust its retries.
   */
  #failedPart(
    target: FetchTarget,
    partition: Partition,
    { errorCode: code, pending }: ReadFailure,
  ): FetchedPartition {
    if (code === errorCode.OFFSET_OUT_OF_RANGE) return this.#outOfRange(target, partition)
    if (pending === undefined || this.#params.reader.kind === 'replica') return emptyPart(target, code)
    return { ...this.#part(target, partition, { isWithheld: true }), remote: pending }
  }

  #part(
    target: FetchTarget,
    partition: Partition,
    found: {
      readonly slice?: TieredSlice
      readonly divergingEpoch?: FetchedPartition['divergingEpoch']
      readonly preferredReadReplica?: number
      readonly isWithheld?: boolean
    },
  ): FetchedPartition {
    const highWatermark = this.#highWatermark(partition)
    const { slice } = found
    if (slice !== undefined) this.#releases.push(() => slice.release())
    let aborted: readonly AbortedTransaction[] = []
    if (this.#params.readCommitted && slice !== undefined && slice.sizeBytes > 0) {
      const indexed = partition.records.abortedIn(slice)
      if (indexed === null) return emptyPart(target, errorCode.KAFKA_STORAGE_ERROR)
      aborted = inResponseOrder(indexed, slice.baseOffset, slice.buffers)
    }
    return {
      target,
      partition,
      errorCode: 0,
      highWatermark,
      lastStableOffset: this.#lastStableOffset(partition, highWatermark),
      logStartOffset: this.#sourceOf(partition).logStartOffset,
      abortedTransactions: this.#params.readCommitted ? aborted : null,
      records: slice?.region === undefined ? (slice?.buffers ?? []) : [slice.region],
      sizeBytes: slice?.sizeBytes ?? 0,
      nextOffset: slice?.nextOffset ?? Number(target.fetchOffset),
      divergingEpoch: found.divergingEpoch ?? null,
      preferredReadReplica: found.preferredReadReplica ?? NO_PREFERRED_REPLICA,
      isWithheld: found.isWithheld ?? false,
      remote: slice?.aborted === undefined ? slice?.pending : 'read',
    }
  }

  #push(part: FetchedPartition): void {
    this.#parts.push(part)
    this.#sizeBytes += part.sizeBytes
    if (
      part.errorCode !== 0 ||
      part.divergingEpoch !== null ||
      part.preferredReadReplica !== NO_PREFERRED_REPLICA
    )
      this.#mustRespondNow = true
  }
}

export function fetchPartitions(
  registry: PartitionRegistry,
  targets: readonly FetchTarget[],
  params: FetchParams,
  done: (outcome: FetchOutcome) => void,
): void {
  new FetchRead(registry, targets, params, done).step()
}
