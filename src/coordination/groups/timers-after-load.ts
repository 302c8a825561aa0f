/** The timers that the coordinator sets after it has loaded its groups. */

import { sessionTimer } from './consumer/draft.ts'
import { type GroupsContext, type TimerChange, timerKey } from './decision.ts'
import { holdsTimer } from './holds/holds.ts'
import { rebalanceTimer, sessionTimeout } from './record-draft.ts'
import { absenceTimer, storedAbsences } from './rejoin/awaited-members.ts'
import { hasUnfinishedChange, resumeTimer } from './share/share-state.ts'
import type { GroupsState } from './state.ts'

/**
 * Gives every member a full session timeout, because members could not heartbeat during the load. Only the time for
 * which earlier coordinators have waited for a member is deducted.
 */
export function timersAfterLoad(state: GroupsState, context: GroupsContext): TimerChange[] {
  const timers = Array.from(state.holds.keys(), (groupId) => holdsTimer(groupId, 0))
  for (const group of state.groups.values()) {
    const absences = storedAbsences(group)
    if (absences.size > 0) timers.push(absenceTimer(group.id))
    for (const member of group.members.values()) {
      timers.push({
        type: 'set',
        key: timerKey.session(group.id, member.id),
        delayMs: member.sessionTimeoutMs - (absences.get(member.id) ?? 0),
        command: { type: 'session-expired', groupId: group.id, memberId: member.id },
      })
    }
  }
  for (const group of state.consumerGroups.values()) {
    for (const member of group.members.values()) {
      timers.push(sessionTimer(group.id, member, context))
      if (member.state === 'unrevoked' && member.revoking.size > 0)
        timers.push(rebalanceTimer(group.id, member))
    }
  }
  for (const group of state.shareGroups.values()) {
    for (const memberId of group.members.keys())
      timers.push(sessionTimeout(group.id, memberId, context.share.sessionTimeoutMs(group.id)))
    if (hasUnfinishedChange(group)) timers.push(resumeTimer(group.id, 0))
  }
  for (const group of state.streamsGroups.values()) {
    for (const member of group.members.values()) {
      timers.push(sessionTimeout(group.id, member.id, context.streams.sessionTimeoutMs(group.id)))
      if (member.state === 'unrevoked') timers.push(rebalanceTimer(group.id, member))
    }
  }
  return timers
}
