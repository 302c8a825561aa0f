/** An application that sends numbered records through a `KafkajsProducer`, and records the results. */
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
  #next = 0

  constructor(simulation: Simulation, history: KafkajsHistory, options: ApplicationOptions) {
    const { name, topic, idempotent } = options
    const { world, clientId, bootstrap } = accessOf(simulation, name, options.balancer)
    this.options = options
    this.#clock = world.clock
    this.#random = simulation.random.stream(`records of ${name}`)
    this.#history = history
    this.producer = new KafkajsProducer(world, {
      clientId,
      topic,
      idempotent,
      bootstrap: bootstrap ?? simulation.nodes.map(({ host }) => ({ host, port: CLIENT_PORT })),
      onSent: (batch) => history.sentBatches.push(batch),
      onAcknowledged: (batch) => history.batches.push(batch),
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
    const { name, idempotent, hasKeys, concurrency } = this.options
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
    this.#history.sends.push({
      labels,
      isExact: isPlanned || (idempotent && isOrdered),
      isOrdered: isOrdered && (isPlanned || idempotent),
      phase,
      error,
    })
  }
}
