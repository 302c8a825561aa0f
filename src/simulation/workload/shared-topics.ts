/**
 * Manages and writes to the consumer group's topics: a permanent one that gains partitions, and a series of
 * temporary ones.
 *
 * The group must receive every acknowledged record of the permanent topic. Temporary topics have unique
 * names, because offsets are committed by topic name.
 */

import { ClientError, type ClientErrorCode } from '../../client/index.ts'
import { Admin, type Cluster, ONCE, Producer } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History } from '../history.ts'

const PERMANENT = 'shared'
const PARTITIONS_MAX = 4
const TEMPORARY_SHARE = 0.3
const WRITE_MS_MAX = 300
const CHANGE_MS_MAX = 4_000

export class SharedTopics {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #producer: Producer
  #partitions = 0
  #temporary: string | null = null
  #temporaryCount = 0
  #next = 0
  #isComplete = false

  constructor(cluster: Cluster, history: History, random: SeededRandom) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#producer = new Producer(cluster)
  }

  /** The topics whose creation was confirmed and whose deletion has not begun. */
  get names(): readonly string[] {
    return [
      ...(this.#partitions > 0 ? [PERMANENT] : []),
      ...(this.#temporary === null ? [] : [this.#temporary]),
    ]
  }

  /** True once all writes and topic changes have ended. */
  get isComplete(): boolean {
    return this.#isComplete
  }

  async run(isOver: () => boolean): Promise<void> {
    if (await this.#create(PERMANENT)) this.#partitions = 1
    await Promise.all([this.#write(isOver), this.#change(isOver)])
    this.#isComplete = true
  }

  async #write(isOver: () => boolean): Promise<void> {
    while (!isOver() && this.#partitions > 0) {
      await this.#cluster.pause(this.#random.between(0, WRITE_MS_MAX))
      const temporary = this.#random.chance(TEMPORARY_SHARE) ? this.#temporary : null
      const partition = temporary === null ? this.#random.below(this.#partitions) : 0
      await this.#send(temporary ?? PERMANENT, partition)
    }
  }

  async #send(topic: string, partition: number): Promise<void> {
    const label = `shared:${this.#next++}`
    try {
      const { offset: baseOffset } = await this.#producer.send(topic, { partition, value: `${label} ` })
      if (topic === PERMANENT)
        this.#history.expectedRecords.push({ topic, partition, baseOffset, labels: [label] })
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
  }

  async #change(isOver: () => boolean): Promise<void> {
    while (!isOver() && this.#partitions > 0) {
      await this.#cluster.pause(this.#random.between(0, CHANGE_MS_MAX))
      if (this.#partitions < PARTITIONS_MAX && this.#random.chance(0.5)) await this.#grow()
      else await this.#replaceTemporary()
    }
  }

  async #grow(): Promise<void> {
    const partitions = this.#partitions + 1
    const isGrown = await this.#retryUntilApplied(
      () => new Admin(this.#cluster).createPartitions([{ topic: PERMANENT, count: partitions }], ONCE),
      'INVALID_PARTITIONS',
    )
    if (isGrown) this.#partitions = partitions
  }

  async #replaceTemporary(): Promise<void> {
    const former = this.#temporary
    this.#temporary = null
    if (former !== null)
      await this.#retryUntilApplied(
        () => new Admin(this.#cluster).deleteTopics([former], ONCE),
        'UNKNOWN_TOPIC_OR_PARTITION',
      )
    const name = `passing-${this.#temporaryCount++}`
    if (await this.#create(name)) this.#temporary = name
  }

  #create(name: string): Promise<boolean> {
    const topic = { name, partitions: 1, replicationFactor: -1, configs: {} }
    return this.#retryUntilApplied(
      () => new Admin(this.#cluster).createTopics([topic], ONCE),
      'TOPIC_ALREADY_EXISTS',
    )
  }

  /**
   * Retries until the request succeeds, or `done` shows that an earlier attempt did. Returns false if it
   * gives up.
   */
  async #retryUntilApplied(request: () => Promise<unknown>, done: ClientErrorCode): Promise<boolean> {
    const isDone = async (): Promise<boolean> => {
      try {
        await request()
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== done) throw error
      }
      return true
    }
    try {
      return await this.#cluster.retrying(isDone)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return false
    }
  }
}
