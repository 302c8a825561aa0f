/** Rebalances a kafkajs group whose topic has grown. kafkajs would notice that only when its metadata expires, after five minutes. */

import { usesConsumerProtocolType } from '../classic-group.ts'
import { assignedPartitions } from '../consumer/classic-protocol.ts'
import type { GroupDraft } from '../draft.ts'
import { prepareRebalance } from '../rebalance.ts'
import { storedPartitionCount } from '../start-offsets.ts'
import type { GroupsState } from '../state.ts'

/** Call with each heartbeat of a kafkajs leader. */
export function rebalanceIfTopicsGrew(state: GroupsState, draft: GroupDraft): void {
  const { group, context } = draft
  if (group.phase !== 'Stable' || !usesConsumerProtocolType(group)) return

  const assignedCounts = new Map<string, number>()
  for (const { assignment } of group.members.values())
    for (const [topic, { size }] of assignedPartitions(assignment))
      assignedCounts.set(topic, (assignedCounts.get(topic) ?? 0) + size)

  let grownPartitionCount = 0
  for (const [topic, assignedCount] of assignedCounts) {
    const count = context.topics.partitionCount(topic)
    if (assignedCount < count && count > storedPartitionCount(state, group.id, topic, context.topics))
      grownPartitionCount += count
  }
  // A custom assigner may leave partitions out, so the same counts cause only one rebalance.
  if (grownPartitionCount === group.grownPartitionCount) return
  draft.group = { ...group, grownPartitionCount }
  if (grownPartitionCount > 0) prepareRebalance(draft)
}
