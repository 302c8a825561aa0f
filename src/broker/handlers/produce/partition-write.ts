/**
 * The records of one partition in a Produce request, from their validation to their acknowledgement.
 *
 * The leader validates and appends the records synchronously, unless they:
 * - are expensive to decompress, or must be recompressed,
 * - have an unknown schema id,
 * - are a transaction's first in this partition, which the transaction coordinator must verify,
 * - come from a new producer while the node remembers too many, or
 * - follow a pending asynchronous append of the same connection or partition.
 *
 * `SequencedWrite` and `ForwardableWrite` add what kafkajs needs, through the protected methods.
 */
import { assert } from '../../../common/assert.ts'
import { isInternalTopic } from '../../../coordination/metadata/topic-name.ts'
import { errorCode, errorName } from '../../../protocol/errors.ts'
import type { AppendPosition } from '../../../protocol/extensions/forwarding-tags.ts'
import type { ProduceRequest } from '../../../protocol/messages/produce.ts'
import type {
  AppendFailure,
  InspectedBatches,
  RecordError,
} from '../../../storage/log/append/append-outcome.ts'
import {
  type InlineBudget,
  type Validation,
  validateInline,
  validateStreaming,
} from '../../../storage/log/append/append-validation.ts'
import { validateHeaders } from '../../../storage/log/append/header-validation.ts'
import type { RecordCheck } from '../../../storage/log/append/record-validator.ts'
import type { VerificationGuard } from '../../../storage/producers/transaction-verification.ts'
import type { BatchInfo } from '../../../storage/segment/batch-info.ts'
import type { PendingVerification } from '../../coordinators/transactions/partition-verifier.ts'
import type { WriteOrigin } from '../../forwarding/forwarded-write.ts'
import type { Partition } from '../../partitions/partition.ts'
import type { PendingAck } from '../../partitions/pending-acks.ts'
import type { Call } from '../common/handler.ts'

export type TopicData = ProduceRequest['topicData'][number]

export const ACKS_NONE = 0
export const ACKS_ALL = -1
const FIRST_VERSION_WITH_TOPIC_IDS = 13
const NO_RECORD_ERRORS: readonly RecordError[] = []

/** What a write needs from its request. */
export interface WriteRequest extends WriteOrigin {
  readonly call: Call<never>
  readonly budget: InlineBudget
  /** Returns null if the batch needs no verification, or an error code if it cannot be verified. */
  verify(partition: Partition, batch: BatchInfo, isRetry: boolean): PendingVerification | number | null
  retainFrame(): void
  readonly releaseFrame: () => void
  /** Keeps the frame until `append` has ended. A rejection is an internal error, and closes the connection. */
  defer(append: Promise<void>): void
  limitRecordErrors(errors: readonly RecordError[]): readonly RecordError[]
  onSettled(): void
}

export type StoredRange = Omit<AppendPosition, 'leaderEpoch'>

export class PartitionWrite<Origin extends WriteRequest = WriteRequest> {
  readonly origin: Origin
  readonly topic: TopicData
  readonly index: number
  /**
   * Empty at first if the request names the topic by id. `append` replaces it with the `Partition`'s string, which is
   * faster to look up.
   */
  topicName: string
  /** Once set, the id keeps a retry from writing to a recreated topic of the same name. */
  topicId = ''
  /**
   * The monotonic time at which the first broker received the records. Infinity if the broker neither retries nor
   * forwards this write.
   */
  arrivedMs = Number.POSITIVE_INFINITY
  isSettled = false
  errorCode = 0
  message: string | null = null
  baseOffset = -1
  logAppendTimeMs = -1
  logStartOffset = -1
  recordErrors = NO_RECORD_ERRORS
  protected records: Buffer
  /** The broker repeats the append, from a copy of the records. */
  protected isRetry = false
  /** The log may have patched the batch headers in `records` during an append. */
  protected isPatched = false
  /** The client sent the records with acks=0 to the broker that has forwarded them. */
  protected isUnacknowledged = false
  /** Set while the records wait for this broker's log or its followers. */
  #ack: PendingAck | null = null

  constructor(origin: Origin, topic: TopicData, index: number, records: Buffer) {
    this.origin = origin
    this.topic = topic
    this.topicName = topic.name
    this.index = index
    this.records = records
  }

  get sizeBytes(): number {
    return this.records.length
  }

  /** Otherwise a broker retries the write at the next leader, in order and without repeating it. */
  protected get isRetriedByClient(): boolean {
    return true
  }

  append(): void {
    const { broker, apiVersion } = this.origin.call
    const partition =
      apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS
        ? broker.partitions.byTopicId(this.topic.topicId, this.index)
        : broker.partitions.byName(this.topicName, this.index)
    if (typeof partition === 'number') this.failAttempt(null, partition)
    else if (this.topicId !== '' && this.topicId !== partition.topicId)
      this.failAttempt(null, errorCode.UNKNOWN_TOPIC_OR_PARTITION)
    else {
      this.topicName = partition.topic
      this.topicId = partition.topicId
      if (isInternalTopic(partition.topic))
        this.failWithoutRetry(
          errorCode.INVALID_TOPIC_EXCEPTION,
          `Cannot append to internal topic ${partition.topic}`,
        )
      else if (this.checkWritable(partition)) this.validate(partition)
    }
  }

  /** Fails the pending ack, if there is one. */
  failAck(code: number): void {
    this.#ack?.settle(code)
  }

  /** Fails the write without retrying or forwarding it. */
  failWithoutRetry(code: number, message: string | null = null): void {
    this.errorCode = code
    this.message = message
    this.#finish()
  }

  /** Times the write out. A write that awaits a retry reports its last error instead of REQUEST_TIMED_OUT. */
  expire(): void {
    this.failAck(errorCode.REQUEST_TIMED_OUT)
    if (this.isSettled) return
    this.errorCode ||= errorCode.REQUEST_TIMED_OUT
    this.settle()
  }

  /** Ends the write with the result that it has. */
  settle(): void {
    this.#finish()
  }

  #finish(): void {
    assert(!this.isSettled, 'a write is settled once')
    this.isSettled = true
    this.#ack = null
    this.origin.onSettled()
  }

  protected failAttempt(partition: Partition | null, code: number, message: string | null = null): void {
    this.errorCode = code
    this.message = message
    if (!this.retryLater(partition)) this.#finish()
  }

  /** Called when an attempt has failed. Returns whether the write stays unsettled for another one. */
  protected retryLater(_partition: Partition | null): boolean {
    return false
  }

  /** Fails the attempt if the partition cannot accept the write. Also returns false for a settled write. */
  protected checkWritable(partition: Partition): boolean {
    if (this.isSettled) return false
    const code = this.writeError(partition)
    if (code !== 0) this.failAttempt(partition, code)
    return code === 0
  }

  protected writeError(partition: Partition): number {
    const code = partition.leaderError(-1)
    if (code !== 0 || !this.#awaitsFollowers(partition)) return code
    return this.origin.acks === ACKS_ALL ? partition.acksAllError : partition.acksOneError
  }

  #awaitsFollowers({ log }: Partition): boolean {
    const { acks } = this.origin
    return acks === ACKS_ALL || (acks !== ACKS_NONE && !this.isUnacknowledged && !log.config.hasLeaderAcks)
  }

  /** Whether the log must be read before the append. */
  protected mayBeStored(_partition: Partition, _headers: InspectedBatches): boolean {
    return false
  }

  protected validate(partition: Partition): void {
    const { origin } = this
    const { broker, connection } = origin.call
    const { appendOrder } = broker.partitions
    const { config, payloads } = partition.log
    const headers = validateHeaders(this.records, 'client', config)
    if (!headers.ok) {
      this.reject(partition, headers)
      return
    }

    const nowMs = broker.clusterClock.nearestWallMs(headers.batches[0]?.maxTimestampMs ?? 0)
    const first =
      origin.transactionalId === null ? undefined : headers.batches.find((one) => one.isTransactional)
    const verification = first === undefined ? null : origin.verify(partition, first, this.isRetry)
    if (typeof verification === 'number') {
      this.failAttempt(partition, verification)
      return
    }

    const admission = this.#admit(partition, headers)
    const inline = (check?: RecordCheck): Validation | null =>
      validateInline(headers, config, nowMs, origin.budget, check)
    const isImmediate =
      verification === null &&
      admission === null &&
      appendOrder.isIdle(connection, partition) &&
      !this.mayBeStored(partition, headers)
    const validation = isImmediate ? broker.schemas.tryValidate(partition.topic, inline) : null
    if (validation !== null) {
      this.appendValidated(partition, validation, null)
      return
    }

    const append = async (): Promise<void> => {
      // On a closed connection, a new producer may not have been admitted. Fail all of its writes, so that the log cannot mistake
      // a later batch for the producer's first.
      if (!this.isSettled && origin.isAbandoned && this.#newProducerId(partition, headers) !== null)
        this.failWithoutRetry(errorCode.REQUEST_TIMED_OUT)
      if (!this.checkWritable(partition)) return
      const streaming = (check?: RecordCheck): Promise<Validation> =>
        validateStreaming(headers, config, nowMs, payloads, check)
      const validated =
        (verification === null ? null : broker.schemas.tryValidate(partition.topic, inline)) ??
        (await broker.schemas.validate(partition.topic, streaming))
      await this.appendInTurn(partition, validated, verification)
    }
    const ready = admission?.then(() => verification?.done) ?? verification?.done
    origin.defer(appendOrder.enqueue(connection, partition, append, ready))
  }

  /** Returns null unless the records come from a new producer that must wait for its turn. */
  #admit(partition: Partition, headers: InspectedBatches): Promise<void> | null {
    const producerId = this.#newProducerId(partition, headers)
    if (producerId === null) return null
    const { origin } = this
    const { broker, clientId, connection } = origin.call
    return broker.producerAdmission.admit({
      partition,
      producerId,
      clientId,
      connection,
      request: origin,
      principal: origin.principal,
      sizeBytes: this.sizeBytes,
      isAbandoned: () => origin.isAbandoned || this.isSettled,
    })
  }

  #newProducerId({ log }: Partition, { batches }: InspectedBatches): bigint | null {
    for (const { hasProducer, producerId } of batches)
      if (hasProducer && log.producerEntry(producerId) === undefined) return producerId
    return null
  }

  /** The end of an asynchronous append. The leadership or the ISR may have changed meanwhile. */
  protected async appendInTurn(
    partition: Partition,
    validated: Validation,
    verification: PendingVerification | null,
  ): Promise<void> {
    if (this.checkWritable(partition) && this.checkVerified(partition, verification))
      this.appendValidated(partition, validated, verification?.guard ?? null)
  }

  protected checkVerified(partition: Partition, verification: PendingVerification | null): boolean {
    const code = verification?.errorCode() ?? 0
    if (code === 0) return true
    if (code === errorCode.COORDINATOR_NOT_AVAILABLE) {
      // Every producer retries on NOT_ENOUGH_REPLICAS, and does so without refreshing its metadata.
      const message = 'The transaction coordinator is not available to verify the partition'
      this.failAttempt(partition, errorCode.NOT_ENOUGH_REPLICAS, message)
    } else if (code === errorCode.TRANSACTION_ABORTABLE)
      this.failAttempt(partition, code, 'Partition was not added to the transaction')
    else this.failAttempt(partition, code)
    return false
  }

  protected appendValidated(
    partition: Partition,
    validated: Validation,
    verificationGuard: VerificationGuard | null,
    reusesSequence = false,
  ): void {
    if (!validated.ok) {
      this.reject(partition, validated)
      return
    }

    const { origin } = this
    const { broker } = origin.call
    origin.retainFrame()
    this.isPatched = true
    const outcome = partition.append(this.records, {
      validated,
      verificationGuard,
      reusesSequence,
      arrivedMs: this.arrivedMs,
      origin: 'client',
      nowMs: broker.world.clock.wallMs(),
      released: origin.releaseFrame,
      memory: this.isRetry ? undefined : origin.call.memory,
    })
    if (!outcome.ok) {
      this.reject(partition, outcome)
      return
    }

    if (!outcome.duplicate) {
      broker.traffic.onAppended(partition.topic, outcome.recordCount, outcome.sizeBytes)
      broker.usage.onProduced(partition.topic, origin.principal, outcome.sizeBytes)
    }
    this.onAppended(partition, outcome, !outcome.duplicate)
  }

  /** `isNew` is false if an earlier append stored the records. */
  protected onAppended(partition: Partition, stored: StoredRange, _isNew: boolean): void {
    this.awaitAck(partition, stored)
  }

  protected reject(partition: Partition, failure: AppendFailure): void {
    const { broker, connection } = this.origin.call
    // OUT_OF_ORDER_SEQUENCE_NUMBER is fatal to a producer, so only a confirmed leader returns it. A deposed leader may
    // just lack sequences that the new leader has.
    const mayBeDeposed =
      failure.errorCode === errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER &&
      !broker.partitions.isConfirmedLeader(partition)
    const code = mayBeDeposed ? errorCode.NOT_LEADER_OR_FOLLOWER : failure.errorCode

    this.recordErrors = this.origin.limitRecordErrors(failure.recordErrors)
    if (code !== this.errorCode)
      broker.rejectedBatches.warn({
        topic: partition.topic,
        partition: partition.index,
        peer: connection.socket.remoteAddress,
        error: errorName(code),
        reason: failure.message,
      })
    this.failAttempt(partition, code, failure.message)
  }

  /** `onAck` gets the ack's error code before it fails the attempt or settles the write. */
  protected awaitAck(partition: Partition, stored: StoredRange, onAck?: (code: number) => void): void {
    const { baseOffset, lastOffset, logAppendTimeMs } = stored
    const { acks } = this.origin
    this.errorCode = 0
    this.message = null
    this.baseOffset = baseOffset
    this.logAppendTimeMs = logAppendTimeMs
    this.logStartOffset = partition.records.logStartOffset
    if (acks === ACKS_NONE) {
      this.#finish()
      return
    }

    const ack: PendingAck = {
      endOffset: lastOffset + 1,
      outlivesEpoch: this.isRetriedByClient,
      settle: (code) => {
        if (this.#ack !== ack) return
        this.#ack = null
        onAck?.(code)
        if (code === 0) this.settle()
        else this.failAttempt(partition, code)
      },
    }

    this.#ack = ack
    if (acks === ACKS_ALL) partition.whenCommitted(ack)
    else if (this.#awaitsFollowers(partition)) partition.whenReplicated(ack)
    else partition.whenWritten(ack)
  }
}
