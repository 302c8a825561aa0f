/** An application that sends numbered records through a `KafkajsProducer`, and records the results. */
import { drainLimits } from '../../../coordination/producer-drain.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import type { KafkajsHistory, KafkajsSend } from '../../kafkajs-history.ts'
import { CLIENT_PORT } from '../../simulated-node.ts'
import type { Simulation } from '../../simulation.ts'
import { accessOf, type Balancer } from '../balancer.ts'
import { KafkajsError } from './connection.ts'
import { KafkajsProducer } from './producer.ts'

export interface ApplicationOptions {
  readonly name: string
  readonly topic: string
  readonly idempotent: boolean
  /** It has the default options of kafkajs, and so the gateway view. */
  readonly hasGateway: boolean
  readonly balancer?: Balancer | null
  readonly hasKeys: boolean
  /** The number of loops that each await a send. */
  readonly concurrency: number
}

const RECORDS_MAX = 8
const KEYS = 60

export class KafkajsApplication {
  readonly options: ApplicationOptions
  readonly producer: KafkajsProducer
  readonly #clock: Clock
  readonly #random: SeededRandom
  readonly #history: KafkajsHistory
  /** By broker id: the time of the last request or response. */
  readonly #activeMs = new Map<number, number>()
  /** The records that were sent on an idle connection. */
  readonly #afterIdle = new Set<string>()
  /**
   * Those of them whose connection then closed. A stopping broker that closes an idle connection stores a request that crosses
   * the close, but cannot respond to it. The send may be repeated, and is never lost.
   */
  readonly #crossedClose = new Set<string>()
  #next = 0

  constructor(simulation: Simulation, history: KafkajsHistory, options: ApplicationOptions) {
    const { name, topic, idempotent, hasGateway } = options
    const { world, clientId, bootstrap } = accessOf(simulation, name, options.balancer)
    this.options = options
    this.#clock = world.clock
    this.#random = simulation.random.stream(`records of ${name}`)
    this.#history = history
    this.producer = new KafkajsProducer(world, {
      clientId,
      topic,
      idempotent,
      allowAutoTopicCreation: hasGateway,
      bootstrap: bootstrap ?? simulation.nodes.map(({ host }) => ({ host, port: CLIENT_PORT })),
      onSent: (batch, brokerId) => {
        history.sentBatches.push(batch)
        this.#onSent(batch.labels, brokerId)
      },
      onClosed: (labels) => {
        for (const label of labels) if (this.#afterIdle.has(label)) this.#crossedClose.add(label)
      },
      onAcknowledged: (batch, brokerId) => {
        history.batches.push(batch)
        this.#activeMs.set(brokerId, this.#clock.monotonicMs())
      },
    })
  }

  async run(phase: KafkajsSend['phase'], pauseMsMax: number, isOver: () => boolean): Promise<void> {
    const loop = async (): Promise<void> => {
      while (!isOver()) {
        await this.send(phase)
        if (pauseMsMax > 0) await pause(this.#clock, this.#random.between(0, pauseMsMax))
      }
    }
    await Promise.all(Array.from({ length: this.options.concurrency }, loop))
  }

  async send(phase: KafkajsSend['phase']): Promise<void> {
    const { name, idempotent, hasGateway, hasKeys, concurrency } = this.options
    const labels = Array.from(
      { length: 1 + this.#random.below(RECORDS_MAX) },
      () => `${name}:${this.#next++}`,
    )
    let error: string | null = null
    try {
      await this.producer.send(
        labels.map((label) => ({ label, key: hasKeys ? this.#random.below(KEYS) : null })),
      )
    } catch (thrown) {
      if (!(thrown instanceof KafkajsError)) throw thrown
      error = thrown.message
    }
    const isOrdered = hasKeys && concurrency === 1
    const isPlanned = phase === 'planned moves'
    // A stopping broker closes the connections of a shared address at once, so any send may cross the close.
    const isUndisturbed =
      isPlanned && !this.options.balancer && !labels.some((label) => this.#crossedClose.has(label))
    // A stopping broker may store and fail a request if the producer has written to another broker too, but never falls idle.
    // Holding the responses of the other brokers makes a producer without a gateway fall idle, but not one with a gateway.
    const isDrainedExactly = hasGateway ? this.#activeMs.size === 1 : idempotent
    this.#history.sends.push({
      labels,
      isKept: hasGateway || isPlanned,
      isExact: (isUndisturbed && isDrainedExactly) || (hasGateway && idempotent && isOrdered),
      isOrdered: isOrdered && (isPlanned || (hasGateway && idempotent)),
      phase,
      error,
    })
  }

  #onSent(labels: readonly string[], brokerId: number): void {
    const nowMs = this.#clock.monotonicMs()
    const idleMs = nowMs - (this.#activeMs.get(brokerId) ?? Number.NEGATIVE_INFINITY)
    if (idleMs >= drainLimits.idleMs) for (const label of labels) this.#afterIdle.add(label)
    this.#activeMs.set(brokerId, nowMs)
  }
}
