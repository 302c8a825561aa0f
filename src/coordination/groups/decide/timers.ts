/**
 * Handles expired timers: member sessions, pending member ids, and the phases of a rebalance.
 *
 * A timer for a group, member or generation that no longer exists is ignored.
 */

import { errorCode } from '../../../protocol/errors.ts'
import { removeMembers } from '../consumer/remove-members.ts'
import type { GroupEvent, GroupsContext, GroupsDecision } from '../decision.ts'
import { draftOf, noChange, toDecision } from '../draft.ts'
import {
  completeJoin,
  completeJoinIfAllJoined,
  endInitialDelay,
  failParkedSyncs,
  prepareRebalance,
  rebalanceAfterRemoval,
  removeMember,
} from '../rebalance.ts'
import { removeShareMember } from '../share/heartbeat.ts'
import type { GroupsState } from '../state.ts'
import { removeStreamsMember } from '../streams/heartbeat.ts'

type Timed<T extends GroupEvent['type']> = Extract<GroupEvent, { readonly type: T }>

export function decideSessionExpired(
  state: GroupsState,
  command: Timed<'session-expired'>,
  context: GroupsContext,
): GroupsDecision {
  const consumerGroup = state.consumerGroups.get(command.groupId)
  if (consumerGroup?.members.has(command.memberId))
    return removeMembers(consumerGroup, new Set([command.memberId]), context)
  const shareGroup = state.shareGroups.get(command.groupId)
  if (shareGroup?.members.has(command.memberId))
    return removeShareMember(shareGroup, command.memberId, context)
  const streamsGroup = state.streamsGroups.get(command.groupId)
  if (streamsGroup?.members.has(command.memberId))
    return removeStreamsMember(streamsGroup, command.memberId, context)

  const group = state.groups.get(command.groupId)
  const member = group?.members.get(command.memberId)
  if (group === undefined || member === undefined) return noChange
  // A member with a parked request cannot heartbeat. Only a new member expires then, because its client may
  // have retried under another id.
  const isParked = member.joining !== null || member.syncing !== null
  if (isParked && !member.isNew) return noChange

  const draft = draftOf(group, context)
  removeMember(draft, member, errorCode.UNKNOWN_MEMBER_ID)
  rebalanceAfterRemoval(draft)
  return toDecision(draft, group)
}

export function decidePendingMemberExpired(
  state: GroupsState,
  command: Timed<'pending-member-expired'>,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(command.groupId)
  if (group === undefined || !group.pendingMembers.has(command.memberId)) return noChange
  const draft = draftOf(group, context)
  draft.group = { ...group, pendingMembers: group.pendingMembers.without(command.memberId) }
  completeJoinIfAllJoined(draft)
  return toDecision(draft, group)
}

export function decideInitialDelayEnded(
  state: GroupsState,
  command: Timed<'initial-delay-ended'>,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(command.groupId)
  if (group?.phase !== 'PreparingRebalance' || !group.isInitialRebalance) return noChange
  const draft = draftOf(group, context)
  endInitialDelay(draft, command.remainingMs)
  return toDecision(draft, group)
}

export function decideJoinPhaseEnded(
  state: GroupsState,
  command: Timed<'join-phase-ended'>,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(command.groupId)
  if (group?.phase !== 'PreparingRebalance' || group.isInitialRebalance) return noChange
  const draft = draftOf(group, context)
  completeJoin(draft)
  return toDecision(draft, group)
}

/** Removes the members that did not sync, possibly including the leader, and makes the others rejoin. */
export function decideSyncPhaseEnded(
  state: GroupsState,
  command: Timed<'sync-phase-ended'>,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(command.groupId)
  if (group === undefined || group.generation !== command.generation) return noChange
  if (group.phase !== 'CompletingRebalance' && group.phase !== 'Stable') return noChange
  const unsynced = [...group.members.values()].filter((member) => !member.hasSynced)
  if (unsynced.length === 0) return noChange
  const draft = draftOf(group, context)
  failParkedSyncs(draft, errorCode.REBALANCE_IN_PROGRESS)
  for (const member of unsynced) removeMember(draft, member, errorCode.UNKNOWN_MEMBER_ID)
  prepareRebalance(draft)
  return toDecision(draft, group)
}
