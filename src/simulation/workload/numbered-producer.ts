/**
 * A producer that sends numbered records to one partition, one batch at a time, and records the results.
 *
 * If it does not retry, some errors prove that the batch was not appended.
 */
import { ClientError, type ClientErrorCode } from '../../client/client-error.ts'
import type { Cluster } from '../../client/cluster.ts'
import { Producer } from '../../client/producer.ts'
import { type History, pendingSend } from '../history.ts'
import type { SeededRandom } from '../seeded-random.ts'

export interface NumberedProducerOptions {
  readonly name: string
  readonly topic: string
  readonly partition: number
  readonly acks: 0 | 1 | -1
  readonly idempotent: boolean
  /** How long the client retries: never, for less than some faults last, or for longer than any fault. */
  readonly retries: 'none' | 'some' | 'enough'
  /** The maximum pause between batches. */
  readonly pauseMsMax: number
}

/** Errors that prove that a single attempt appended nothing. */
const REFUSED: readonly ClientErrorCode[] = [
  'CONNECTION_FAILED',
  'LEADER_NOT_AVAILABLE',
  'NOT_ENOUGH_REPLICAS',
  'MESSAGE_TOO_LARGE',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'INVALID_PRODUCER_EPOCH',
]
const RECORDS_MAX = 5
const PADDING_BYTES_MAX = 300
const LATE_MS_MAX = 500
/** The probability of restarting with a new producer id before a send. */
const RESTART_SHARE = 0.02

export class NumberedProducer {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #options: NumberedProducerOptions
  #next = 0

  constructor(cluster: Cluster, history: History, random: SeededRandom, options: NumberedProducerOptions) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#options = options
  }

  async run(isOver: () => boolean): Promise<void> {
    const { acks, idempotent, pauseMsMax } = this.#options
    const begin = (): Producer => new Producer(this.#cluster, { acks, idempotent })
    let producer = begin()
    while (!isOver()) {
      if (this.#random.chance(RESTART_SHARE)) producer = begin()
      await this.#sendOnce(producer)
      await this.#cluster.pause(this.#random.between(0, pauseMsMax))
    }
  }

  async #sendOnce(producer: Producer): Promise<void> {
    const { name, topic, partition, acks, idempotent, retries } = this.#options
    const count = 1 + this.#random.below(RECORDS_MAX)
    const labels = Array.from({ length: count }, () => `${name}:${this.#next++}`)
    const isRetrying = idempotent && retries === 'enough'
    const invokedMs = this.#nowMs()
    const sent = pendingSend({ writer: name, topic, partition, acks, isRetrying, labels, invokedMs })
    this.#history.sends.push(sent)
    const padding = 'x'.repeat(this.#random.below(PADDING_BYTES_MAX))
    // Timestamps are out of order, as they are with several real producers.
    const timestampMs = this.#cluster.world.clock.wallMs() - this.#random.below(LATE_MS_MAX)
    const records = labels.map((label) => ({
      partition,
      timestampMs,
      value: Buffer.from(`${label} ${padding}`),
    }))
    try {
      const [batch] = await producer.send(topic, records)
      sent.outcome = 'acknowledged'
      sent.baseOffset = batch?.baseOffset ?? -1
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      sent.outcome = retries === 'none' && REFUSED.includes(error.code) ? 'refused' : 'unknown'
      sent.error = { code: error.code, isRetriable: error.retriable }
    }
    sent.endedMs = this.#nowMs()
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}

/** Returns a record's label, or `?` and the whole value if it has none. */
export function labelOf(value: Buffer | null): string {
  const text = value?.toString('latin1') ?? ''
  const end = text.indexOf(' ')
  return end < 0 ? `?${text}` : text.slice(0, end)
}
