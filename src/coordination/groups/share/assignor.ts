/**
 * The assignor of share groups, which Kafka calls `simple`.
 *
 * Topics with the same subscribers are assigned together. Their partitions all get the same number of members: the
 * smallest that leaves no member idle. The members' loads differ by at most one, and they keep what they can.
 */
import type { Subscriber } from '../consumer/assignors/assignor.ts'
import {
  contains,
  eachPartition,
  type PartitionSet,
  partitionSet,
  type TopicIdPartition,
} from '../consumer/partitions.ts'

export const SHARE_ASSIGNOR = 'simple'

export type ShareSubscriber = Omit<Subscriber, 'instanceId'>

interface Load {
  readonly member: ShareSubscriber
  /** From all topics so far. */
  readonly partitions: TopicIdPartition[]
  /** From the topics that are being assigned. */
  count: number
}

/** The result is by member id. */
export function assignShared(
  members: readonly ShareSubscriber[],
  assignable: PartitionSet,
): Map<string, PartitionSet> {
  const loads = members.map((member): Load => ({ member, partitions: [], count: 0 }))
  const subscribersOf = (topicId: string): Load[] =>
    loads.filter(({ member }) => member.topicIds.has(topicId))
  const bySubscribers = Map.groupBy(assignable, ([topicId]) =>
    JSON.stringify(subscribersOf(topicId).map(({ member }) => member.id)),
  )
  for (const topics of bySubscribers.values())
    spread([...eachPartition(new Map(topics))], subscribersOf(topics[0]?.[0] ?? ''))
  return new Map(loads.map(({ member, partitions }) => [member.id, partitionSet(partitions)]))
}

function spread(partitions: readonly TopicIdPartition[], loads: readonly Load[]): void {
  const sharing = Math.ceil(loads.length / partitions.length)
  const quota = Math.floor((partitions.length * sharing) / loads.length)
  /** The number of members that get one partition more than the quota. */
  let extras = (partitions.length * sharing) % loads.length
  const slots = partitions.map((partition) => ({ partition, holders: new Set<Load>() }))
  const give = (load: Load, slot: (typeof slots)[number]): void => {
    slot.holders.add(load)
    load.partitions.push(slot.partition)
    if (++load.count > quota) extras--
  }
  for (const load of loads) load.count = 0
  for (const slot of slots)
    for (const load of loads) {
      const hasRoom = load.count < quota || (load.count === quota && extras > 0)
      if (hasRoom && slot.holders.size < sharing && contains(load.member.previous, slot.partition))
        give(load, slot)
    }
  for (const slot of slots)
    while (slot.holders.size < sharing)
      give(loads.filter((load) => !slot.holders.has(load)).reduce(lighter), slot)
}

function lighter(a: Load, b: Load): Load {
  return (b.count - a.count || b.partitions.length - a.partitions.length) < 0 ? b : a
}
