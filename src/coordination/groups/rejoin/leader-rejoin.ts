/**
 * Lets a kafkajs leader rejoin without a rebalance, unless it then computes another assignment.
 *
 * Kafka takes a leader's JoinGroup for a request to rebalance. kafkajs also sends one to find its coordinator, and after
 * every fetch from a former partition leader. With its defaults, a rebalance stops the group for up to 8 s.
 */
import { assert } from '../../../common/assert.ts'
import { type ClassicGroup, type Member, noBytes } from '../classic-group.ts'
import type { HeartbeatCommand, JoinGroupCommand, SyncGroupCommand } from '../decision.ts'
import { heldAssignment } from '../holds/enforce.ts'
import type { Holds } from '../holds/holds.ts'

export function rejoinsInPlace(member: Member, command: JoinGroupCommand | SyncGroupCommand): boolean {
  // kafkajs has no static members, and a static leader that restarts sends no assignment.
  return command.needsRejoinHelp && member.instanceId === null
}

/**
 * A kafkajs leader requests metadata between its JoinGroup and its SyncGroup. If that fails, it resumes its fetchers and sends
 * heartbeats in the new generation. Unless one of them fails, the group waits a whole rebalance timeout for its assignment.
 */
export function hasAbandonedSync(group: ClassicGroup, member: Member, command: HeartbeatCommand): boolean {
  assert(
    command.request.generationId === group.generation,
    'a heartbeat of another generation has been rejected',
  )
  const owesAssignment =
    group.phase === 'CompletingRebalance' && member.id === group.leaderId && member.syncing === null
  return command.needsRejoinHelp && owesAssignment
}

export function changesAssignment(group: ClassicGroup, { request }: SyncGroupCommand, holds: Holds): boolean {
  assert(
    group.phase === 'Stable' && request.memberId === group.leaderId,
    'only the leader of a stable group repeats its assignment',
  )
  const assignments = new Map(request.assignments.map((part) => [part.memberId, part.assignment]))
  return [...group.members.values()].some(
    ({ id, assignment }) => !assignment.equals(heldAssignment(group, holds, assignments.get(id) ?? noBytes)),
  )
}
