/** Sets of partitions by topic id. */

export interface TopicPartitions {
  readonly topicId: string
  readonly partitions: readonly number[]
}

/** Has no entry for a topic without partitions. */
export type PartitionSet = ReadonlyMap<string, ReadonlySet<number>>

export interface TopicIdPartition {
  readonly topicId: string
  readonly partition: number
}

export const noPartitions: PartitionSet = new Map()

export function partitionSet(partitions: Iterable<TopicIdPartition>): PartitionSet {
  const set = new Map<string, Set<number>>()
  for (const { topicId, partition } of partitions)
    set.set(topicId, (set.get(topicId) ?? new Set<number>()).add(partition))
  return set
}

export function* eachPartition(set: PartitionSet): Generator<TopicIdPartition> {
  for (const [topicId, partitions] of set) for (const partition of partitions) yield { topicId, partition }
}

export function fromList(list: readonly TopicPartitions[]): PartitionSet {
  return partitionSet(
    list.flatMap(({ topicId, partitions }) => partitions.map((partition) => ({ topicId, partition }))),
  )
}

export function toList(set: PartitionSet): TopicPartitions[] {
  return [...set].map(([topicId, partitions]) => ({
    topicId,
    partitions: [...partitions].sort((a, b) => a - b),
  }))
}

export function contains(set: PartitionSet, { topicId, partition }: TopicIdPartition): boolean {
  return set.get(topicId)?.has(partition) === true
}

export function filter(set: PartitionSet, keeps: (partition: TopicIdPartition) => boolean): PartitionSet {
  return partitionSet([...eachPartition(set)].filter(keeps))
}

export function union(a: PartitionSet, b: PartitionSet): PartitionSet {
  return partitionSet([...eachPartition(a), ...eachPartition(b)])
}

export function overlaps(a: PartitionSet, b: PartitionSet): boolean {
  return [...eachPartition(a)].some((partition) => contains(b, partition))
}

export function isSubset(part: PartitionSet, whole: PartitionSet): boolean {
  return [...eachPartition(part)].every((partition) => contains(whole, partition))
}

export function isSameSet(a: PartitionSet, b: PartitionSet): boolean {
  return a === b || (isSubset(a, b) && isSubset(b, a))
}
