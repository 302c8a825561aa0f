/** AddOffsetsToTxn (25), versions 0–4: adds the group's partition of `__consumer_offsets` to a transaction. */

import { coordinatorPartition } from '../../coordination/coordinator-partition.ts'
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type AddOffsetsToTxnRequest, addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { TRANSACTIONS_TOPIC } from '../coordinators/transactions/add-partitions.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { allOf, needsGroup, needsTransactionalId } from './common/access.ts'
import { ensureOffsetsTopic } from './common/auto-topic-creation.ts'
import { serveByCoordinator } from './common/coordinator-forwarding.ts'
import { errorResponses } from './common/error-responses.ts'
import type { AccessTo } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

const access: AccessTo<typeof addOffsetsToTxn> = allOf(
  needsTransactionalId('WRITE', errorResponses.AddOffsetsToTxn),
  needsGroup('READ', errorResponses.AddOffsetsToTxn),
)

/** Resolves with the error code. */
async function addOffsets(
  { groupId, ...producer }: AddOffsetsToTxnRequest,
  broker: BrokerServices,
): Promise<number> {
  // A producer may commit offsets before any consumer has caused the topic to be created.
  await ensureOffsetsTopic(broker)
  const topic = topicByName(broker.quorum.image, OFFSETS_TOPIC)
  if (topic === undefined) return errorCode.COORDINATOR_NOT_AVAILABLE

  const partitions = [
    { topic: OFFSETS_TOPIC, partitionIds: [coordinatorPartition(groupId, topic.partitions.size)] },
  ]
  return await new Promise((resolve) =>
    broker.transactions.request(
      producer.transactionalId,
      (token) => ({
        type: 'add-partitions',
        token,
        ...producer,
        partitions,
        verifyOnly: false,
        transactionVersion: 0,
      }),
      (reply) => resolve(reply.errorCode),
    ),
  )
}

export const addOffsetsToTxnHandler = serveByCoordinator({
  api: addOffsetsToTxn,
  access,
  errorResponse: errorResponses.AddOffsetsToTxn,
  locate: ({ transactionalId }) => ({ topic: TRANSACTIONS_TOPIC, key: transactionalId }),
  async handle(request, { broker, apiVersion }) {
    const code = await addOffsets(request, broker)
    return { throttleTimeMs: 0, errorCode: codeForVersion(addOffsetsToTxn.key, apiVersion, code) }
  },
})
