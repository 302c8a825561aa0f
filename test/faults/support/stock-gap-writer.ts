/**
 * Produces to a partition with kafkajs and acks=all, and records the acknowledgement times. It sends one
 * record at a time, or at a fixed rate without waiting.
 *
 * By default kafkajs backs off for 0.3 s before a retry and has a request timeout of 30 s.
 */
import kafkajs from 'kafkajs'
import type { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { AcknowledgedTimes } from './acknowledged-times.ts'
import { pause } from './script.ts'
import { disconnected } from './stock-client.ts'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

const RETRY_MS = 5

/** Overrides of the kafkajs defaults. */
export interface StockSettings {
  readonly client?: Pick<kafkajs.KafkaConfig, 'requestTimeout' | 'retry'>
  readonly producer?: Pick<kafkajs.ProducerConfig, 'metadataMaxAge' | 'idempotent' | 'maxInFlightRequests'>
  /** Sends at this interval without waiting. If omitted, each send waits for the previous one. */
  readonly everyMs?: number
}

const oneByOne = { idempotent: true, maxInFlightRequests: 1 } as const

/** The options recommended for fast failover. */
export const promptSettings: StockSettings = {
  client: { requestTimeout: 1_000, retry: { initialRetryTime: 20, retries: 10 } },
  producer: { ...oneByOne, metadataMaxAge: 1_000 },
}

/** The kafkajs defaults, sending at a fixed rate. */
export const busySettings: StockSettings = { producer: {}, everyMs: RETRY_MS }

export class StockGapWriter {
  readonly partition: number
  readonly acknowledged = new AcknowledgedTimes()
  readonly #topic: string
  readonly #producer: kafkajs.Producer
  readonly #everyMs: number | null
  #stopped = false

  constructor(cluster: BrokerCluster, topic: string, partition: number, settings: StockSettings) {
    this.#topic = topic
    this.partition = partition
    const kafka = new kafkajs.Kafka({
      clientId: `gap-${partition}`,
      brokers: cluster.bootstrap.split(','),
      logLevel: kafkajs.logLevel.NOTHING,
      ...settings.client,
    })
    this.#producer = kafka.producer(settings.producer ?? oneByOne)
    this.#everyMs = settings.everyMs ?? null
  }

  async run(): Promise<void> {
    await this.#producer.connect()
    while (!this.#stopped) {
      const sent = this.#send()
      await (this.#everyMs === null ? sent : pause(this.#everyMs))
    }
    await disconnected(this.#producer)
  }

  async #send(): Promise<void> {
    const messages = [{ partition: this.partition, value: 'x'.repeat(100) }]
    try {
      await this.#producer.send({ topic: this.#topic, acks: -1, messages })
      this.acknowledged.note()
    } catch {
      // The send failed, so the gap continues.
      await pause(RETRY_MS)
    }
  }

  stop(): void {
    this.#stopped = true
  }
}
