/** A consumer on stock kafkajs. `../member.ts` describes its commands and reports. */
import { createInterface } from 'node:readline'
import kafkajs, { type Consumer, type Kafka, type KafkaMessage } from 'kafkajs'
// Registers the codecs that users install as plug-ins.
import '../../cluster/support/kafkajs-client.ts'
import '../idle-loop.ts'
import { until } from '../../support/wait.ts'

/** An idle consumer sends only these. */
const IDLE_REQUESTS = ['Fetch', 'Heartbeat', 'Metadata', 'ApiVersions']

/** Several times the longest fetch. */
const FETCHER_SILENCE_MS = 20_000

class Application {
  readonly #options: Record<string, string>
  readonly #topic: string
  readonly #kafka: Kafka
  readonly #consumer: Consumer
  /** The next offset of each partition that has handled records without a commit. */
  readonly #uncommitted = new Map<number, string>()
  #poison: string | null = null
  /** By broker, the fetches that have started since the consumer last did anything else. */
  readonly #idleFetches = new Map<number, number>()
  readonly #fetchedMs = new Map<number, number>()
  #hasIdleHeartbeat = false

  constructor(options: Record<string, string>) {
    this.#options = options
    this.#topic = options.topic
    this.#kafka = new kafkajs.Kafka({
      brokers: options.bootstrap.split(','),
      clientId: options.clientId,
      logLevel: kafkajs.logLevel.ERROR,
      logCreator: () => (entry) => console.log('log', entry.log.message, entry.log.error ?? ''),
    })
    this.#consumer = this.#kafka.consumer({
      groupId: options.group,
      // Otherwise the consumer would create a deleted topic before the operator does.
      allowAutoTopicCreation: false,
      ...(options.timing === 'quick' && { maxWaitTimeInMs: 700, heartbeatInterval: 600 }),
      ...(options.sessionMs && { sessionTimeout: Number(options.sessionMs) }),
      ...(options.metadataMs && { metadataMaxAge: Number(options.metadataMs) }),
    })
    this.#listen()
  }

  async start(): Promise<void> {
    const { from, seek, commit, handler, queriesWatermarks } = this.#options
    const topic = this.#topic
    await this.#consumer.connect()
    await this.#consumer.subscribe({ topic, fromBeginning: from === 'earliest' })
    const watermarks = seek || queriesWatermarks ? await this.#fetchWatermarks() : []

    const running = this.#consumer.run({
      autoCommit: commit === 'auto',
      ...(handler === 'eachBatch'
        ? { eachBatch: ({ batch }) => this.#handle(batch.partition, batch.messages) }
        : { eachMessage: ({ partition, message }) => this.#handle(partition, [message]) }),
    })
    // With automatic commits, -1 stands for the subscription's default.
    const usesDefault = seek === 'end' && commit === 'auto' && from === 'latest'
    for (const { partition, low, high } of seek ? watermarks : [])
      this.#consumer.seek({ topic, partition, offset: usesDefault ? '-1' : seek === 'end' ? high : low })
    await running
  }

  stop(): Promise<void> {
    return this.#consumer.disconnect()
  }

  /** A fetcher starts its second fetch only when the handlers have had all that the first one returned. */
  async settle(): Promise<void> {
    this.#onActivity()
    const isIdle = () => {
      const counts = [...this.#idleFetches].filter(([node]) => !this.#isGone(node)).map(([, count]) => count)
      return this.#hasIdleHeartbeat && counts.length > 0 && Math.min(...counts) >= 2
    }
    await until('the consumer is idle', Number.POSITIVE_INFINITY, isIdle)
  }

  async commit(): Promise<void> {
    const offsets = [...this.#uncommitted].map(([partition, offset]) => ({
      topic: this.#topic,
      partition,
      offset,
    }))
    this.#uncommitted.clear()
    await this.#consumer.commitOffsets(offsets)
  }

  pause(): void {
    this.#consumer.pause([{ topic: this.#topic }])
  }

  resume(): void {
    this.#consumer.resume([{ topic: this.#topic }])
  }

  seek(...offsets: string[]): void {
    for (const [partition, offset] of offsets.entries())
      this.#consumer.seek({ topic: this.#topic, partition, offset })
  }

  poison(id: string): void {
    this.#poison = id
  }

  async #handle(partition: number, messages: KafkaMessage[]): Promise<void> {
    for (const { offset, value, headers } of messages) {
      const id = String(value ?? headers.id)
      if (id === this.#poison) {
        this.#poison = null
        throw new Error('The handler failed')
      }
      console.log('record', partition, offset, id)
      this.#uncommitted.set(partition, String(Number(offset) + 1))
    }
    if (this.#options.commit === 'manual') await this.commit()
  }

  async #fetchWatermarks() {
    const admin = this.#kafka.admin()
    await admin.connect()
    const watermarks = await admin.fetchTopicOffsets(this.#topic)
    await admin.disconnect()
    for (const { partition, low, high } of watermarks) console.log('watermarks', partition, low, high)
    return watermarks
  }

  /** A broker that was down at the last metadata refresh has no fetcher any more. */
  #isGone(node: number): boolean {
    return performance.now() - this.#fetchedMs.get(node) > FETCHER_SILENCE_MS
  }

  #onActivity(): void {
    this.#hasIdleHeartbeat = false
    for (const node of this.#idleFetches.keys()) this.#idleFetches.set(node, 0)
  }

  #listen(): void {
    const { on, events } = this.#consumer
    on(events.GROUP_JOIN, ({ payload }) => {
      this.#uncommitted.clear()
      this.#idleFetches.clear()
      this.#onActivity()
      console.log('assigned', ...(payload.memberAssignment[this.#topic] ?? []))
    })
    on(events.REBALANCING, () => console.log('event REBALANCING'))
    on(events.CRASH, ({ payload }) => {
      this.#onActivity()
      console.log(payload.restart ? 'event CRASH' : `crashed ${payload.error.name}`)
    })
    on(events.START_BATCH_PROCESS, () => this.#onActivity())
    on(events.END_BATCH_PROCESS, ({ payload }) =>
      console.log('position', payload.partition, Number(payload.lastOffset) + 1),
    )
    on(events.FETCH_START, ({ payload: { nodeId } }) => {
      this.#idleFetches.set(nodeId, (this.#idleFetches.get(nodeId) ?? 0) + 1)
      this.#fetchedMs.set(nodeId, performance.now())
    })
    on(events.HEARTBEAT, () => (this.#hasIdleHeartbeat = true))
    on(events.REQUEST, ({ payload }) => IDLE_REQUESTS.includes(payload.apiName) || this.#onActivity())
  }
}

setInterval(() => console.log('alive'), 1_000).unref()
let application: Application
for await (const line of createInterface(process.stdin)) {
  const [command, ...args] = line.split(' ')
  if (command === 'start')
    application = new Application(Object.fromEntries(args.map((pair) => pair.split('='))))
  try {
    await application[command](...args)
    console.log('done')
  } catch (error) {
    console.log(`crashed ${error.name} in ${command}`)
  }
}
process.exit()
