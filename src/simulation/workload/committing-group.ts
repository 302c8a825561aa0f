/** A group without members that commits increasing offsets and fetches them back at random. */

import { ClientError } from '../../client/index.ts'
import { Admin, type Cluster, committedOffsets } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History } from '../history.ts'

const PAUSE_MS_MAX = 150
const READ_SHARE = 0.3

export class CommittingGroup {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #name: string
  readonly #topic: string
  #next = 0

  constructor(cluster: Cluster, history: History, random: SeededRandom, name: string, topic: string) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#name = name
    this.#topic = topic
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      try {
        if (this.#random.chance(READ_SHARE)) await this.fetchOffset()
        else await this.#commit()
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#cluster.forgetCoordinator(this.#name)
      }
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
    }
  }

  /** Fetches the committed offset and records it. */
  async fetchOffset(): Promise<void> {
    const invokedMs = this.#nowMs()
    const partitions = [{ topic: this.#topic, partition: 0 }]
    const [found] = await committedOffsets(this.#cluster, this.#name, partitions)
    this.#history.offsetReads.push({ group: this.#name, offset: found?.offset ?? -1, invokedMs })
  }

  async #commit(): Promise<void> {
    const offset = this.#next++
    const commit = {
      group: this.#name,
      offset,
      invokedMs: this.#nowMs(),
      acknowledgedMs: Number.POSITIVE_INFINITY,
    }
    this.#history.commits.push(commit)
    await new Admin(this.#cluster).alterGroupOffsets(this.#name, [
      { topic: this.#topic, partition: 0, offset },
    ])
    commit.acknowledgedMs = this.#nowMs()
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
