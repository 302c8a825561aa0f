/**
 * Slows down producers that are new to a partition, while this node's producer state is above half of its bound.
 *
 * They are admitted in the order of their arrival. A write waits and is not refused, because the log would take the producer's
 * next batch in flight for its first. Beyond `limits.waitingProducerBytesMax`, its connection is closed instead.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { ProducerBudget } from '../../storage/producers/producer-budget.ts'
import type { Partition } from './partition.ts'

/** Interval at which waiting new producers are admitted. */
export const PRODUCER_ADMISSION_TICK_MS = 50

export interface ProducerClient {
  readonly clientId: string | null
  readonly principal: string
}

export interface NewProducer extends ProducerClient {
  readonly partition: Pick<Partition, 'isLeader' | 'log'>
  readonly producerId: bigint
  readonly sizeBytes: number
  readonly request: object
  readonly connection: { close(reason: string): void }
  /** The client no longer waits for the response. */
  isAbandoned(): boolean
}

interface Waiting {
  readonly producer: NewProducer
  readonly admit: () => void
}

/** A client that has stopped loses its lead after this many new producers of others. */
const LEAD_MAX = 1_000

export class ProducerAdmission {
  readonly #budget: ProducerBudget
  readonly #clock: Clock
  readonly #delayedWrites: Counter
  readonly #waiting: Waiting[] = []
  #waitingBytes = 0
  #timer: Timer | null = null
  #tickMs = 0
  /** The producers that may be admitted now. Only a fraction carries over to the next tick. */
  #turns = 0
  #majority: { readonly client: ProducerClient; lead: number } | null = null

  constructor(budget: ProducerBudget, clock: Clock, metrics: MetricsRegistry) {
    this.#budget = budget
    this.#clock = clock
    metrics.gauge(
      'sluice_producer_state_entries',
      'Producers that this node remembers, counted once per partition.',
      () => budget.countEntries(),
    )
    metrics.gauge(
      'sluice_producer_state_entries_max',
      'The bound of those entries.',
      () => budget.limits.entriesMax,
    )
    this.#delayedWrites = metrics.counter(
      'sluice_producer_state_delayed_writes_total',
      'Writes of new producers that waited, because the node remembers too many producers.',
    )
  }

  /** The client that has sent most of the recent new producers. If no client has a majority, it is one of the recent ones. */
  get busiestClient(): ProducerClient | null {
    return this.#majority?.client ?? null
  }

  /** Returns null if the producer may write at once. Otherwise resolves in its turn, or when it no longer needs one. */
  admit(producer: NewProducer): Promise<void> | null {
    this.#vote(producer)
    if (!this.#budget.slowsDown(producer.partition.log.producerCount)) return null
    this.#delayedWrites.add()
    // The writes of a request arrive together. Only its first is refused, or a request above the limit could never be admitted.
    const isFirst = this.#waiting.at(-1)?.producer.request !== producer.request
    if (this.#waitingBytes >= limits.waitingProducerBytesMax && isFirst) {
      // This also ends the producer's later batches in flight, and the client sends all of them again in order.
      producer.connection.close('too many new producers are waiting')
      return Promise.resolve()
    }

    this.#waitingBytes += producer.sizeBytes
    if (this.#timer === null) this.#scheduleTick()
    return new Promise((admit) => this.#waiting.push({ producer, admit }))
  }

  close(): void {
    this.#timer?.cancel()
    for (const { admit } of this.#waiting.splice(0)) admit()
  }

  /** Boyer and Moore's majority vote, which needs no memory per client. */
  #vote({ clientId, principal }: ProducerClient): void {
    const majority = this.#majority
    if (majority?.client.clientId === clientId && majority.client.principal === principal)
      majority.lead = Math.min(majority.lead + 1, LEAD_MAX)
    else if (majority === null || --majority.lead < 0)
      this.#majority = { client: { clientId, principal }, lead: 1 }
  }

  #scheduleTick(): void {
    this.#tickMs = this.#clock.monotonicMs()
    this.#timer = this.#clock.schedule(PRODUCER_ADMISSION_TICK_MS, () => this.#tick())
  }

  #tick(): void {
    this.#budget.sweep()
    this.#turns = (this.#turns % 1) + this.#budget.turnsAfter(this.#clock.monotonicMs() - this.#tickMs)

    for (const one of this.#waiting.splice(0)) {
      if (!needsTurn(one.producer)) one.admit()
      else if (this.#turns < 1) this.#waiting.push(one)
      else {
        this.#turns--
        one.admit()
      }
    }

    this.#waitingBytes = this.#waiting.reduce((sum, { producer }) => sum + producer.sizeBytes, 0)
    this.#timer = null
    if (this.#waiting.length > 0) this.#scheduleTick()
  }
}

/** False if the write will fail, or if an earlier one has added the producer. */
function needsTurn({ partition, producerId, isAbandoned }: NewProducer): boolean {
  return partition.isLeader && !isAbandoned() && partition.log.producerEntry(producerId) === undefined
}
