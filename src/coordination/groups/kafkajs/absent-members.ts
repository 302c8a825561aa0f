/**
 * Tracks the members that have not contacted the coordinator since it loaded their group.
 *
 * A load starts every session again. With a session timeout of 30 s:
 *
 * 1. A kafkajs consumer crashes during an outage, and returns with a new member id.
 * 2. The coordinator has waited 20 s for the old id when it moves to another broker.
 * 3. The next coordinator would wait 30 s more. So the absence of 20 s is stored, and it waits only 10 s.
 */
import { absentMsTag } from '../../../protocol/extensions/group-tags.ts'
import { coordinationLimits } from '../../limits.ts'
import { type ClassicGroup, usesConsumerProtocolType } from '../classic-group.ts'
import { assignedPartitions } from '../consumer/classic-protocol.ts'
import { type GroupsContext, type GroupsDecision, type TimerChange, timerKey } from '../decision.ts'
import { draftOf, type GroupDraft, noChange, store, toDecision } from '../draft.ts'
import type { GroupsState } from '../state.ts'

export function markPresent(draft: GroupDraft, memberId: string): void {
  const { group } = draft
  if (group.absentMembers.has(memberId))
    draft.group = { ...group, absentMembers: group.absentMembers.without(memberId) }
}

interface Fetcher {
  readonly clientId: string
  readonly clientHost: string
  readonly assignment: Buffer
}

function sharePartition(one: Fetcher, other: Fetcher): boolean {
  const assigned = assignedPartitions(other.assignment)
  return [...assignedPartitions(one.assignment)].some(([topic, partitions]) =>
    [...partitions].some((partition) => assigned.get(topic)?.has(partition)),
  )
}

/**
 * Omits each member that shares its client id, its host and a partition with a present member of `groups`. It runs five times a second
 * during a failover, so a member with another client id costs only one lookup.
 */
export function withoutLookalikes<Member extends Fetcher>(
  absent: readonly Member[],
  groups: readonly ClassicGroup[],
): Member[] {
  const byClientId = Map.groupBy(absent, ({ clientId }) => clientId)
  const resembled = new Set<Member>()
  for (const group of groups)
    for (const present of group.members.values()) {
      const candidates = byClientId.get(present.clientId)
      if (candidates === undefined || group.absentMembers.has(present.id) || !usesConsumerProtocolType(group))
        continue
      for (const member of candidates)
        if (
          member.clientHost === present.clientHost &&
          !resembled.has(member) &&
          sharePartition(member, present)
        )
          resembled.add(member)
    }
  return absent.filter((member) => !resembled.has(member))
}

/** For how long earlier coordinators have waited, by member id. Omits the members that were present. */
export function storedAbsences({ stored }: ClassicGroup): ReadonlyMap<string, number> {
  const absences = stored?.members.map((member) => [member.memberId, absentMsTag.read(member)] as const)
  return new Map(absences?.filter(([, absentMs]) => absentMs > 0))
}

export function absenceTimer(groupId: string): TimerChange {
  return {
    type: 'set',
    key: timerKey.absence(groupId),
    delayMs: coordinationLimits.absenceIntervalMs,
    command: { type: 'absence-interval-ended', groupId },
    keepsExisting: true,
  }
}

/** Adds the interval to the stored absence of each absent member, and clears that of the members that have returned. */
export function decideAbsenceIntervalEnded(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(groupId)
  if (group === undefined || group.stored === null) return noChange

  const members = group.stored.members.map((stored) => {
    const { _unknownTaggedFields, ...member } = stored
    // A removed member stays in the record until the rebalance completes.
    const isAbsent = group.absentMembers.has(member.memberId) || !group.members.has(member.memberId)
    const absentMs = isAbsent ? absentMsTag.read(stored) + coordinationLimits.absenceIntervalMs : 0
    return { ...member, ...absentMsTag.write(Math.min(absentMs, member.sessionTimeout)) }
  })
  const before = storedAbsences(group)
  if (members.every((member) => absentMsTag.read(member) === (before.get(member.memberId) ?? 0)))
    return noChange

  const draft = draftOf(group, context)
  store(draft, { ...group.stored, members })
  draft.timers.push(absenceTimer(groupId))
  return toDecision(draft, group)
}
