/** Makes a group's members follow its holds. Consumer and share groups apply them when they reconcile a member. */

import type { TopicPartition } from '../../../common/partitions.ts'
import { isStreamProcessor } from '../../../protocol/consumer-protocol.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Problem } from '../../problem.ts'
import { type ClassicGroup, isEager, metadataFor, usesConsumerProtocolType } from '../classic-group.ts'
import { assignedPartitions, decodeSubscription, withoutPartitions } from '../consumer/classic-protocol.ts'
import { eachPartition, type PartitionSet } from '../consumer/partitions.ts'
import { groupEpochRecord } from '../consumer/records.ts'
import type { GroupReply, GroupsContext, GroupsDecision, TopicLookup } from '../decision.ts'
import { draftOf, type GroupDraft, noChange, toDecision } from '../draft.ts'
import { groupNotFound } from '../group-type.ts'
import { prepareRebalance } from '../rebalance.ts'
import { groupEpochRecord as shareGroupEpochRecord } from '../share/records.ts'
import type { GroupsState } from '../state.ts'
import { type Holds, holdsRecord, isMoved, isPaused, nextHoldsTimer, noHolds, withMoved } from './holds.ts'

export function holdReply(token: number, problem: Problem | null): GroupReply {
  const body = { throttleTimeMs: 0, errorCode: errorCode.NONE, errorMessage: null, ...problem }
  return { token, api: 'hold', body }
}

function acceptsHolds(group: ClassicGroup): boolean {
  return usesConsumerProtocolType(group) && !isStreamProcessor(group.protocolName)
}

/** Null if the coordinator can take partitions from the group's members. */
export function whyUnholdable(state: GroupsState, groupId: string): Problem | null {
  const refusal = (errorMessage: string): Problem => ({ errorCode: errorCode.INVALID_REQUEST, errorMessage })
  if (state.consumerGroups.has(groupId) || state.shareGroups.has(groupId)) return null
  const group = state.groups.get(groupId)
  if (group === undefined && !state.streamsGroups.has(groupId))
    return groupNotFound(state, groupId, 'consumer')
  if (group?.protocolType === null)
    return refusal('It has never had a member, so its consumers may choose their partitions themselves.')
  if (group !== undefined && acceptsHolds(group)) return null
  return refusal('Its members are no plain consumers, and must keep their assignments. Stop them instead.')
}

/** What the members have reported as theirs in their last JoinGroup. An eager member gives everything up before it joins. */
function claimedPartitions(group: ClassicGroup): TopicPartition[] {
  if (isEager(group)) return []
  return [...group.members.values()]
    .flatMap((member) => decodeSubscription(metadataFor(member, group.protocolName))?.ownedPartitions ?? [])
    .flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}

/** The partitions that some member may be reading. One may be listed twice. */
export function ownedPartitions(state: GroupsState, groupId: string, topics: TopicLookup): TopicPartition[] {
  const classic = state.groups.get(groupId)
  if (classic !== undefined) {
    if (classic.members.size === 0 || !usesConsumerProtocolType(classic)) return []
    const assigned = (classic.stored?.members ?? [])
      .flatMap(({ assignment }) => [...assignedPartitions(assignment)])
      .flatMap(([topic, partitions]) => Array.from(partitions, (partition) => ({ topic, partition })))
    return [...assigned, ...claimedPartitions(classic)]
  }

  const sets: PartitionSet[] = []
  for (const { assigned, revoking } of state.consumerGroups.get(groupId)?.members.values() ?? [])
    sets.push(assigned, revoking)
  for (const { assigned } of state.shareGroups.get(groupId)?.members.values() ?? []) sets.push(assigned)
  return sets
    .flatMap((set) => [...eachPartition(set)])
    .flatMap(({ topicId, partition }) => {
      const topic = topics.nameOf(topicId)
      return topic === undefined ? [] : { topic, partition }
    })
}

/** Stores the holds, and starts the rebalance that applies them. */
export function enforceHolds(
  state: GroupsState,
  groupId: string,
  wanted: Holds,
  context: GroupsContext,
): GroupsDecision {
  const classic = state.groups.get(groupId)
  const holds = { ...wanted, needsRebalance: (classic?.members.size ?? 0) > 0 }
  const records = [holdsRecord(groupId, holds)]
  const timers = [nextHoldsTimer(groupId, holds, context.nowMs)]

  const consumer = state.consumerGroups.get(groupId)
  const share = state.shareGroups.get(groupId)
  if (consumer?.members.size)
    records.push(groupEpochRecord(groupId, consumer.epoch + 1, consumer.metadataHash))
  if (share?.members.size) records.push(shareGroupEpochRecord(groupId, share.epoch + 1, share.metadataHash))
  const rebalance = rebalanceIfStable(classic, context)
  return {
    ...rebalance,
    records: [...records, ...rebalance.records],
    timers: [...timers, ...rebalance.timers],
  }
}

/** A rebalance in flight applies the holds when it ends. */
export function rebalanceIfStable(group: ClassicGroup | undefined, context: GroupsContext): GroupsDecision {
  if (group?.phase !== 'Stable') return noChange
  const draft = draftOf(group, context)
  prepareRebalance(draft)
  return toDecision(draft, group)
}

/** The leader's assignment for one member of a classic group, without what the holds keep from it. */
export function heldAssignment(group: ClassicGroup, holds: Holds, assignment: Buffer): Buffer {
  if (holds === noHolds || !acceptsHolds(group)) return assignment
  return withoutPartitions(assignment, (id) => isPaused(holds, id.topic) || isMoved(holds, id))
}

/** Call when a classic group gets its assignment. Returns the holds that apply to it. */
export function releaseMoved(draft: GroupDraft, holds: Holds): Holds {
  if (!holds.needsRebalance && holds.moved.size === 0) return holds
  const { group, context } = draft
  const claimed = acceptsHolds(group) ? claimedPartitions(group) : []
  const stillMoved = claimed.filter((id) => isMoved(holds, id))
  const needsRebalance = stillMoved.length > 0 || claimed.some(({ topic }) => isPaused(holds, topic))

  const remaining = { ...withMoved(holds, stillMoved), needsRebalance }
  draft.records.push(holdsRecord(group.id, remaining))
  draft.timers.push(nextHoldsTimer(group.id, remaining, context.nowMs))
  return remaining
}
