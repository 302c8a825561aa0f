/** Looks up the offset of a position in a partition. */

import type { OffsetSpec, PartitionOffset, TopicPartition } from '../../client/index.ts'
import { type Cluster, listOffsets } from '../../client/internal.ts'
import { Refusal } from '../refusal.ts'

export type Position =
  | { readonly kind: 'offset'; readonly offset: number }
  | { readonly kind: 'earliest' | 'latest'; readonly distance: number }
  | { readonly kind: 'time'; readonly timeMs: number }

export const EARLIEST: Position = { kind: 'earliest', distance: 0 }
export const LATEST: Position = { kind: 'latest', distance: 0 }

/** The partitions of the topics, or only those in `wanted`, which every topic must have. */
export async function fetchPartitions(
  cluster: Cluster,
  topics: readonly string[],
  wanted?: readonly number[],
): Promise<TopicPartition[]> {
  const found: TopicPartition[][] = []
  for (const topic of new Set(topics)) {
    const all = (await cluster.topic(topic)).partitions.map(({ partitionIndex }) => partitionIndex)
    const missing = wanted?.find((partition) => !all.includes(partition))
    if (missing !== undefined) throw new Refusal(`topic ${topic} has no partition ${missing}`, 'missing')
    found.push([...new Set(wanted ?? all)].sort((a, b) => a - b).map((partition) => ({ topic, partition })))
  }
  return found.flat()
}

/** An offset, and the one that was asked for, which differs if it lies outside the log. */
export interface ClampedOffset extends PartitionOffset {
  readonly wanted: number
}

type Isolation = 'read_committed' | 'read_uncommitted'

/** In the order of `partitions`. An offset outside a log becomes its nearest end, where a consumer would reset. */
export async function clampOffsets<Partition extends TopicPartition>(
  cluster: Cluster,
  partitions: readonly Partition[],
  wantedOf: (partition: Partition, log: Readonly<Record<'earliest' | 'latest', number>>) => number,
  isolation?: Isolation,
): Promise<ClampedOffset[]> {
  const starts = await listOffsets(cluster, partitions, 'earliest', { isolation })
  const ends = await listOffsets(cluster, partitions, 'latest', { isolation })
  return partitions.map((one, index) => {
    const earliest = starts[index]?.offset ?? 0
    const latest = ends[index]?.offset ?? earliest
    const wanted = wantedOf(one, { earliest, latest })
    return {
      topic: one.topic,
      partition: one.partition,
      offset: Math.min(Math.max(wanted, earliest), latest),
      wanted,
    }
  })
}

/** Like `clampOffsets`, for one position in all partitions. */
export async function offsetsAt(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  position: Position,
  isolation?: Isolation,
): Promise<ClampedOffset[]> {
  const lookUp = async (at: OffsetSpec): Promise<ClampedOffset[]> =>
    (await listOffsets(cluster, partitions, at, { isolation })).map(({ topic, partition, offset }) => ({
      topic,
      partition,
      offset,
      wanted: offset,
    }))
  if (position.kind === 'time') return lookUp(position.timeMs)
  if (position.kind === 'offset') return clampOffsets(cluster, partitions, () => position.offset, isolation)
  if (position.distance === 0) return lookUp(position.kind)
  return clampOffsets(cluster, partitions, (_, log) => log[position.kind] + position.distance, isolation)
}
