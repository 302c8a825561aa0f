/**
 * An admin client that reassigns a partition's replicas and triggers preferred leader elections.
 *
 * It reassigns only while the ISR is full, because a single corrupt disk could otherwise lose data. At the
 * end it assigns the partition to all candidate nodes again.
 */

import { ClientError } from '../../client/index.ts'
import {
  Admin,
  type Cluster,
  describePartitions,
  listReassignments,
  ONCE,
  requestElections,
} from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'

const PAUSE_MS_MAX = 1_500
const POLL_MS = 100
const REPLICAS_MIN = 2
const ELECTION_SHARE = 0.3

export class Reassigner {
  readonly #cluster: Cluster
  readonly #random: SeededRandom
  readonly #topic: string
  readonly #nodes: () => readonly number[]

  /** `nodes` returns the current candidates, which also form the final assignment. */
  constructor(cluster: Cluster, random: SeededRandom, topic: string, nodes: () => readonly number[]) {
    this.#cluster = cluster
    this.#random = random
    this.#topic = topic
    this.#nodes = nodes
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
      await this.#try(() => this.#reassign(this.#randomReplicas()))
    }
    while (!(await this.#try(() => this.#reassign(this.#nodes())))) await this.#cluster.pause(POLL_MS)
    while (!(await this.#try(() => this.#isDone()))) await this.#cluster.pause(POLL_MS)
  }

  /** A random subset of the nodes in random order. */
  #randomReplicas(): number[] {
    const left = [...this.#nodes()]
    const count = Math.min(left.length, REPLICAS_MIN + this.#random.below(left.length - REPLICAS_MIN + 1))
    return Array.from({ length: count }, () => left.splice(this.#random.below(left.length), 1)[0] ?? 0)
  }

  async #reassign(replicas: readonly number[]): Promise<boolean> {
    const [partition] = await describePartitions(this.#cluster, this.#topic)
    if (partition === undefined || partition.isrNodes.length < partition.replicaNodes.length) return false
    if (this.#random.chance(ELECTION_SHARE))
      await requestElections(this.#cluster, [{ topic: this.#topic, partitions: [0] }], false)
    await new Admin(this.#cluster).alterReassignments([{ topic: this.#topic, partition: 0, replicas }], ONCE)
    return true
  }

  async #isDone(): Promise<boolean> {
    return (await listReassignments(this.#cluster)).length === 0
  }

  /** A client error counts as false. */
  async #try(request: () => Promise<boolean>): Promise<boolean> {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return false
    }
  }
}
