/** The built-in assignors, under the protocol names that other clients use. */
import type { TopicPartition } from '../types.ts'
import type { Assignor, AssignorInput, GroupAssignment } from './assignor.ts'
import { cooperativeSticky } from './sticky-assignor.ts'

function emptyShares({ members }: AssignorInput) {
  return members.map(({ memberId, topics }) => ({
    memberId,
    topics: new Set(topics),
    partitions: [] as TopicPartition[],
  }))
}

function assignRanges(group: AssignorInput): GroupAssignment {
  const shares = emptyShares(group)
  for (const [topic, count] of group.partitionCounts) {
    const subscribers = shares.filter(({ topics }) => topics.has(topic))
    let partition = 0
    for (const [index, { partitions }] of subscribers.entries()) {
      const end = partition + Math.ceil((count - partition) / (subscribers.length - index))
      while (partition < end) partitions.push({ topic, partition: partition++ })
    }
  }
  return new Map(shares.map(({ memberId, partitions }) => [memberId, { partitions }]))
}

function assignRoundRobin(group: AssignorInput): GroupAssignment {
  const shares = emptyShares(group)
  let turn = 0
  for (const [topic, count] of group.partitionCounts) {
    if (!shares.some(({ topics }) => topics.has(topic))) continue
    for (let partition = 0; partition < count;) {
      const share = shares[turn++ % shares.length]
      if (share?.topics.has(topic)) share.partitions.push({ topic, partition: partition++ })
    }
  }
  return new Map(shares.map(({ memberId, partitions }) => [memberId, { partitions }]))
}

export const assignors: {
  /** Consecutive partitions of each topic. Topics with equal partition counts stay co-partitioned. */
  readonly range: Assignor
  /** Deals out the partitions of all topics in turn. */
  readonly roundRobin: Assignor
  /** Moves few partitions, and the others keep being consumed during a rebalance. */
  readonly cooperativeSticky: Assignor
  /** Round-robin under the protocol name of kafkajs. */
  readonly kafkajsRoundRobin: Assignor
} = {
  range: { name: 'range', assign: assignRanges },
  roundRobin: { name: 'roundrobin', assign: assignRoundRobin },
  cooperativeSticky,
  kafkajsRoundRobin: { name: 'RoundRobinAssigner', assign: assignRoundRobin },
}
