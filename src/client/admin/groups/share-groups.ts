/** Admin operations on share groups (KIP-932). Only an empty group's offsets can be altered or deleted. */
import { partitionName } from '../../../common/partitions.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets as alterApi } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets as deleteApi } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import {
  type ShareGroupDescribeResponse,
  shareGroupDescribe,
} from '../../../protocol/messages/share-group-describe.ts'
import type { Cluster } from '../../cluster.ts'
import type { PartitionOffset, TopicPartition } from '../../types.ts'
import {
  type BatchOptions,
  byTopicAndPartition,
  checked,
  nestByTopic,
  numberOrNull,
  resultsByName,
  resultsByPartition,
  runBatch,
} from '../batch.ts'
import { toCoordinator } from '../routes.ts'
import type { GroupDetails, GroupMember } from './group-details.ts'

export interface ShareGroupMember extends GroupMember {
  readonly rack: string | null
  readonly topics: readonly string[]
}

export interface ShareGroupDetails extends GroupDetails {
  readonly members: readonly ShareGroupMember[]
}

export interface SharePartitionOffset extends TopicPartition {
  /** Every record before it is accepted or archived. Null until the group has fetched from the partition. */
  readonly startOffset: number | null
  /** The records from `startOffset` on that are neither accepted nor archived. Null if the broker does not know. */
  readonly lag: number | null
}

export function fromShareGroup(
  group: ShareGroupDescribeResponse['groups'][number],
  coordinator: number,
): ShareGroupDetails {
  return {
    groupId: group.groupId,
    type: 'share',
    protocolType: 'share',
    state: group.groupState,
    coordinator,
    assignor: group.assignorName,
    groupEpoch: group.groupEpoch,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: null,
      clientId: member.clientId,
      host: member.clientHost,
      rack: member.rackId,
      topics: member.subscribedTopicNames,
      assignment: member.assignment.topicPartitions.flatMap(({ topicName: topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      ),
      targetAssignment: null,
    })),
  }
}

export function describeShareGroups(
  cluster: Cluster,
  ids: readonly string[],
  options: BatchOptions = {},
): Promise<ShareGroupDetails[]> {
  return runBatch(cluster, ids, options, {
    route: toCoordinator('group', (groupId: string) => groupId),
    async send(node, groupIds) {
      const { groups } = await cluster.request(node, shareGroupDescribe, {
        groupIds,
        includeAuthorizedOperations: false,
      })
      const resultOf = resultsByName('group', groups, ({ groupId }) => groupId)
      return (groupId) => fromShareGroup(resultOf(groupId), node ?? -1)
    },
  })
}

/** Sorted by topic and partition. An unknown group has none. */
export function listShareGroupOffsets(
  cluster: Cluster,
  groupId: string,
  { retryMs, signal }: BatchOptions = {},
): Promise<SharePartitionOffset[]> {
  const send = async (node: number): Promise<SharePartitionOffset[]> => {
    const { groups } = await cluster.request(node, describeShareGroupOffsets, {
      groups: [{ groupId, topics: null }],
    })
    return checked(groups[0], `group ${groupId}`).topics.flatMap(({ topicName: topic, partitions }) =>
      partitions
        .filter((result) => result.errorCode !== errorCode.UNKNOWN_TOPIC_OR_PARTITION)
        .map((result) => {
          const id = { topic, partition: result.partitionIndex }
          const { startOffset, lag } = checked(result, `${partitionName(id)} of group ${groupId}`)
          return { ...id, startOffset: numberOrNull(startOffset), lag: numberOrNull(lag) }
        }),
    )
  }
  const attempt = async () => (await cluster.atCoordinator(groupId, send)).sort(byTopicAndPartition)
  return cluster.retrying(attempt, retryMs, signal)
}

export async function alterShareGroupOffsets(
  cluster: Cluster,
  groupId: string,
  offsets: readonly PartitionOffset[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, offsets, options, {
    route: toCoordinator('group', () => groupId),
    async send(node, items) {
      const topics = nestByTopic(items, ({ partition, offset }) => ({
        partitionIndex: partition,
        startOffset: BigInt(offset),
      })).map(({ name, partitions }) => ({ topicName: name, partitions }))
      const { responses } = checked(
        await cluster.request(node, alterApi, { groupId, topics }),
        `group ${groupId}`,
      )
      const resultOf = resultsByPartition(
        responses.map(({ topicName, partitions }) => ({ name: topicName, partitions })),
        (item) => `${partitionName(item)} of group ${groupId}`,
      )
      return (item) => void resultOf(item)
    },
  })
}

export async function deleteShareGroupOffsets(
  cluster: Cluster,
  groupId: string,
  names: readonly string[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, names, options, {
    route: toCoordinator('group', () => groupId),
    async send(node, items) {
      const topics = items.map((topicName) => ({ topicName }))
      const { responses } = checked(
        await cluster.request(node, deleteApi, { groupId, topics }),
        `group ${groupId}`,
      )
      const resultOf = resultsByName(`group ${groupId}, topic`, responses, ({ topicName }) => topicName)
      return (name) => void resultOf(name)
    },
  })
}
