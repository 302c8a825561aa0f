/** The tasks of an instance: it opens and closes them as assignments change, and knows which state is warm. */

import type { ConsumerBatch, PartitionOffset, PositionReset } from '../../client/index.ts'
import { type Condition, isRetriableError, partitionName } from '../../client/internal.ts'
import { backoffMs } from '../../common/backoff.ts'
import { holdsResults } from '../topology/time-paths.ts'
import type { Topology } from '../topology/topology.ts'
import { ActiveTask, type TaskServices } from './active-task.ts'
import { type Assignment, NO_TASKS, type Subscription } from './assignor.ts'
import { Halts } from './halts.ts'
import type { InputQueue } from './input-queues.ts'
import type { LocalState } from './local-state.ts'
import { RETRY_BACKOFF } from './options.ts'
import type { UnitReport } from './status.ts'
import { parseTaskId } from './task-id.ts'

/** Kafka Streams' `acceptable.recovery.lag`. */
const WARM_LAG_MAX = 10_000

export class TaskManager {
  assignment: Assignment = NO_TASKS
  active: readonly ActiveTask[] = []
  readonly halts: Halts
  /** By id, the last active task that knew its offsets. It speaks for a task that is between two starts. */
  readonly #latest = new Map<string, ActiveTask>()
  readonly #topology: Topology
  readonly #services: TaskServices
  readonly #state: LocalState
  #queues = new Map<string, InputQueue>()
  /** The tasks that have run since their stores were opened. Their state stays warm while they restart. */
  readonly #haveRun = new Set<string>()
  /** The tasks that became active without local state, and have not run since. */
  readonly #startedEmpty = new Set<string>()

  constructor(topology: Topology, services: TaskServices, state: LocalState) {
    this.#topology = topology
    this.#services = services
    this.#state = state
    this.halts = new Halts(services.config)
  }

  get running(): ActiveTask[] {
    return this.active.filter(({ processor }) => processor !== null)
  }

  get subscription(): Omit<Subscription, 'endpoint'> {
    const warm = this.#state.openTasks.filter((id) => this.#haveRun.has(id) || this.#isCaughtUp(id))
    const local = this.#state.localTasks.filter((id) => warm.includes(id) || !this.#startedEmpty.has(id))
    return { active: this.assignment.active, warm, local }
  }

  get isWarmedUp(): boolean {
    const { warmUp } = this.assignment
    return warmUp.length > 0 && warmUp.every((id) => this.#isCaughtUp(id))
  }

  /** The offsets that the task's stores are behind their changelogs. Null if that is unknown. */
  restoreLagOf(taskId: string): number | null {
    const lags = this.#state.storesOf(taskId).map((store) => this.#services.restorer.lagOf(store))
    return lags.includes(null) ? null : lags.reduce<number>((sum, lag) => sum + (lag ?? 0), 0)
  }

  /** The input offsets that are not committed, as far as they are known. */
  get lag(): number {
    return [...this.#latest.values()].reduce((sum, task) => sum + (task.lag ?? 0), 0)
  }

  /** `loopWaitsFor` is what holds up every task. */
  reports(loopWaitsFor: string | null): UnitReport[] {
    return this.assignment.active.map((id) => {
      const task = this.#latest.get(id)
      const waitsFor =
        task === undefined ? 'it waits for its committed offsets' : this.#waitOf(task, loopWaitsFor)
      return { task: id, problem: this.halts.problemOf(id), progress: task?.progress ?? -1, waitsFor }
    })
  }

  /** Call `startActive` next. */
  reassign(assignment: Assignment): void {
    const { restorer } = this.#services
    this.assignment = assignment
    this.halts.retain(assignment.active)
    for (const id of this.#latest.keys()) if (!assignment.active.includes(id)) this.#latest.delete(id)

    const { localTasks } = this.#state
    for (const id of assignment.active) if (!localTasks.includes(id)) this.#startedEmpty.add(id)
    for (const id of assignment.standby) this.#startedEmpty.delete(id)

    for (const id of this.#state.openTasks) {
      if (!assignment.active.includes(id)) this.#haveRun.delete(id)
      if (assignment.active.includes(id) || assignment.standby.includes(id)) continue
      for (const store of this.#state.storesOf(id)) restorer.unfollow(store)
      this.#state.closeTask(id)
    }
    for (const id of assignment.standby)
      for (const store of this.#state.storesOf(id)) if (!restorer.isFollowing(store)) restorer.follow(store)
  }

  /** Creates the active tasks. The promise is for reading their offsets, which may wait for a transaction. */
  async startActive(lifetime: Condition): Promise<void> {
    const { consumer } = this.#services
    const tasks = this.assignment.active.map((id) => this.#create(id))
    this.#setActive(tasks)
    consumer.pause()

    for (let retries = 0; this.active === tasks && !lifetime.isClosed; retries++) {
      try {
        const committed = await consumer.committed([...this.#queues.values()])
        if (this.active === tasks) for (const task of tasks) this.#start(task, committed)
        return
      } catch (error) {
        if (!isRetriableError(error) && !lifetime.isClosed) throw error
        await lifetime.sleep(backoffMs(RETRY_BACKOFF, retries))
      }
    }
  }

  /** Drops one running task's uncommitted work, of which nothing may be in an open transaction. */
  restart(task: ActiveTask): void {
    const { consumer } = this.#services
    const next = this.#create(task.id)
    task.close()
    this.#setActive(this.active.map((other) => (other === task ? next : other)))
    consumer.pause(next.queues)
    this.#start(next, task.committedOffsets)
  }

  onReset(reset: PositionReset): void {
    const queue = this.#queues.get(partitionName(reset))
    // A task that is not running yet will seek, and meet the same gap.
    if (queue !== undefined) this.running.find(({ queues }) => queues.includes(queue))?.onReset(queue, reset)
  }

  /** Drops their uncommitted work. Their stores stay open for the next assignment. */
  closeActive(): void {
    const tasks = this.active
    this.active = []
    this.#queues.clear()
    for (const task of tasks) task.close()
  }

  /** Takes over a poll's records, and starts the tasks that are restored. */
  onPolled(batches: readonly ConsumerBatch[]): void {
    const { consumer } = this.#services
    const running = new Set(this.running.flatMap(({ queues, fetches }) => (fetches ? queues : [])))
    const runningQueue = (name: string): InputQueue | undefined =>
      [this.#queues.get(name)].find((queue) => queue && running.has(queue))
    for (const batch of batches) runningQueue(partitionName(batch))?.add(batch)

    for (const task of this.active) {
      task.maybeStart()
      if (task.processor === null) continue
      this.#haveRun.add(task.id)
      this.#startedEmpty.delete(task.id)
    }

    for (const progress of consumer.progress()) runningQueue(partitionName(progress))?.onProgress(progress)
  }

  /** Pauses the partitions that have enough records waiting, and resumes the others. */
  throttle(): void {
    const { consumer } = this.#services
    const fetching = new Set(this.running.flatMap(({ queues, fetches }) => (fetches ? queues : [])))
    for (const progress of consumer.progress()) {
      const queue = this.#queues.get(partitionName(progress))
      if (queue !== undefined && fetching.has(queue) && queue.isFull !== progress.paused)
        consumer[queue.isFull ? 'pause' : 'resume']([queue])
    }
  }

  #create(id: string): ActiveTask {
    const storeCount = this.assignment.active.reduce((sum, one) => sum + this.#state.storesOf(one).length, 0)
    return new ActiveTask(
      this.#services,
      { id, ...parseTaskId(this.#topology, id), stop: this.halts.stopOf(id) },
      this.#state.storesOf(id),
      this.#services.config.cacheBytes / 2 / storeCount,
    )
  }

  #setActive(tasks: readonly ActiveTask[]): void {
    this.active = tasks
    this.#queues = new Map(
      tasks.flatMap(({ queues }) => queues.map((queue) => [partitionName(queue), queue])),
    )
  }

  #start(task: ActiveTask, committed: readonly PartitionOffset[]): void {
    task.onCommittedOffsets(committed)
    this.#latest.set(task.id, task)
  }

  /** Null if the task has no work. */
  #waitOf(
    { subTopology, queues, stores, processor, watermark, lag }: ActiveTask,
    loopWaitsFor: string | null,
  ): string | null {
    const { topics, restorer } = this.#services
    const [obstacle] = [
      ...queues.flatMap((queue) => topics.obstacleOf(queue) ?? []),
      ...stores.flatMap((store) => restorer.waitOf(store) ?? []),
    ]
    if (obstacle !== undefined) return obstacle
    if (lag === 0) {
      // With a watermark, the instance reports this, also of a partition upstream.
      const waiting = holdsResults(subTopology) && watermark === null ? queues : []
      const open = waiting.find((queue) => topics.hasTransactionAt(queue, queue.nextOffset ?? 0))
      if (open === undefined) return null
      return `its results wait for an open transaction at offset ${open.nextOffset} of ${partitionName(open)}`
    }

    const decoding = queues.find(({ isDecoding }) => isDecoding)
    if (decoding !== undefined)
      return `it waits for a deserializer of ${partitionName(decoding)}, which may be calling a schema registry`
    if (processor?.hasAsyncWork) return 'it waits for an asynchronous call'
    if (loopWaitsFor === null && watermark?.waitsForTable)
      return 'it waits for the tasks that write the table of its join'
    return loopWaitsFor ?? `it waits for the records of ${queues.map(partitionName).join(', ')}`
  }

  #isCaughtUp(taskId: string): boolean {
    return (this.restoreLagOf(taskId) ?? Number.POSITIVE_INFINITY) <= WARM_LAG_MAX
  }
}
