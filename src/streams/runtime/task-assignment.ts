/**
 * Assigns tasks to instances (after KIP-441).
 *
 * First it finds a balanced target that moves few tasks. A stateful task whose target lacks its state stays on an instance that has
 * it, and the target gets a warm-up replica. When that has caught up, its instance requests the next rebalance.
 */

export interface TaskFacts {
  readonly id: string
  readonly isStateful: boolean
}

export interface InstanceFacts {
  readonly id: string
  /** Its active tasks before this rebalance. */
  readonly active: readonly string[]
  /** The tasks whose state it has, nearly up to date. */
  readonly warm: readonly string[]
  /** The tasks of which it has any state, but not those that it is restoring from nothing. */
  readonly local: readonly string[]
}

export interface InstanceTasks {
  readonly active: string[]
  /** Includes the warm-up replicas. */
  readonly standby: string[]
  readonly warmUp: string[]
}

type Claim = (instance: InstanceFacts, task: TaskFacts) => boolean

const wasActive: Claim = ({ active }, { id }) => active.includes(id)
const isWarm: Claim = ({ warm }, { id }) => warm.includes(id)
const hasState: Claim = ({ local }, { id }) => local.includes(id)
const anyInstance: Claim = () => true

function leastLoaded(
  instances: readonly InstanceFacts[],
  loadOf: (instance: InstanceFacts) => number,
): InstanceFacts | undefined {
  return instances.reduce<InstanceFacts | undefined>(
    (best, next) => (best && loadOf(best) <= loadOf(next) ? best : next),
    undefined,
  )
}

/** Loads differ by at most one. */
function balancedTargets(
  tasks: readonly TaskFacts[],
  instances: readonly InstanceFacts[],
): Map<TaskFacts, InstanceFacts> {
  const targets = new Map<TaskFacts, InstanceFacts>()
  const loads = new Map(instances.map((instance) => [instance, 0]))
  const loadOf = (instance: InstanceFacts): number => loads.get(instance) ?? 0
  const place = (candidates: readonly TaskFacts[], claims: Claim, loadMax: number): void => {
    for (const task of candidates) {
      if (targets.has(task)) continue
      const chosen = leastLoaded(
        instances.filter((instance) => loadOf(instance) < loadMax && claims(instance, task)),
        loadOf,
      )
      if (chosen === undefined) continue
      targets.set(task, chosen)
      loads.set(chosen, loadOf(chosen) + 1)
    }
  }

  const share = Math.floor(tasks.length / instances.length)
  const isShort = (instance: InstanceFacts): boolean => instance.active.length < share
  // An instance with too many tasks gives up those that are ready elsewhere.
  const readiness = (task: TaskFacts): number =>
    Number(instances.some((one) => isShort(one) && !wasActive(one, task) && isWarm(one, task)))
  const ordered = tasks.toSorted((a, b) => readiness(a) - readiness(b))
  // The first instance to start gets every task. It must not go on rebuilding the state that a later one has on disk.
  const staysActive: Claim = (instance, task) =>
    wasActive(instance, task) && (hasState(instance, task) || !instances.some((one) => hasState(one, task)))
  place(ordered, staysActive, share)
  place(ordered, isWarm, share)

  // The remainder stays where it is, if enough tasks are left to give every instance its share.
  const remainder = tasks.length % instances.length
  for (const claims of [staysActive, isWarm])
    for (const task of ordered)
      if (instances.filter((one) => loadOf(one) > share).length < remainder) place([task], claims, share + 1)

  for (const claims of [hasState, anyInstance]) place(ordered, claims, share)
  for (const claims of [hasState, anyInstance]) place(ordered, claims, share + 1)
  return targets
}

/** `tasks` are in the order of their sub-topologies, which spreads each over the instances. */
export function assignTasks(
  tasks: readonly TaskFacts[],
  instances: readonly InstanceFacts[],
  standbyReplicas: number,
): Map<string, InstanceTasks> {
  const result = new Map(
    instances.map(({ id }): [string, InstanceTasks] => [id, { active: [], standby: [], warmUp: [] }]),
  )
  const tasksOf = ({ id }: InstanceFacts): InstanceTasks => result.get(id) as InstanceTasks

  for (const [task, target] of balancedTargets(tasks, instances)) {
    const warm =
      task.isStateful && !isWarm(target, task) ? instances.filter((instance) => isWarm(instance, task)) : []
    const owner =
      warm.find((instance) => wasActive(instance, task)) ??
      leastLoaded(warm, (one) => tasksOf(one).active.length) ??
      target
    tasksOf(owner).active.push(task.id)
    if (owner === target) continue
    tasksOf(target).standby.push(task.id)
    tasksOf(target).warmUp.push(task.id)
  }

  for (const task of tasks.filter(({ isStateful }) => isStateful)) {
    for (let count = 0; count < standbyReplicas; count++) {
      const holds = (instance: InstanceFacts): boolean =>
        [...tasksOf(instance).active, ...tasksOf(instance).standby].includes(task.id)
      const free = instances.filter((instance) => !holds(instance))
      const preferred = [isWarm, hasState]
        .map((claims) => free.filter((instance) => claims(instance, task)))
        .find(({ length }) => length > 0)
      const chosen = leastLoaded(preferred ?? free, (instance) => tasksOf(instance).standby.length)
      if (chosen !== undefined) tasksOf(chosen).standby.push(task.id)
    }
  }
  return result
}
