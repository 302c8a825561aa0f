/** AddOffsetsToTxn (25), versions 0–4: adds the group's partition of `__consumer_offsets` to a transaction. */

import { coordinatorPartition } from '../../coordination/coordinator-partition.ts'
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type AddOffsetsToTxnRequest, addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { allOf, needsGroup, needsTransactionalId } from './common/access.ts'
import { ensureOffsetsTopic } from './common/auto-topic-creation.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'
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

export const addOffsetsToTxnHandler = serve(addOffsetsToTxn, access, (request, call) =>
  continueAfter(call, addOffsets(request, call.broker), (code) =>
    call.reply({
      throttleTimeMs: 0,
      errorCode: codeForVersion(addOffsetsToTxn.key, call.apiVersion, code),
    }),
  ),
)
