/**
 * The sticky task assignor.
 *
 * The members' numbers of active tasks differ by at most one. Within that limit a task stays on its member, or else
 * goes to a process that has its state. A process never gets two copies of a task, because they would share a directory.
 */
import { eachPartition, partitionSet } from '../consumer/partitions.ts'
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
  const bySubtopology = new Map(
    subtopologies.map(({ id, taskCount, isStateful }) => [
      id,
      Array.from(
        { length: taskCount },
        (_, partition): Placement => ({
          task: { topicId: id, partition },
          isStateful,
          previous: { active: [], standby: [] },
          holders: new Set(),
        }),
      ),
    ]),
  )
  for (const load of loads)
    for (const role of roles)
      for (const { topicId, partition } of eachPartition(load.member.previous[role]))
        bySubtopology.get(topicId)?.[partition]?.previous[role].push(load)
  const placements = [...bySubtopology.values()].flat()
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

/** Chooses one of the members that `accepts` allows for a task. */
type Chooser = (placement: Placement, accepts: (load: Load) => boolean) => Load | undefined

function lightestOf(candidates: (placement: Placement) => readonly Load[]): Chooser {
  return (placement, accepts) => lightest(candidates(placement).filter(accepts))
}

/** Like `lightestOf` for all members, without visiting them all for each task: the lightest ones take turns. */
function inTurn(loads: readonly Load[]): Chooser {
  let waiting: Load[] = []
  return (_placement, accepts) => {
    if (waiting.length === 0) waiting = nextRound(loads)
    const index = waiting.findIndex(accepts)
    return index < 0 ? lightest(loads.filter(accepts)) : waiting.splice(index, 1)[0]
  }
}

/** The members with the fewest tasks, ordered by the load that their process will have at their turn. */
function nextRound(loads: readonly Load[]): Load[] {
  const fewest = loads.reduce((count, load) => Math.min(count, taskCountOf(load)), Number.POSITIVE_INFINITY)
  const byProcess = Map.groupBy(
    loads.filter((load) => taskCountOf(load) === fewest),
    ({ process }) => process,
  )
  return [...byProcess]
    .flatMap(([{ taskCount, members }, threads]) =>
      threads.map((load, turn) => ({ load, rank: (taskCount + turn) / members.length })),
    )
    .sort((a, b) => a.rank - b.rank)
    .map(({ load }) => load)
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
  const place = (ordered: readonly Placement[], choose: Chooser): void => {
    for (const placement of ordered) {
      const load = placement.holders.size === 0 ? choose(placement, hasRoom) : undefined
      if (load === undefined) continue
      give(load, 'active', placement)
      if (load.active.length > quota) extras--
    }
  }
  // Both orders spread each subtopology. A member keeps its first tasks, and new tasks go to the members in turn.
  const byPartition = placements.toSorted((a, b) => a.task.partition - b.task.partition)
  place(
    byPartition,
    lightestOf(({ previous }) => previous.active),
  )
  place(
    byPartition,
    lightestOf(({ previous }) => previous.standby),
  )
  place(byPartition, lightestOf(nearState))
  place(placements, inTurn(loads))
}

function assignStandbys(placements: readonly Placement[], loads: readonly Load[], wanted: number): void {
  const stateful = placements.filter(({ isStateful }) => isStateful)
  const replicas = Math.min(wanted, new Set(loads.map(({ process }) => process)).size - 1)
  const quota = Math.ceil((placements.length + stateful.length * replicas) / loads.length)
  const underQuota = (candidates: readonly Load[]): Load[] =>
    candidates.filter((load) => taskCountOf(load) < quota)
  const place = (choose: Chooser): void => {
    for (const placement of stateful)
      while (placement.holders.size <= replicas) {
        const load = choose(placement, ({ process }) => !placement.holders.has(process))
        if (load === undefined) break
        give(load, 'standby', placement)
      }
  }
  place(lightestOf(({ previous }) => underQuota(previous.standby)))
  place(lightestOf((placement) => underQuota(nearState(placement))))
  place(inTurn(loads))
}
