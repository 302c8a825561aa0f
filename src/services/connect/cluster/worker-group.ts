/** A worker's membership in its group, which elects the leader and assigns the tasks. */

import { ClientError } from '../../../client/index.ts'
import {
  ClassicMembership,
  type Cluster,
  type Generation,
  type JoinedGroup,
} from '../../../client/internal.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { NO_ASSIGNMENT, type Worker } from '../runtime/worker.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { assignTasks } from './assignor.ts'

/** Differs from Kafka's, so that the coordinator refuses a group that mixes both kinds of worker. */
const PROTOCOL = 'sluice-v1'
const LEAVE_TIMEOUT_MS = 1_000

export class WorkerGroup {
  /** Rejects if the worker cannot be a member. */
  readonly failure: Promise<never>
  readonly #context: WorkerContext
  readonly #worker: Worker
  readonly #url: string
  readonly #membership: ClassicMembership
  #term: AbortController | null = null
  /** The tasks that this worker last assigned as the leader. */
  #assignedKeys = ''

  constructor(cluster: Cluster, context: WorkerContext, worker: Worker, url: string) {
    this.#context = context
    this.#worker = worker
    this.#url = url
    const metadata = (): Buffer => Buffer.from(JSON.stringify({ owned: [...worker.assignment.taskKeys] }))
    this.#membership = new ClassicMembership(
      cluster,
      { ...context.config, instanceId: null, startsAtOnce: true },
      {
        type: 'connect',
        protocols: () => [{ name: PROTOCOL, metadata: metadata() }],
        assign: (group) => this.#assign(group),
        onJoinPrepare: async () => {},
        onJoinComplete: (generation) => this.#onJoinComplete(generation),
        onFenced: () => this.#onFenced(),
      },
    )
    this.failure = new Promise((_resolve, reject) => void this.#membership.run().catch(reject))
    // The service takes this promise only when it has started.
    void reportedElsewhere(this.failure)

    let isPending = false
    // Deferred, so that the records of one write take effect together.
    context.configs.onChange = () => {
      if (isPending) return
      isPending = true
      context.world.clock.endOfTurn(() => {
        isPending = false
        worker.reconcile()
        this.#rejoinIfTasksChanged()
      })
    }
  }

  #rejoinIfTasksChanged(): void {
    if (this.#term !== null && JSON.stringify(this.#context.configs.taskKeys) !== this.#assignedKeys)
      this.#membership.requestRejoin()
  }

  /** The heartbeats continue until the tasks have stopped, so that no other worker starts them early. */
  async close(): Promise<void> {
    await this.#worker.close()
    this.#term?.abort()
    await this.#membership.leave(LEAVE_TIMEOUT_MS)
  }

  async #assign({ members }: JoinedGroup): Promise<Map<string, Buffer>> {
    const { configs, configLog, config, world } = this.#context
    await configLog.catchUp(timeoutSignal(world.clock, config.sessionTimeoutMs)).catch((error: Error) => {
      throw new ClientError('TIMED_OUT', `cannot read ${config.configTopic.name}: ${error.message}`, true)
    })

    const { taskKeys } = configs
    this.#assignedKeys = JSON.stringify(taskKeys)
    const owners = members.map(({ memberId, metadata }) => ({
      memberId,
      owned: JSON.parse(metadata.toString()).owned,
    }))
    return new Map(
      [...assignTasks(taskKeys, owners)].map(([memberId, tasks]) => [
        memberId,
        Buffer.from(JSON.stringify({ leaderUrl: this.#url, tasks })),
      ]),
    )
  }

  async #onJoinComplete({ generation, isLeader, assignment }: Generation): Promise<void> {
    const { leaderUrl, tasks } = JSON.parse(assignment.toString()) as { leaderUrl: string; tasks: string[] }
    const taskKeys = new Set(tasks)
    const hasRevoked = [...this.#worker.assignment.taskKeys].some((key) => !taskKeys.has(key))
    if (!isLeader) this.#term?.abort()
    this.#term = isLeader ? (this.#term ?? new AbortController()) : null
    this.#context.log.info(
      `Joined generation ${generation} with ${tasks.length} tasks; the leader is ${leaderUrl}`,
    )

    await this.#worker.assign({ generation, taskKeys, leaderUrl, term: this.#term?.signal ?? null })
    if (hasRevoked) this.#membership.requestRejoin()
    this.#rejoinIfTasksChanged()
  }

  async #onFenced(): Promise<void> {
    this.#context.log.warn(
      'Stopping all tasks: the group has removed this worker, and may have reassigned them',
    )
    this.#term?.abort()
    this.#term = null
    await this.#worker.assign(NO_ASSIGNMENT)
  }
}
