/** Reads and writes a group's committed offsets. */
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import type { Cluster } from '../cluster.ts'
import type { GroupMetadata, PartitionOffset, TopicPartition } from '../types.ts'
import { coordinatorError } from './coordinator-link.ts'
import { byTopic, partitionName } from './partitions.ts'

/** The last version with a single group per request. */
const OFFSET_FETCH_VERSION = 7
/** The last version that names topics. */
const OFFSET_COMMIT_VERSION = 9

/** One attempt of `committedOffsets`. */
export async function fetchOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[] | null,
  requireStable: boolean,
): Promise<Required<PartitionOffset>[]> {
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
  // A partition error must not be read as "no offset": the consumer would reset its position and commit that.
  const failed = response.topics.flatMap((topic) => topic.partitions).find((part) => part.errorCode !== 0)
  const code = response.errorCode !== 0 ? response.errorCode : (failed?.errorCode ?? 0)
  if (code !== 0) throw coordinatorError(cluster, groupId, code)
  return response.topics.flatMap((topic) =>
    topic.partitions.map((part) => ({
      topic: topic.name,
      partition: part.partitionIndex,
      offset: Number(part.committedOffset),
      leaderEpoch: part.committedLeaderEpoch,
      metadata: part.metadata ?? '',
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

/** Makes one attempt, and throws the first partition's error. */
export async function commitOffsets(
  cluster: Cluster,
  { groupId, memberId, generation, instanceId }: GroupMetadata,
  offsets: readonly PartitionOffset[],
): Promise<void> {
  const body = {
    groupId,
    generationIdOrMemberEpoch: generation,
    memberId,
    groupInstanceId: instanceId,
    topics: byTopic(offsets).map(([name, group]) => ({
      name,
      partitions: group.map(({ partition, offset, leaderEpoch, metadata }) => ({
        partitionIndex: partition,
        committedOffset: BigInt(offset),
        committedLeaderEpoch: leaderEpoch ?? -1,
        committedMetadata: metadata ?? '',
      })),
    })),
  }
  const response = await cluster.atCoordinator(groupId, (node) =>
    cluster.request(node, offsetCommit, body, { versionMax: OFFSET_COMMIT_VERSION }),
  )
  for (const { name: topic, partitions } of response.topics)
    for (const { partitionIndex: partition, errorCode } of partitions) {
      if (errorCode === 0) continue
      const error = coordinatorError(cluster, groupId, errorCode)
      error.message = `cannot commit ${partitionName({ topic, partition })} for ${error.message}`
      throw error
    }
}
