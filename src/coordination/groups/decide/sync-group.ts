/**
 * SyncGroup, versions 0–5: the leader sends the assignment, and the other members wait for it.
 *
 * The assignment is committed to the log before any member receives it. In a stable group, a member gets its
 * current assignment again.
 */

import { errorCode } from '../../../protocol/errors.ts'
import { type ClassicGroup, type Member, noBytes, withMember } from '../classic-group.ts'
import { classicSync } from '../consumer/classic-members.ts'
import { type GroupsContext, type GroupsDecision, type SyncGroupCommand, timerKey } from '../decision.ts'
import {
  cancelTimer,
  draftOf,
  type GroupDraft,
  persistGroup,
  renewSession,
  replyOnly,
  suspendSession,
  toDecision,
} from '../draft.ts'
import { heldAssignment, releaseMoved } from '../holds/enforce.ts'
import { type Holds, holdsOf } from '../holds/holds.ts'
import { memberOf } from '../membership.ts'
import { prepareRebalance } from '../rebalance.ts'
import { changesAssignment, rejoinsInPlace } from '../rejoin/leader-rejoin.ts'
import { syncGroupError, syncGroupResponse } from '../responses.ts'
import type { GroupsState } from '../state.ts'

/** First version that requires the protocol type and name (KIP-559). */
const FIRST_VERSION_WITH_PROTOCOL = 5

export function decideSyncGroup(
  state: GroupsState,
  command: SyncGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request } = command
  if (request.groupId === '') return reject(command, errorCode.INVALID_GROUP_ID)
  if (
    command.apiVersion >= FIRST_VERSION_WITH_PROTOCOL &&
    (request.protocolType === null || request.protocolName === null)
  ) {
    return reject(command, errorCode.INCONSISTENT_GROUP_PROTOCOL)
  }

  const consumerGroup = state.consumerGroups.get(request.groupId)
  if (consumerGroup !== undefined) return classicSync(consumerGroup, command, context)
  const group = state.groups.get(request.groupId)
  const member = memberOf(group, request.memberId, request.groupInstanceId)
  if (group === undefined || typeof member === 'number') {
    return reject(command, typeof member === 'number' ? member : errorCode.UNKNOWN_MEMBER_ID)
  }
  const mismatch = mismatchCode(group, command)
  if (mismatch !== 0) return reject(command, mismatch)

  const holds = holdsOf(state, group.id)
  switch (group.phase) {
    case 'Empty':
      return reject(command, errorCode.UNKNOWN_MEMBER_ID)
    case 'PreparingRebalance':
      return reject(command, errorCode.REBALANCE_IN_PROGRESS)
    case 'CompletingRebalance':
      return parkSync(group, member, command, holds, context)
    case 'Stable':
      if (
        group.leaderId === member.id &&
        rejoinsInPlace(member, command) &&
        changesAssignment(group, command, holds)
      )
        return rebalanceForLeader(group, member, command, context)
      return replyWithCurrentAssignment(group, member, command, context)
  }
}

function reject(command: SyncGroupCommand, code: number): GroupsDecision {
  return replyOnly({ token: command.token, api: 'sync-group', body: syncGroupError(code) })
}

function mismatchCode(group: ClassicGroup, { request }: SyncGroupCommand): number {
  if (request.generationId !== group.generation) return errorCode.ILLEGAL_GENERATION
  const otherType = request.protocolType !== null && request.protocolType !== group.protocolType
  const otherName = request.protocolName !== null && request.protocolName !== group.protocolName
  return otherType || otherName ? errorCode.INCONSISTENT_GROUP_PROTOCOL : 0
}

function parkSync(
  group: ClassicGroup,
  member: Member,
  command: SyncGroupCommand,
  holds: Holds,
  context: GroupsContext,
): GroupsDecision {
  const draft = draftOf(group, context)
  // If a SyncGroup is already parked, the client has abandoned it.
  if (member.syncing !== null) {
    const body = syncGroupError(errorCode.REBALANCE_IN_PROGRESS)
    draft.replies.push({ token: member.syncing.token, api: 'sync-group', body })
  }

  const { token, apiVersion } = command
  draft.group = withMember(draft.group, { ...member, syncing: { token, apiVersion }, hasSynced: true })
  suspendSession(draft, member.id)
  if (group.leaderId === member.id) assign(draft, command, holds)
  endSyncPhaseIfAllSynced(draft)
  return toDecision(draft, group)
}

/** Applies the leader's assignment. A member that the leader omitted gets an empty one. */
function assign(draft: GroupDraft, { request }: SyncGroupCommand, holds: Holds): void {
  const assignments = new Map(request.assignments.map((part) => [part.memberId, part.assignment]))
  const remaining = releaseMoved(draft, holds)
  draft.group = { ...draft.group, phase: 'Stable' }
  for (const member of draft.group.members.values()) {
    const assignment = heldAssignment(draft.group, remaining, assignments.get(member.id) ?? noBytes)
    const assigned = { ...member, assignment, syncing: null }
    if (member.syncing !== null) {
      const body = syncGroupResponse(draft.group, assigned)
      draft.replies.push({ token: member.syncing.token, api: 'sync-group', body })
      renewSession(draft, assigned)
    }
    draft.group = withMember(draft.group, assigned)
  }
  persistGroup(draft)
}

function rebalanceForLeader(
  group: ClassicGroup,
  leader: Member,
  { token }: SyncGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const draft = draftOf(group, context)
  renewSession(draft, leader)
  prepareRebalance(draft)
  draft.replies.push({ token, api: 'sync-group', body: syncGroupError(errorCode.REBALANCE_IN_PROGRESS) })
  return toDecision(draft, group)
}

function replyWithCurrentAssignment(
  group: ClassicGroup,
  member: Member,
  command: SyncGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const draft = draftOf(group, context)
  if (!member.hasSynced) draft.group = withMember(draft.group, { ...member, hasSynced: true })
  renewSession(draft, member)
  draft.replies.push({ token: command.token, api: 'sync-group', body: syncGroupResponse(group, member) })
  endSyncPhaseIfAllSynced(draft)
  return toDecision(draft, group)
}

function endSyncPhaseIfAllSynced(draft: GroupDraft): void {
  for (const member of draft.group.members.values()) if (!member.hasSynced) return
  cancelTimer(draft, timerKey.sync(draft.group.id))
}
