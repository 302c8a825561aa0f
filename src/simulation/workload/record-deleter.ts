/** An admin client that sends DeleteRecords at random intervals and records the confirmed deletions. */

import { ClientError } from '../../client/index.ts'
import { Admin, type Cluster, EARLIEST, LATEST, lookUpOffset } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History } from '../history.ts'

const PAUSE_MS_MAX = 1_000

export class RecordDeleter {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #topic: string

  constructor(cluster: Cluster, history: History, random: SeededRandom, topic: string) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#topic = topic
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
      try {
        await this.#deleteRecords()
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#cluster.forget(this.#topic)
      }
    }
  }

  async #deleteRecords(): Promise<void> {
    const { clock } = this.#cluster.world
    const topic = this.#topic
    const start = await lookUpOffset(this.#cluster, topic, 0, EARLIEST)
    const end = await lookUpOffset(this.#cluster, topic, 0, LATEST)
    const offset = start + this.#random.below(Math.max(0, end - start) + 1)
    const invokedMs = clock.monotonicMs()
    this.#history.deletionRequests.push({ topic, partition: 0, offset, invokedMs })
    await new Admin(this.#cluster).deleteRecords([{ topic, partition: 0, offset }])
    const confirmedMs = clock.monotonicMs()
    // The request may have been retried on another node, so read the leader from the cache afterwards.
    const leader = await this.#cluster.leader(topic, 0)
    this.#history.deletions.push({ topic, partition: 0, offset, leader, invokedMs, confirmedMs })
  }
}
