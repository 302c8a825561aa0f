/**
 * The topics that a group of readers shares, and who writes to them: one that lives on and grows, and beside it one after
 * the other that is soon deleted.
 *
 * What is acknowledged in the one that lives on is owed to the group. No two of the others have the same name, for offsets
 * are committed by name.
 */
import { addPartitions, createTopic, deleteTopic } from '../../client/admin-topics.ts'
import { ClientError, type ClientErrorCode } from '../../client/client-error.ts'
import type { Cluster } from '../../client/cluster.ts'
import { Producer } from '../../client/producer.ts'
import type { History } from '../history.ts'
import type { SeededRandom } from '../seeded-random.ts'

const LASTING = 'shared'
const PARTITIONS_MAX = 4
const PASSING_SHARE = 0.3
const WRITE_MS_MAX = 300
const CHANGE_MS_MAX = 4_000

export class SharedTopics {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #producer: Producer
  #partitions = 0
  #passing: string | null = null
  #passed = 0
  #next = 0
  #isComplete = false

  constructor(cluster: Cluster, history: History, random: SeededRandom) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#producer = new Producer(cluster, { acks: -1, idempotent: true })
  }

  /** Those that there are now, as far as that was confirmed. */
  get names(): readonly string[] {
    return [...(this.#partitions > 0 ? [LASTING] : []), ...(this.#passing === null ? [] : [this.#passing])]
  }

  /** Nothing more is written, nor does any topic change. */
  get isComplete(): boolean {
    return this.#isComplete
  }

  async run(isOver: () => boolean): Promise<void> {
    if (await this.#create(LASTING)) this.#partitions = 1
    await Promise.all([this.#write(isOver), this.#change(isOver)])
    this.#isComplete = true
  }

  async #write(isOver: () => boolean): Promise<void> {
    while (!isOver() && this.#partitions > 0) {
      await this.#cluster.pause(this.#random.between(0, WRITE_MS_MAX))
      const passing = this.#random.chance(PASSING_SHARE) ? this.#passing : null
      const partition = passing === null ? this.#random.below(this.#partitions) : 0
      await this.#send(passing ?? LASTING, partition)
    }
  }

  async #send(topic: string, partition: number): Promise<void> {
    const label = `shared:${this.#next++}`
    try {
      const [batch] = await this.#producer.send(topic, [{ partition, value: Buffer.from(`${label} `) }])
      const baseOffset = batch?.baseOffset ?? -1
      if (topic === LASTING) this.#history.owed.push({ topic, partition, baseOffset, labels: [label] })
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
  }

  async #change(isOver: () => boolean): Promise<void> {
    while (!isOver() && this.#partitions > 0) {
      await this.#cluster.pause(this.#random.between(0, CHANGE_MS_MAX))
      if (this.#partitions < PARTITIONS_MAX && this.#random.chance(0.5)) await this.#grow()
      else await this.#replacePassing()
    }
  }

  async #grow(): Promise<void> {
    const partitions = this.#partitions + 1
    const isGrown = await this.#certainly(
      () => addPartitions(this.#cluster, LASTING, partitions),
      'INVALID_PARTITIONS',
    )
    if (isGrown) this.#partitions = partitions
  }

  async #replacePassing(): Promise<void> {
    const former = this.#passing
    this.#passing = null
    if (former !== null)
      await this.#certainly(() => deleteTopic(this.#cluster, former), 'UNKNOWN_TOPIC_OR_PARTITION')
    const name = `passing-${this.#passed++}`
    if (await this.#create(name)) this.#passing = name
  }

  #create(name: string): Promise<boolean> {
    const topic = { name, partitions: 1, replicationFactor: -1, configs: {} }
    return this.#certainly(() => createTopic(this.#cluster, topic), 'TOPIC_ALREADY_EXISTS')
  }

  /** Until it is confirmed, or `done` says that an earlier attempt was carried out; false when neither comes. */
  async #certainly(ask: () => Promise<unknown>, done: ClientErrorCode): Promise<boolean> {
    const isDone = async (): Promise<boolean> => {
      try {
        await ask()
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
