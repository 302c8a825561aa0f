/** Admin operations on the committed offsets of a group. As in Kafka, only an empty group's offsets can be altered freely. */
import { partitionName } from '../../../common/partitions.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import type { Cluster } from '../../cluster.ts'
import { fetchOffsets } from '../../group/offsets.ts'
import type { PartitionOffset, TopicPartition } from '../../types.ts'
import {
  AdminError,
  type BatchOptions,
  byTopicAndPartition,
  checked,
  nestByTopic,
  resultsByPartition,
  runBatch,
} from '../batch.ts'
import { type ListedOffset, listOffsets } from '../offsets.ts'
import { toCoordinator } from '../routes.ts'

/** The last version that names its topics. */
const COMMIT_VERSION_MAX = 9

export interface PartitionLag extends PartitionOffset {
  /** The high watermark. Null, like `lag`, if the partition's leader does not report it. */
  readonly endOffset: number | null
  readonly lag: number | null
}

/** Sorted by topic and partition. An unknown group has none. */
export async function listGroupOffsets(
  cluster: Cluster,
  groupId: string,
  options: BatchOptions & { readonly requireStable?: boolean | undefined } = {},
): Promise<PartitionOffset[]> {
  const attempt = () => fetchOffsets(cluster, groupId, null, options.requireStable ?? false)
  const offsets = await cluster.retrying(attempt, options.retryMs, options.signal)
  return offsets.filter(({ offset }) => offset >= 0).sort(byTopicAndPartition)
}

/** By partition name. A partition that is offline or deleted is absent. */
export async function reportedOffsets(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  at: 'earliest' | 'latest',
  options: BatchOptions = {},
): Promise<Map<string, number>> {
  const found = await listOffsets(cluster, partitions, at, options).catch((error: unknown) => {
    if (!(error instanceof AdminError)) throw error
    return error.succeeded.map(({ value }) => value as ListedOffset)
  })
  return new Map(found.map((end) => [partitionName(end), end.offset]))
}

export async function listGroupLag(
  cluster: Cluster,
  groupId: string,
  options: BatchOptions = {},
): Promise<PartitionLag[]> {
  const offsets = await listGroupOffsets(cluster, groupId, options)
  const ends = await reportedOffsets(cluster, offsets, 'latest', options)
  return offsets.map((committed) => {
    const endOffset = ends.get(partitionName(committed)) ?? null
    return {
      ...committed,
      endOffset,
      lag: endOffset === null ? null : Math.max(0, endOffset - committed.offset),
    }
  })
}

export async function alterGroupOffsets(
  cluster: Cluster,
  groupId: string,
  offsets: readonly PartitionOffset[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, offsets, options, {
    route: toCoordinator('group', () => groupId),
    async send(node, items) {
      const topics = nestByTopic(items, ({ partition, offset, leaderEpoch, metadata = '' }) => ({
        partitionIndex: partition,
        committedOffset: BigInt(offset),
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: metadata,
      }))
      const body = { groupId, memberId: '', topics }
      const response = await cluster.request(node, offsetCommit, body, { versionMax: COMMIT_VERSION_MAX })
      const resultOf = resultsByPartition(response.topics, () => `group ${groupId}`)
      return (item) => void resultOf(item)
    },
  })
}

export async function deleteGroupOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, partitions, options, {
    route: toCoordinator('group', () => groupId),
    async send(node, items) {
      const topics = nestByTopic(items, ({ partition }) => ({ partitionIndex: partition }))
      const response = checked(
        await cluster.request(node, offsetDelete, { groupId, topics }),
        `group ${groupId}`,
      )
      const resultOf = resultsByPartition(
        response.topics,
        (item) => `${partitionName(item)} of group ${groupId}`,
      )
      return (item) => void resultOf(item)
    },
  })
}
