/**
 * A write of Produce v7 or below, at the broker that received it or at the leader to which that broker forwarded it.
 *
 * After a retriable failure, it enters its connection's forward queue. The leader does not append it again if an earlier attempt
 * has stored it.
 */
import { assert } from '../../../common/assert.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type AppendAttempt,
  type AppendPosition,
  readAppendAttempts,
  readAppendPosition,
  readForwardContext,
} from '../../../protocol/extensions/forwarding-tags.ts'
import { BATCH_HEADER_BYTES, hasProducerId, withoutLeaderFields } from '../../../protocol/records/batch.ts'
import type { InspectedBatches } from '../../../storage/log/append/append-outcome.ts'
import type { Validation } from '../../../storage/log/append/append-validation.ts'
import {
  areAttemptsRecent,
  attemptRange,
  type EarlierAppend,
  findEarlierAppend,
} from '../../../storage/log/earlier-appends.ts'
import type { SequenceReuse } from '../../../storage/producers/sequence-reuse.ts'
import type { BatchInfo } from '../../../storage/segment/batch-info.ts'
import { wholeBatch } from '../../../storage/segment/batch-records.ts'
import type { PendingVerification } from '../../coordinators/transactions/partition-verifier.ts'
import type { ForwardedWrite, WriteResult } from '../../forwarding/forwarded-write.ts'
import type { ProducerConnection } from '../../forwarding/producer-connection.ts'
import { isRetriable } from '../../forwarding/write-forwarder.ts'
import type { Partition } from '../../partitions/partition.ts'
import type { StoredRange, TopicData } from './partition-write.ts'
import { type SequencedRequest, SequencedWrite } from './sequenced-write.ts'

const NO_ATTEMPTS: readonly AppendAttempt[] = []
/** Between brokers: an earlier attempt may have stored the write, so only its client may send it again. */
const MAY_BE_STORED = errorCode.DUPLICATE_SEQUENCE_NUMBER

export interface ForwardableRequest extends SequencedRequest {
  /** Null unless failed writes are forwarded. */
  readonly producer: ProducerConnection | null
  /**
   * The partitions in which a write has failed with a retriable error. The forwarding broker will retry that write, so
   * the request's later writes must not overtake it. Null unless the request was forwarded.
   */
  readonly partitionsAwaitingRetry: Set<Partition> | null
  onQueued(): void
}

export class ForwardableWrite extends SequencedWrite<ForwardableRequest> implements ForwardedWrite {
  readonly order: number
  readonly isIdempotent: boolean
  position: AppendPosition | null = null
  attempts = NO_ATTEMPTS
  failedSinceMs: number | null = null
  outOfOrderSinceMs: number | null = null
  /** If another broker forwarded this write, the attempt that it recorded for this request. */
  #forwardedAttempt: AppendAttempt | null = null

  constructor(origin: ForwardableRequest, topic: TopicData, index: number, records: Buffer) {
    super(origin, topic, index, records)
    this.order = origin.producer === null ? 0 : origin.producer.writeCount++
    this.isIdempotent = records.length >= BATCH_HEADER_BYTES && hasProducerId(records, 0)
    this.arrivedMs = origin.producer?.producedMs ?? Number.POSITIVE_INFINITY
  }

  get mustNotFailEarly(): boolean {
    return this.reusesSequences || this.origin.call.connection.view === 'shared'
  }

  protected override get isRetriedByClient(): boolean {
    return this.origin.producer === null && this.origin.partitionsAwaitingRetry === null
  }

  /** Takes over what the forwarding broker knows of the write. */
  readForwardingTags(data: TopicData['partitionData'][number]): void {
    const { world, producerConnections } = this.origin.call.broker
    const context = readForwardContext(this.topic)
    this.topicId = context?.topicId ?? ''
    this.reusesSequences = context?.reusesSequences === true
    this.isUnacknowledged = context?.isUnacknowledged === true
    this.arrivedMs = world.clock.monotonicMs() - (context?.waitedMs ?? 0)
    this.position = readAppendPosition(data)

    const attempts = readAppendAttempts(data) ?? []
    this.attempts = attempts.slice(0, -1)
    this.#forwardedAttempt = attempts.at(-1) ?? null
    producerConnections.supersede(this.attempts)
  }

  copyRecords(): Buffer {
    assert(!this.isSettled, 'the frame of a settled write may have been reused')
    return this.isPatched ? withoutLeaderFields(this.records) : Buffer.from(this.records)
  }

  retryLocally(): void {
    assert(!this.isSettled, 'a settled write is not retried')
    // The log may still be writing the first attempt from this memory.
    if (this.isPatched) this.records = this.copyRecords()
    this.isPatched = false
    this.isRetry = true
    try {
      this.append()
    } catch (error) {
      this.origin.defer(Promise.reject(error))
    }
  }

  override settle(result?: WriteResult): void {
    if (result !== undefined) {
      this.errorCode = result.errorCode
      this.message = result.message
      this.baseOffset = result.baseOffset
      this.logAppendTimeMs = result.logAppendTimeMs
      this.logStartOffset = result.logStartOffset
    }
    // A client takes NOT_ENOUGH_REPLICAS for proof that nothing was written.
    if (
      this.errorCode === errorCode.NOT_ENOUGH_REPLICAS &&
      (this.position !== null || this.attempts.length > 0)
    )
      this.errorCode = errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND

    const { producer, call } = this.origin
    if (producer !== null && this.errorCode === MAY_BE_STORED) this.errorCode = errorCode.REQUEST_TIMED_OUT
    if (producer !== null && this.#followsFailure(producer)) this.errorCode = errorCode.REQUEST_TIMED_OUT
    else if (producer !== null && isRetriable(this.errorCode))
      producer.onWriteFailed(this, call.broker.world.clock.monotonicMs())
    if (producer !== null && isRetriable(this.errorCode))
      call.broker.producerConnections.onGivenUp(call, this)
    super.settle()
  }

  /**
   * Whether the gap before this write's sequence is only an earlier write that its client is about to retry. After
   * OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would send those again under a new epoch, also the ones that timed out but were stored.
   */
  #followsFailure(producer: ProducerConnection): boolean {
    return (
      this.errorCode === errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER &&
      !this.reusesSequences &&
      producer.wasSentBeforeFailure(this)
    )
  }

  protected override retryLater(partition: Partition | null): boolean {
    const { producer, partitionsAwaitingRetry } = this.origin
    if (partition !== null && isRetriable(this.errorCode)) partitionsAwaitingRetry?.add(partition)
    if (producer === null || !this.#mayBeForwarded()) return false
    this.origin.onQueued()
    producer.queue.add(this)
    return true
  }

  #mayBeForwarded(): boolean {
    const { image } = this.origin.call.broker.quorum
    this.topicId ||= image.topicIds.get(this.topicName) ?? ''
    if (image.topics.get(this.topicId)?.partitions.has(this.index) !== true) return false
    return this.errorCode === errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
      ? this.reusesSequences
      : isRetriable(this.errorCode)
  }

  protected override writeError(partition: Partition): number {
    const mustWait = this.#mustDeferAppend(partition) || this.#isStaleAttempt(partition)
    return mustWait ? errorCode.NOT_LEADER_OR_FOLLOWER : super.writeError(partition)
  }

  /**
   * Whether an earlier write awaits its retry, or this broker's metadata is stale. In both cases even a leader must not
   * append this write yet.
   */
  #mustDeferAppend(partition: Partition): boolean {
    const { producer, partitionsAwaitingRetry, call } = this.origin
    if (producer === null) return partitionsAwaitingRetry?.has(partition) === true
    return producer.queue.precedes(this) || call.broker.router.isMetadataStale
  }

  /**
   * Whether a forwarded attempt is for another leader epoch, or has already been retried. A retry searches only the leader epoch
   * of each earlier attempt and cannot find a later append, so appending now could store the records twice.
   */
  #isStaleAttempt({ leaderEpoch }: Partition): boolean {
    const attempt = this.#forwardedAttempt
    if (attempt === null) return false
    return (
      attempt.leaderEpoch !== leaderEpoch || this.origin.call.broker.producerConnections.isSuperseded(attempt)
    )
  }

  /**
   * If this log already has the records from an earlier attempt, awaits their ack and returns true. Comparing epochs is
   * enough: two logs with the same leader epoch at an offset have the same record there.
   */
  #resumeAtPosition(partition: Partition): boolean {
    const { position } = this
    if (position === null) return false
    const { leaderEpoch, endOffset } = partition.log.endOffsetForLeaderEpoch(position.leaderEpoch)
    const isStored =
      leaderEpoch === position.leaderEpoch &&
      endOffset > position.lastOffset &&
      partition.log.leaderEpochOf(position.lastOffset) === leaderEpoch
    if (isStored) this.awaitStored(partition, position)
    return isStored
  }

  protected override validate(partition: Partition): void {
    if (!this.#resumeAtPosition(partition)) super.validate(partition)
  }

  protected override mayBeStored(partition: Partition, headers: InspectedBatches): boolean {
    return this.attempts.length > 0 || super.mayBeStored(partition, headers)
  }

  protected override async appendInTurn(
    partition: Partition,
    validated: Validation,
    verification: PendingVerification | null,
  ): Promise<void> {
    const { leaderEpoch } = partition
    const needsSearch = validated.ok && this.#needsSearch(partition, validated)
    const earlier = needsSearch ? await this.#search(partition, validated) : null
    const isSettledBySearch = (verdict: SequenceReuse | null): boolean =>
      earlier !== null &&
      validated.ok &&
      this.#maybeSettleBySearch(partition, leaderEpoch, validated, earlier, verdict)
    await this.appendBySequence(partition, validated, verification, isSettledBySearch)
  }

  /** Returns false if the write must go on, because no earlier attempt has stored it or its sequence numbers decide. */
  #maybeSettleBySearch(
    partition: Partition,
    searchedEpoch: number,
    { batches }: InspectedBatches,
    earlier: EarlierAppend,
    verdict: SequenceReuse | null,
  ): boolean {
    if (!this.checkWritable(partition)) return true
    // The log may have been truncated during the search.
    if (partition.leaderEpoch !== searchedEpoch) {
      this.failAttempt(partition, errorCode.NOT_LEADER_OR_FOLLOWER)
      return true
    }

    // A match among the recent batches is certain, even where the search is not.
    if (verdict?.kind === 'retry' && verdict.rest === null) return false
    // If the search has failed, the sequence numbers decide, as they would for the client's own retry.
    const mayBeStored = earlier.kind === 'found' || (earlier.kind === 'unknown' && !this.isIdempotent)
    if (mayBeStored) this.#settleWithEarlier(partition, earlier, batches.length === 1)
    return mayBeStored
  }

  #needsSearch({ log }: Partition, { batches }: InspectedBatches): boolean {
    if (this.attempts.length === 0) return false
    const { hasProducer, producerId } = batches[0] as BatchInfo
    return !hasProducer || !areAttemptsRecent(log, this.attempts, log.producerEntry(producerId))
  }

  async #search(partition: Partition, { records }: InspectedBatches): Promise<EarlierAppend> {
    const { log } = partition
    const { attempts } = this
    assert(attempts.length > 0, 'a search is for earlier attempts')
    await this.awaitWritten(partition, Math.max(...attempts.map((one) => attemptRange(log, one).to)))
    return await findEarlierAppend(log, attempts, wholeBatch(records, 0))
  }

  /**
   * Acknowledges only if the stored batch is proven to be this write, because the write could otherwise be lost. The error waits
   * until the batch has committed, because kafkajs may leave out the retry. In a transaction the error is final: the stored batch's
   * transaction has ended, and the client's retry would put the records into the next one.
   */
  #settleWithEarlier(partition: Partition, earlier: EarlierAppend, isWholeWrite: boolean): void {
    assert(earlier.kind !== 'absent', 'a write that no attempt has stored is appended')
    const error = this.origin.transactionalId === null ? MAY_BE_STORED : errorCode.INVALID_TXN_STATE
    if (earlier.kind === 'found')
      this.awaitMatched(partition, earlier, earlier.isCertain && isWholeWrite ? 0 : error)
    else {
      this.errorCode = MAY_BE_STORED
      this.settle()
    }
  }

  protected override awaitNew(partition: Partition, stored: StoredRange): void {
    const { leaderEpoch } = partition
    const { baseOffset, lastOffset, logAppendTimeMs } = stored
    this.awaitAck(partition, stored, (code) => {
      if (code === 0) {
        this.onAcknowledged(0)
        return
      }
      this.attempts = [...this.attempts, { leaderEpoch, offset: baseOffset, isExact: true, requestId: 0 }]
      // A position spares the retry a search, but only if the records have reached the file. Otherwise the log may roll
      // them back, and assign their offsets to other records in the same leader epoch.
      if (partition.log.writtenOffset > lastOffset)
        this.position = { leaderEpoch, baseOffset, lastOffset, logAppendTimeMs }
    })
  }

  protected override onAcknowledged(result: number): void {
    if (this.isRetry) this.origin.call.broker.producerConnections.writes.onRecovered(this)
    this.errorCode = result
  }
}
