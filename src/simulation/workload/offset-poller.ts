/** A client that records a partition's earliest or latest offset (ListOffsets) at random intervals. */
import { ClientError } from '../../client/index.ts'
import { type Cluster, EARLIEST, LATEST, lookUpOffset } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History } from '../history.ts'

const PAUSE_MS_MAX = 300
const END_SHARE = 0.7

export class OffsetPoller {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #topic: string
  readonly #partitions: number

  constructor(cluster: Cluster, history: History, random: SeededRandom, topic: string, partitions: number) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#topic = topic
    this.#partitions = partitions
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
      try {
        await this.#poll(this.#random.below(this.#partitions))
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
      }
    }
  }

  async #poll(partition: number): Promise<void> {
    const { clock } = this.#cluster.world
    const topic = this.#topic
    const invokedMs = clock.monotonicMs()
    const isLatest = this.#random.chance(END_SHARE)
    const offset = await lookUpOffset(this.#cluster, topic, partition, isLatest ? LATEST : EARLIEST)
    const result = { topic, partition, invokedMs, endedMs: clock.monotonicMs() }
    if (isLatest) this.#history.endReads.push({ ...result, endOffset: offset })
    else {
      const leader = await this.#cluster.leader(topic, partition)
      this.#history.startReads.push({ ...result, startOffset: offset, leader })
    }
  }
}
