/** The tasks of an instance: it opens and closes them as assignments change, and knows which state is warm. */

import type { ConsumerBatch } from '../../client/index.ts'
import { type Condition, isRetriableError, partitionName } from '../../client/internal.ts'
import { backoffMs } from '../../common/backoff.ts'
import type { Topology } from '../topology/topology.ts'
import { ActiveTask, type TaskServices } from './active-task.ts'
import { type Assignment, NO_TASKS, type Subscription } from './assignor.ts'
import type { InputQueue } from './input-queues.ts'
import type { LocalState } from './local-state.ts'
import { RETRY_BACKOFF } from './options.ts'
import { parseTaskId } from './task-id.ts'

/** Kafka Streams' `acceptable.recovery.lag`. */
const WARM_LAG_MAX = 10_000

export class TaskManager {
  assignment: Assignment = NO_TASKS
  active: readonly ActiveTask[] = []
  readonly #topology: Topology
  readonly #services: TaskServices
  readonly #state: LocalState
  #queues = new Map<string, InputQueue>()
  /** The tasks that have run since their stores were opened. Their state stays warm while they restart. */
  readonly #haveRun = new Set<string>()

  constructor(topology: Topology, services: TaskServices, state: LocalState) {
    this.#topology = topology
    this.#services = services
    this.#state = state
  }

  get running(): ActiveTask[] {
    return this.active.filter(({ processor }) => processor !== null)
  }

  get subscription(): Omit<Subscription, 'endpoint'> {
    const warm = this.#state.openTasks.filter((id) => this.#haveRun.has(id) || this.#isCaughtUp(id))
    return { active: this.assignment.active, warm, local: this.#state.localTasks }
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

  /** Call `startActive` next. */
  reassign(assignment: Assignment): void {
    const { restorer } = this.#services
    this.assignment = assignment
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
    const { consumer, config } = this.#services
    const ids = this.assignment.active
    const storeCount = ids.reduce((sum, id) => sum + this.#state.storesOf(id).length, 0)
    const tasks = ids.map(
      (id) =>
        new ActiveTask(
          this.#services,
          { id, ...parseTaskId(this.#topology, id) },
          this.#state.storesOf(id),
          config.cacheBytes / 2 / storeCount,
        ),
    )
    this.active = tasks
    this.#queues = new Map(
      tasks.flatMap(({ queues }) => queues.map((queue) => [partitionName(queue), queue])),
    )
    consumer.pause()

    for (let retries = 0; this.active === tasks && !lifetime.isClosed; retries++) {
      try {
        const committed = await consumer.committed([...this.#queues.values()])
        if (this.active === tasks) for (const task of tasks) task.onCommittedOffsets(committed)
        return
      } catch (error) {
        if (!isRetriableError(error) && !lifetime.isClosed) throw error
        await lifetime.sleep(backoffMs(RETRY_BACKOFF, retries))
      }
    }
  }

  /** Drops their uncommitted work. Their stores stay open for the next assignment. */
  closeActive(): void {
    const tasks = this.active
    this.active = []
    this.#queues.clear()
    for (const task of tasks) task.close()
  }

  /** Takes over a poll's records, starts the tasks that are restored, and pauses the partitions that have enough records waiting. */
  async onPolled(batches: readonly ConsumerBatch[]): Promise<void> {
    const { consumer } = this.#services
    const running = new Set(this.running.flatMap(({ queues }) => queues))
    const runningQueue = (name: string): InputQueue | undefined =>
      [this.#queues.get(name)].find((queue) => queue && running.has(queue))
    for (const batch of batches) await runningQueue(partitionName(batch))?.add(batch)

    for (const task of this.active) {
      task.maybeStart()
      if (task.processor !== null) this.#haveRun.add(task.id)
    }

    for (const progress of consumer.progress()) {
      const queue = runningQueue(partitionName(progress))
      queue?.onProgress(progress)
      if (queue !== undefined && queue.isFull !== progress.paused)
        consumer[queue.isFull ? 'pause' : 'resume']([queue])
    }
  }

  #isCaughtUp(taskId: string): boolean {
    return (this.restoreLagOf(taskId) ?? Number.POSITIVE_INFINITY) <= WARM_LAG_MAX
  }
}
