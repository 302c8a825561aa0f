/** DeleteGroups: deletes empty groups and their committed offsets (KIP-229). */

import { errorCode } from '../../../protocol/errors.ts'
import type { DeleteGroupsCommand, GroupChange, GroupsDecision, TimerChange } from '../decision.ts'
import { timerKey } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { topicIdsWithState } from '../share/share-group.ts'
import { type GroupsState, hasPendingOffsets } from '../state.ts'
import { tombstonesOf } from '../tombstones.ts'

export function decideDeleteGroups(state: GroupsState, command: DeleteGroupsCommand): GroupsDecision {
  const records: GroupRecord[] = []
  const changes: GroupChange[] = []
  const timers: TimerChange[] = []
  const results = [...new Set(command.groupIds)].map((groupId) => {
    const code = validateDelete(state, groupId)
    const group = state.groups.get(groupId)
    if (code === 0) {
      for (const tombstone of tombstonesOf(state, groupId)) records.push(tombstone)
      changes.push({ groupId, group: null })
      for (const memberId of group?.pendingMembers.keys() ?? []) {
        timers.push({ type: 'cancel', key: timerKey.session(groupId, memberId) })
      }
    }
    return { groupId, errorCode: code, errorMessage: null }
  })
  const body = { throttleTimeMs: 0, results }
  return { records, changes, timers, replies: [{ token: command.token, api: 'delete-groups', body }] }
}

function validateDelete(state: GroupsState, groupId: string): number {
  const shareGroup = state.shareGroups.get(groupId)
  // The broker deletes the group's share state before it sends this command. If state remains, a member has joined
  // since.
  if (shareGroup !== undefined)
    return shareGroup.members.size > 0 || topicIdsWithState(shareGroup).size > 0
      ? errorCode.NON_EMPTY_GROUP
      : 0
  const group = state.groups.get(groupId)
  const other = state.consumerGroups.get(groupId) ?? state.streamsGroups.get(groupId)
  if (group === undefined && other === undefined) return errorCode.GROUP_ID_NOT_FOUND
  const isEmpty = group?.phase === 'Empty' || other?.members.size === 0
  // An open transaction could still commit offsets, which would recreate the group.
  if (!isEmpty || hasPendingOffsets(state, groupId)) return errorCode.NON_EMPTY_GROUP
  return 0
}
