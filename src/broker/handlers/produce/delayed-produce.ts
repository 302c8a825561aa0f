/** A Produce request, until all its partitions have a result. */
import { assert } from '../../../common/assert.ts'
import { LAST_FORWARDED_PRODUCE_VERSION, requestNeeds } from '../../../coordination/client-profile.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { NO_LEADER } from '../../../coordination/metadata/partitions/partition-change.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { readForwardedClient } from '../../../protocol/extensions/forwarding-tags.ts'
import type { ProduceRequest, ProduceResponseInput } from '../../../protocol/messages/produce.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { RecordError } from '../../../storage/log/append/append-outcome.ts'
import type { InlineBudget } from '../../../storage/log/append/append-validation.ts'
import type { BatchInfo } from '../../../storage/segment/batch-info.ts'
import type {
  PendingVerification,
  RequestVerification,
} from '../../coordinators/transactions/partition-verifier.ts'
import type { PendingProduce, ProducerConnection } from '../../forwarding/producer-connection.ts'
import type { Partition } from '../../partitions/partition.ts'
import { type Call, continueAfter } from '../common/handler.ts'
import { type ForwardableRequest, ForwardableWrite } from './forwardable-write.ts'
import { ACKS_ALL, ACKS_NONE, PartitionWrite, type TopicData } from './partition-write.ts'
import { produceResponse } from './response.ts'

/** Kafka ignores the timeout unless acks=all, so other producers may name one that is too short for forwarding or replication. */
const ACKS_NONE_TIMEOUT_MS_MIN = 1_000
const ACKS_ONE_TIMEOUT_MS_MIN = 10_000
/** From this version a write adds its partition to the transaction (KIP-890). */
const FIRST_VERSION_THAT_ADDS_PARTITIONS = 12
/** kafkajs refreshes its metadata after this error, and repeats the send at its new gateway. */
const GATEWAY_CHANGE_CODES = [errorCode.NOT_LEADER_OR_FOLLOWER]
const NO_RECORDS = Buffer.alloc(0)

export class DelayedProduce implements ForwardableRequest, PendingProduce {
  readonly call: Call<ProduceResponseInput>
  readonly acks: number
  readonly transactionalId: string | null
  readonly principal: string
  readonly budget: InlineBudget = { bytes: limits.inlinePayloadBytes }
  readonly producer: ProducerConnection | null
  readonly partitionsAwaitingRetry: Set<Partition> | null
  readonly mayReuseSequences: boolean
  deadlineMs = 0
  readonly #request: ProduceRequest
  readonly #isForwarded: boolean
  readonly #writes: PartitionWrite[] = []
  readonly #releaseFrame: () => void
  #verification: RequestVerification | null = null
  /** Nothing is stored, and the response reports NOT_LEADER_OR_FOLLOWER. */
  #isRefused = false
  #pendingSlot = -1
  /** Both counters start at 1. `start` holds that reference until it has started all writes. */
  #unsettled = 1
  #frameReferences = 1
  #deferredAppends = 0
  #wasQueued = false
  #hadInternalError = false
  #timer: Timer | null = null
  /** Bounds the response: a compressed batch of a few bytes can have a thousand rejected records. */
  #recordErrorsLeft: number = limits.recordErrorsPerResponseMax

  constructor(call: Call<ProduceResponseInput>, request: ProduceRequest) {
    const { producerConnections } = call.broker
    const forwardedFor = readForwardedClient('Produce', request)
    const isForwardable = call.apiVersion <= LAST_FORWARDED_PRODUCE_VERSION
    this.call = call
    this.acks = request.acks
    this.transactionalId = request.transactionalId
    this.principal = forwardedFor?.principal ?? call.connection.principal
    this.#request = request
    this.#isForwarded = forwardedFor !== null
    this.partitionsAwaitingRetry = this.#isForwarded ? new Set() : null
    this.producer = isForwardable ? producerConnections.admit(call.connection) : null
    this.mayReuseSequences = this.#isForwarded || isForwardable
    this.#releaseFrame = call.keepFrame()
    if (this.producer !== null) this.#register(this.producer)
  }

  get isAbandoned(): boolean {
    return this.acks !== ACKS_NONE && this.call.connection.wasDropped
  }

  get hasOtherGateway(): boolean {
    const { gateway } = this.call.broker
    return gateway.isForwarding && !gateway.isChosenFor(this.call)
  }

  get #timeoutMs(): number {
    const { timeoutMs } = this.#request
    if (this.acks === ACKS_ALL || this.#isForwarded) return timeoutMs
    return Math.max(timeoutMs, this.acks === ACKS_NONE ? ACKS_NONE_TIMEOUT_MS_MIN : ACKS_ONE_TIMEOUT_MS_MIN)
  }

  get address(): string {
    return this.call.connection.socket.remoteAddress
  }

  /** `authorize` returns 0 if the client may write to the topic. Responds when the last partition has its result. */
  start(authorize: (topic: TopicData) => number): void {
    try {
      for (const topic of this.#request.topicData) {
        const code = authorize(topic) || (this.#isRefused ? errorCode.NOT_LEADER_OR_FOLLOWER : 0)
        if (code === 0 && !this.#isForwarded) this.#countWork(topic)
        for (const data of topic.partitionData) this.#startWrite(topic, data, code)
      }
    } catch (error) {
      this.#abandon()
      throw error
    } finally {
      this.releaseFrame()
      this.onSettled()
    }
    this.#maybeStartTimer()
  }

  verify(partition: Partition, batch: BatchInfo, isRetry: boolean): PendingVerification | number | null {
    const { broker, apiVersion } = this.call
    const addsPartitions = apiVersion >= FIRST_VERSION_THAT_ADDS_PARTITIONS
    // A verification covers the partitions added in one turn of the event loop, so a retry needs a new one.
    if (this.#verification === null || isRetry)
      this.#verification = broker.transactions.verifier.begin(this.transactionalId ?? '', addsPartitions)
    return this.#verification.add(partition, batch)
  }

  retainFrame(): void {
    assert(this.#frameReferences > 0, 'a released frame is not used again')
    this.#frameReferences++
  }

  readonly releaseFrame = (): void => {
    assert(this.#frameReferences > 0, 'a frame is released once for each reference')
    if (--this.#frameReferences === 0) this.#releaseFrame()
  }

  defer(append: Promise<void>): void {
    this.retainFrame()
    this.#deferredAppends++
    const ended = append.finally(this.releaseFrame).catch((error: unknown) => {
      this.#abandon()
      throw error
    })
    continueAfter(this.call, ended, () => {
      this.#deferredAppends--
      this.#maybeStartTimer()
    })
  }

  limitRecordErrors(errors: readonly RecordError[]): readonly RecordError[] {
    const kept = errors.slice(0, this.#recordErrorsLeft)
    this.#recordErrorsLeft -= kept.length
    return kept
  }

  onQueued(): void {
    this.#wasQueued = true
    this.#maybeStartTimer()
  }

  onSettled(): void {
    assert(this.#unsettled > 0, 'a request completes once')
    if (--this.#unsettled > 0) return
    this.#timer?.cancel()

    const { clock } = this.call.broker.world
    // The response to a long request takes as long as its decoding and its writes, so it gets a turn of its own.
    if (this.#writes.length > limits.longRequestElements) clock.schedule(0, () => this.#complete())
    // A response lets the connection's next request start. Defer it to the end of the turn, or that request could
    // overtake writes that the forward queue is retrying.
    else if (this.#wasQueued) clock.endOfTurn(() => this.#complete())
    else this.#complete()
  }

  forwardUnacknowledged(): void {
    for (const write of this.#writes) write.failAck(errorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /** Keeps the frame, and its share of the memory budget, for as long as a write may have to be forwarded. */
  #register(producer: ProducerConnection): void {
    const { broker } = this.call
    const nowMs = broker.world.clock.monotonicMs()
    this.retainFrame()
    this.#pendingSlot = producer.onProduce(this, nowMs)
    this.deadlineMs = nowMs + this.#timeoutMs

    this.#isRefused =
      this.acks !== ACKS_NONE &&
      (broker.producerConnections.refuses(producer.connection) ||
        broker.gateway.takeRefusal('Produce', this.call, GATEWAY_CHANGE_CODES) !== 0 ||
        this.#needsOfflinePartition())
  }

  /**
   * kafkajs would repeat the whole request, and the responses to its later requests would wait behind this one. So a gateway
   * stores nothing of it. Other clients retry only the partitions that failed.
   */
  #needsOfflinePartition(): boolean {
    const { broker, connection } = this.call
    const { gateway, router } = broker
    const { singleLeader } = requestNeeds('Produce', this.call)
    if (!singleLeader || !gateway.serves(connection) || router.isMetadataStale) return false
    return this.#request.topicData.some(({ name, partitionData }) => {
      const partitions = topicByName(broker.quorum.image, name)?.partitions
      return partitionData.some(({ index }) => partitions?.get(index)?.leader === NO_LEADER)
    })
  }

  #countWork({ name, topicId, partitionData }: TopicData): void {
    const { gateway, work } = this.call.broker
    const sizeBytes = partitionData.reduce((sum, { records }) => sum + (records?.length ?? 0), 0)
    const kind = gateway.hidesLeadersFrom('Produce', this.call) ? 'gatewayWrites' : 'directWrites'
    work.count(kind, name, topicId, sizeBytes)
  }

  #startWrite(topic: TopicData, data: TopicData['partitionData'][number], code: number): void {
    const write = this.#createWrite(topic, data)
    this.#writes.push(write)
    this.#unsettled++
    if (code === 0) write.append()
    else write.failWithoutRetry(code)
  }

  #createWrite(topic: TopicData, data: TopicData['partitionData'][number]): PartitionWrite {
    const records = data.records ?? NO_RECORDS
    if (this.producer === null && !this.mayReuseSequences)
      return new PartitionWrite(this, topic, data.index, records)
    const write = new ForwardableWrite(this, topic, data.index, records)
    if (this.#isForwarded) write.readForwardingTags(data)
    return write
  }

  /**
   * As in Kafka, the timeout covers the wait for replication but not the validation. If a write has already entered the
   * forward queue, the timeout counts from the request's arrival.
   */
  #maybeStartTimer(): void {
    if (this.#timer !== null || this.#unsettled === 0) return
    if (!this.#wasQueued && (this.acks === ACKS_NONE || this.#deferredAppends > 0)) return
    const { clock } = this.call.broker.world
    const timeoutMs = this.#wasQueued ? Math.ceil(this.deadlineMs - clock.monotonicMs()) : this.#timeoutMs
    this.#timer = clock.schedule(Math.max(0, timeoutMs), () => this.#expire())
  }

  /** Times out only the unacknowledged partitions. Retrying the others would duplicate records of non-idempotent producers. */
  #expire(): void {
    for (const write of this.#writes) write.expire()
  }

  /** Settles all writes after an internal error. That error closes the connection, so no response is sent. */
  #abandon(): void {
    this.#hadInternalError = true
    for (const write of this.#writes)
      if (!write.isSettled) write.failWithoutRetry(errorCode.UNKNOWN_SERVER_ERROR)
  }

  #complete(): void {
    const { traffic, producerConnections, world } = this.call.broker
    // The forwarding broker counts the client's request.
    if (!this.#isForwarded)
      for (const write of this.#writes)
        traffic.onProduceCompleted(write.topicName, write.topic.topicId, write.errorCode !== 0)

    const { producer } = this
    if (producer !== null) {
      this.releaseFrame()
      producer.respondedMs = world.clock.monotonicMs()
      producer.pending.delete(this.#pendingSlot)
      producerConnections.onRequestEnded(producer)
    }
    this.#respond()
  }

  #respond(): void {
    const { call } = this
    if (this.#hadInternalError) return
    if (this.acks !== ACKS_NONE) {
      call.reply(produceResponse(call, this.#writes, this.#isForwarded))
      return
    }

    // With acks=0, closing the connection is the only way to signal an error to the client.
    const failed = this.#writes.find((write) => write.errorCode !== 0)
    if (failed === undefined) call.completeWithoutResponse()
    else call.connection.close(`a produce request with acks=0 failed with error ${failed.errorCode}`)
  }
}
