/**
 * A mutable draft of a decision about one group: its next state, and the records, replies and timers so far.
 *
 * A draft lives within one call of `decide`.
 */

import { type ClassicGroup, type Member, metadataFor } from './classic-group.ts'
import type { GroupEvent, GroupReply, GroupsContext, GroupsDecision, TimerChange } from './decision.ts'
import { timerKey } from './decision.ts'
import type { GroupMetadataValue, GroupRecord } from './record.ts'

export interface GroupDraft {
  group: ClassicGroup
  readonly context: GroupsContext
  readonly records: GroupRecord[]
  readonly replies: GroupReply[]
  readonly timers: TimerChange[]
}

export function draftOf(group: ClassicGroup, context: GroupsContext): GroupDraft {
  return { group, context, records: [], replies: [], timers: [] }
}

/** Includes the group in `changes` only if it differs from `before`. */
export function toDecision(draft: GroupDraft, before: ClassicGroup | undefined): GroupsDecision {
  const { group, records, replies, timers } = draft
  const changes = group === before ? [] : [{ groupId: group.id, group }]
  return { records, changes, replies, timers }
}

export function replyOnly(...replies: GroupReply[]): GroupsDecision {
  return { records: [], changes: [], replies, timers: [] }
}

export const noChange: GroupsDecision = { records: [], changes: [], replies: [], timers: [] }

export function setTimer(draft: GroupDraft, key: string, delayMs: number, command: GroupEvent): void {
  draft.timers.push({ type: 'set', key, delayMs, command })
}

export function cancelTimer(draft: GroupDraft, key: string): void {
  draft.timers.push({ type: 'cancel', key })
}

export function renewSession(draft: GroupDraft, member: Member): void {
  setSessionTimer(draft, member, member.sessionTimeoutMs)
}

export function setSessionTimer(draft: GroupDraft, member: Member, delayMs: number): void {
  const { id: groupId } = draft.group
  setTimer(draft, timerKey.session(groupId, member.id), delayMs, {
    type: 'session-expired',
    groupId,
    memberId: member.id,
  })
}

/** A member cannot heartbeat while it waits for a response, so its session must not expire. */
export function suspendSession(draft: GroupDraft, memberId: string): void {
  cancelTimer(draft, timerKey.session(draft.group.id, memberId))
}

export function removePendingMember(draft: GroupDraft, memberId: string): void {
  const { group } = draft
  cancelTimer(draft, timerKey.session(group.id, memberId))
  draft.group = { ...group, pendingMembers: group.pendingMembers.without(memberId) }
}

/** Adds a record with the group's current state. */
export function persistGroup(draft: GroupDraft): void {
  const { group, context } = draft
  const members = [...group.members.values()].map((member) => ({
    memberId: member.id,
    groupInstanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: metadataFor(member, group.protocolName),
    assignment: member.assignment,
  }))
  const stored: GroupMetadataValue = {
    protocolType: group.protocolType ?? '',
    generation: group.generation,
    protocol: group.protocolName,
    leader: group.leaderId,
    currentStateTimestamp: BigInt(context.nowMs),
    members,
  }
  draft.group = { ...group, stateChangedMs: context.nowMs }
  store(draft, stored)
}

/**
 * Persists a static member's new id during a rebalance, even if the member had already been removed. The log
 * still holds the previous generation, so after a reload the coordinator would otherwise accept the old
 * incarnation and fence the new one.
 */
export function persistStaticMemberId(draft: GroupDraft, { instanceId, id }: Member): void {
  const { stored } = draft.group
  const former = stored?.members.find(({ groupInstanceId }) => groupInstanceId === instanceId)
  if (instanceId === null || stored === null || former === undefined) return
  const members = stored.members.map((member) => (member === former ? { ...member, memberId: id } : member))
  store(draft, { ...stored, members, leader: stored.leader === former.memberId ? id : stored.leader })
}

export function store(draft: GroupDraft, stored: GroupMetadataValue): void {
  draft.group = { ...draft.group, stored }
  draft.records.push({ type: 'GroupMetadata', key: { group: draft.group.id }, value: stored })
}
