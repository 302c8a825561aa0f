/** A mutable draft of a decision about one consumer group. Writing a record also applies it to the draft's group. */
import {
  type GroupReply,
  type GroupsContext,
  type GroupsDecision,
  type TimerChange,
  timerKey,
} from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { applyToGroup } from './apply.ts'
import type { ConsumerGroup, ConsumerMember } from './consumer-group.ts'
import type { ConsumerGroupRecord } from './records.ts'

export interface ConsumerDraft {
  group: ConsumerGroup
  readonly context: GroupsContext
  readonly records: GroupRecord[]
  readonly replies: GroupReply[]
  readonly timers: TimerChange[]
}

export function consumerDraft(group: ConsumerGroup, context: GroupsContext): ConsumerDraft {
  return { group, context, records: [], replies: [], timers: [] }
}

export function finish(
  { records, replies, timers }: ConsumerDraft,
  ...lastReplies: GroupReply[]
): GroupsDecision {
  return { records, changes: [], replies: [...replies, ...lastReplies], timers }
}

export function write(draft: ConsumerDraft, ...records: ConsumerGroupRecord[]): void {
  for (const record of records) {
    draft.records.push(record)
    draft.group = applyToGroup(draft.group, record)
  }
}

export function sessionTimer(
  groupId: string,
  member: ConsumerMember,
  { consumer }: GroupsContext,
): TimerChange {
  return {
    type: 'set',
    key: timerKey.session(groupId, member.id),
    delayMs: member.classic?.sessionTimeoutMs ?? consumer.sessionTimeoutMs(groupId),
    command: { type: 'session-expired', groupId, memberId: member.id },
  }
}

/** Removes the member unless it takes its next step in time: revoking partitions, or rejoining, or syncing. */
export function rebalanceTimer(
  groupId: string,
  member: ConsumerMember,
): TimerChange & { readonly type: 'set' } {
  return {
    type: 'set',
    key: timerKey.rebalance(groupId, member.id),
    delayMs: member.rebalanceTimeoutMs,
    command: { type: 'session-expired', groupId, memberId: member.id, isRebalanceTimeout: true },
  }
}

export function renewSession(draft: ConsumerDraft, member: ConsumerMember): void {
  draft.timers.push(sessionTimer(draft.group.id, member, draft.context))
}

export function cancelRebalanceTimer(draft: ConsumerDraft, memberId: string): void {
  draft.timers.push({ type: 'cancel', key: timerKey.rebalance(draft.group.id, memberId) })
}

export function cancelTimers(draft: ConsumerDraft, memberId: string): void {
  draft.timers.push({ type: 'cancel', key: timerKey.session(draft.group.id, memberId) })
  cancelRebalanceTimer(draft, memberId)
}
