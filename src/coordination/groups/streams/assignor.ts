/**
 * The sticky task assignor.
 *
 * The members' numbers of active tasks differ by at most one. Within that limit a task stays on its member, or else
 * goes to a process that has its state. A process never gets two copies of a task, because they would share a directory.
 */
import { contains, partitionSet } from '../consumer/partitions.ts'
import { byRole, type Role, roles, type Task, type Tasks } from './tasks.ts'

export interface TaskAssignee {
  readonly id: string
  readonly processId: string
  /** The member's previous target. */
  readonly previous: Tasks
}

export interface SubtopologyTasks {
  readonly id: string
  readonly taskCount: number
  readonly isStateful: boolean
}

interface Process {
  taskCount: number
  readonly members: Load[]
}

interface Load extends Record<Role, Task[]> {
  readonly member: TaskAssignee
  readonly process: Process
}

interface Placement {
  readonly task: Task
  readonly isStateful: boolean
  /** The members that had the task, by role. */
  readonly previous: Record<Role, Load[]>
  readonly holders: Set<Process>
}

/** The result is by member id. */
export function assignTasks(
  members: readonly TaskAssignee[],
  subtopologies: readonly SubtopologyTasks[],
  standbyReplicas: number,
): Map<string, Tasks> {
  const loads = loadsOf(members)
  if (loads.length === 0) return new Map()
  const placements = subtopologies.flatMap(({ id, taskCount, isStateful }) =>
    Array.from({ length: taskCount }, (_, partition): Placement => {
      const task = { topicId: id, partition }
      const had = (role: Role): Load[] => loads.filter(({ member }) => contains(member.previous[role], task))
      return {
        task,
        isStateful,
        previous: { active: had('active'), standby: had('standby') },
        holders: new Set(),
      }
    }),
  )
  assignActive(placements, loads)
  assignStandbys(placements, loads, standbyReplicas)
  return new Map(loads.map((load) => [load.member.id, byRole((role) => partitionSet(load[role]))]))
}

function loadsOf(members: readonly TaskAssignee[]): Load[] {
  return [...Map.groupBy(members, ({ processId }) => processId).values()].flatMap((threads) => {
    const process: Process = { taskCount: 0, members: [] }
    for (const member of threads) process.members.push({ member, process, active: [], standby: [] })
    return process.members
  })
}

function give(load: Load, role: Role, { task, holders }: Placement): void {
  load[role].push(task)
  load.process.taskCount++
  holders.add(load.process)
}

function taskCountOf({ active, standby }: Load): number {
  return active.length + standby.length
}

function lightest(loads: readonly Load[]): Load | undefined {
  const perMember = ({ process }: Load): number => process.taskCount / process.members.length
  let best = loads[0]
  for (const load of loads)
    if (
      best !== undefined &&
      (taskCountOf(load) - taskCountOf(best) || perMember(load) - perMember(best)) < 0
    )
      best = load
  return best
}

/** The members of the processes that had the task in any role, and thus have its state on disk. */
function nearState({ previous }: Placement): Load[] {
  return roles.flatMap((role) => previous[role]).flatMap(({ process }) => process.members)
}

function assignActive(placements: readonly Placement[], loads: readonly Load[]): void {
  const quota = Math.floor(placements.length / loads.length)
  /** The number of members that get one task more than the quota. */
  let extras = placements.length % loads.length
  const hasRoom = ({ active }: Load): boolean =>
    active.length < quota || (active.length === quota && extras > 0)
  const place = (
    ordered: readonly Placement[],
    candidates: (placement: Placement) => readonly Load[],
  ): void => {
    for (const placement of ordered) {
      const load = placement.holders.size === 0 ? lightest(candidates(placement).filter(hasRoom)) : undefined
      if (load === undefined) continue
      give(load, 'active', placement)
      if (load.active.length > quota) extras--
    }
  }
  // Both orders spread each subtopology. A member keeps its first tasks, and new tasks go to the members in turn.
  const byPartition = placements.toSorted((a, b) => a.task.partition - b.task.partition)
  place(byPartition, ({ previous }) => previous.active)
  place(byPartition, ({ previous }) => previous.standby)
  place(byPartition, nearState)
  place(placements, () => loads)
}

function assignStandbys(placements: readonly Placement[], loads: readonly Load[], wanted: number): void {
  const stateful = placements.filter(({ isStateful }) => isStateful)
  const replicas = Math.min(wanted, new Set(loads.map(({ process }) => process)).size - 1)
  const quota = Math.ceil((placements.length + stateful.length * replicas) / loads.length)
  const underQuota = (candidates: readonly Load[]): Load[] =>
    candidates.filter((load) => taskCountOf(load) < quota)
  const place = (candidates: (placement: Placement) => readonly Load[]): void => {
    for (const placement of stateful)
      while (placement.holders.size <= replicas) {
        const load = lightest(candidates(placement).filter(({ process }) => !placement.holders.has(process)))
        if (load === undefined) break
        give(load, 'standby', placement)
      }
  }
  place(({ previous }) => underQuota(previous.standby))
  place((placement) => underQuota(nearState(placement)))
  place(() => loads)
}
