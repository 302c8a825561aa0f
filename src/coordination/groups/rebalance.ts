/**
 * The state transitions of a rebalance: prepare, wait for members to join, and start the next generation.
 *
 * The coordinator treats eager and cooperative members alike. See KIP-134 for the initial delay, and KIP-345
 * for static members, which need not rejoin.
 */
import { assert } from '../../common/assert.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type ClassicGroup,
  hasAllMembersJoined,
  type Member,
  noBytes,
  rebalanceTimeoutMs,
  selectProtocol,
  withMember,
  withoutMember,
} from './classic-group.ts'
import { timerKey } from './decision.ts'
import {
  cancelTimer,
  type GroupDraft,
  persistGroup,
  renewSession,
  setTimer,
  suspendSession,
} from './draft.ts'
import { joinGroupError, joinGroupResponse, syncGroupError } from './responses.ts'

/** Without an initial delay, the first rebalance still waits this long for clients that have just received their ids. */
const PENDING_MEMBERS_DELAY_MS = 50

/** Moves the group to PreparingRebalance, which makes every member rejoin. */
export function prepareRebalance(draft: GroupDraft): void {
  assert(draft.group.phase !== 'PreparingRebalance', 'a group has one rebalance at a time')
  if (draft.group.phase === 'CompletingRebalance') {
    failParkedSyncs(draft, errorCode.REBALANCE_IN_PROGRESS)
    // The abandoned generation assigned nothing, so DescribeGroups must not show the assignments of the one before.
    for (const member of draft.group.members.values())
      if (member.assignment.length > 0)
        draft.group = withMember(draft.group, { ...member, assignment: noBytes })
  }

  cancelTimer(draft, timerKey.sync(draft.group.id))
  const isInitialRebalance = draft.group.phase === 'Empty'
  draft.group = { ...draft.group, phase: 'PreparingRebalance', isInitialRebalance, newMemberAdded: false }
  if (isInitialRebalance) startInitialDelay(draft)
  else completeJoinOrWait(draft)
}

/** The member that starts an empty group decides. */
function initialDelayMs({ group, context }: GroupDraft): number {
  const [first] = group.members.values()
  return first?.startsAtOnce ? 0 : context.config.initialRebalanceDelayMs
}

/** Delays the first rebalance of an empty group, so that members that start together share it. */
function startInitialDelay(draft: GroupDraft): void {
  const delayMs = initialDelayMs(draft)
  if (delayMs === 0) {
    if (draft.group.pendingMembers.size === 0) completeJoin(draft)
    else setInitialDelay(draft, PENDING_MEMBERS_DELAY_MS, 0)
    return
  }
  const remainingMs = Math.max(rebalanceTimeoutMs(draft.group) - delayMs, 0)
  setInitialDelay(draft, delayMs, remainingMs)
}

function setInitialDelay(draft: GroupDraft, delayMs: number, remainingMs: number): void {
  const { id: groupId } = draft.group
  const command = { type: 'initial-delay-ended', groupId, remainingMs } as const
  setTimer(draft, timerKey.join(groupId), delayMs, command)
}

/** Extends the delay if a member joined during it and time remains. Otherwise completes the join phase. */
export function endInitialDelay(draft: GroupDraft, remainingMs: number): void {
  if (!draft.group.newMemberAdded || remainingMs === 0) {
    completeJoin(draft)
    return
  }
  draft.group = { ...draft.group, newMemberAdded: false }
  const delayMs = Math.min(initialDelayMs(draft), remainingMs)
  setInitialDelay(draft, delayMs, remainingMs - delayMs)
}

function completeJoinOrWait(draft: GroupDraft): void {
  if (hasAllMembersJoined(draft.group)) completeJoin(draft)
  else waitForMembers(draft)
}

function waitForMembers(draft: GroupDraft): void {
  const { id: groupId } = draft.group
  const command = { type: 'join-phase-ended', groupId } as const
  setTimer(draft, timerKey.join(groupId), rebalanceTimeoutMs(draft.group), command)
}

export function completeJoinIfAllJoined(draft: GroupDraft): void {
  const { group } = draft
  const isDelayed = group.isInitialRebalance && initialDelayMs(draft) > 0
  if (group.phase === 'PreparingRebalance' && !isDelayed && hasAllMembersJoined(group)) completeJoin(draft)
}

/**
 * Starts the next generation. Dynamic members that did not rejoin are removed, and static members stay. If
 * only absent static members remain, the join phase continues until their sessions expire.
 */
export function completeJoin(draft: GroupDraft): void {
  assert(draft.group.phase === 'PreparingRebalance', 'only a join phase starts a generation')
  for (const member of draft.group.members.values()) {
    if (member.joining !== null || member.instanceId !== null) continue
    suspendSession(draft, member.id)
    draft.group = withoutMember(draft.group, member)
  }

  if (draft.group.members.size === 0) {
    becomeEmpty(draft)
    return
  }
  const leaderId = joinedLeader(draft.group)
  if (leaderId === null) {
    waitForMembers(draft)
    return
  }
  cancelTimer(draft, timerKey.join(draft.group.id))
  beginGeneration(draft, leaderId)
}

/** Returns the leader if it has rejoined, or else the first member that has. */
function joinedLeader(group: ClassicGroup): string | null {
  const leader = group.leaderId === null ? undefined : group.members.get(group.leaderId)
  if (leader !== undefined && leader.joining !== null) return leader.id
  for (const member of group.members.values()) if (member.joining !== null) return member.id
  return null
}

function becomeEmpty(draft: GroupDraft): void {
  cancelTimer(draft, timerKey.join(draft.group.id))
  draft.group = {
    ...draft.group,
    phase: 'Empty',
    isInitialRebalance: false,
    generation: draft.group.generation + 1,
    protocolName: null,
    leaderId: null,
  }
  persistGroup(draft)
}

function beginGeneration(draft: GroupDraft, leaderId: string): void {
  const led = { ...draft.group, leaderId }
  draft.group = {
    ...led,
    phase: 'CompletingRebalance',
    isInitialRebalance: false,
    generation: led.generation + 1,
    protocolName: selectProtocol(led),
  }

  for (const member of draft.group.members.values()) {
    const { joining } = member
    if (joining !== null) {
      const body = joinGroupResponse(draft.group, member)
      draft.replies.push({ token: joining.token, api: 'join-group', body })
    }
    // An absent static member is not expected to sync. Only its session timeout removes it.
    const settled = { ...member, joining: null, isNew: false, hasSynced: joining === null }
    draft.group = withMember(draft.group, settled)
    renewSession(draft, settled)
  }
  assert(draft.group.joiningCount === 0, 'a new generation responds to every JoinGroup')

  const { id: groupId, generation } = draft.group
  const command = { type: 'sync-phase-ended', groupId, generation } as const
  setTimer(draft, timerKey.sync(groupId), rebalanceTimeoutMs(draft.group), command)
}

/** Fails every parked SyncGroup and resumes those members' sessions. */
export function failParkedSyncs(draft: GroupDraft, code: number): void {
  for (const member of draft.group.members.values()) {
    if (member.syncing === null) continue
    const body = syncGroupError(code)
    draft.replies.push({ token: member.syncing.token, api: 'sync-group', body })
    draft.group = withMember(draft.group, { ...member, syncing: null })
    renewSession(draft, member)
  }
}

/** Removes a member and fails its parked requests with `code`. */
export function removeMember(draft: GroupDraft, member: Member, code: number): void {
  suspendSession(draft, member.id)
  failParkedRequests(draft, member, code)
  draft.group = withoutMember(draft.group, member)
}

export function failParkedRequests(draft: GroupDraft, member: Member, code: number): void {
  if (member.joining !== null) {
    const { token, apiVersion } = member.joining
    const memberId = code === errorCode.UNKNOWN_MEMBER_ID ? '' : member.id
    draft.replies.push({ token, api: 'join-group', body: joinGroupError(code, apiVersion, memberId) })
  }
  if (member.syncing !== null) {
    draft.replies.push({ token: member.syncing.token, api: 'sync-group', body: syncGroupError(code) })
  }
}

export function rebalanceAfterRemoval(draft: GroupDraft): void {
  switch (draft.group.phase) {
    case 'Stable':
    case 'CompletingRebalance':
      prepareRebalance(draft)
      return
    case 'PreparingRebalance':
      completeJoinIfAllJoined(draft)
      return
    case 'Empty':
      return
  }
}
