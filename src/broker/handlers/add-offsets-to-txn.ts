/** AddOffsetsToTxn (25), versions 0–4: adds the group's partition of `__consumer_offsets` to a transaction. */

import { coordinatorPartition } from '../../coordination/coordinator-partition.ts'
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { OFFSETS_TOPIC } from '../coordinators/groups/group-coordinators.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { allOf, needsGroup, needsTransactionalId } from './common/access.ts'
import { ensureOffsetsTopic } from './common/auto-topic-creation.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'

const access: AccessTo<typeof addOffsetsToTxn> = allOf(
  needsTransactionalId('WRITE', errorResponses.AddOffsetsToTxn),
  needsGroup('READ', errorResponses.AddOffsetsToTxn),
)

export const addOffsetsToTxnHandler = serve(addOffsetsToTxn, access, ({ groupId, ...producer }, call) => {
  const { broker, apiVersion } = call
  const respond = (code: number): void =>
    call.reply({ throttleTimeMs: 0, errorCode: codeForVersion(addOffsetsToTxn.key, apiVersion, code) })
  // A producer may commit offsets before any consumer has caused the topic to be created.
  continueAfter(call, ensureOffsetsTopic(broker), () => {
    const topic = topicByName(broker.quorum.image, OFFSETS_TOPIC)
    if (topic === undefined) {
      respond(errorCode.COORDINATOR_NOT_AVAILABLE)
      return
    }
    const partitions = [
      { topic: OFFSETS_TOPIC, partitionIds: [coordinatorPartition(groupId, topic.partitions.size)] },
    ]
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
      (reply) => respond(reply.errorCode),
    )
  })
})
