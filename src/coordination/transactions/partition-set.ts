/** The partitions of a transaction, grouped by topic as in `__transaction_state`. */

export interface TopicPartitions {
  readonly topic: string
  readonly partitionIds: readonly number[]
}

export type PartitionSet = readonly TopicPartitions[]

export const noPartitions: PartitionSet = []

function byTopic(...sets: readonly PartitionSet[]): Map<string, Set<number>> {
  const topics = new Map<string, Set<number>>()
  for (const { topic, partitionIds } of sets.flat()) {
    for (const partition of partitionIds) topics.set(topic, (topics.get(topic) ?? new Set()).add(partition))
  }
  return topics
}

/** Lists each topic and partition once. */
export function union(...sets: readonly PartitionSet[]): PartitionSet {
  return Array.from(byTopic(...sets), ([topic, partitions]) => ({ topic, partitionIds: [...partitions] }))
}

/** Returns a constant-time membership test. */
export function membership(set: PartitionSet): (topic: string, partition: number) => boolean {
  const topics = byTopic(set)
  return (topic, partition) => topics.get(topic)?.has(partition) ?? false
}

/** The partitions of `set` that are not in `other`. */
export function difference(set: PartitionSet, other: PartitionSet): PartitionSet {
  const isInOther = membership(other)
  return set
    .map(({ topic, partitionIds }) => ({
      topic,
      partitionIds: partitionIds.filter((partition) => !isInOther(topic, partition)),
    }))
    .filter(({ partitionIds }) => partitionIds.length > 0)
}
