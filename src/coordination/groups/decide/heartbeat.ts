/** Heartbeat, versions 0–4: renews the member's session and reports whether it must rejoin. */

import { errorCode } from '../../../protocol/errors.ts'
import { classicHeartbeat } from '../consumer/classic-members.ts'
import type { GroupsContext, GroupsDecision, HeartbeatCommand } from '../decision.ts'
import { draftOf, renewSession, replyOnly, toDecision } from '../draft.ts'
import { memberOf } from '../membership.ts'
import { markPresent } from '../rejoin/awaited-members.ts'
import { rebalanceIfTopicsGrew } from '../rejoin/grown-topics.ts'
import { hasAbandonedSync } from '../rejoin/leader-rejoin.ts'
import { heartbeatResponse } from '../responses.ts'
import type { GroupsState } from '../state.ts'

export function decideHeartbeat(
  state: GroupsState,
  command: HeartbeatCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request, token } = command
  const reject = (code: number) => replyOnly({ token, api: 'heartbeat', body: heartbeatResponse(code) })
  if (request.groupId === '') return reject(errorCode.INVALID_GROUP_ID)
  const consumerGroup = state.consumerGroups.get(request.groupId)
  if (consumerGroup !== undefined) return classicHeartbeat(consumerGroup, command, context)
  const group = state.groups.get(request.groupId)
  const member = memberOf(group, request.memberId, request.groupInstanceId)
  if (group === undefined || typeof member === 'number') {
    return reject(typeof member === 'number' ? member : errorCode.UNKNOWN_MEMBER_ID)
  }
  if (request.generationId !== group.generation) return reject(errorCode.ILLEGAL_GENERATION)
  if (group.phase === 'Empty') return reject(errorCode.UNKNOWN_MEMBER_ID)

  const draft = draftOf(group, context)
  markPresent(draft, member.id)
  // The session is suspended while the member has a parked request.
  if (member.joining === null && member.syncing === null) renewSession(draft, member)
  if (member.id === group.leaderId && command.needsRejoinHelp) rebalanceIfTopicsGrew(state, draft)
  const mustRejoin = draft.group.phase === 'PreparingRebalance' || hasAbandonedSync(group, member, command)
  const code = mustRejoin ? errorCode.REBALANCE_IN_PROGRESS : 0
  draft.replies.push({ token, api: 'heartbeat', body: heartbeatResponse(code) })
  return toDecision(draft, group)
}
