/** A group's positions, whatever its type: committed offsets, or the start offsets of a share group. */
import type { Cluster } from '../../cluster.ts'
import type { PartitionOffset, TopicPartition } from '../../types.ts'
import type { BatchOptions } from '../batch.ts'
import type { GroupListing } from './group-details.ts'
import { alterGroupOffsets, listGroupOffsets } from './group-offsets.ts'
import { alterShareGroupOffsets, listShareGroupOffsets } from './share-groups.ts'

type Group = Pick<GroupListing, 'groupId' | 'type'>

export interface GroupPosition extends TopicPartition {
  /** Null if a share group has not fetched from the partition yet. */
  readonly offset: number | null
  /** Only for a share group, whose lag excludes the finished records after its start offset. */
  readonly lag?: number | null
}

export async function listPositions(
  cluster: Cluster,
  { groupId, type }: Group,
  options: BatchOptions = {},
): Promise<GroupPosition[]> {
  if (type !== 'share') return listGroupOffsets(cluster, groupId, options)
  const offsets = await listShareGroupOffsets(cluster, groupId, options)
  return offsets.map(({ startOffset, ...rest }) => ({ ...rest, offset: startOffset }))
}

export function alterPositions(
  cluster: Cluster,
  { groupId, type }: Group,
  offsets: readonly PartitionOffset[],
): Promise<void> {
  return (type === 'share' ? alterShareGroupOffsets : alterGroupOffsets)(cluster, groupId, offsets)
}
