/** Routes a group command to its decision function. No decision function changes the state. */

import { decideConsumerGroupHeartbeat } from './consumer/heartbeat.ts'
import { decideDeleteGroups } from './decide/delete-groups.ts'
import { decideEvictGroups, decideExpireOffsets } from './decide/expire-offsets.ts'
import { decideHeartbeat } from './decide/heartbeat.ts'
import { decideJoinGroup } from './decide/join-group.ts'
import { decideLeaveGroup } from './decide/leave-group.ts'
import { decideOffsetCommit, decideTxnOffsetCommit } from './decide/offset-commit.ts'
import { decideOffsetDelete } from './decide/offset-delete.ts'
import {
  decideCommitlessRead,
  decideEndLookedUp,
  decideStartsFound,
  decideTopicsAwaited,
} from './decide/starts.ts'
import { decideSyncGroup } from './decide/sync-group.ts'
import {
  decideInitialDelayEnded,
  decideJoinPhaseEnded,
  decidePendingMemberExpired,
  decideSessionExpired,
  decideSyncPhaseEnded,
} from './decide/timers.ts'
import { decideTopicsDeleted } from './decide/topics-deleted.ts'
import type { GroupCommand, GroupsContext, GroupsDecision } from './decision.ts'
import { decideMoveGroup } from './holds/move.ts'
import { decideCheckHolds, decidePauseGroup } from './holds/pause.ts'
import { decideAbsenceIntervalEnded } from './rejoin/awaited-members.ts'
import { decideShareGroupHeartbeat } from './share/heartbeat.ts'
import {
  decideDeleteShareState,
  decideResetShareState,
  decideResumeShareState,
  decideShareStateChanged,
} from './share/share-state.ts'
import type { GroupsState } from './state.ts'
import { decideStreamsGroupHeartbeat } from './streams/heartbeat.ts'

export function decide(state: GroupsState, command: GroupCommand, context: GroupsContext): GroupsDecision {
  switch (command.type) {
    case 'join-group':
      return decideJoinGroup(state, command, context)
    case 'sync-group':
      return decideSyncGroup(state, command, context)
    case 'heartbeat':
      return decideHeartbeat(state, command, context)
    case 'leave-group':
      return decideLeaveGroup(state, command, context)
    case 'consumer-group-heartbeat':
      return decideConsumerGroupHeartbeat(state, command, context)
    case 'share-group-heartbeat':
      return decideShareGroupHeartbeat(state, command, context)
    case 'streams-group-heartbeat':
      return decideStreamsGroupHeartbeat(state, command, context)
    case 'reset-share-state':
      return decideResetShareState(state, command, context)
    case 'delete-share-state':
      return decideDeleteShareState(state, command, context)
    case 'share-state-changed':
      return decideShareStateChanged(state, command, context)
    case 'resume-share-state':
      return decideResumeShareState(state, command.groupId, context)
    case 'offset-commit':
      return decideOffsetCommit(state, command, context)
    case 'txn-offset-commit':
      return decideTxnOffsetCommit(state, command, context)
    case 'offset-delete':
      return decideOffsetDelete(state, command, context)
    case 'move-group':
      return decideMoveGroup(state, command, context)
    case 'pause-group':
      return decidePauseGroup(state, command, context)
    case 'check-holds':
      return decideCheckHolds(state, command.groupId, context)
    case 'delete-groups':
      return decideDeleteGroups(state, command)
    case 'session-expired':
      return decideSessionExpired(state, command, context)
    case 'pending-member-expired':
      return decidePendingMemberExpired(state, command, context)
    case 'initial-delay-ended':
      return decideInitialDelayEnded(state, command, context)
    case 'join-phase-ended':
      return decideJoinPhaseEnded(state, command, context)
    case 'sync-phase-ended':
      return decideSyncPhaseEnded(state, command, context)
    case 'absence-interval-ended':
      return decideAbsenceIntervalEnded(state, command.groupId, context)
    case 'expire-offsets':
      return decideExpireOffsets(state, context, command.from)
    case 'evict-groups':
      return decideEvictGroups(state, command.groupIds, context)
    case 'starts-found':
      return decideStartsFound(state, command, context)
    case 'topics-awaited':
      return decideTopicsAwaited(state, command, context)
    case 'end-looked-up':
      return decideEndLookedUp(state, command, context)
    case 'commitless-read':
      return decideCommitlessRead(state, command, context)
    case 'topics-deleted':
      return decideTopicsDeleted(state, command.topics, context)
  }
}
