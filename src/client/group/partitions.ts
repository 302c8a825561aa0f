/** Helpers for lists of partitions. */
import { partitionName } from '../../common/partitions.ts'
import type { TopicPartition } from '../types.ts'

/** Copies only the two fields. */
export function topicPartition({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}

export function without<T extends TopicPartition>(
  all: readonly T[],
  excluded: readonly TopicPartition[],
): T[] {
  const names = new Set(excluded.map(partitionName))
  return all.filter((one) => !names.has(partitionName(one)))
}

/** Groups in the order of first appearance. */
export function byTopic<T extends { readonly topic: string }>(items: Iterable<T>): [string, T[]][] {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const group = groups.get(item.topic)
    if (group === undefined) groups.set(item.topic, [item])
    else group.push(item)
  }
  return [...groups]
}
