/** A kafkajs producer with its default options, which sends numbered records to many partitions in each call. */
import kafkajs, { type KafkaConfig, type Producer } from 'kafkajs'
import type { Client } from '../../../src/client/index.ts'
import { pause } from './script.ts'
import { disconnected } from './stock-client.ts'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

/** No multiple of the partition count, so that a retry puts records without keys into other partitions. */
const RECORDS_PER_SEND = 25

export interface SenderKind {
  readonly keys: boolean
  readonly delivery: 'plain' | 'idempotent' | 'transactional'
  /** Sends that are awaited side by side. A transactional producer makes them in one transaction. */
  readonly concurrency?: number
  readonly pauseMs?: number
  /** Sends on a timer, without awaiting the previous send. */
  readonly isUnawaited?: boolean
  /** The timer skips a send while this many are pending. */
  readonly pendingMax?: number
  /** Sends only in `wake`: while a node is down, or after its return. */
  readonly wakes?: 'down' | 'back'
  readonly partition?: number
  readonly gzip?: boolean
  /** Gets every second record, in the same call. */
  readonly otherTopic?: string
  /** `allowAutoTopicCreation` */
  readonly allowsCreation?: boolean
}

/** The errors of kafkajs's connections do not name their request. */
const failedIn = (step: string) => (error: Error) => {
  error.message += ` (in ${step})`
  throw error
}

export class StockSender {
  readonly name: string
  readonly kind: SenderKind
  readonly failures: string[] = []
  /** When each send began, and how long it took. */
  readonly timings: { startMs: number; durationMs: number }[] = []
  readonly #createProducer: () => Producer
  #producer: Producer
  readonly #topic: string
  readonly #acknowledged: number[] = []
  readonly #copies: number[] = []
  readonly #lastRead = new Map<string, number>()
  readonly #running: Promise<void>[] = []
  #pendingCount = 0
  #reordered = 0
  #isStopped = false

  constructor(name: string, kind: SenderKind, topic: string, config: KafkaConfig, { Kafka } = kafkajs) {
    this.name = name
    this.kind = kind
    this.#topic = topic
    const kafka = new Kafka({ clientId: name, logLevel: kafkajs.logLevel.NOTHING, ...config })
    this.#createProducer = () =>
      kafka.producer({
        idempotent: kind.delivery !== 'plain',
        allowAutoTopicCreation: kind.allowsCreation,
        ...(kind.delivery === 'transactional' && { transactionalId: name, maxInFlightRequests: 1 }),
      })
    this.#producer = this.#createProducer()
  }

  async start(): Promise<void> {
    await this.#producer.connect()
    await this.wake()
    if (this.kind.wakes !== undefined) return
    const loops = this.kind.delivery === 'transactional' ? 1 : (this.kind.concurrency ?? 1)
    for (let loop = 0; loop < loops; loop++) this.#running.push(this.#loop())
  }

  async wake(): Promise<void> {
    const startMs = performance.now()
    this.#pendingCount++
    try {
      const isTransactional = this.kind.delivery === 'transactional'
      this.#acknowledged.push(...(await (isTransactional ? this.#transact() : this.#send(this.#producer))))
      this.timings.push({ startMs, durationMs: performance.now() - startMs })
    } catch (error) {
      this.failures.push(String(error))
      await pause(100)
      if (this.kind.delivery === 'transactional') await this.#replaceProducer()
    } finally {
      this.#pendingCount--
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#running)
    await this.#producer.disconnect()
  }

  onRead(partition: string, number: number): void {
    if (this.#copies[number]++ > 0) return
    if (number < (this.#lastRead.get(partition) ?? -1)) this.#reordered++
    this.#lastRead.set(partition, number)
  }

  get acknowledgedValues(): string[] {
    return this.#acknowledged.map((number) => `${this.name} ${number}`)
  }

  get result() {
    const isSequential = this.kind.concurrency === undefined && !this.kind.isUnawaited && this.kind.keys
    return {
      acknowledged: this.#acknowledged.length,
      lost: this.#acknowledged.filter((number) => this.#copies[number] === 0).length,
      repeated: this.#copies.filter((count) => count > 1).length,
      reordered: isSequential ? this.#reordered : 0,
      failed: this.failures.length,
    }
  }

  violations({ mayRepeat, mayFail = false }): string[] {
    const { name, failures, result } = this
    return [
      result.acknowledged === 0 && 'had no send acknowledged',
      result.lost > 0 && `lost ${result.lost} acknowledged records`,
      result.repeated > 0 && !mayRepeat && `repeated ${result.repeated} records`,
      result.reordered > 0 && `has ${result.reordered} records out of order`,
      result.failed > 0 && !mayFail && `had ${result.failed} failed sends, first: ${failures[0]}`,
    ].flatMap((text) => (text ? `${name} ${text}` : []))
  }

  async #loop(): Promise<void> {
    while (!this.#isStopped) {
      if (!this.kind.isUnawaited) await this.wake()
      else if (this.#pendingCount !== this.kind.pendingMax) this.#running.push(this.wake())
      if (this.kind.pauseMs !== undefined) await pause(this.kind.pauseMs)
    }
  }

  /** kafkajs cannot begin another transaction after a commit has failed. */
  async #replaceProducer(): Promise<void> {
    void disconnected(this.#producer)
    this.#producer = this.#createProducer()
    await this.#producer.connect().catch((error) => this.failures.push(String(error)))
  }

  async #transact(): Promise<number[]> {
    const transaction = await this.#producer.transaction()
    const sends = Array.from({ length: this.kind.concurrency ?? 1 }, () => this.#send(transaction))
    const numbers = (await Promise.all(sends)).flat()
    const topics = [{ topic: this.#topic, partitions: [{ partition: 0, offset: '0' }] }]
    await transaction.sendOffsets({ consumerGroupId: this.name, topics }).catch(failedIn('sendOffsets'))
    await transaction.commit().catch(failedIn('commit'))
    return numbers
  }

  async #send(sender: Pick<Producer, 'sendBatch'>): Promise<number[]> {
    const { keys, partition, gzip, otherTopic = this.#topic } = this.kind
    const numbers = Array.from({ length: RECORDS_PER_SEND }, () => this.#copies.push(0) - 1)
    const byTopic = Map.groupBy(numbers, (number) => (number % 2 === 0 ? this.#topic : otherTopic))
    await sender.sendBatch({
      compression: gzip ? kafkajs.CompressionTypes.GZIP : undefined,
      topicMessages: [...byTopic].map(([topic, ofTopic]) => ({
        topic,
        messages: ofTopic.map((number) => ({
          key: keys ? `${number}` : null,
          value: `${this.name} ${number}`,
          partition,
        })),
      })),
    })
    return numbers
  }
}

/** Passes each stored record to the sender that wrote it. */
export async function readBack(
  client: Client,
  topic: string,
  senders: readonly StockSender[],
): Promise<void> {
  const byName = new Map(senders.map((sender) => [sender.name, sender]))
  const ends = await client.admin.listOffsets([topic], 'latest', { isolation: 'read_uncommitted' })
  const consumer = client.consumer({})
  consumer.assign(ends.map((end) => ({ topic, partition: end.partition, offset: 0 })))
  while (ends.some((end) => (consumer.position(end) ?? 0) < end.offset))
    for (const { partition, records } of await consumer.poll({ timeoutMs: 200 }))
      for (const { value } of records) {
        const [name, number] = String(value).split(' ')
        byName.get(name)?.onRead(`${topic}-${partition}`, Number(number))
      }
}
