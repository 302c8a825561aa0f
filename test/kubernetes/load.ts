/** A kafkajs producer that writes to every partition without a pause, and remembers what was acknowledged. */
import kafkajs, { type Kafka, type KafkaConfig } from 'kafkajs'
import { pause } from '../faults/support/script.ts'
import { until } from '../support/wait.ts'
import { HOST } from './release.ts'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

export const PORTS = [30_092, 30_093, 30_094]
export const TOPIC = 'orders'
export const PARTITIONS = 6
const BETWEEN_SENDS_MS = 50

export function externalClient(login: Partial<KafkaConfig> = {}): Kafka {
  return new kafkajs.Kafka({
    brokers: PORTS.map((port) => `${HOST}:${port}`),
    requestTimeout: 1_000,
    retry: { initialRetryTime: 20, maxRetryTime: 200, retries: 10 },
    logLevel: kafkajs.logLevel.NOTHING,
    ...login,
  })
}

/** Prints how long a step took, and how long it interrupted the writes. */
export async function timeStep(title: string, run: () => Promise<unknown>, load?: Load): Promise<void> {
  const startMs = performance.now()
  await run()
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  const gap = load ? `, longest write gap ${await load.takeLongestGapMs()} ms` : ''
  console.log(`${title}: ${seconds} s${gap}`)
}

export class Load {
  readonly #kafka: Kafka
  readonly #acknowledged: string[] = []
  readonly #loop: Promise<void>
  #isRunning = true
  #lastAckMs = performance.now()
  #longestGapMs = 0

  constructor(kafka: Kafka) {
    this.#kafka = kafka
    this.#loop = this.#produce()
  }

  /** Waits for one more write. Returns the longest time without one since the previous call. */
  async takeLongestGapMs(): Promise<number> {
    const count = this.#acknowledged.length
    await until('a write', 120_000, () => this.#acknowledged.length > count)

    const gapMs = Math.round(this.#longestGapMs)
    this.#longestGapMs = 0
    return gapMs
  }

  /** Stops, and reads until every acknowledged record has arrived at its offset. Returns their number. */
  async verify(): Promise<number> {
    this.#isRunning = false
    await this.#loop

    const missing = new Set(this.#acknowledged)
    const consumer = this.#kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 500 })
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message: { offset, value } }) =>
        void missing.delete(`${partition}@${offset}=${value}`),
    })
    await until('every acknowledged record is read', 120_000, () => missing.size === 0)
    await consumer.disconnect()
    return this.#acknowledged.length
  }

  async #produce(): Promise<void> {
    const producer = this.#kafka.producer({ metadataMaxAge: 1_000 })
    for (let turn = 0; this.#isRunning; turn++) {
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: `${turn}` }))
      try {
        await producer.connect()
        const results = await producer.send({ topic: TOPIC, acks: -1, messages })

        // A retry of kafkajs omits a partition whose leader has moved to a broker that had already responded.
        if (results.length < PARTITIONS) console.log(`  kafkajs sent to only ${results.length} partitions`)
        this.#acknowledged.push(
          ...results.map(({ partition, baseOffset }) => `${partition}@${baseOffset}=${turn}`),
        )
        this.#longestGapMs = Math.max(this.#longestGapMs, performance.now() - this.#lastAckMs)
        this.#lastAckMs = performance.now()
      } catch (error) {
        console.log(`  a send failed: ${error}`)
      }
      await pause(BETWEEN_SENDS_MS)
    }
    await producer.disconnect()
  }
}
