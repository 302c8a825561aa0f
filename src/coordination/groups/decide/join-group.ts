/**
 * JoinGroup, versions 0–9: adds or updates a member and parks the request until the join phase completes.
 *
 * From version 4, a dynamic member first receives its id and then joins with it (KIP-394). A returning static
 * member replaces its old member without a rebalance if the selected protocol stays the same (KIP-345,
 * KIP-814). A member that rejoins with unchanged metadata gets the current generation.
 */

import { errorCode } from '../../../protocol/errors.ts'
import { protocolLimits } from '../../../protocol/limits.ts'
import { coordinationLimits } from '../../limits.ts'
import { andThen } from '../apply.ts'
import {
  type ClassicGroup,
  hasSameProtocols,
  type Member,
  newGroup,
  noBytes,
  selectProtocol,
  supportsProtocols,
  withMember,
  withoutMember,
} from '../classic-group.ts'
import { acceptsProtocols, classicJoin } from '../consumer/classic-members.ts'
import { type ConsumerGroup, staticMember } from '../consumer/consumer-group.ts'
import { deleteEmptyGroup } from '../consumer/migration.ts'
import { removeMembers } from '../consumer/remove-members.ts'
import { type GroupsContext, type GroupsDecision, type JoinGroupCommand, timerKey } from '../decision.ts'
import {
  draftOf,
  type GroupDraft,
  noChange,
  persistGroup,
  persistStaticMemberId,
  removePendingMember,
  renewSession,
  replyOnly,
  setSessionTimer,
  setTimer,
  suspendSession,
  toDecision,
} from '../draft.ts'
import { holdsOf } from '../holds/holds.ts'
import { memberOf } from '../membership.ts'
import { completeJoinIfAllJoined, failParkedRequests, prepareRebalance } from '../rebalance.ts'
import { absenceTimer, markPresent } from '../rejoin/awaited-members.ts'
import { rejoinsInPlace } from '../rejoin/leader-rejoin.ts'
import { joinGroupError, joinGroupResponse, memberList } from '../responses.ts'
import type { GroupsState } from '../state.ts'
import { streamsGroupTombstones } from '../streams/records.ts'

/** First version in which a dynamic member needs an id to join. */
const FIRST_VERSION_REQUIRING_MEMBER_ID = 4
/** First version in which the response can make a static leader skip the assignment. */
const FIRST_VERSION_WITH_SKIP_ASSIGNMENT = 9

export function decideJoinGroup(
  state: GroupsState,
  command: JoinGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request } = command
  const { config } = context
  if (request.groupId === '') return reject(command, errorCode.INVALID_GROUP_ID)
  if (
    request.sessionTimeoutMs < config.sessionTimeoutMsMin ||
    request.sessionTimeoutMs > config.sessionTimeoutMsMax
  ) {
    return reject(command, errorCode.INVALID_SESSION_TIMEOUT)
  }

  const consumerGroup = state.consumerGroups.get(request.groupId)
  if (consumerGroup !== undefined) return joinConsumerGroup(state, consumerGroup, command, context)
  const streamsGroup = state.streamsGroups.get(request.groupId)
  if (streamsGroup?.members.size === 0 && request.memberId === '') {
    const dissolved = { ...noChange, records: streamsGroupTombstones(request.groupId) }
    return andThen(state, dissolved, (next) => decideJoinGroup(next, command, context))
  }
  if (streamsGroup?.members.size || state.shareGroups.has(request.groupId))
    return reject(command, errorCode.INCONSISTENT_GROUP_PROTOCOL)

  const existing = state.groups.get(request.groupId)
  if (existing === undefined && request.memberId !== '') return reject(command, errorCode.UNKNOWN_MEMBER_ID)
  const group = existing ?? newGroup(request.groupId)
  if (!hasCapacity(group, request.memberId, config.groupSizeMax))
    return tooManyMembers(group, command, context)

  const draft = draftOf(group, context)
  const code = request.memberId === '' ? joinNew(draft, command) : joinKnown(draft, command)
  if (code !== 0) return reject(command, code)

  markPresent(draft, request.memberId)
  if (command.needsRejoinHelp && draft.group.absentMembers.size > 0) draft.timers.push(absenceTimer(group.id))
  return toDecision(draft, existing)
}

/**
 * Handles a JoinGroup for a consumer group. The group becomes classic if it is empty. It is also downgraded, if the
 * migration policy allows, when this request replaces the last member that uses the consumer protocol.
 */
function joinConsumerGroup(
  state: GroupsState,
  group: ConsumerGroup,
  command: JoinGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request } = command
  const joinAfter = (first: GroupsDecision): GroupsDecision =>
    andThen(state, first, (next) => decideJoinGroup(next, command, context))
  if (group.members.size === 0)
    return request.memberId === ''
      ? joinAfter(deleteEmptyGroup(group))
      : reject(command, errorCode.UNKNOWN_MEMBER_ID)
  const former =
    request.memberId === '' && request.groupInstanceId !== null
      ? staticMember(group, request.groupInstanceId)
      : undefined
  const replacesLast =
    former?.classic === null &&
    [...group.members.values()].every((member) => member === former || member.classic !== null)
  if (replacesLast && context.consumer.allowsDowngrade && acceptsProtocols(group, request))
    return joinAfter(removeMembers(group, new Set([former.id]), context))
  return classicJoin(group, command, holdsOf(state, group.id), context)
}

function reject(command: JoinGroupCommand, code: number): GroupsDecision {
  const body = joinGroupError(code, command.apiVersion, command.request.memberId)
  return replyOnly({ token: command.token, api: 'join-group', body })
}

/**
 * Enforces `group.max.size`. Existing members count against a new member even before they rejoin. If the
 * group is already too large, the members that rejoin first stay.
 */
function hasCapacity(group: ClassicGroup, memberId: string, sizeMax: number): boolean {
  const member = group.members.get(memberId)
  if (group.phase === 'Empty') return true
  if (member === undefined) return Math.max(group.members.size, group.joiningCount) < sizeMax
  return group.phase !== 'PreparingRebalance' || member.joining !== null || group.joiningCount < sizeMax
}

/** Responds with GROUP_MAX_SIZE_REACHED, and removes the member if it was in the group. */
function tooManyMembers(
  group: ClassicGroup,
  command: JoinGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const draft = draftOf(group, context)
  const member = group.members.get(command.request.memberId)
  if (member !== undefined) {
    suspendSession(draft, member.id)
    draft.group = withoutMember(draft.group, member)
    completeJoinIfAllJoined(draft)
  }
  const body = joinGroupError(errorCode.GROUP_MAX_SIZE_REACHED, command.apiVersion, '')
  draft.replies.push({ token: command.token, api: 'join-group', body })
  return toDecision(draft, group)
}

function joinNew(draft: GroupDraft, command: JoinGroupCommand): number {
  const { request } = command
  if (!supportsProtocols(draft.group, request.protocolType, request.protocols)) {
    return errorCode.INCONSISTENT_GROUP_PROTOCOL
  }
  const memberId = `${request.groupInstanceId ?? command.clientId}-${command.newMemberUuid}`
  // The leader's response lists every member id, so one id that cannot be encoded would block the whole
  // group.
  if (Buffer.byteLength(memberId) > protocolLimits.stringSizeBytesMax) return errorCode.INVALID_REQUEST

  if (request.groupInstanceId !== null) {
    const formerId = draft.group.instances.get(request.groupInstanceId)
    const former = formerId === undefined ? undefined : draft.group.members.get(formerId)
    if (former === undefined) addMember(draft, command, memberId)
    else replaceStaticMember(draft, command, former, memberId)
    return 0
  }
  if (command.apiVersion < FIRST_VERSION_REQUIRING_MEMBER_ID) {
    addMember(draft, command, memberId)
    return 0
  }
  addPendingMember(draft, command, memberId)
  return 0
}

/**
 * Responds with MEMBER_ID_REQUIRED and the new id. The id expires after one session timeout unless the client
 * joins with it.
 */
function addPendingMember(draft: GroupDraft, command: JoinGroupCommand, memberId: string): void {
  const { id: groupId } = draft.group
  const [anyOther] = draft.group.pendingMembers.keys()
  // At the limit, evict an arbitrary pending id. Clients join right after they receive an id, so most of these are
  // abandoned.
  if (
    anyOther !== undefined &&
    draft.group.pendingMembers.size >= coordinationLimits.pendingMembersPerGroupMax
  )
    removePendingMember(draft, anyOther)
  draft.group = { ...draft.group, pendingMembers: draft.group.pendingMembers.with(memberId, true) }
  setTimer(draft, timerKey.session(groupId, memberId), command.request.sessionTimeoutMs, {
    type: 'pending-member-expired',
    groupId,
    memberId,
  })
  const body = joinGroupError(errorCode.MEMBER_ID_REQUIRED, command.apiVersion, memberId)
  draft.replies.push({ token: command.token, api: 'join-group', body })
}

function joinKnown(draft: GroupDraft, command: JoinGroupCommand): number {
  const { request } = command
  if (!supportsProtocols(draft.group, request.protocolType, request.protocols)) {
    return errorCode.INCONSISTENT_GROUP_PROTOCOL
  }

  if (draft.group.pendingMembers.has(request.memberId)) {
    // A pending id belongs to a dynamic member.
    if (request.groupInstanceId !== null) return errorCode.UNKNOWN_MEMBER_ID
    addMember(draft, command, request.memberId)
    return 0
  }

  const member = memberOf(draft.group, request.memberId, request.groupInstanceId)
  if (typeof member === 'number') return member
  const isUnchanged = hasSameProtocols(member, request.protocols)
  switch (draft.group.phase) {
    case 'PreparingRebalance':
      break
    case 'CompletingRebalance':
      // The member probably lost the response, so send it again.
      if (isUnchanged) return replyWithCurrentGeneration(draft, command, member)
      break
    case 'Stable':
      // A leader rejoins to trigger a new assignment.
      if (isUnchanged && (draft.group.leaderId !== member.id || rejoinsInPlace(member, command)))
        return replyWithCurrentGeneration(draft, command, member)
      break
    case 'Empty':
      return errorCode.UNKNOWN_MEMBER_ID
  }

  updateMember(draft, command, member)
  return 0
}

function replyWithCurrentGeneration(draft: GroupDraft, command: JoinGroupCommand, member: Member): number {
  const body = joinGroupResponse(draft.group, member)
  draft.replies.push({ token: command.token, api: 'join-group', body })
  return 0
}

function memberFromRequest(command: JoinGroupCommand) {
  const { request } = command
  // Version 0 has no rebalance timeout, so use the session timeout.
  const timeoutMs = request.rebalanceTimeoutMs < 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs
  return {
    instanceId: request.groupInstanceId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    sessionTimeoutMs: request.sessionTimeoutMs,
    rebalanceTimeoutMs: Math.max(timeoutMs, coordinationLimits.rebalanceTimeoutMsMin),
    protocols: request.protocols,
    needsRejoinHelp: command.needsRejoinHelp === true,
    joining: { token: command.token, apiVersion: command.apiVersion },
  }
}

function addMember(draft: GroupDraft, command: JoinGroupCommand, id: string): void {
  const member: Member = {
    ...memberFromRequest(command),
    id,
    assignment: noBytes,
    syncing: null,
    hasSynced: false,
    isNew: true,
    startsAtOnce: command.startsAtOnce,
  }
  draft.group = withMember(
    {
      ...draft.group,
      protocolType: command.request.protocolType,
      newMemberAdded: draft.group.newMemberAdded || draft.group.isInitialRebalance,
    },
    member,
  )
  persistStaticMemberId(draft, member)
  setSessionTimer(draft, member, coordinationLimits.newMemberJoinTimeoutMs)
  prepareOrCompleteRebalance(draft)
}

function updateMember(draft: GroupDraft, command: JoinGroupCommand, member: Member): void {
  // If a JoinGroup is already parked, the client has abandoned it.
  failParkedRequests(draft, { ...member, syncing: null }, errorCode.REBALANCE_IN_PROGRESS)
  // A static member stays static even if the request omits its instance id.
  const { instanceId } = member
  draft.group = withMember(draft.group, { ...member, ...memberFromRequest(command), instanceId })
  if (!member.isNew) suspendSession(draft, member.id)
  prepareOrCompleteRebalance(draft)
}

function prepareOrCompleteRebalance(draft: GroupDraft): void {
  if (draft.group.phase === 'PreparingRebalance') completeJoinIfAllJoined(draft)
  else prepareRebalance(draft)
}

/** Fences the previous incarnation of a static member and gives its place to the new one. */
function replaceStaticMember(
  draft: GroupDraft,
  command: JoinGroupCommand,
  former: Member,
  memberId: string,
): void {
  const formerLeaderId = draft.group.leaderId
  suspendSession(draft, former.id)
  failParkedRequests(draft, former, errorCode.FENCED_INSTANCE_ID)

  const member: Member = {
    ...former,
    ...memberFromRequest(command),
    id: memberId,
    syncing: null,
    isNew: true,
  }
  const isLeader = formerLeaderId === former.id
  draft.group = withMember(withoutMember(draft.group, former), member)
  if (isLeader) draft.group = { ...draft.group, leaderId: memberId }

  if (draft.group.phase === 'Stable' && selectProtocol(draft.group) === draft.group.protocolName) {
    rejoinWithoutRebalance(draft, command, member, formerLeaderId)
    return
  }
  persistStaticMemberId(draft, member)
  setSessionTimer(draft, member, coordinationLimits.newMemberJoinTimeoutMs)
  prepareOrCompleteRebalance(draft)
}

/**
 * Gives a static member's new incarnation the existing assignment. The response waits for the new id to be
 * persisted.
 */
function rejoinWithoutRebalance(
  draft: GroupDraft,
  command: JoinGroupCommand,
  member: Member,
  formerLeaderId: string | null,
): void {
  const settled: Member = { ...member, joining: null, isNew: false }
  draft.group = withMember(draft.group, settled)
  renewSession(draft, settled)
  persistGroup(draft)

  const response = joinGroupResponse(draft.group, settled)
  const isLeader = draft.group.leaderId === settled.id
  const skips = command.apiVersion >= FIRST_VERSION_WITH_SKIP_ASSIGNMENT
  // An older client would compute a new assignment if it saw itself as the leader, so report the previous
  // leader id.
  const body = skips
    ? { ...response, members: isLeader ? memberList(draft.group) : [], skipAssignment: isLeader }
    : { ...response, members: [], leader: formerLeaderId ?? '' }
  draft.replies.push({ token: command.token, api: 'join-group', body })
}
