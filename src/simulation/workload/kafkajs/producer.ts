/**
 * A producer with the retry rules of kafkajs 2.2, including those that lose records:
 * 1. A retry leaves out every broker that has responded, though it may now lead the partitions that failed.
 * 2. A retry partitions the records without keys again.
 * 3. After an error the sequence numbers are taken back, even if the batch was stored.
 *
 * It refreshes its metadata after an error, and when its workload says so. An idempotent or transactional one has one request in flight per broker.
 */
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { AcknowledgedBatch, SentBatch } from '../../kafkajs-history.ts'
import { type KafkajsConnection, KafkajsError, REQUEST_TIMEOUT_MS } from './connection.ts'
import {
  ignoreKafkajsError,
  ProducerCluster,
  type ProducerClusterOptions,
  type ProducerWorld,
  throwIfFailed,
} from './producer-cluster.ts'
import { TransactionManager, type TransactionOptions } from './transaction-manager.ts'

export interface KafkajsOptions extends ProducerClusterOptions {
  readonly idempotent: boolean
  /** With these, every send belongs to the open transaction. */
  readonly transactions?: TransactionOptions
  readonly onSent?: (batch: SentBatch) => void
  readonly onAcknowledged?: (batch: AcknowledgedBatch) => void
}

export interface KafkajsRecord {
  readonly label: string
  /** Selects the partition. Null takes the next in turn. */
  readonly key: number | null
}

/** The labels for each partition. */
type Batches = readonly (readonly [number, readonly string[]])[]

const VERSIONS = { produce: 7, initProducerId: 1 }

export class KafkajsProducer {
  readonly #world: ProducerWorld
  readonly #options: KafkajsOptions
  readonly #cluster: ProducerCluster
  readonly #transactions: TransactionManager | null
  readonly #hasSequences: boolean
  readonly #locks = new Map<number, Promise<void>>()
  readonly #sequences = new Map<number, number>()
  #id = { producerId: -1n, producerEpoch: 0 }
  #nextPartition = 0

  constructor(world: ProducerWorld, options: KafkajsOptions) {
    this.#world = world
    this.#options = options
    this.#cluster = new ProducerCluster(world, options)
    this.#transactions = options.transactions
      ? new TransactionManager(this.#cluster, options.topic, options.transactions)
      : null
    this.#hasSequences = options.idempotent || this.#transactions !== null
  }

  get transactions(): TransactionManager {
    if (this.#transactions === null) throw new Error('The producer has no transactional id')
    return this.#transactions
  }

  async connect(): Promise<void> {
    await this.#retrying(async () => {
      await this.refresh()
      if (!this.#options.idempotent) return
      const request = { transactionalId: null, transactionTimeoutMs: 0 }
      const broker = await this.#cluster.anyBroker()
      const response = await broker.request(initProducerId, VERSIONS.initProducerId, request)
      throwIfFailed(response.errorCode)
      this.#id = { producerId: response.producerId, producerEpoch: response.producerEpoch }
    })
  }

  /** A send fails with its first request. The others keep their sequence numbers until they time out. */
  async awaitRequests(): Promise<void> {
    await Promise.all(this.#locks.values())
  }

  disconnect(): void {
    this.#cluster.disconnect()
  }

  /** kafkajs also does this when its metadata is five minutes old. */
  refresh(): Promise<void> {
    return this.#cluster.refresh()
  }

  /** What a first send to another topic does before it writes. Each later refresh names that topic too. */
  addTopic(name: string): Promise<void> {
    this.#cluster.furtherTopics.push(name)
    return this.refresh()
  }

  /** Rejects with a `KafkajsError`. */
  async send(records: readonly KafkajsRecord[]): Promise<void> {
    const responded = new Set<KafkajsConnection>()
    await this.#retrying(async () => {
      const { leaders } = this.#cluster
      const byPartition = Map.groupBy(records, ({ key }) => (key ?? this.#nextPartition++) % leaders.length)
      const batches: Batches = [...byPartition].map(([index, all]) => [index, all.map(({ label }) => label)])

      // No request leaves before all leaders are connected.
      const requests: (() => Promise<unknown>)[] = []
      for (const [leader, led] of Map.groupBy(batches, ([index]) => leaders[index] ?? -1)) {
        const broker = await this.#cluster.connect(leader)
        if (!responded.has(broker))
          requests.push(() =>
            this.#locked(leader, () => this.#produce(broker, led)).then(() => responded.add(broker)),
          )
      }
      await Promise.all(requests.map((request) => request()))
    })
  }

  #retrying(attempt: () => Promise<void>): Promise<void> {
    return this.#cluster.retrying(attempt, async () => {
      await this.refresh().catch(ignoreKafkajsError)
      return true
    })
  }

  #locked(brokerId: number, request: () => Promise<void>): Promise<void> {
    if (!this.#hasSequences) return request()
    const result = (this.#locks.get(brokerId) ?? Promise.resolve()).then(request)
    this.#locks.set(brokerId, result.catch(ignoreKafkajsError))
    return result
  }

  async #produce(broker: KafkajsConnection, batches: Batches): Promise<void> {
    const { topic, onSent, onAcknowledged } = this.#options
    if (this.#transactions !== null) await this.#transactions.addPartitions(batches.map(([index]) => index))

    const { transactionalId, ...id } = this.#transactions?.session ?? { transactionalId: null, ...this.#id }
    const header = { compression: 'none', isTransactional: transactionalId !== null, ...id } as const
    const timestampMs = this.#world.clock.wallMs()
    const partitionData = batches.map(([index, labels]) => {
      const records = labels.map((label) => ({ key: null, timestampMs, value: Buffer.from(`${label} `) }))
      const baseSequence = this.#advanceSequence(index, labels.length)
      return { index, records: buildBatch(records, { ...header, baseSequence }) }
    })

    try {
      const request = {
        transactionalId,
        acks: -1,
        timeoutMs: REQUEST_TIMEOUT_MS,
        topicData: [{ name: topic, partitionData }],
      }
      const { responses } = await broker.request(produce, VERSIONS.produce, request, () => {
        for (const [partition, labels] of batches) onSent?.({ partition, labels })
      })
      const results = responses[0]?.partitionResponses ?? []
      for (const [at, { index, errorCode, baseOffset }] of results.entries())
        if (errorCode === 0)
          onAcknowledged?.({
            partition: index,
            baseOffset: Number(baseOffset),
            labels: batches[at]?.[1] ?? [],
          })
      for (const { errorCode } of results) throwIfFailed(errorCode)
    } catch (error) {
      for (const [index, labels] of batches) this.#advanceSequence(index, -labels.length)
      if (error instanceof KafkajsError && error.kind === 'closed') this.#cluster.remove(broker)
      throw error
    }
  }

  /** Returns the sequence before the change. */
  #advanceSequence(partition: number, count: number): number {
    const sequence = this.#sequences.get(partition) ?? 0
    if (this.#hasSequences) this.#sequences.set(partition, sequence + count)
    return sequence
  }
}
