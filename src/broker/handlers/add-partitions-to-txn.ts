/**
 * AddPartitionsToTxn (24), versions 0–5: adds partitions to a transaction.
 *
 * From version 4 a request has several transactions and can verify instead of adding. Kafka reserves those versions for
 * brokers, but @platformatic/kafka sends them as a client. The results are in request order.
 */
import {
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponseInput,
  addPartitionsToTxn,
} from '../../protocol/messages/add-partitions-to-txn.ts'
import { FIRST_BATCHED_VERSION } from '../coordinators/transactions/add-partitions.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { type Call, replyAsync, serve } from './common/handler.ts'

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

export const addPartitionsToTxnHandler = serve(addPartitionsToTxn, (request, call) => {
  replyAsync(
    call,
    call.apiVersion >= FIRST_BATCHED_VERSION ? addBatched(request, call) : addSingle(request, call),
  )
})
