/**
 * TxnOffsetCommit (28), versions 0–5: commits a group's offsets as part of a transaction (KIP-447).
 *
 * Like a Produce request, the first write of a transaction is verified with the transaction coordinator. From version 5
 * that also adds the partition of `__consumer_offsets` to the transaction (KIP-890).
 */

import { topicByName } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type TxnOffsetCommitRequest,
  type TxnOffsetCommitResponseInput,
  txnOffsetCommit,
} from '../../protocol/messages/txn-offset-commit.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { allOf, needsEachTopic, needsGroup, needsTransactionalId } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, replyAsync, serve } from './common/handler.ts'

type Response = TxnOffsetCommitResponseInput

const FIRST_VERSION_THAT_ADDS_PARTITIONS = 5
/** Version 6 is not in a Kafka release yet. */
const versions = { min: 0, max: 5 }

/** The client expects a group coordinator's error codes. */
function groupErrorCode(verificationCode: number): number {
  if (verificationCode === errorCode.NOT_LEADER_OR_FOLLOWER) return errorCode.NOT_COORDINATOR
  const mustWait = verificationCode === errorCode.CONCURRENT_TRANSACTIONS
  return mustWait ? errorCode.COORDINATOR_LOAD_IN_PROGRESS : verificationCode
}

async function commit(
  request: TxnOffsetCommitRequest,
  { broker, apiVersion }: Call<Response>,
): Promise<Response> {
  const exists = (topic: string, partition: number): boolean =>
    topicByName(broker.quorum.image, topic)?.partitions.has(partition) === true
  // As in Kafka, an unknown partition is reported whatever else is wrong.
  const fail = (code: number): Response => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: exists(name, partitionIndex)
          ? codeForVersion(txnOffsetCommit.key, apiVersion, code)
          : errorCode.UNKNOWN_TOPIC_OR_PARTITION,
      })),
    })),
  })

  const { transactionalId, groupId, producerId, producerEpoch } = request
  if (groupId === '') return fail(errorCode.INVALID_GROUP_ID)
  const coordinator = broker.groups.of(groupId)
  if (typeof coordinator === 'number') return fail(coordinator)
  if (coordinator.unavailableCode !== 0) return fail(coordinator.unavailableCode)

  // Without an offset to write, the verification must not begin a transaction.
  const hasOffsets = request.topics.some(({ name, partitions }) =>
    partitions.some(({ partitionIndex }) => exists(name, partitionIndex)),
  )
  if (!hasOffsets) return fail(errorCode.UNKNOWN_TOPIC_OR_PARTITION)
  // With verification disabled, nothing else would stop such a batch from reaching the log.
  if (producerId < 0n) return fail(errorCode.INVALID_PRODUCER_ID_MAPPING)
  if (producerEpoch < 0) return fail(errorCode.INVALID_PRODUCER_EPOCH)

  const verification = broker.transactions.verifier
    .begin(transactionalId, apiVersion >= FIRST_VERSION_THAT_ADDS_PARTITIONS)
    .add(coordinator.partition, { producerId, producerEpoch, baseSequence: 0 })
  if (typeof verification === 'number') return fail(verification)
  await verification?.done
  const code = groupErrorCode(verification?.errorCode() ?? 0) || coordinator.unavailableCode
  if (code !== 0) return fail(code)

  return new Promise((resolve) =>
    coordinator.request(
      (token) => ({ type: 'txn-offset-commit', token, apiVersion, request }),
      (reply) => resolve(replyBody(reply, 'txn-offset-commit')),
      { producerId, producerEpoch, verificationGuard: verification?.guard ?? null },
    ),
  )
}

const access: AccessTo<typeof txnOffsetCommit> = allOf(
  needsTransactionalId('WRITE', errorResponses.TxnOffsetCommit),
  needsGroup('READ', errorResponses.TxnOffsetCommit),
  needsEachTopic('READ', 'topics', errorResponses.TxnOffsetCommit),
)

export const txnOffsetCommitHandler = serve(
  txnOffsetCommit,
  access,
  (request, call) => replyAsync(call, commit(request, call)),
  { versions },
)
