/**
 * A share group's workload: sets the queue up, feeds it, lets the workers drain it, and records how it ended.
 *
 * One member joins and leaves the group all the time, which makes the group coordinator initialize the share
 * partitions. The workers need no assignment, so all of them can compete for one partition.
 */

import { ClientError } from '../../../client/index.ts'
import {
  Admin,
  brokerError,
  type Cluster,
  Consumer,
  LATEST,
  lookUpOffset,
  ONCE,
  Producer,
} from '../../../client/internal.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import {
  DEAD_JOBS,
  DELIVERY_LIMIT,
  JOB_PARTITIONS,
  JOBS,
  LOCK_MS,
  type ShareHistory,
  WORKER_GROUP,
} from '../../share-history.ts'
import type { Simulation } from '../../simulation.ts'
import type { Workload } from '../workload.ts'
import { ErraticWorker } from './erratic-worker.ts'

const BACKOFF_MS = 20
const WORKERS = ['worker0', 'worker1', 'worker2', 'worker3']
const CLIENT = { retryMs: 60_000, requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 }
const WRITE_PAUSE_MS_MAX = 400
const POLL_MS = 400
const DRAIN_MS_MAX = 60_000

async function ignoringClientErrors<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return null
  }
}

class JobQueue {
  readonly #cluster: Cluster
  readonly #history: ShareHistory
  readonly #random: SeededRandom
  #isDrained = false

  constructor(cluster: Cluster, history: ShareHistory, random: SeededRandom) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
  }

  async run(isOver: () => boolean, workers: readonly ErraticWorker[]): Promise<void> {
    await this.#setUp()
    const working = Promise.all([
      this.#joinAndLeave(),
      ...workers.map((one) => one.run(() => this.#isDrained)),
    ])
    await this.#produce(isOver)
    await this.#drain()
    await working
    await this.#readDeadLetters()
  }

  async #setUp(): Promise<void> {
    const cluster = this.#cluster
    const create = (name: string, partitions: number, configs: Record<string, string>) =>
      cluster.retrying(() =>
        new Admin(cluster).createTopics([{ name, partitions, configs }], ONCE).catch((error: unknown) => {
          if (!(error instanceof ClientError)) throw error
          // The faults have begun, and may have fenced every broker.
          if (error.code === 'INVALID_REPLICATION_FACTOR')
            throw new ClientError(error.code, error.message, true)
          if (error.code !== 'TOPIC_ALREADY_EXISTS') throw error
        }),
      )
    const set = {
      'share.auto.offset.reset': 'earliest',
      'share.record.lock.duration.ms': LOCK_MS,
      'share.delivery.count.limit': DELIVERY_LIMIT,
      'share.delivery.backoff.ms': BACKOFF_MS,
      'errors.deadletterqueue.topic.name': DEAD_JOBS,
      'errors.deadletterqueue.copy.record.enable': true,
    }
    // A broker that knows the jobs topic also knows everything before it.
    await create(DEAD_JOBS, 1, { 'errors.deadletterqueue.group.enable': 'true' })
    await cluster.retrying(() =>
      new Admin(cluster).alterConfigs([{ type: 'group', name: WORKER_GROUP, set }]),
    )
    await create(JOBS, JOB_PARTITIONS.length, {})
  }

  async #joinAndLeave(): Promise<void> {
    const cluster = this.#cluster
    let memberEpoch = 0
    while (!this.#isDrained) {
      if (memberEpoch > 0 && this.#random.chance(0.2)) memberEpoch = -1
      const body = { groupId: WORKER_GROUP, memberId: 'member', memberEpoch, subscribedTopicNames: [JOBS] }
      const heartbeat = cluster.atCoordinator(WORKER_GROUP, async (node) => {
        const response = await cluster.request(node, shareGroupHeartbeat, body)
        if (response.errorCode !== 0) throw brokerError(response.errorCode, WORKER_GROUP)
        return response.memberEpoch
      })
      memberEpoch = Math.max(0, (await ignoringClientErrors(heartbeat)) ?? 0)
      await cluster.pause(POLL_MS)
    }
  }

  async #produce(isOver: () => boolean): Promise<void> {
    const producer = new Producer(this.#cluster)
    do {
      const partition = this.#random.pick(JOB_PARTITIONS)
      const records = Array.from({ length: 1 + this.#random.below(6) }, () => ({ partition, value: 'job' }))
      const results = await ignoringClientErrors(producer.send(JOBS, records))
      for (const { offset } of results ?? []) if (offset >= 0) this.#history.jobs.push({ partition, offset })
      await this.#cluster.pause(this.#random.between(0, WRITE_PAUSE_MS_MAX))
    } while (!isOver())
  }

  async #drain(): Promise<void> {
    const { jobs, finalStartOffsets } = this.#history
    const { clock } = this.#cluster.world
    const deadlineMs = clock.monotonicMs() + DRAIN_MS_MAX
    const isLeft = (): boolean =>
      jobs.some(({ partition, offset }) => offset >= (finalStartOffsets.get(partition) ?? 0))
    while (isLeft() && clock.monotonicMs() < deadlineMs) {
      await this.#cluster.pause(POLL_MS)
      await ignoringClientErrors(this.#cluster.refresh([JOBS]))
      for (const { nodeId } of this.#cluster.nodes) await ignoringClientErrors(this.#readStartOffsets(nodeId))
    }
    this.#isDrained = true
  }

  /** A node responds for the share partitions that it coordinates. */
  async #readStartOffsets(node: number): Promise<void> {
    const { topicId } = await this.#cluster.topic(JOBS)
    const partitions = JOB_PARTITIONS.map((partition) => ({ partition, leaderEpoch: -1 }))
    const body = { groupId: WORKER_GROUP, topics: [{ topicId, partitions }] }
    const { results } = await this.#cluster.request(node, readShareGroupStateSummary, body)
    for (const { partition, errorCode, startOffset } of results[0]?.partitions ?? [])
      if (errorCode === 0) this.#history.finalStartOffsets.set(partition, Number(startOffset))
  }

  async #readDeadLetters(): Promise<void> {
    const endOffset = await lookUpOffset(this.#cluster, DEAD_JOBS, 0, LATEST)
    const consumer = new Consumer(this.#cluster, { fetchMaxWaitMs: POLL_MS })
    consumer.assign([{ topic: DEAD_JOBS, partition: 0, offset: 0 }])
    const { deadLetters } = this.#history
    while (deadLetters.length < endOffset)
      for (const { records } of await consumer.poll({ timeoutMs: POLL_MS }))
        for (const { headers } of records) {
          const header = (name: string): number =>
            Number(String(headers.find(({ key }) => key === `__dlq.errors.${name}`)?.value))
          const partition = header('partition')
          const offset = header('offset')
          deadLetters.push({ partition, offset, deliveryCount: header('delivery.count') })
        }
    await consumer.close()
  }
}

export function shareWorkload(simulation: Simulation, history: ShareHistory): Workload {
  const queue = new JobQueue(simulation.client(JOBS, CLIENT), history, simulation.random.stream(JOBS))
  const workers = WORKERS.map((name) => {
    const cluster = simulation.client(name, { ...CLIENT, retryMs: 0 })
    return new ErraticWorker(name, cluster, history, simulation.random.stream(name))
  })
  return { name: 'share group', isConsumer: false, run: (isOver) => queue.run(isOver, workers) }
}
