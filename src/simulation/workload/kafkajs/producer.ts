/**
 * A producer with the retry rules of kafkajs 2.2, including those that lose records:
 * 1. A retry leaves out every broker that has responded, though it may now lead the partitions that failed.
 * 2. A retry partitions the records without keys again.
 * 3. After an error the sequence numbers are taken back, even if the batch was stored.
 *
 * It refreshes its metadata only after an error. An idempotent one has one request in flight per broker.
 */
import { backoffMs } from '../../../common/backoff.ts'
import { errorName, isRetriable } from '../../../protocol/errors.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { World } from '../../../runtime/world.ts'
import type { AcknowledgedBatch, SentBatch } from '../../kafkajs-history.ts'
import { KafkajsConnection, KafkajsError, REQUEST_TIMEOUT_MS } from './connection.ts'

export interface KafkajsOptions {
  readonly clientId: string
  readonly topic: string
  readonly bootstrap: readonly { readonly host: string; readonly port: number }[]
  readonly idempotent: boolean
  /** With false, the producer gets the true leaders instead of a gateway. */
  readonly allowAutoTopicCreation: boolean
  readonly onSent?: (batch: SentBatch, brokerId: number) => void
  readonly onClosed?: (labels: readonly string[], brokerId: number) => void
  readonly onAcknowledged?: (batch: AcknowledgedBatch, brokerId: number) => void
}

export interface KafkajsRecord {
  readonly label: string
  /** Selects the partition. Null takes the next in turn. */
  readonly key: number | null
}

type ProducerWorld = Pick<World, 'clock' | 'network' | 'random'>
/** The labels for each partition. */
type Batches = readonly (readonly [number, readonly string[]])[]

const VERSIONS = { produce: 7, metadata: 6, initProducerId: 1 }
const RETRIES = 5
const BACKOFF = { initialMs: 300, maxMs: 30_000 }

function throwIfFailed(code: number): void {
  if (code !== 0) throw new KafkajsError(isRetriable(code) ? 'retriable' : 'fatal', errorName(code))
}

function ignoreKafkajsError(error: unknown): void {
  if (!(error instanceof KafkajsError)) throw error
}

export class KafkajsProducer {
  readonly #world: ProducerWorld
  readonly #options: KafkajsOptions
  readonly #brokers = new Map<number, KafkajsConnection>()
  readonly #locks = new Map<number, Promise<void>>()
  readonly #sequences = new Map<number, number>()
  #leaders: readonly number[] = []
  #refreshing: Promise<void> | null = null
  #id = { producerId: -1n, producerEpoch: 0 }
  #nextPartition = 0

  constructor(world: ProducerWorld, options: KafkajsOptions) {
    this.#world = world
    this.#options = options
  }

  async connect(): Promise<void> {
    await this.#retrying(async () => {
      await this.refresh()
      if (!this.#options.idempotent) return
      const request = { transactionalId: null, transactionTimeoutMs: 0 }
      const broker = await this.#anyBroker()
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
    for (const broker of this.#brokers.values()) broker.disconnect()
  }

  /** kafkajs also does this when its metadata is five minutes old. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#fetchMetadata().finally(() => {
      this.#refreshing = null
    })
    return this.#refreshing
  }

  /** Rejects with a `KafkajsError`. */
  async send(records: readonly KafkajsRecord[]): Promise<void> {
    const responded = new Set<KafkajsConnection>()
    await this.#retrying(async () => {
      const leaders = this.#leaders
      const byPartition = Map.groupBy(records, ({ key }) => (key ?? this.#nextPartition++) % leaders.length)
      const batches: Batches = [...byPartition].map(([index, all]) => [index, all.map(({ label }) => label)])

      // No request leaves before all leaders are connected.
      const requests: (() => Promise<unknown>)[] = []
      for (const [leader, led] of Map.groupBy(batches, ([index]) => leaders[index] ?? -1)) {
        const broker = this.#brokers.get(leader)
        if (broker === undefined) throw new KafkajsError('retriable', `Broker ${leader} not found`)
        await broker.connect()
        if (!responded.has(broker))
          requests.push(() =>
            this.#locked(leader, () => this.#produce(leader, broker, led)).then(() => responded.add(broker)),
          )
      }
      await Promise.all(requests.map((request) => request()))
    })
  }

  async #retrying(attempt: () => Promise<void>): Promise<void> {
    for (let retries = 0; ; retries++) {
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof KafkajsError) || error.kind === 'fatal' || retries === RETRIES) throw error
      }
      await this.refresh().catch(ignoreKafkajsError)
      await pause(
        this.#world.clock,
        (backoffMs(BACKOFF, retries) * (80 + this.#world.random.below(41))) / 100,
      )
    }
  }

  #locked(brokerId: number, request: () => Promise<void>): Promise<void> {
    if (!this.#options.idempotent) return request()
    const result = (this.#locks.get(brokerId) ?? Promise.resolve()).then(request)
    this.#locks.set(brokerId, result.catch(ignoreKafkajsError))
    return result
  }

  async #produce(brokerId: number, broker: KafkajsConnection, batches: Batches): Promise<void> {
    const { topic, onSent, onClosed, onAcknowledged } = this.#options
    const timestampMs = this.#world.clock.wallMs()
    const partitionData = batches.map(([index, labels]) => {
      const records = labels.map((label) => ({ key: null, timestampMs, value: Buffer.from(`${label} `) }))
      const baseSequence = this.#advanceSequence(index, labels.length)
      return { index, records: buildBatch(records, { compression: 'none', ...this.#id, baseSequence }) }
    })

    try {
      const request = { acks: -1, timeoutMs: REQUEST_TIMEOUT_MS, topicData: [{ name: topic, partitionData }] }
      const { responses } = await broker.request(produce, VERSIONS.produce, request, () => {
        for (const [partition, labels] of batches) onSent?.({ partition, labels }, brokerId)
      })
      const results = responses[0]?.partitionResponses ?? []
      for (const [at, { index, errorCode, baseOffset }] of results.entries())
        if (errorCode === 0)
          onAcknowledged?.(
            { partition: index, baseOffset: Number(baseOffset), labels: batches[at]?.[1] ?? [] },
            brokerId,
          )
      for (const { errorCode } of results) throwIfFailed(errorCode)
    } catch (error) {
      for (const [index, labels] of batches) this.#advanceSequence(index, -labels.length)
      if (error instanceof KafkajsError && error.kind === 'closed') {
        this.#brokers.delete(brokerId)
        for (const [, labels] of batches) onClosed?.(labels, brokerId)
      }
      throw error
    }
  }

  /** Returns the sequence before the change. */
  #advanceSequence(partition: number, count: number): number {
    const sequence = this.#sequences.get(partition) ?? 0
    if (this.#options.idempotent) this.#sequences.set(partition, sequence + count)
    return sequence
  }

  async #anyBroker(): Promise<KafkajsConnection> {
    const { clientId, bootstrap } = this.#options
    const connected = [...this.#brokers.values()].filter(({ isConnected }) => isConnected)
    if (connected.length > 0)
      return connected[this.#world.random.below(connected.length)] as KafkajsConnection
    const seeds = bootstrap.map((address) => new KafkajsConnection(this.#world, clientId, address))
    for (const broker of [...this.#brokers.values(), ...seeds]) {
      await broker.connect().catch(ignoreKafkajsError)
      if (broker.isConnected) return broker
    }
    throw new KafkajsError('retriable', 'No broker is reachable')
  }

  async #fetchMetadata(): Promise<void> {
    const { clientId, topic: name, allowAutoTopicCreation } = this.#options
    const source = await this.#anyBroker()
    const request = { topics: [{ name }], allowAutoTopicCreation }
    const { brokers, topics } = await source.request(metadata, VERSIONS.metadata, request)
    if (![...this.#brokers.values()].includes(source)) source.disconnect()
    const partitions = topics.flatMap((topic) => topic.partitions)
    for (const { errorCode } of [...topics, ...partitions]) throwIfFailed(errorCode)

    this.#leaders = partitions
      .sort((a, b) => a.partitionIndex - b.partitionIndex)
      .map(({ leaderId }) => leaderId)
    for (const broker of brokers)
      if (!this.#brokers.has(broker.nodeId))
        this.#brokers.set(broker.nodeId, new KafkajsConnection(this.#world, clientId, broker))
    for (const [id, broker] of this.#brokers) {
      if (brokers.some(({ nodeId }) => nodeId === id)) continue
      broker.disconnect()
      this.#brokers.delete(id)
    }
  }
}
