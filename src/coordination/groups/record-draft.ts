/** A mutable draft of a decision about a group whose state is in records. Writing a record also applies it to the group. */
import { coordinationLimits } from '../limits.ts'
import {
  type GroupReply,
  type GroupsContext,
  type GroupsDecision,
  type TimerChange,
  timerKey,
} from './decision.ts'
import type { GroupRecord } from './record.ts'

export interface RecordDraft<Group, Record extends GroupRecord> {
  group: Group
  readonly context: GroupsContext
  readonly apply: (group: Group, record: Record) => Group
  readonly records: GroupRecord[]
  readonly replies: GroupReply[]
  readonly timers: TimerChange[]
}

export function recordDraft<Group, Record extends GroupRecord>(
  group: Group,
  apply: (group: Group, record: Record) => Group,
  context: GroupsContext,
): RecordDraft<Group, Record> {
  return { group, context, apply, records: [], replies: [], timers: [] }
}

export function write<Group, Record extends GroupRecord>(
  draft: RecordDraft<Group, Record>,
  ...records: NoInfer<Record>[]
): void {
  for (const record of records) {
    draft.records.push(record)
    draft.group = draft.apply(draft.group, record)
  }
}

export function finish(
  { records, replies, timers }: Pick<GroupsDecision, 'records' | 'replies' | 'timers'>,
  ...lastReplies: GroupReply[]
): GroupsDecision {
  return { records, changes: [], replies: [...replies, ...lastReplies], timers }
}

export function sessionTimeout(groupId: string, memberId: string, delayMs: number): TimerChange {
  const command = { type: 'session-expired', groupId, memberId } as const
  return { type: 'set', key: timerKey.session(groupId, memberId), delayMs, command }
}

/** Removes the member unless it takes its next step in time: revoking, or rejoining, or syncing. */
export function rebalanceTimer(
  groupId: string,
  member: { readonly id: string; readonly rebalanceTimeoutMs: number },
): TimerChange & { readonly type: 'set' } {
  return {
    type: 'set',
    key: timerKey.rebalance(groupId, member.id),
    delayMs: member.rebalanceTimeoutMs,
    command: { type: 'session-expired', groupId, memberId: member.id, isRebalanceTimeout: true },
  }
}

type TimerDraft = { readonly group: { readonly id: string }; readonly timers: TimerChange[] }

export function cancelRebalanceTimer(draft: TimerDraft, memberId: string): void {
  draft.timers.push({ type: 'cancel', key: timerKey.rebalance(draft.group.id, memberId) })
}

export function cancelTimers(draft: TimerDraft, memberId: string): void {
  draft.timers.push({ type: 'cancel', key: timerKey.session(draft.group.id, memberId) })
  cancelRebalanceTimer(draft, memberId)
}

/**
 * Shortens a member's heartbeat interval until it has reconciled, because each step of a rebalance waits for a
 * heartbeat. The interval also stays short for `configuredMs` after the latest assignment, because changes come in
 * bursts. A large group gets a longer interval, which bounds its heartbeat rate.
 */
export function heartbeatIntervalMs(
  {
    group,
    context,
  }: {
    readonly group: { readonly assignedMs: number; readonly members: { readonly size: number } }
    readonly context: GroupsContext
  },
  configuredMs: number,
  isReconciled: boolean,
): number {
  if (isReconciled && context.nowMs - group.assignedMs >= configuredMs) return configuredMs
  const { fastHeartbeatIntervalMsMin, fastHeartbeatsPerSecondMax } = coordinationLimits
  const affordableMs = Math.ceil((group.members.size / fastHeartbeatsPerSecondMax) * 1_000)
  return Math.min(configuredMs, Math.max(fastHeartbeatIntervalMsMin, affordableMs))
}
