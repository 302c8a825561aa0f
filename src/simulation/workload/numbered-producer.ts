/**
 * A producer that sends numbered records to one partition, and records the results.
 *
 * An idempotent one sometimes sends a burst without waiting, which puts up to five batches in flight.
 */

import { DeliveryError } from '../../client/index.ts'
import { type Cluster, Producer } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import { type History, pendingSend, type SentRecords } from '../history.ts'

export interface NumberedProducerOptions {
  readonly name: string
  readonly topic: string
  readonly partition: number
  readonly acks: 0 | 1 | -1
  readonly hasLeaderAcks?: boolean
  readonly idempotent: boolean
  /** How long the client retries: never, for less than some faults last, or for longer than any fault. */
  readonly retries: 'none' | 'some' | 'enough'
  /** The maximum pause between batches. */
  readonly pauseMsMax: number
}

/** Without a limit, the delivery timeout outlasts every fault. */
const RETRY_OPTIONS = { none: { retries: 0 }, some: { deliveryTimeoutMs: 1_500 }, enough: {} } as const
const BURST_SHARE = 0.15
const BURST_SENDS_MAX = 8
const BURST_PAUSE_MS_MAX = 3
const RECORDS_MAX = 5
const PADDING_BYTES_MAX = 300
const LATE_MS_MAX = 500
/** The probability of restarting with a new producer id after a send. */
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
    const { acks, idempotent, retries, pauseMsMax } = this.#options
    const begin = (): Producer => new Producer(this.#cluster, { acks, idempotent, ...RETRY_OPTIONS[retries] })
    let producer = begin()
    while (!isOver()) {
      const sends = [this.#sendOnce(producer)]
      const count =
        idempotent && this.#random.chance(BURST_SHARE) ? 2 + this.#random.below(BURST_SENDS_MAX - 1) : 1
      while (sends.length < count) {
        await this.#cluster.pause(this.#random.between(0, BURST_PAUSE_MS_MAX))
        sends.push(this.#sendOnce(producer))
      }
      const outcomes = await Promise.all(sends)
      // A send that timed out may still be in flight, and a new producer's records could overtake it.
      if (idempotent && outcomes.at(-1) === 'acknowledged' && this.#random.chance(RESTART_SHARE)) {
        await producer.close()
        producer = begin()
      }
      await this.#cluster.pause(this.#random.between(0, pauseMsMax))
    }
  }

  async #sendOnce(producer: Producer): Promise<SentRecords['outcome']> {
    const { name, topic, partition, acks, hasLeaderAcks = false, idempotent, retries } = this.#options
    const count = 1 + this.#random.below(RECORDS_MAX)
    const labels = Array.from({ length: count }, () => `${name}:${this.#next++}`)
    const isRetrying = idempotent && retries === 'enough'
    const invokedMs = this.#nowMs()
    const sent = pendingSend({
      writer: name,
      topic,
      partition,
      acks,
      hasLeaderAcks,
      isRetrying,
      labels,
      invokedMs,
    })
    this.#history.sends.push(sent)
    const padding = 'x'.repeat(this.#random.below(PADDING_BYTES_MAX))
    // Timestamps are out of order, as they are with several real producers.
    const timestampMs = this.#cluster.world.clock.wallMs() - this.#random.below(LATE_MS_MAX)
    sent.timestampMs = timestampMs
    const records = labels.map((label) => ({
      partition,
      timestampMs,
      value: Buffer.from(`${label} ${padding}`),
    }))
    try {
      const results = await producer.send(topic, records)
      sent.outcome = 'acknowledged'
      sent.baseOffset = results[0]?.offset ?? -1
    } catch (error) {
      if (!(error instanceof DeliveryError)) throw error
      sent.outcome = error.mayHaveBeenWritten ? 'unknown' : 'refused'
      sent.error = { code: error.code, isRetriable: error.retriable }
    }
    sent.endedMs = this.#nowMs()
    return sent.outcome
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
