/**
 * DescribeShareGroupOffsets (90), versions 0–1: the start offsets and the lag of share groups (KIP-932, KIP-1226).
 *
 * A partition in which the group has no position, or that does not exist, has offset -1 and no error.
 */

import { partitionKey } from '../../../common/partitions.ts'
import {
  contains,
  eachPartition,
  fromList,
  type TopicIdPartition,
  toList,
} from '../../../coordination/groups/consumer/partitions.ts'
import { dueOnlyTag } from '../../../protocol/delayed-records.ts'
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type DescribeShareGroupOffsetsRequest,
  type DescribeShareGroupOffsetsResponseInput,
  describeShareGroupOffsets,
} from '../../../protocol/messages/describe-share-group-offsets.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { limits } from '../../../runtime/limits.ts'
import { brokerRequests } from '../../peers/broker-request.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { denialCode, needsEach } from '../common/access.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type AccessTo, replyAsync, serve } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'

type RequestedGroup = DescribeShareGroupOffsetsRequest['groups'][number]
type DescribedGroup = DescribeShareGroupOffsetsResponseInput['groups'][number]

const LATEST_TIMESTAMP = -1n
const noPosition = { startOffset: -1n, leaderEpoch: 0, lag: -1n }

const access: AccessTo<typeof describeShareGroupOffsets> = needsEach({
  items: 'groups',
  results: 'groups',
  codeOf: ({ groupId }, permissions) => denialCode(permissions, 'DESCRIBE', 'Group', groupId),
  errorResponse: errorResponses.DescribeShareGroupOffsets,
})

/** The log end offsets by `partitionKey`, without those whose leader did not respond. */
async function endOffsets(
  broker: BrokerServices,
  partitions: readonly TopicIdPartition[],
): Promise<Map<string, bigint>> {
  const { topics, topicIds } = broker.quorum.image
  const ends = new Map<string, bigint>()
  const byLeader = Map.groupBy(
    partitions,
    ({ topicId, partition }) => topics.get(topicId)?.partitions.get(partition)?.leader ?? -1,
  )

  for (const id of byLeader.get(broker.config.nodeId) ?? []) {
    const partition = broker.partitions.byName(topics.get(id.topicId)?.name ?? '', id.partition)
    if (typeof partition !== 'number' && partition.isLeader)
      ends.set(partitionKey(id), BigInt(Math.min(partition.log.logEndOffset, partition.dueOffset)))
  }
  byLeader.delete(broker.config.nodeId)

  const send = brokerRequests(() => broker, 'share-lag')
  const requestFrom = async ([leader, led]: [number, TopicIdPartition[]]): Promise<void> => {
    const requested = [...Map.groupBy(led, ({ topicId }) => topics.get(topicId)?.name ?? '')].map(
      ([name, ids]) => ({
        name,
        partitions: ids.map(({ partition }) => ({ partitionIndex: partition, timestamp: LATEST_TIMESTAMP })),
      }),
    )
    // As a replica, the broker needs only the CLUSTER_ACTION that it has anyway.
    const request = { replicaId: broker.config.nodeId, topics: requested, ...dueOnlyTag.write(1) }
    // Without a response, the lag is reported as unknown.
    const response = await send(leader, listOffsets, request, limits.lagRequestTimeoutMs).catch(() => null)
    for (const { name, partitions } of response?.topics ?? [])
      for (const { partitionIndex: partition, errorCode, offset } of partitions)
        if (errorCode === 0) ends.set(partitionKey({ topicId: topicIds.get(name) ?? '', partition }), offset)
  }
  await Promise.all([...byLeader].map(requestFrom))
  return ends
}

/** The positions of existing partitions, by `partitionKey`. */
async function positions(broker: BrokerServices, groupId: string, partitions: readonly TopicIdPartition[]) {
  const summaries = await broker.shares.persister.readSummary(groupId, partitions)
  const ends = await endOffsets(
    broker,
    summaries.filter(({ startOffset }) => startOffset >= 0n),
  )
  return new Map(
    summaries.map((summary) => {
      const { errorCode, errorMessage, startOffset, leaderEpoch, deliveryCompleteCount } = summary
      if (errorCode !== 0 || startOffset < 0n)
        return [partitionKey(summary), { ...noPosition, errorCode, errorMessage }]
      const end = ends.get(partitionKey(summary))
      const lag =
        end === undefined || deliveryCompleteCount < 0
          ? -1n
          : end - startOffset - BigInt(deliveryCompleteCount)
      return [
        partitionKey(summary),
        { startOffset, leaderEpoch: Math.max(0, leaderEpoch), lag, errorCode, errorMessage },
      ]
    }),
  )
}

async function describeOffsets(
  broker: BrokerServices,
  { groupId, topics }: RequestedGroup,
  permissions: Permissions,
): Promise<DescribedGroup> {
  const {
    groups,
    quorum: { image },
  } = broker
  const state = groups.whyDisabled('share') === null ? groups.stateOf(groupId) : errorCode.UNSUPPORTED_VERSION
  if (typeof state === 'number')
    return { groupId, topics: [], errorCode: state, errorMessage: errorMessage(state) }

  const initialized = state.shareGroups.get(groupId)?.initialized ?? new Map()
  const allTopics = () =>
    toList(initialized).flatMap(({ topicId, partitions }) => {
      const topicName = image.topics.get(topicId)?.name
      return topicName !== undefined && permissions.allows('DESCRIBE', 'Topic', topicName)
        ? [{ topicName, partitions }]
        : []
    })
  const requested = (topics ?? allTopics()).map((topic) => {
    const code = denialCode(permissions, 'DESCRIBE', 'Topic', topic.topicName)
    return { ...topic, code, topicId: (code === 0 && image.topicIds.get(topic.topicName)) || ZERO_UUID }
  })

  const wanted = fromList(requested)
  const found = await positions(
    broker,
    groupId,
    [...eachPartition(initialized)].filter((id) => contains(wanted, id) && image.topics.has(id.topicId)),
  )
  return {
    groupId,
    errorCode: errorCode.NONE,
    topics: requested.map(({ topicName, topicId, partitions, code }) => ({
      topicName,
      topicId,
      partitions: partitions.map((partition) => ({
        partitionIndex: partition,
        ...(found.get(partitionKey({ topicId, partition })) ?? {
          ...noPosition,
          errorCode: code,
          errorMessage: code === 0 ? null : errorMessage(code),
        }),
      })),
    })),
  }
}

export const describeShareGroupOffsetsHandler = serve(
  describeShareGroupOffsets,
  access,
  (request, call, permissions) => {
    // Deduplicate, or a small request could produce a response of gigabytes.
    const requested = [...new Map(request.groups.map((group) => [group.groupId, group])).values()]
    const pending = Promise.all(requested.map((group) => describeOffsets(call.broker, group, permissions)))
    replyAsync(
      call,
      pending.then((groups) => ({ throttleTimeMs: 0, groups })),
    )
  },
)
