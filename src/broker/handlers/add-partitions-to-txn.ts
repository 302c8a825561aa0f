/**
 * AddPartitionsToTxn (24), versions 0–5: adds partitions to a transaction.
 *
 * From version 4 a request has several transactions and can verify instead of adding. Kafka reserves those versions for
 * brokers, but @platformatic/kafka sends them as a client, which then needs CLUSTER_ACTION.
 * The results are in request order.
 */

import { topicByName } from '../../coordination/metadata/image/image.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponseInput,
  addPartitionsToTxn,
} from '../../protocol/messages/add-partitions-to-txn.ts'
import { FIRST_BATCHED_VERSION, topicResults } from '../coordinators/transactions/add-partitions.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { allOf, denialCode, dependsOn, needs, needsCluster } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, replyAsync, serve } from './common/handler.ts'

type Response = AddPartitionsToTxnResponseInput

async function addBatched(
  request: AddPartitionsToTxnRequest,
  { broker, apiVersion }: Call<Response>,
): Promise<Response> {
  const results = request.transactions.map(async (entry) => ({
    transactionalId: entry.transactionalId,
    topicResults: await broker.transactions.addPartitions(entry, apiVersion),
  }))
  return { throttleTimeMs: 0, errorCode: 0, resultsByTransaction: await Promise.all(results) }
}

async function addSingle(
  request: AddPartitionsToTxnRequest,
  { broker, apiVersion }: Call<Response>,
): Promise<Response> {
  const entry = {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    topics: request.v3AndBelowTopics,
    verifyOnly: false,
  }
  const results = await broker.transactions.addPartitions(entry, apiVersion)
  const resultsByTopicV3AndBelow = results.map(({ name, resultsByPartition }) => ({
    name,
    resultsByPartition: resultsByPartition.map(({ partitionIndex, partitionErrorCode }) => ({
      partitionIndex,
      partitionErrorCode: codeForVersion(addPartitionsToTxn.key, apiVersion, partitionErrorCode),
    })),
  }))
  return { throttleTimeMs: 0, resultsByTopicV3AndBelow }
}

/** A partition that the producer may not write to fails the others too. */
const producerAccess: AccessTo<typeof addPartitionsToTxn> = allOf(
  needs(
    ({ v3AndBelowTransactionalId: id }, permissions) =>
      denialCode(permissions, 'WRITE', 'TransactionalId', id),
    errorResponses.AddPartitionsToTxn,
  ),
  (request, call, permissions, proceed) => {
    const topics = request.v3AndBelowTopics
    const denied = new Set(
      topics.map(({ name }) => name).filter((name) => !permissions.authorize('WRITE', 'Topic', name)),
    )
    if (denied.size === 0) {
      proceed(request, call, permissions)
      return
    }
    const codeOf = (topic: string, partition: number): number => {
      if (denied.has(topic) || isInternalTopic(topic)) return errorCode.TOPIC_AUTHORIZATION_FAILED
      const exists = topicByName(call.broker.quorum.image, topic)?.partitions.has(partition)
      return exists ? errorCode.OPERATION_NOT_ATTEMPTED : errorCode.UNKNOWN_TOPIC_OR_PARTITION
    }
    call.reply({ throttleTimeMs: 0, resultsByTopicV3AndBelow: topicResults(topics, codeOf) })
  },
)

const access: AccessTo<typeof addPartitionsToTxn> = dependsOn((_request, _permissions, apiVersion) =>
  apiVersion >= FIRST_BATCHED_VERSION
    ? needsCluster('CLUSTER_ACTION', (_batched, code) => ({ throttleTimeMs: 0, errorCode: code }))
    : producerAccess,
)

export const addPartitionsToTxnHandler = serve(addPartitionsToTxn, access, (request, call) =>
  replyAsync(call, (call.apiVersion >= FIRST_BATCHED_VERSION ? addBatched : addSingle)(request, call)),
)
