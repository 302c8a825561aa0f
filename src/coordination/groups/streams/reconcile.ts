/**
 * Moves a member one step towards its target tasks.
 *
 * A member first revokes what it lost. It gets an active task only when no other member has it as active, and it gets a
 * task in any role only when its process has released the task's state directory.
 */

import { partitionKey } from '../../../common/partitions.ts'
import { isReconciled } from '../consumer/consumer-group.ts'
import { contains, eachPartition, filter, isSubset, overlaps, union } from '../consumer/partitions.ts'
import type { StreamsGroup, StreamsMember } from './streams-group.ts'
import { byRole, isEmpty, noTasks, type Role, roles, type Task, type Tasks } from './tasks.ts'

/** `owned` is what the member reports to have, or null if it did not say. Returns `member` itself if nothing changes. */
export function reconcileTasks(
  group: StreamsGroup,
  member: StreamsMember,
  owned: Tasks | null,
): StreamsMember {
  const mayOwnAny = (tasks: Tasks): boolean =>
    !isEmpty(tasks) && (owned === null || roles.some((role) => overlaps(tasks[role], owned[role])))
  if (isReconciled(group, member) || mayOwnAny(member.revoking)) return member

  const target = group.targets.get(member.id) ?? noTasks
  const kept = byRole((role) => filter(member.assigned[role], (task) => contains(target[role], task)))
  const lost = byRole((role) => filter(member.assigned[role], (task) => !contains(target[role], task)))
  if (mayOwnAny(lost))
    return { ...member, previousEpoch: member.epoch, state: 'unrevoked', assigned: kept, revoking: lost }

  const members = [...group.members.values()]
  const isFree = (task: Task, role: Role): boolean =>
    members.every((other) =>
      other.processId === member.processId
        ? roles.every((held) => !holds(other, held, task))
        : role === 'standby' || !holds(other, 'active', task),
    )
  const gained = byRole((role) =>
    filter(target[role], (task) => !contains(kept[role], task) && isFree(task, role)),
  )
  const assigned = byRole((role) => union(kept[role], gained[role]))

  const state = roles.every((role) => isSubset(target[role], assigned[role])) ? 'stable' : 'unreleased'
  const epoch = group.assignmentEpoch
  if (state === member.state && epoch === member.epoch && isEmpty(gained) && isEmpty(lost)) return member

  const assignmentEpochs = new Map(member.assignmentEpochs)
  for (const task of eachPartition(gained.active)) assignmentEpochs.set(partitionKey(task), epoch)
  return {
    ...member,
    epoch,
    previousEpoch: member.epoch,
    state,
    assigned,
    revoking: noTasks,
    assignmentEpochs,
  }
}

function holds({ assigned, revoking }: StreamsMember, role: Role, task: Task): boolean {
  return contains(assigned[role], task) || contains(revoking[role], task)
}
