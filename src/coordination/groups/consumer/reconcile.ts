/**
 * Moves a member one step towards its target assignment.
 *
 * A member first revokes what it lost, and gets a partition only after its previous owner has confirmed the
 * revocation or has been removed. So a partition never has two owners.
 */

import { partitionKey } from '../../../common/partitions.ts'
import { type ConsumerGroup, type ConsumerMember, isReconciled } from './consumer-group.ts'
import {
  contains,
  eachPartition,
  filter,
  noPartitions,
  overlaps,
  type PartitionSet,
  type TopicIdPartition,
  union,
} from './partitions.ts'

/** What the group's holds keep from a member. */
export interface Withheld {
  isPaused(partition: TopicIdPartition): boolean
  isMoved(partition: TopicIdPartition): boolean
}

/** `owned` is null if the member did not report its partitions. Returns `member` itself if nothing changes. */
export function reconcile(
  group: ConsumerGroup,
  member: ConsumerMember,
  owned: PartitionSet | null,
  { isPaused, isMoved }: Withheld,
): ConsumerMember {
  const mayOwnAny = (partitions: PartitionSet): boolean =>
    partitions.size > 0 && (owned === null || overlaps(partitions, owned))
  if (isReconciled(group, member) || mayOwnAny(member.revoking)) return member

  const target = filter(group.targets.get(member.id) ?? noPartitions, (partition) => !isPaused(partition))
  const kept = filter(member.assigned, (partition) => contains(target, partition) && !isMoved(partition))
  const lost = filter(member.assigned, (partition) => !contains(kept, partition))
  // A member may have read a moved partition's old offset before it reports that it owns the partition.
  if (mayOwnAny(lost) || eachPartition(lost).some(isMoved))
    return { ...member, previousEpoch: member.epoch, state: 'unrevoked', assigned: kept, revoking: lost }

  const missing = filter(target, (partition) => !contains(kept, partition))
  const gained = filter(missing, (partition) => isFreeFor(group, member, partition))
  const state = [...eachPartition(missing)].every((partition) => contains(gained, partition))
    ? 'stable'
    : 'unreleased'
  const epoch = group.assignmentEpoch
  if (state === member.state && epoch === member.epoch && gained.size === 0 && lost.size === 0) return member

  const assignmentEpochs = new Map(member.assignmentEpochs)
  for (const partition of eachPartition(gained)) assignmentEpochs.set(partitionKey(partition), epoch)
  return {
    ...member,
    epoch,
    previousEpoch: member.epoch,
    state,
    assigned: union(kept, gained),
    revoking: noPartitions,
    assignmentEpochs,
  }
}

function isFreeFor(group: ConsumerGroup, member: ConsumerMember, partition: TopicIdPartition): boolean {
  return (group.owners.get(partitionKey(partition)) ?? member.id) === member.id
}

/** Whether any partition of the member's target still has another owner. */
export function waitsForPartitions(group: ConsumerGroup, member: ConsumerMember): boolean {
  const target = group.targets.get(member.id) ?? noPartitions
  return [...eachPartition(target)].some((partition) => !isFreeFor(group, member, partition))
}
