/** A program's topic, with the producer and the operator. Both use stock kafkajs. */
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs, { type Admin, type Kafka, type Message, type Producer } from 'kafkajs'
import { kafkaOf } from '../cluster/support/kafkajs-client.ts'
import { untilPasses } from '../support/wait.ts'
import './idle-loop.ts'
import { hasStep, type Program, range, recordIds } from './program.ts'

const COMPACTED = {
  'cleanup.policy': 'compact',
  'max.compaction.lag.ms': '500',
  'delete.retention.ms': '500',
}
/** Enough for a roll and two passes of the cleaner. The judge accepts a log before and after them. */
const COMPACTION_MS = 4_000
const REAL_TIME = { nowMs: () => performance.now(), step: () => sleep(300) }

/** Repeats an attempt that throws or returns false. */
export function retry<T>(what: string, attempt: () => Promise<T>): Promise<T> {
  return untilPasses(REAL_TIME, what, 240_000, attempt)
}

export class Topic implements AsyncDisposable {
  readonly name: string
  readonly #program: Program
  readonly #kafka: Kafka
  #admin: Admin
  #producer: Producer | null = null
  /** By partition, the offsets of the records that a consumer can see. */
  #offsets: number[][] = []

  constructor(program: Program, name: string, bootstrap: string) {
    this.name = name
    this.#program = program
    this.#kafka = kafkaOf({ bootstrap }, `operator-${name}`)
    this.#admin = this.#kafka.admin()
  }

  get partitions(): number[] {
    return range(this.#offsets.length)
  }

  async create(numPartitions: number): Promise<void> {
    const configs = hasStep(this.#program, 'compact') ? COMPACTED : {}
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
    const topics = [
      { topic: this.name, numPartitions, replicationFactor: this.#program.nodes, configEntries },
    ]
    await this.#admin.connect()
    await retry('a topic', () => this.#admin.createTopics({ topics, waitForLeaders: false }))
    this.#offsets = []
    await this.#awaitPartitions(numPartitions)
  }

  async grow(count: number): Promise<void> {
    await this.#admin.createPartitions({ topicPartitions: [{ topic: this.name, count }] })
    await this.#awaitPartitions(count)
  }

  async recreate(partitions: number): Promise<void> {
    await this.#admin.deleteTopics({ topics: [this.name] })
    await this.reconnect()
    await this.create(partitions)
  }

  /** Resolves when a consumer can read the records. */
  async write(step: number, partitions = this.partitions): Promise<void> {
    await this.#produce(partitions, (partition) =>
      recordIds(step, partition).map((id) => ({ key: id, value: id })),
    )
  }

  /** Of each partition's three records, only the second outlives compaction. */
  async compact(step: number): Promise<void> {
    for (const index of range(3))
      await this.#produce(this.partitions, (partition) => {
        const id = recordIds(step, partition)[index]
        return [{ key: index === 1 ? id : 'erased', value: index === 2 ? null : id, headers: { id } }]
      })
    await sleep(COMPACTION_MS)
  }

  async purge(keep: number): Promise<void> {
    const partitions = this.partitions.map((partition) => ({
      partition,
      offset: String(keep === 0 ? -1 : this.#offsets[partition].at(-keep)),
    }))
    await this.#admin.deleteTopicRecords({ topic: this.name, partitions })
  }

  async resetOffsets(groupId: string): Promise<void> {
    await this.#admin.resetOffsets({ groupId, topic: this.name, earliest: false })
  }

  async deleteGroup(groupId: string): Promise<void> {
    await this.#admin.deleteGroups([groupId])
  }

  async fetchWatermarks(): Promise<{ low: number; high: number }[]> {
    const offsets = await retry('watermarks', () => this.#admin.fetchTopicOffsets(this.name))
    return offsets
      .sort((a, b) => a.partition - b.partition)
      .map(({ low, high }) => ({ low: Number(low), high: Number(high) }))
  }

  /** Whether a client commits before or after a transaction's marker depends on timing, so this returns the latter. */
  async fetchCommitted(groupId: string, ends: number[]): Promise<number[]> {
    const [{ partitions }] = await retry('offsets', () =>
      this.#admin.fetchOffsets({ groupId, topics: [this.name] }),
    )
    return partitions
      .sort((a, b) => a.partition - b.partition)
      .map(({ partition, offset }) => {
        const committed = Number(offset)
        if (committed < 0 || committed > ends[partition]) return committed
        return this.#offsets[partition].find((visible) => visible >= committed) ?? ends[partition]
      })
  }

  /** Drops the clients' metadata and sequence numbers, so that no send is retried and stored twice. */
  async reconnect(): Promise<void> {
    await this[Symbol.asyncDispose]()
    this.#producer = null
    this.#admin = this.#kafka.admin()
    await this.#admin.connect()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#admin.disconnect(), this.#producer?.disconnect()])
  }

  async #awaitPartitions(count: number): Promise<void> {
    while (this.#offsets.length < count) this.#offsets.push([])
    await retry('leaders', async () => {
      await this.reconnect()
      return (await this.#admin.fetchTopicOffsets(this.name)).length === count
    })
  }

  async #produce(partitions: number[], messagesOf: (partition: number) => Message[]): Promise<void> {
    const { isTransactional, compression } = this.#program
    if (this.#producer === null) {
      const transactionalId = isTransactional ? this.name : undefined
      this.#producer = this.#kafka.producer({ allowAutoTopicCreation: false, transactionalId })
      await this.#producer.connect()
    }

    // One partition per send, because kafkajs's retry of a send to several leaders can drop records.
    const send = async (sender: Pick<Producer, 'send'>, partition: number, messages: Message[]) => {
      const [{ baseOffset }] = await sender.send({
        topic: this.name,
        compression: kafkajs.CompressionTypes[compression],
        messages: messages.map((message) => ({ ...message, partition })),
      })
      return messages.map((_, index) => Number(baseOffset) + index)
    }
    const sendAll = async (sender: Pick<Producer, 'send'>) => {
      for (const partition of partitions)
        this.#offsets[partition].push(...(await send(sender, partition, messagesOf(partition))))
    }
    if (!isTransactional) return sendAll(this.#producer)

    const aborted = await retry('a producer id', () => this.#producer.transaction())
    for (const partition of partitions)
      await send(aborted, partition, [{ key: 'aborted', value: `!${partition}0` }])
    await aborted.abort()
    const committed = await this.#producer.transaction()
    await sendAll(committed)
    await committed.commit()
    await retry('markers', async () => {
      const watermarks = await this.fetchWatermarks()
      return partitions.every((partition) => watermarks[partition].high > this.#offsets[partition].at(-1) + 1)
    })
  }
}
