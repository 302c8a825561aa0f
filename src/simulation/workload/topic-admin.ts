/**
 * An admin client that creates, expands, reconfigures and deletes topics, and records when each change was
 * confirmed.
 *
 * Every change is unique, so it can be found in the metadata log.
 */

import { ClientError } from '../../client/index.ts'
import { Admin, type Cluster, ONCE } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History, MetadataChange } from '../history.ts'

const PAUSE_MS_MAX = 400
const TOPICS_MAX = 4
const RETENTION_MS = 100_000_000

interface Known {
  readonly name: string
  partitions: number
}

export class TopicAdmin {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #name: string
  #topics: Known[] = []
  #next = 0

  constructor(cluster: Cluster, history: History, random: SeededRandom, name: string) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#name = name
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
      await this.#change()
    }
  }

  async #change(): Promise<void> {
    const admin = new Admin(this.#cluster)
    const topic = this.#topics.length > 0 ? this.#random.pick(this.#topics) : null
    if (topic === null || (this.#topics.length < TOPICS_MAX && this.#random.chance(0.4))) {
      const name = `${this.#name}-${this.#next++}`
      this.#topics.push({ name, partitions: 1 })
      const created = { name, partitions: 1, replicationFactor: -1, configs: {} }
      return await this.#record({ kind: 'create', topic: name }, () => admin.createTopics([created], ONCE))
    }
    const { name } = topic
    if (this.#random.chance(0.3)) {
      this.#topics = this.#topics.filter((one) => one !== topic)
      return await this.#record({ kind: 'delete', topic: name }, () => admin.deleteTopics([name], ONCE))
    }
    if (this.#random.chance(0.4)) {
      const partitions = ++topic.partitions
      return await this.#record({ kind: 'grow', topic: name, partitions }, () =>
        admin.createPartitions([{ topic: name, count: partitions }], ONCE),
      )
    }
    const value = String(RETENTION_MS + this.#next++)
    await this.#record({ kind: 'set', topic: name, value }, () =>
      admin.alterConfigs([{ type: 'topic', name, set: { 'retention.ms': value } }], ONCE),
    )
  }

  /** A change whose request failed may still have been applied. */
  async #record(what: MetadataChange['what'], request: () => Promise<unknown>): Promise<void> {
    const { clock } = this.#cluster.world
    const change: MetadataChange = {
      what,
      invokedMs: clock.monotonicMs(),
      confirmedMs: Number.POSITIVE_INFINITY,
    }
    this.#history.metadataChanges.push(change)
    try {
      await request()
      change.confirmedMs = clock.monotonicMs()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
  }
}
