/** One consumer process of the group. It records what it receives and which partitions it owns. */
import {
  ClientError,
  type ConsumerBatch,
  type ConsumerOptions,
  type TopicPartition,
} from '../../client/index.ts'
import { type Cluster, Consumer, partitionName } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { ConsumerSession, History, Ownership } from '../history.ts'
import { labelOf } from './numbered-producer.ts'

const POLL_MS = 400
const WORK_MS_MAX = 50
/** A stall may exceed the maximum poll interval. */
const STALL_MS_MAX = 4_000
const STALL_SHARE = 0.02
/** The other records are left to the automatic commits. */
const COMMIT_SHARE = 0.5

export interface RecordingContext {
  readonly history: History
  readonly session: ConsumerSession
  readonly random: SeededRandom
  /** False for a topic whose deletion has begun. */
  readonly isLive: (topic: string) => boolean
}

export class RecordingConsumer {
  readonly #cluster: Cluster
  readonly #context: RecordingContext
  readonly #consumer: Consumer
  readonly #owned = new Map<string, Ownership>()
  #isWorking = false

  constructor(cluster: Cluster, options: ConsumerOptions, context: RecordingContext) {
    this.#cluster = cluster
    this.#context = context
    this.#consumer = new Consumer(cluster, {
      ...options,
      onAssigned: (partitions) => this.#onAssigned(partitions),
      onRevoked: async (partitions) => {
        await this.#commit()
        this.#release(partitions)
      },
      onLost: (partitions) => this.#release(partitions),
    })
  }

  /** Leaves the group at the end. */
  async run(isStopped: () => boolean): Promise<void> {
    const { random } = this.#context
    try {
      while (!isStopped()) {
        const batches = await this.#consumer.poll({ timeoutMs: POLL_MS })
        if (batches.length === 0) continue
        this.#isWorking = true
        for (const batch of batches) await this.#handle(batch)
        if (random.chance(COMMIT_SHARE)) await this.#commit()
        this.#isWorking = false
      }
    } finally {
      await this.#consumer.close()
    }
  }

  /** Records count as delivered only after the work, so that a commit ahead of it loses them when the process dies. */
  async #handle(batch: ConsumerBatch): Promise<void> {
    const { session, random, isLive } = this.#context
    if (!this.#owned.has(partitionName(batch)))
      this.#fault(`received records of ${partitionName(batch)} unowned`)
    await this.#cluster.pause(random.between(0, random.chance(STALL_SHARE) ? STALL_MS_MAX : WORK_MS_MAX))
    // A write in flight during a topic's deletion can recreate it, and offsets then restart at 0.
    if (!isLive(batch.topic)) return
    for (const { topic, partition, offset, value } of batch.records)
      session.delivered.push({ topic, partition, offset, label: labelOf(value) })
  }

  async #commit(): Promise<void> {
    const invokedMs = this.#cluster.world.clock.monotonicMs()
    // A deleted topic may be recreated. That is another partition with the same name, and it has its own owner.
    const committing = this.#consumer
      .progress()
      .filter(({ topic, position }) => position !== null && this.#context.isLive(topic))
    const ownerships = committing.flatMap((partition) => this.#owned.get(partitionName(partition)) ?? [])
    try {
      await this.#consumer.commit()
      for (const ownership of ownerships) ownership.confirmedMs = invokedMs
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
  }

  #onAssigned(partitions: readonly TopicPartition[]): void {
    const { history, session } = this.#context
    const assignedMs = this.#cluster.world.clock.monotonicMs()
    if (this.#isWorking) this.#fault('was assigned partitions while it worked on records')
    for (const partition of partitions.map(partitionName)) {
      if (this.#owned.has(partition)) this.#fault(`was assigned ${partition} twice`)
      const ownership = { reader: session.reader, partition, assignedMs, confirmedMs: assignedMs }
      this.#owned.set(partition, ownership)
      history.ownerships.push(ownership)
    }
  }

  #release(partitions: readonly TopicPartition[]): void {
    if (this.#isWorking) this.#fault('gave up partitions while it worked on records')
    for (const partition of partitions.map(partitionName))
      if (!this.#owned.delete(partition)) this.#fault(`gave up ${partition} without owning it`)
  }

  #fault(what: string): void {
    const { history, session } = this.#context
    history.handoverFaults.push(`${session.reader} ${what} at ${this.#cluster.world.clock.monotonicMs()} ms`)
  }
}
