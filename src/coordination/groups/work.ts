/**
 * A mutable draft of a decision about one group: its next state, and the records, replies and timers so far.
 *
 * A draft lives within one call of `decide`.
 */
import { type ClassicGroup, type Member, metadataFor } from './classic-group.ts'
import type { GroupEvent, GroupReply, GroupsContext, GroupsDecision, TimerChange } from './decision.ts'
import { timerKey } from './decision.ts'
import type { GroupMetadataValue, GroupRecord } from './record.ts'

export interface GroupWork {
  group: ClassicGroup
  readonly context: GroupsContext
  readonly records: GroupRecord[]
  readonly replies: GroupReply[]
  readonly timers: TimerChange[]
}

export function workOn(group: ClassicGroup, context: GroupsContext): GroupWork {
  return { group, context, records: [], replies: [], timers: [] }
}

/** Includes the group in `changes` only if it differs from `before`. */
export function finished(work: GroupWork, before: ClassicGroup | undefined): GroupsDecision {
  const { group, records, replies, timers } = work
  const changes = group === before ? [] : [{ groupId: group.id, group }]
  return { records, changes, replies, timers }
}

export function answered(...replies: GroupReply[]): GroupsDecision {
  return { records: [], changes: [], replies, timers: [] }
}

/** The decision for a stale timer. */
export const nothing: GroupsDecision = { records: [], changes: [], replies: [], timers: [] }

export function setTimer(work: GroupWork, key: string, delayMs: number, command: GroupEvent): void {
  work.timers.push({ type: 'set', key, delayMs, command })
}

export function cancelTimer(work: GroupWork, key: string): void {
  work.timers.push({ type: 'cancel', key })
}

export function renewSession(work: GroupWork, member: Member): void {
  expectMember(work, member, member.sessionTimeoutMs)
}

export function expectMember(work: GroupWork, member: Member, delayMs: number): void {
  const { id: groupId } = work.group
  setTimer(work, timerKey.session(groupId, member.id), delayMs, {
    type: 'session-expired',
    groupId,
    memberId: member.id,
  })
}

/** A member cannot heartbeat while it waits for a response, so its session must not expire. */
export function suspendSession(work: GroupWork, memberId: string): void {
  cancelTimer(work, timerKey.session(work.group.id, memberId))
}

export function forgetPendingMember(work: GroupWork, memberId: string): void {
  const { group } = work
  cancelTimer(work, timerKey.session(group.id, memberId))
  work.group = { ...group, pendingMembers: group.pendingMembers.without(memberId) }
}

/** Adds a record with the group's current state. */
export function keepGroup(work: GroupWork): void {
  const { group, context } = work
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
  work.group = { ...group, stateChangedMs: context.nowMs }
  store(work, stored)
}

/**
 * Persists a static member's new id during a rebalance, even if the member had already been removed. The log
 * still holds the previous generation, so after a reload the coordinator would otherwise accept the old
 * incarnation and fence the new one.
 */
export function keepNewLife(work: GroupWork, { instanceId, id }: Member): void {
  const { stored } = work.group
  const former = stored?.members.find(({ groupInstanceId }) => groupInstanceId === instanceId)
  if (instanceId === null || stored === null || former === undefined) return
  const members = stored.members.map((member) => (member === former ? { ...member, memberId: id } : member))
  store(work, { ...stored, members, leader: stored.leader === former.memberId ? id : stored.leader })
}

function store(work: GroupWork, stored: GroupMetadataValue): void {
  work.group = { ...work.group, stored }
  work.records.push({ type: 'GroupMetadata', key: { group: work.group.id }, value: stored })
}
