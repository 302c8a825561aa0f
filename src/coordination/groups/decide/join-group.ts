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
import { joinGroupAnswer, joinGroupRefusal, memberList } from '../answers.ts'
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
import { type GroupsContext, type GroupsDecision, type JoinGroupCommand, timerKey } from '../decision.ts'
import { memberOf } from '../membership.ts'
import { answerParked, completeJoinIfAllJoined, prepareRebalance } from '../rebalance.ts'
import type { GroupsState } from '../state.ts'
import {
  answered,
  expectMember,
  finished,
  forgetPendingMember,
  type GroupWork,
  keepGroup,
  keepNewLife,
  renewSession,
  setTimer,
  suspendSession,
  workOn,
} from '../work.ts'

/** First version in which a dynamic member needs an id to join. */
const REQUIRES_KNOWN_ID = 4
/** First version in which the response can make a static leader skip the assignment. */
const KNOWS_SKIP_ASSIGNMENT = 9

export function decideJoinGroup(
  state: GroupsState,
  command: JoinGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request } = command
  const { config } = context
  if (request.groupId === '') return refused(command, errorCode.INVALID_GROUP_ID)
  if (
    request.sessionTimeoutMs < config.sessionTimeoutMsMin ||
    request.sessionTimeoutMs > config.sessionTimeoutMsMax
  ) {
    return refused(command, errorCode.INVALID_SESSION_TIMEOUT)
  }
  // Classic members cannot join a group of a newer type.
  if (state.foreign.has(request.groupId)) return refused(command, errorCode.INCONSISTENT_GROUP_PROTOCOL)
  const existing = state.groups.get(request.groupId)
  if (existing === undefined && request.memberId !== '') return refused(command, errorCode.UNKNOWN_MEMBER_ID)
  const group = existing ?? newGroup(request.groupId)
  if (!hasRoom(group, request.memberId, config.groupSizeMax)) return tooManyMembers(group, command, context)
  const work = workOn(group, context)
  const refusal = request.memberId === '' ? joinNew(work, command) : joinKnown(work, command)
  if (refusal !== 0) return refused(command, refusal)
  return finished(work, existing)
}

function refused(command: JoinGroupCommand, code: number): GroupsDecision {
  const body = joinGroupRefusal(code, command.apiVersion, command.request.memberId)
  return answered({ token: command.token, api: 'join-group', body })
}

/**
 * Enforces `group.max.size`. Existing members count against a new member even before they rejoin. If the
 * group is already too large, the members that rejoin first stay.
 */
function hasRoom(group: ClassicGroup, memberId: string, sizeMax: number): boolean {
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
  const work = workOn(group, context)
  const member = group.members.get(command.request.memberId)
  if (member !== undefined) {
    suspendSession(work, member.id)
    work.group = withoutMember(work.group, member)
    completeJoinIfAllJoined(work)
  }
  const body = joinGroupRefusal(errorCode.GROUP_MAX_SIZE_REACHED, command.apiVersion, '')
  work.replies.push({ token: command.token, api: 'join-group', body })
  return finished(work, group)
}

function joinNew(work: GroupWork, command: JoinGroupCommand): number {
  const { request } = command
  if (!supportsProtocols(work.group, request.protocolType, request.protocols)) {
    return errorCode.INCONSISTENT_GROUP_PROTOCOL
  }
  const memberId = `${request.groupInstanceId ?? command.clientId}-${command.newMemberUuid}`
  // The leader's response lists every member id, so one id that cannot be encoded would block the whole
  // group.
  if (Buffer.byteLength(memberId) > protocolLimits.stringSizeBytesMax) return errorCode.INVALID_REQUEST
  if (request.groupInstanceId !== null) {
    const formerId = work.group.instances.get(request.groupInstanceId)
    const former = formerId === undefined ? undefined : work.group.members.get(formerId)
    if (former === undefined) addMember(work, command, memberId)
    else replaceStaticMember(work, command, former, memberId)
    return 0
  }
  if (command.apiVersion < REQUIRES_KNOWN_ID) {
    addMember(work, command, memberId)
    return 0
  }
  handOutId(work, command, memberId)
  return 0
}

/**
 * Responds with MEMBER_ID_REQUIRED and the new id. The id expires after one session timeout unless the client
 * joins with it.
 */
function handOutId(work: GroupWork, command: JoinGroupCommand, memberId: string): void {
  const { id: groupId } = work.group
  const [anyOther] = work.group.pendingMembers.keys()
  // Clients join right after they receive an id. With this many pending ids, any of them can be dropped.
  if (
    anyOther !== undefined &&
    work.group.pendingMembers.size >= coordinationLimits.pendingMembersPerGroupMax
  )
    forgetPendingMember(work, anyOther)
  work.group = { ...work.group, pendingMembers: work.group.pendingMembers.with(memberId, true) }
  setTimer(work, timerKey.session(groupId, memberId), command.request.sessionTimeoutMs, {
    type: 'pending-member-expired',
    groupId,
    memberId,
  })
  const body = joinGroupRefusal(errorCode.MEMBER_ID_REQUIRED, command.apiVersion, memberId)
  work.replies.push({ token: command.token, api: 'join-group', body })
}

function joinKnown(work: GroupWork, command: JoinGroupCommand): number {
  const { request } = command
  if (!supportsProtocols(work.group, request.protocolType, request.protocols)) {
    return errorCode.INCONSISTENT_GROUP_PROTOCOL
  }
  if (work.group.pendingMembers.has(request.memberId)) {
    // A pending id belongs to a dynamic member.
    if (request.groupInstanceId !== null) return errorCode.UNKNOWN_MEMBER_ID
    addMember(work, command, request.memberId)
    return 0
  }
  const member = memberOf(work.group, request.memberId, request.groupInstanceId)
  if (typeof member === 'number') return member
  const tellsTheSame = hasSameProtocols(member, request.protocols)
  switch (work.group.phase) {
    case 'PreparingRebalance':
      break
    case 'CompletingRebalance':
      // The member probably lost the response, so send it again.
      if (tellsTheSame) return answerAgain(work, command, member)
      break
    case 'Stable':
      // A leader rejoins to trigger a new assignment.
      if (tellsTheSame && work.group.leaderId !== member.id) return answerAgain(work, command, member)
      break
    case 'Empty':
      return errorCode.UNKNOWN_MEMBER_ID
  }
  updateMember(work, command, member)
  return 0
}

function answerAgain(work: GroupWork, command: JoinGroupCommand, member: Member): number {
  const body = joinGroupAnswer(work.group, member)
  work.replies.push({ token: command.token, api: 'join-group', body })
  return 0
}

function describedMember(command: JoinGroupCommand) {
  const { request } = command
  // Version 0 has no rebalance timeout, so use the session timeout.
  const asked = request.rebalanceTimeoutMs < 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs
  return {
    instanceId: request.groupInstanceId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    sessionTimeoutMs: request.sessionTimeoutMs,
    rebalanceTimeoutMs: Math.max(asked, coordinationLimits.rebalanceTimeoutMsMin),
    protocols: request.protocols,
    joining: { token: command.token, apiVersion: command.apiVersion },
  }
}

function addMember(work: GroupWork, command: JoinGroupCommand, id: string): void {
  const member: Member = {
    ...describedMember(command),
    id,
    assignment: noBytes,
    syncing: null,
    hasSynced: false,
    isNew: true,
  }
  work.group = withMember(
    {
      ...work.group,
      protocolType: command.request.protocolType,
      newMemberAdded: work.group.newMemberAdded || work.group.isInitialRebalance,
    },
    member,
  )
  keepNewLife(work, member)
  expectMember(work, member, coordinationLimits.newMemberJoinTimeoutMs)
  rebalanceOrGoOn(work)
}

function updateMember(work: GroupWork, command: JoinGroupCommand, member: Member): void {
  // If a JoinGroup is already parked, the client has abandoned it.
  answerParked(work, { ...member, syncing: null }, errorCode.REBALANCE_IN_PROGRESS)
  // A static member stays static even if the request omits its instance id.
  const { instanceId } = member
  work.group = withMember(work.group, { ...member, ...describedMember(command), instanceId })
  if (!member.isNew) suspendSession(work, member.id)
  rebalanceOrGoOn(work)
}

function rebalanceOrGoOn(work: GroupWork): void {
  if (work.group.phase === 'PreparingRebalance') completeJoinIfAllJoined(work)
  else prepareRebalance(work)
}

/** Fences the previous incarnation of a static member and gives its place to the new one. */
function replaceStaticMember(
  work: GroupWork,
  command: JoinGroupCommand,
  former: Member,
  memberId: string,
): void {
  const formerLeaderId = work.group.leaderId
  suspendSession(work, former.id)
  answerParked(work, former, errorCode.FENCED_INSTANCE_ID)
  const member: Member = {
    ...former,
    ...describedMember(command),
    id: memberId,
    syncing: null,
    isNew: true,
  }
  const leads = formerLeaderId === former.id
  work.group = withMember(withoutMember(work.group, former), member)
  if (leads) work.group = { ...work.group, leaderId: memberId }
  if (work.group.phase === 'Stable' && selectProtocol(work.group) === work.group.protocolName) {
    takeOver(work, command, member, formerLeaderId)
    return
  }
  keepNewLife(work, member)
  expectMember(work, member, coordinationLimits.newMemberJoinTimeoutMs)
  rebalanceOrGoOn(work)
}

/**
 * Gives a static member's new incarnation the existing assignment. The response waits for the new id to be
 * persisted.
 */
function takeOver(
  work: GroupWork,
  command: JoinGroupCommand,
  member: Member,
  formerLeaderId: string | null,
): void {
  const settled: Member = { ...member, joining: null, isNew: false }
  work.group = withMember(work.group, settled)
  renewSession(work, settled)
  keepGroup(work)
  const answer = joinGroupAnswer(work.group, settled)
  const leads = work.group.leaderId === settled.id
  const skips = command.apiVersion >= KNOWS_SKIP_ASSIGNMENT
  // An older client would compute a new assignment if it saw itself as the leader, so report the previous
  // leader id.
  const body = skips
    ? { ...answer, members: leads ? memberList(work.group) : [], skipAssignment: leads }
    : { ...answer, members: [], leader: formerLeaderId ?? '' }
  work.replies.push({ token: command.token, api: 'join-group', body })
}
