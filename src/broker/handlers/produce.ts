/**
 * Produce (0), versions 3–13. Advertised from version 0, because librdkafka requires that (KAFKA-18659).
 *
 * acks=0 gets no response, and acks=all waits for the high watermark. acks=1 also waits for the ISR, unless the topic sets
 * `leader.acks.enable`, because it is the default of several clients. A request's batches for one partition are appended together.
 * This file authorizes the request, and rejects invalid acks and transactional records without a transactional id.
 */

import { errorCode } from '../../protocol/errors.ts'
import { type ProduceRequest, type ProduceResponseInput, produce } from '../../protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, isTransactional } from '../../protocol/records/batch.ts'
import { type Permissions, unrestricted } from '../security/authorizer.ts'
import { topicDenialCode } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, serve } from './common/handler.ts'
import { DelayedProduce } from './produce/delayed-produce.ts'
import { ACKS_ALL, ACKS_NONE, type TopicData } from './produce/partition-write.ts'
import { NO_OFFSET } from './produce/response.ts'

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
      // Batch lengths are not validated yet, so each step advances by at least one header.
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

/**
 * Authorizes only the transactional id. The handler authorizes WRITE on each topic itself, because an acks=0 request
 * has no response that could carry the denial.
 */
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
    // Without a response there is no retry that could drop records.
    const refusal = request.acks === ACKS_NONE ? 0 : call.broker.producerConnections.checkDirect(call)
    new DelayedProduce(call, request).start((topic) => authorizeTopic(topic, call, permissions) || refusal)
  },
  { advertised: { min: 0, max: produce.versions.max }, forwardingDenial: errorResponses.Produce },
)
