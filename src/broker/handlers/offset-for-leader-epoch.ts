/**
 * OffsetForLeaderEpoch (23), versions 2–4: the end offset of a leader epoch, with which a reader detects log
 * divergence (KIP-101, KIP-320). The current epoch ends at the high watermark for a consumer, and at the log
 * end offset for a replica. A replica also gets the high watermark, with which a former leader completes its writes (`moved-acks.ts`).
 */

import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import {
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponseInput,
  offsetForLeaderEpoch,
} from '../../protocol/messages/offset-for-leader-epoch.ts'
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { writeTaggedInt64 } from '../../protocol/tagged-int64.ts'
import { epochOutcomeAt } from '../partitions/moved-acks.ts'
import type { Partition } from '../partitions/partition.ts'
import { denialCode, dependsOn, needsEach, publicAccess } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, serve } from './common/handler.ts'
import { atLeaders } from './routing/leader-requests.ts'

type PartitionResponse = OffsetForLeaderEpochResponseInput['topics'][number]['partitions'][number]

const UNDEFINED_EPOCH = -1
const UNDEFINED_OFFSET = -1n

function endOf(
  partition: Partition | number,
  index: number,
  currentLeaderEpoch: number,
  leaderEpoch: number,
  isReplica: boolean,
): PartitionResponse {
  const code = typeof partition === 'number' ? partition : partition.leaderError(currentLeaderEpoch)
  if (typeof partition === 'number' || code !== 0)
    return { errorCode: code, partition: index, leaderEpoch: UNDEFINED_EPOCH, endOffset: UNDEFINED_OFFSET }
  const { log } = partition
  if (leaderEpoch === partition.leaderEpoch && !isReplica)
    return { errorCode: 0, partition: index, leaderEpoch, endOffset: BigInt(log.highWatermark) }
  const end = log.endOffsetForLeaderEpoch(leaderEpoch)
  const found = {
    errorCode: 0,
    partition: index,
    leaderEpoch: end.leaderEpoch,
    endOffset: BigInt(end.endOffset),
  }
  const outcome = isReplica ? epochOutcomeAt(partition, { currentLeaderEpoch, leaderEpoch }) : null
  if (outcome?.kind !== 'ended') return found
  const tag = PRIVATE_TAGS.offsetForLeaderEpochPartition.highWatermark
  return { ...found, _unknownTaggedFields: writeTaggedInt64(tag, outcome.highWatermark) }
}

const access: AccessTo<typeof offsetForLeaderEpoch> = dependsOn((_request, permissions) =>
  permissions.allows('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
    ? publicAccess()
    : needsEach({
        items: 'topics',
        results: 'topics',
        codeOf: ({ topic }) => denialCode(permissions, 'DESCRIBE', 'Topic', topic),
        errorResponse: errorResponses.OffsetForLeaderEpoch,
      }),
)

function respond(request: OffsetForLeaderEpochRequest, call: Call<OffsetForLeaderEpochResponseInput>): void {
  const { partitions } = call.broker
  call.reply({
    throttleTimeMs: 0,
    topics: request.topics.map((topic) => ({
      topic: topic.topic,
      partitions: topic.partitions.map((requested) =>
        endOf(
          partitions.byName(topic.topic, requested.partition),
          requested.partition,
          requested.currentLeaderEpoch,
          requested.leaderEpoch,
          request.replicaId >= 0,
        ),
      ),
    })),
  })
}

export const offsetForLeaderEpochHandler = serve(
  offsetForLeaderEpoch,
  access,
  atLeaders(offsetForLeaderEpoch, respond),
)
