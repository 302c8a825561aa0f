/**
 * Finds the members that a coordinator is waiting for, and tracks those that have not contacted it since it loaded their group.
 *
 * A load starts every session again. With a session timeout of 30 s:
 *
 * 1. A kafkajs consumer crashes during an outage, and returns with a new member id.
 * 2. The coordinator has waited 20 s for the old id when it moves to another broker.
 * 3. The next coordinator would wait 30 s more. So the absence of 20 s is stored, and it waits only 10 s.
 */

import { assert } from '../../../common/assert.ts'
import type { TopicPartition } from '../../../common/partitions.ts'
import { ANY_OFFSET } from '../../../protocol/extensions/groups/absent-members.ts'
import { absentMsTag } from '../../../protocol/extensions/groups/group-tags.ts'
import { coordinationLimits } from '../../limits.ts'
import { type ClassicGroup, type Member, usesConsumerProtocolType } from '../classic-group.ts'
import { assignedPartitions } from '../consumer/classic-protocol.ts'
import { type GroupsContext, type GroupsDecision, type TimerChange, timerKey } from '../decision.ts'
import { draftOf, type GroupDraft, noChange, store, toDecision } from '../draft.ts'
import { holdsOf, isMoved } from '../holds/holds.ts'
import { positionsOf } from '../start-offsets.ts'
import type { GroupsState } from '../state.ts'

export function markPresent(draft: GroupDraft, memberId: string): void {
  const { group } = draft
  if (group.absentMembers.has(memberId))
    draft.group = { ...group, absentMembers: group.absentMembers.without(memberId) }
}

interface Fetcher {
  readonly memberId: string
  readonly clientId: string
  readonly clientHost: string
  readonly assignment: Buffer
}

interface RebalancingFetcher extends Fetcher {
  readonly generation: number
  readonly positions: readonly {
    readonly topic: string
    readonly partition: number
    readonly offset: bigint
  }[]
}

function fetcherOf({ id, clientId, clientHost, assignment }: Member): Fetcher {
  return { memberId: id, clientId, clientHost, assignment }
}

function partitionsOf({ assignment }: Pick<Fetcher, 'assignment'>): { topic: string; partition: number }[] {
  return [...assignedPartitions(assignment)].flatMap(([topic, partitions]) =>
    [...partitions].map((partition) => ({ topic, partition })),
  )
}

/** The members that have not found this coordinator. */
export function lostMembers(group: ClassicGroup): Fetcher[] {
  assert(usesConsumerProtocolType(group), "only a consumer's assignment names partitions")
  return [...group.members.values()].filter(({ id }) => group.absentMembers.has(id)).map(fetcherOf)
}

/** The kafkajs members with partitions that have yet to join the group's rebalance. */
export function rebalancingMembers(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): RebalancingFetcher[] {
  const group = state.groups.get(groupId)
  if (group?.phase !== 'PreparingRebalance' || !usesConsumerProtocolType(group)) return []

  const positionOf = positionsOf(state, groupId, context)
  const holds = holdsOf(state, groupId)
  const resumeOffset = (id: TopicPartition): bigint => {
    const position = positionOf(id)
    // Without a commit, a later rejoin would lead to the same offset. After a move, the member's position no longer counts.
    return position.kind !== 'committed' || isMoved(holds, id) ? ANY_OFFSET : position.offset
  }
  return [...group.members.values()]
    .filter(({ joining, needsRejoinHelp }) => joining === null && needsRejoinHelp)
    .map((member) => ({
      ...fetcherOf(member),
      generation: group.generation,
      positions: partitionsOf(member).map((id) => ({ ...id, offset: resumeOffset(id) })),
    }))
    .filter(({ positions }) => positions.length > 0)
}

/**
 * Omits each member that shares its client id, its host and a partition with another, present member of `groups`. It runs several
 * times in each rebalance, so a member with another client id costs only one lookup.
 */
export function withoutLookalikes<Listed extends Fetcher>(
  listed: readonly Listed[],
  groups: readonly ClassicGroup[],
): Listed[] {
  const keysOf = (member: Omit<Fetcher, 'memberId'>): string[] =>
    partitionsOf(member).map(
      ({ topic, partition }) => `${partition} ${topic} ${member.clientHost} ${member.clientId}`,
    )
  const clientIds = new Set(listed.map(({ clientId }) => clientId))
  const readers = new Map<string, string[]>()
  for (const group of groups)
    for (const present of group.members.values()) {
      if (
        !clientIds.has(present.clientId) ||
        group.absentMembers.has(present.id) ||
        !usesConsumerProtocolType(group)
      )
        continue
      // Two readers are enough to show that one of them is another member.
      for (const key of keysOf(present))
        readers.set(key, [present.id, ...(readers.get(key)?.slice(0, 1) ?? [])])
    }
  return listed.filter((member) =>
    keysOf(member).every((key) => (readers.get(key) ?? []).every((id) => id === member.memberId)),
  )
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
    // A removed member stays in the record until the rebalance completes.
    const isAbsent = group.absentMembers.has(stored.memberId) || !group.members.has(stored.memberId)
    const absentMs = isAbsent ? absentMsTag.read(stored) + coordinationLimits.absenceIntervalMs : 0
    const { _unknownTaggedFields = [] } = absentMsTag.write(Math.min(absentMs, stored.sessionTimeout))
    return { ...stored, _unknownTaggedFields }
  })
  const before = storedAbsences(group)
  if (members.every((member) => absentMsTag.read(member) === (before.get(member.memberId) ?? 0)))
    return noChange

  const draft = draftOf(group, context)
  store(draft, { ...group.stored, members })
  draft.timers.push(absenceTimer(groupId))
  return toDecision(draft, group)
}
