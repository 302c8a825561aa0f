/** Rebalances a kafkajs group whose topic has grown. kafkajs would notice that only when its metadata expires, after five minutes. */

import { hasStockAssignor, usesConsumerProtocolType } from '../classic-group.ts'
import { assignedPartitions } from '../consumer/classic-protocol.ts'
import type { GroupDraft } from '../draft.ts'
import { prepareRebalance } from '../rebalance.ts'
import { storedPartitionCount } from '../start-offsets.ts'
import type { GroupsState } from '../state.ts'

/** They outlast the seconds in which a node that is cut off still serves metadata. */
const REBALANCES_MAX = 4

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
  const isNew = grownPartitionCount !== group.grownPartitionCount
  const rebalanceCount = isNew ? 0 : group.growthRebalanceCount
  // A custom assignor may leave partitions out. A stock one does so only if its leader has got stale metadata.
  const isDue = grownPartitionCount > 0 && rebalanceCount < (hasStockAssignor(group) ? REBALANCES_MAX : 1)
  if (isNew || isDue)
    draft.group = { ...group, grownPartitionCount, growthRebalanceCount: rebalanceCount + 1 }
  if (isDue) prepareRebalance(draft)
}
