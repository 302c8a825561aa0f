/**
 * Produce (0), versions 3–13. Advertised from version 0, because librdkafka requires that (KAFKA-18659).
 *
 * Batches are validated and appended synchronously unless they are expensive to decompress or recompress, have
 * an unknown schema id, or are the first of a transaction in their partition, which its coordinator must confirm.
 * acks=0 gets no response, acks=1 waits for the leader's log, and acks=all waits for the high watermark. A
 * request's batches for one partition are appended together. This handler rejects invalid acks, transactional
 * records without a transactional id, and writes to internal topics.
 */

import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import { type ProduceRequest, type ProduceResponseInput, produce } from '../../protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, isTransactional } from '../../protocol/records/batch.ts'
import { limits } from '../../runtime/limits.ts'
import type { AppendOutcome, InspectedBatches } from '../../storage/log/append-outcome.ts'
import {
  type InlineBudget,
  type Validation,
  validateInline,
  validateStreaming,
} from '../../storage/log/append-validation.ts'
import { validateHeaders } from '../../storage/log/header-validation.ts'
import type { RecordCheck } from '../../storage/log/record-validator.ts'
import type { VerificationGuard } from '../../storage/producers/transaction-verification.ts'
import type {
  PendingVerification,
  RequestVerification,
} from '../coordinators/transactions/partition-verifier.ts'
import type { Partition } from '../partitions/partition.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { type Permissions, unrestricted } from '../security/authorizer.ts'
import { topicDenialCode } from './common/access.ts'
import { CurrentLeaders } from './common/current-leaders.ts'
import { type AccessTo, type Call, continueAfter, serve } from './common/handler.ts'

type TopicData = ProduceRequest['topicData'][number]
type PartitionResponse = NonNullable<ProduceResponseInput['responses'][number]['partitionResponses']>[number]

const NO_OFFSET = -1n
const ACKS_NONE = 0
const ACKS_ALL = -1
/** From this version a response can carry leader hints (KIP-951). */
const FIRST_VERSION_WITH_LEADERS = 10
/** From this version a write adds its partition to the transaction (KIP-890). */
const FIRST_VERSION_THAT_ADDS_PARTITIONS = 12
const FIRST_VERSION_WITH_TOPIC_IDS = 13

/** The result for one partition, updated as its append progresses. */
interface PartitionResult {
  readonly topic: TopicData
  /** The partition's own string once it is found, which is faster to look up. Until then it may be empty. */
  topicName: string
  readonly index: number
  /** The records are appended but not yet acknowledged. */
  isWaiting: boolean
  errorCode: number
  message: string | null
  baseOffset: number
  logAppendTimeMs: number
  logStartOffset: number
  recordErrors: readonly { batchIndex: number; message: string }[]
}

/** A Produce request, until all its partitions have a result. */
class ProduceInFlight {
  readonly #call: Call<ProduceResponseInput>
  readonly #acks: number
  /** Null without a transactional id. */
  readonly #verification: RequestVerification | null
  readonly #parts: PartitionResult[] = []
  readonly #budget: InlineBudget = { bytes: limits.inlinePayloadBytes }
  /** Appends that wait for their validation or for earlier appends. */
  readonly deferredAppends: Promise<void>[] = []
  #unsettled = 1
  #frameReferences = 1
  readonly #releaseFrame: () => void
  #responded = false
  /** A compressed batch of a few bytes can have a thousand rejected records. */
  #recordErrorsLeft: number = limits.recordErrorsPerResponseMax

  constructor(call: Call<ProduceResponseInput>, { acks, transactionalId }: ProduceRequest) {
    this.#call = call
    this.#acks = acks
    const addsPartitions = call.apiVersion >= FIRST_VERSION_THAT_ADDS_PARTITIONS
    this.#verification =
      transactionalId === null
        ? null
        : call.broker.transactions.verifier.begin(transactionalId, addsPartitions)
    this.#releaseFrame = call.keepFrame()
  }

  /** `topicCode` is the result of authorizing the topic. */
  append(topic: TopicData, index: number, records: Buffer | null, topicCode: number): void {
    const part: PartitionResult = {
      topic,
      topicName: topic.name,
      index,
      isWaiting: false,
      errorCode: topicCode,
      message: null,
      baseOffset: -1,
      logAppendTimeMs: -1,
      logStartOffset: -1,
      recordErrors: [],
    }
    this.#parts.push(part)
    if (topicCode !== 0) return

    const { broker, apiVersion } = this.#call
    const partition =
      apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS
        ? broker.partitions.byTopicId(topic.topicId, index)
        : broker.partitions.byName(topic.name, index)
    if (typeof partition === 'number') {
      part.errorCode = partition
      return
    }

    part.topicName = partition.topic
    if (isInternalTopic(partition.topic)) {
      part.errorCode = errorCode.INVALID_TOPIC_EXCEPTION
      part.message = `Cannot append to internal topic ${partition.topic}`
      return
    }
    if (this.#isWritable(part, partition)) this.#validate(part, partition, records ?? Buffer.alloc(0))
  }

  #isWritable(part: PartitionResult, partition: Partition): boolean {
    part.errorCode = partition.leaderError(-1) || (this.#acks === ACKS_ALL ? partition.acksAllError : 0)
    return part.errorCode === 0
  }

  #validate(part: PartitionResult, partition: Partition, records: Buffer): void {
    const { broker, connection } = this.#call
    const { appendOrder } = broker.partitions
    const { config, payloads } = partition.log
    const headers = validateHeaders(records, 'client', config)
    if (!headers.ok) {
      this.#recordOutcome(part, partition, headers)
      return
    }

    const nowMs = broker.clusterClock.nearestWallMs(headers.batches[0]?.maxTimestampMs ?? 0)
    const verification = this.#beginVerification(partition, headers)
    if (typeof verification === 'number') {
      part.errorCode = verification
      return
    }

    const inline = (check?: RecordCheck): Validation | null =>
      validateInline(headers, config, nowMs, this.#budget, check)
    const validation =
      verification === null && appendOrder.isIdle(connection, partition)
        ? broker.schemas.tryValidate(partition.topic, inline)
        : null
    if (validation !== null) {
      this.#appendValidated(part, partition, records, validation, null)
      return
    }

    this.#frameReferences++
    const append = async (): Promise<void> => {
      if (!this.#isWritable(part, partition)) return
      const streaming = (check?: RecordCheck): Promise<Validation> =>
        validateStreaming(headers, config, nowMs, payloads, check)
      const validated =
        (verification === null ? null : broker.schemas.tryValidate(partition.topic, inline)) ??
        (await broker.schemas.validate(partition.topic, streaming))
      // The leadership or the ISR may have changed meanwhile.
      if (this.#isWritable(part, partition) && this.#isVerified(part, verification))
        this.#appendValidated(part, partition, records, validated, verification?.guard ?? null)
    }
    const appended = appendOrder.enqueue(connection, partition, append, verification?.done)
    this.deferredAppends.push(appended.finally(() => this.#releaseFrameReference()))
  }

  #beginVerification(
    partition: Partition,
    { batches }: InspectedBatches,
  ): PendingVerification | number | null {
    if (this.#verification === null) return null
    const first = batches.find((batch) => batch.isTransactional)
    return first === undefined ? null : this.#verification.add(partition, first)
  }

  #isVerified(part: PartitionResult, verification: PendingVerification | null): boolean {
    const code = verification?.errorCode() ?? 0
    if (code === 0) return true
    // Every producer retries on NOT_ENOUGH_REPLICAS, and does so without refreshing its metadata.
    const isUnavailable = code === errorCode.COORDINATOR_NOT_AVAILABLE
    part.errorCode = isUnavailable ? errorCode.NOT_ENOUGH_REPLICAS : code
    if (isUnavailable) part.message = 'The transaction coordinator is not available to verify the partition'
    else if (code === errorCode.TRANSACTION_ABORTABLE)
      part.message = 'Partition was not added to the transaction'
    return false
  }

  #appendValidated(
    part: PartitionResult,
    partition: Partition,
    records: Buffer,
    validated: Validation,
    verificationGuard: VerificationGuard | null,
  ): void {
    if (!validated.ok) {
      this.#recordOutcome(part, partition, validated)
      return
    }
    this.#frameReferences++
    const outcome = partition.append(records, {
      validated,
      verificationGuard,
      origin: 'client',
      nowMs: this.#call.broker.world.clock.wallMs(),
      released: () => this.#releaseFrameReference(),
      memory: this.#call.memory,
    })
    this.#recordOutcome(part, partition, outcome)
  }

  /** Drops the handler's reference to the frame. Must also run if an append threw. */
  releaseRequest(): void {
    this.#releaseFrameReference()
  }

  /** Call after the last append. Responds now, or when the last partition is acknowledged. */
  awaitAcks(timeoutMs: number): void {
    if (this.#acks === ACKS_NONE) {
      this.#completeWithoutResponse()
      return
    }
    this.#settled()
    if (this.#responded || this.#acks !== ACKS_ALL) return
    const timer = this.#call.broker.world.clock.schedule(Math.max(0, timeoutMs), () => this.#expire())
    this.#cancelTimer = () => timer.cancel()
  }

  #cancelTimer: () => void = () => {}

  #recordOutcome(part: PartitionResult, partition: Partition, outcome: AppendOutcome): void {
    if (!outcome.ok) {
      const { partitions, rejectedBatches } = this.#call.broker
      part.errorCode = outcome.errorCode
      part.message = outcome.message
      // This error is fatal to a producer, and a deposed leader may only be missing sequences that the new
      // leader has.
      if (
        outcome.errorCode === errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER &&
        !partitions.isConfirmedLeader(partition)
      )
        part.errorCode = errorCode.NOT_LEADER_OR_FOLLOWER
      part.recordErrors = outcome.recordErrors.slice(0, this.#recordErrorsLeft)
      this.#recordErrorsLeft -= part.recordErrors.length
      rejectedBatches.warn({
        topic: partition.topic,
        partition: partition.index,
        peer: this.#call.connection.socket.remoteAddress,
        error: errorName(part.errorCode),
        reason: outcome.message,
      })
      return
    }

    part.baseOffset = outcome.baseOffset
    part.logAppendTimeMs = outcome.logAppendTimeMs
    part.logStartOffset = partition.records.logStartOffset
    if (!outcome.duplicate) {
      const { broker, connection } = this.#call
      broker.traffic.onAppended(partition.topic, outcome.recordCount, outcome.sizeBytes)
      broker.usage.onProduced(partition.topic, connection.principal, outcome.sizeBytes)
    }

    if (this.#acks === ACKS_NONE) return
    this.#unsettled++
    part.isWaiting = true
    const ack = {
      endOffset: outcome.lastOffset + 1,
      settle: (code: number) => {
        part.isWaiting = false
        if (code !== 0) part.errorCode = code
        this.#settled()
      },
    }
    if (this.#acks === ACKS_ALL) partition.whenCommitted(ack)
    else partition.whenWritten(ack)
  }

  #settled(): void {
    if (--this.#unsettled > 0 || this.#responded) return
    this.#respond()
  }

  /**
   * Times out only the unacknowledged partitions. Retrying the others would duplicate records of
   * non-idempotent producers.
   */
  #expire(): void {
    if (this.#responded) return
    for (const part of this.#parts) if (part.isWaiting) part.errorCode = errorCode.REQUEST_TIMED_OUT
    this.#respond()
  }

  #releaseFrameReference(): void {
    if (--this.#frameReferences === 0) this.#releaseFrame()
  }

  /** With acks=0, closing the connection is the only way to signal an error to the client. */
  #completeWithoutResponse(): void {
    this.#countResults()
    const failed = this.#parts.find((part) => part.errorCode !== 0)
    if (failed === undefined) this.#call.completeWithoutResponse()
    else this.#call.connection.close(`a produce request with acks=0 failed with error ${failed.errorCode}`)
  }

  #countResults(): void {
    const { traffic } = this.#call.broker
    for (const part of this.#parts)
      traffic.onProduceCompleted(part.topicName, part.topic.topicId, part.errorCode !== 0)
  }

  #respond(): void {
    this.#responded = true
    this.#cancelTimer()
    this.#countResults()
    const responses: { name: string; topicId: string; partitionResponses: PartitionResponse[] }[] = []
    const { apiVersion } = this.#call
    const hasLeaderHints =
      apiVersion >= FIRST_VERSION_WITH_LEADERS && this.#parts.some((part) => part.errorCode !== 0)
    const leaders = hasLeaderHints ? new CurrentLeaders(this.#call) : null
    let topic: TopicData | null = null
    for (const part of this.#parts) {
      if (part.topic !== topic) {
        topic = part.topic
        responses.push({ name: topic.name, topicId: topic.topicId, partitionResponses: [] })
      }
      responses.at(-1)?.partitionResponses.push(partitionResponse(part, apiVersion, leaders))
    }
    this.#call.reply({ responses, throttleTimeMs: 0, nodeEndpoints: leaders?.endpoints })
  }
}

function partitionResponse(
  part: PartitionResult,
  apiVersion: number,
  leaders: CurrentLeaders | null,
): PartitionResponse {
  const failed = part.errorCode !== 0
  const isLedElsewhere = part.errorCode === errorCode.NOT_LEADER_OR_FOLLOWER
  return {
    index: part.index,
    errorCode: codeForVersion(produce.key, apiVersion, part.errorCode),
    baseOffset: failed ? NO_OFFSET : BigInt(part.baseOffset),
    logAppendTimeMs: failed ? NO_OFFSET : BigInt(part.logAppendTimeMs),
    logStartOffset: failed ? NO_OFFSET : BigInt(part.logStartOffset),
    recordErrors: part.recordErrors.map((error) => ({
      batchIndex: error.batchIndex,
      batchIndexErrorMessage: error.message,
    })),
    errorMessage: part.message,
    currentLeader: isLedElsewhere ? leaders?.leaderOf(part.topic, part.index) : undefined,
  }
}

/** Returns 0 if the client may write to the topic. */
function authorizeTopic(topic: TopicData, { broker }: Call<never>, permissions: Permissions): number {
  return permissions === unrestricted ? 0 : topicDenialCode(permissions, 'WRITE', topic, broker.quorum.image)
}

function failAll(
  request: ProduceRequest,
  call: Call<ProduceResponseInput>,
  codeOf: (topic: TopicData) => number,
): void {
  call.reply({
    responses: request.topicData.map((topic) => {
      const code = codeOf(topic)
      return {
        name: topic.name,
        topicId: topic.topicId,
        partitionResponses: topic.partitionData.map((data) => ({
          index: data.index,
          errorCode: code,
          baseOffset: NO_OFFSET,
        })),
      }
    }),
    throttleTimeMs: 0,
  })
}

/**
 * True if the request has transactional records but no transactional id. Checks the first batch of each
 * partition.
 */
function lacksTransactionalId(request: ProduceRequest): boolean {
  if (request.transactionalId !== null) return false
  return request.topicData.some((topic) =>
    topic.partitionData.some(
      ({ records }) =>
        records !== null && records.length >= BATCH_HEADER_BYTES && isTransactional(records, 0),
    ),
  )
}

/** Checks every batch, so that a transactional one cannot follow a plain one unauthorized. */
function hasTransactionalBatch({ topicData }: ProduceRequest): boolean {
  for (const { partitionData } of topicData) {
    for (const { records } of partitionData) {
      if (records === null) continue
      // The lengths are not validated yet.
      for (
        let at = 0;
        at + BATCH_HEADER_BYTES <= records.length;
        at += Math.max(BATCH_HEADER_BYTES, batchSizeBytes(records, at))
      )
        if (isTransactional(records, at)) return true
    }
  }
  return false
}

function rejectTransaction(request: ProduceRequest, call: Call<ProduceResponseInput>): void {
  if (request.acks === ACKS_NONE)
    call.disconnect('transactional records without an authorized transactional id')
  else failAll(request, call, () => errorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
}

/** The handler authorizes WRITE on each topic, because with acks=0 a denial has no response to go into. */
const access: AccessTo<typeof produce> = (request, call, permissions, proceed) => {
  const { transactionalId: id } = request
  const isDenied =
    hasTransactionalBatch(request) && (id === null || !permissions.authorize('WRITE', 'TransactionalId', id))
  if (isDenied) rejectTransaction(request, call)
  else proceed(request, call, permissions)
}

export const produceHandler = serve(
  produce,
  access,
  (request, call, permissions) => {
    if (request.acks < ACKS_ALL || request.acks > 1) {
      failAll(
        request,
        call,
        (topic) => authorizeTopic(topic, call, permissions) || errorCode.INVALID_REQUIRED_ACKS,
      )
      return
    }
    if (lacksTransactionalId(request)) {
      rejectTransaction(request, call)
      return
    }
    const inFlight = new ProduceInFlight(call, request)
    try {
      for (const topic of request.topicData) {
        const code = authorizeTopic(topic, call, permissions)
        for (const data of topic.partitionData) inFlight.append(topic, data.index, data.records, code)
      }
    } finally {
      inFlight.releaseRequest()
    }
    if (inFlight.deferredAppends.length === 0) inFlight.awaitAcks(request.timeoutMs)
    else
      continueAfter(call, Promise.all(inFlight.deferredAppends), () => inFlight.awaitAcks(request.timeoutMs))
  },
  { advertised: { min: 0, max: produce.versions.max } },
)
