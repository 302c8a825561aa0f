/**
 * LeaveGroup, versions 0–5: removes members and rebalances the rest.
 *
 * From version 3, a request can remove several members, each with its own error code, and can name a static
 * member by instance id alone (KIP-345). Older versions use the top-level error code.
 */

import { errorCode } from '../../../protocol/errors.ts'
import type { LeaveGroupResponseInput } from '../../../protocol/messages/leave-group.ts'
import { leavingMember } from '../consumer/classic-members.ts'
import { removeMembers } from '../consumer/remove-members.ts'
import type { GroupsContext, GroupsDecision, LeaveGroupCommand } from '../decision.ts'
import { draftOf, type GroupDraft, removePendingMember, replyOnly, toDecision } from '../draft.ts'
import { memberOf } from '../membership.ts'
import { completeJoinIfAllJoined, rebalanceAfterRemoval, removeMember } from '../rebalance.ts'
import type { GroupsState } from '../state.ts'

const FIRST_VERSION_WITH_MEMBER_ERRORS = 3

interface Leaving {
  readonly memberId: string
  readonly groupInstanceId: string | null
}

export function decideLeaveGroup(
  state: GroupsState,
  command: LeaveGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request, token, apiVersion } = command
  if (request.groupId === '') {
    const body = { throttleTimeMs: 0, errorCode: errorCode.INVALID_GROUP_ID, members: [] }
    return replyOnly({ token, api: 'leave-group', body })
  }

  const leaving: readonly Leaving[] =
    apiVersion < FIRST_VERSION_WITH_MEMBER_ERRORS
      ? [{ memberId: request.memberId, groupInstanceId: null }]
      : request.members
  const consumerGroup = state.consumerGroups.get(request.groupId)
  if (consumerGroup !== undefined) {
    const found = leaving.map(({ memberId, groupInstanceId }) =>
      leavingMember(consumerGroup, memberId, groupInstanceId),
    )
    const memberIds = new Set(found.flatMap((member) => (typeof member === 'number' ? [] : member.id)))
    const codes = found.map((member) => (typeof member === 'number' ? member : 0))
    const body = leaveGroupResponse(leaving, codes, apiVersion)
    const removal = removeMembers(consumerGroup, memberIds, context)
    return { ...removal, replies: [...removal.replies, { token, api: 'leave-group', body }] }
  }

  const group = state.groups.get(request.groupId)
  if (group === undefined) {
    const codes = leaving.map(() => errorCode.UNKNOWN_MEMBER_ID)
    return replyOnly({ token, api: 'leave-group', body: leaveGroupResponse(leaving, codes, apiVersion) })
  }

  const draft = draftOf(group, context)
  const codes = leaving.map((member) => leave(draft, member))
  if (draft.group.members.size < group.members.size) rebalanceAfterRemoval(draft)
  // A pending member has no assignment, but the join phase may have been waiting for it.
  else if (codes.includes(0)) completeJoinIfAllJoined(draft)
  draft.replies.push({ token, api: 'leave-group', body: leaveGroupResponse(leaving, codes, apiVersion) })
  return toDecision(draft, group)
}

function leave(draft: GroupDraft, { memberId, groupInstanceId }: Leaving): number {
  const { group } = draft
  if (group.pendingMembers.has(memberId)) {
    removePendingMember(draft, memberId)
    return 0
  }
  const byInstance = memberId === '' && groupInstanceId !== null
  const id = byInstance ? (group.instances.get(groupInstanceId) ?? '') : memberId
  const member = memberOf(group, id, groupInstanceId)
  if (typeof member === 'number') return member
  removeMember(draft, member, errorCode.UNKNOWN_MEMBER_ID)
  return 0
}

function leaveGroupResponse(
  leaving: readonly Leaving[],
  codes: readonly number[],
  apiVersion: number,
): LeaveGroupResponseInput {
  if (apiVersion < FIRST_VERSION_WITH_MEMBER_ERRORS)
    return { throttleTimeMs: 0, errorCode: codes[0] ?? 0, members: [] }
  const members = leaving.map(({ memberId, groupInstanceId }, index) => ({
    memberId,
    groupInstanceId,
    errorCode: codes[index] ?? 0,
  }))
  return { throttleTimeMs: 0, errorCode: 0, members }
}
