/** Adapts the group logic in `coordination/groups` and the `__consumer_offsets` record format to the coordinator runtime. */
import {
  type GroupChangeEvent,
  groupChanges,
  groupIdOf,
} from '../../../coordination/explain/group-changes.ts'
import { applyDecision, applyRecord, applyTransactionEnd } from '../../../coordination/groups/apply.ts'
import { decide } from '../../../coordination/groups/decide.ts'
import type {
  GroupCommand,
  GroupEvent,
  GroupReply,
  GroupsContext,
  GroupsDecision,
  ShareStateChange,
} from '../../../coordination/groups/decision.ts'
import { errorReply } from '../../../coordination/groups/error-reply.ts'
import { type GroupRecord, storedValueVersion } from '../../../coordination/groups/record.ts'
import { emptyGroups, type GroupsState } from '../../../coordination/groups/state.ts'
import { timersAfterLoad } from '../../../coordination/groups/timers-after-load.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../../../protocol/stored/groups.ts'
import type {
  Effect,
  EncodedRecord,
  LoadedRecord,
  Replayer,
  ReplayResult,
  StateMachine,
} from '../runtime/state-machine.ts'

export interface GroupTypes {
  readonly state: GroupsState
  readonly request: Extract<GroupCommand, { readonly token: number }>
  readonly event: GroupEvent
  readonly reply: GroupReply
  readonly record: GroupRecord
  readonly decision: GroupsDecision
}

/** Skips records of an unknown type, as Kafka does: another Kafka version wrote them, and they are not offsets. */
function replay(
  state: GroupsState,
  { key, value, offset, producerId }: LoadedRecord,
): ReplayResult<GroupsState> {
  const record = decodeGroupRecord(key, value)
  if (!record.ok) {
    const { reason, message } = record.error
    return reason === 'unknown-type' ? { ok: true, state, skipped: message } : { ok: false, reason: message }
  }
  return { ok: true, state: applyRecord(state, record.value, { offset, producerId }), skipped: null }
}

export const groupReplayer: Replayer<GroupsState> = {
  emptyState: emptyGroups,
  replay,
  replayTransactionEnd: applyTransactionEnd,
}

export function encodeStoredRecord(record: GroupRecord): EncodedRecord {
  return encodeGroupRecord(record, storedValueVersion(record))
}

/**
 * MEMBER_ID_REQUIRED writes nothing, so send it without waiting for the commit. A client that timed out would request a
 * second id, and the next rebalance would wait for both.
 */
function assignsMemberId({ replies: [reply] }: GroupsDecision): boolean {
  return reply?.api === 'join-group' && reply.body.errorCode === errorCode.MEMBER_ID_REQUIRED
}

export function groupStateMachine(
  context: (command?: GroupCommand) => GroupsContext,
  onChange: (change: GroupChangeEvent, before: GroupsState) => void = () => {},
  changeShareState: (change: ShareStateChange) => Effect<GroupEvent> = () => () => {},
  onEvicted: (groupIds: readonly string[]) => void = () => {},
  onRebalanceChanged: (groupId: string) => void = () => {},
): StateMachine<GroupTypes> {
  return {
    name: 'group',
    ...groupReplayer,
    decide: (state, command) => decide(state, command, context(command)),
    apply: applyDecision,
    encode: encodeStoredRecord,
    timersAfterLoad: (state) => timersAfterLoad(state, context()),
    errorReply: errorReply,
    repliesImmediately: assignsMemberId,
    effectsOf: ({ shareStateChange, evictedGroupIds }) => {
      if (evictedGroupIds?.length) return [() => onEvicted(evictedGroupIds)]
      return shareStateChange ? [changeShareState(shareStateChange)] : []
    },
    observe(before, after, command) {
      for (const change of groupChanges(before, after, command)) onChange(change, before)
      const groupId = groupIdOf(command)
      if (groupId === null) return
      const isRebalancing = after.groups.get(groupId)?.phase === 'PreparingRebalance'
      const wasRebalancing = before.groups.get(groupId)?.phase === 'PreparingRebalance'
      const hasReturned =
        (after.groups.get(groupId)?.absentMembers.size ?? 0) <
        (before.groups.get(groupId)?.absentMembers.size ?? 0)
      if (
        isRebalancing !== wasRebalancing ||
        hasReturned ||
        (isRebalancing && before.offsets !== after.offsets)
      )
        onRebalanceChanged(groupId)
    },
    keepsRecentStates: true,
  }
}
