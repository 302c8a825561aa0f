/** Reads and writes a group's committed offsets. */

import { partitionName } from '../../common/partitions.ts'
import { errorCode } from '../../protocol/errors.ts'
import { startOffsetTag } from '../../protocol/extensions/groups/group-tags.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { type OffsetFetchResponse, offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../network/connection.ts'
import type { GroupMetadata, OffsetToCommit, PartitionOffset, TopicPartition } from '../types.ts'
import { coordinatorError } from './coordinator-link.ts'
import { byTopic, without } from './partitions.ts'
import { findReplaced } from './topic-ids.ts'

/** The last version with a single group per request. */
const OFFSET_FETCH_VERSION = 7
/** The first version of OffsetCommit and of OffsetFetch that names topics by id. */
const TOPIC_IDS_VERSION = 10

type IdentifiedPartition = TopicPartition & { readonly topicId?: string | null | undefined }

export interface FetchedOffset extends Required<PartitionOffset> {
  /** Without a committed offset: the end of the partition when the group was first assigned it. Negative if none is stored. */
  readonly startOffset: number
}

/** One attempt of `committedOffsets`. */
export async function fetchOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[] | null,
  requireStable: boolean,
): Promise<Required<PartitionOffset>[]> {
  const offsets = await fetchOffsetsByName(cluster, groupId, partitions, requireStable)
  return offsets.map(({ startOffset: _, ...offset }) => offset)
}

async function fetchOffsetsByName(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[] | null,
  requireStable: boolean,
): Promise<FetchedOffset[]> {
  const topics =
    partitions &&
    byTopic(partitions).map(([name, group]) => ({
      name,
      partitionIndexes: group.map((one) => one.partition),
    }))
  const response = await cluster.atCoordinator(groupId, (node) =>
    cluster.request(
      node,
      offsetFetch,
      { groupId, topics, requireStable },
      { versionMax: OFFSET_FETCH_VERSION },
    ),
  )
  return toOffsets(cluster, groupId, response.errorCode, response.topics)
}

/**
 * One attempt to fetch the stable offsets that a consumer starts from. If the broker supports it, topics are named by id,
 * and the partitions of an id that it does not know are omitted.
 */
export async function fetchOffsetsById(
  cluster: Cluster,
  groupId: string,
  partitions: readonly IdentifiedPartition[],
): Promise<FetchedOffset[]> {
  const topics = byTopicId(partitions).map(({ name, topicId, items }) => ({
    name,
    topicId,
    partitionIndexes: items.map((one) => one.partition),
  }))
  const response = await cluster.atCoordinator(groupId, async (node) => {
    const connection = await cluster.connection(node)
    const hasIds = topics.every(({ topicId }) => topicId !== ZERO_UUID)
    if (!hasIds || connection.versionOf(offsetFetch, TOPIC_IDS_VERSION) !== TOPIC_IDS_VERSION) return null
    const body = { groups: [{ groupId, topics }], requireStable: true }
    return connection.request(offsetFetch, body, { versionMax: TOPIC_IDS_VERSION })
  })
  if (response === null) return fetchOffsetsByName(cluster, groupId, partitions, true)

  const [group] = response.groups
  if (group === undefined) throw new ClientError('BAD_ANSWER', `OffsetFetch omitted group ${groupId}`, false)
  const names = new Map(topics.map(({ name, topicId }) => [topicId, name]))
  const known = group.topics.map((topic) => ({
    name: names.get(topic.topicId) ?? '',
    partitions: topic.partitions.filter((part) => part.errorCode !== errorCode.UNKNOWN_TOPIC_ID),
  }))
  return toOffsets(cluster, groupId, group.errorCode, known)
}

function toOffsets(
  cluster: Cluster,
  groupId: string,
  groupCode: number,
  topics: OffsetFetchResponse['topics'],
): FetchedOffset[] {
  // A partition error must not be read as "no offset": the consumer would reset its position and commit that.
  const failed = topics.flatMap((topic) => topic.partitions).find((part) => part.errorCode !== 0)
  const code = groupCode !== 0 ? groupCode : (failed?.errorCode ?? 0)
  if (code !== 0) throw coordinatorError(cluster, groupId, code)
  return topics.flatMap((topic) =>
    topic.partitions.map((part) => ({
      topic: topic.name,
      partition: part.partitionIndex,
      offset: Number(part.committedOffset),
      leaderEpoch: part.committedLeaderEpoch,
      metadata: part.metadata ?? '',
      startOffset: Number(startOffsetTag.read(part)),
    })),
  )
}

/**
 * Null `partitions` means all. A partition without a committed offset has -1. With `requireStable`, the call
 * retries while an open transaction has pending offsets (KIP-447).
 */
export function committedOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[] | null,
  requireStable = false,
): Promise<Required<PartitionOffset>[]> {
  return cluster.retrying(() => fetchOffsets(cluster, groupId, partitions, requireStable))
}

/**
 * Makes one attempt, and throws the first partition's error. The offset of a deleted topic fails with
 * UNKNOWN_TOPIC_OR_PARTITION, also if its `topicId` shows that a new topic has taken the name.
 */
export async function commitOffsets(
  cluster: Cluster,
  group: GroupMetadata,
  offsets: readonly OffsetToCommit[],
): Promise<void> {
  const failures = await cluster.atCoordinator(group.groupId, async (node) => {
    const connection = await cluster.connection(node)
    const hasIds = offsets.every(({ topicId }) => topicId !== undefined)
    if (hasIds && connection.versionOf(offsetCommit, TOPIC_IDS_VERSION) === TOPIC_IDS_VERSION)
      return sendCommit(connection, group, offsets, TOPIC_IDS_VERSION)

    const replaced = await findReplaced(connection, offsets)
    const current = without(offsets, replaced)
    return [
      ...(current.length === 0 ? [] : await sendCommit(connection, group, current, TOPIC_IDS_VERSION - 1)),
      ...replaced.map((offset) => ({ ...offset, code: errorCode.UNKNOWN_TOPIC_ID })),
    ]
  })

  const [failure] = failures
  if (failure === undefined) return
  const error =
    failure.code === errorCode.UNKNOWN_TOPIC_ID
      ? coordinatorError(
          cluster,
          group.groupId,
          errorCode.UNKNOWN_TOPIC_OR_PARTITION,
          'the topic was deleted',
        )
      : coordinatorError(cluster, group.groupId, failure.code)
  error.message = `cannot commit ${partitionName(failure)} for ${error.message}`
  throw error
}

/** Returns the partitions that failed. */
async function sendCommit(
  connection: BrokerConnection,
  { groupId, memberId, generation, instanceId }: GroupMetadata,
  offsets: readonly OffsetToCommit[],
  versionMax: number,
): Promise<(TopicPartition & { readonly code: number })[]> {
  const topics = byTopicId(offsets).map(({ name, topicId, items }) => ({
    name,
    topicId,
    partitions: items.map(({ partition, offset, leaderEpoch, metadata }) => ({
      partitionIndex: partition,
      committedOffset: BigInt(offset),
      committedLeaderEpoch: leaderEpoch ?? -1,
      committedMetadata: metadata ?? '',
    })),
  }))
  const body = {
    groupId,
    generationIdOrMemberEpoch: generation,
    memberId,
    groupInstanceId: instanceId,
    topics,
  }
  const response = await connection.request(offsetCommit, body, { versionMax })

  const names = new Map(topics.map(({ name, topicId }) => [topicId, name]))
  return response.topics.flatMap(({ name, topicId, partitions }) =>
    partitions
      .filter((part) => part.errorCode !== 0)
      .map((part) => ({
        topic: name || (names.get(topicId) ?? ''),
        partition: part.partitionIndex,
        code: part.errorCode,
      })),
  )
}

/** Two partitions of one name have different ids while only one of them has noticed that the topic was recreated. */
function byTopicId<Item extends IdentifiedPartition>(
  items: readonly Item[],
): { name: string; topicId: string; items: Item[] }[] {
  return byTopic(items).flatMap(([name, ofName]) =>
    [...Map.groupBy(ofName, ({ topicId }) => topicId ?? ZERO_UUID)].map(([topicId, ofId]) => ({
      name,
      topicId,
      items: ofId,
    })),
  )
}
