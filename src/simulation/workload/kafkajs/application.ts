/** An application that sends numbered records through a `KafkajsProducer`, and records the results. */
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import type { KafkajsHistory, KafkajsSend } from '../../kafkajs-history.ts'
import { CLIENT_PORT } from '../../simulated-node.ts'
import type { Simulation } from '../../simulation.ts'
import type { Balancer } from '../balancer.ts'
import { KafkajsError } from './connection.ts'
import { type KafkajsProcess, spawnKafkajs } from './process.ts'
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
const LOT_SENDS = 12
/** As for a long computation. */
const FREEZE_MS_MAX = 1_500

export class KafkajsApplication {
  readonly options: ApplicationOptions
  readonly producer: KafkajsProducer
  readonly #process: KafkajsProcess
  readonly #clock: Clock
  readonly #random: SeededRandom
  readonly #history: KafkajsHistory
  #next = 0

  constructor(simulation: Simulation, history: KafkajsHistory, options: ApplicationOptions) {
    const { name, topic, idempotent } = options
    this.#process = spawnKafkajs(simulation, name, options.balancer)
    const { world, clientId, bootstrap } = this.#process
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

  freeze(): void {
    this.#process.freeze(this.#random.between(0, FREEZE_MS_MAX))
  }

  /** Queues sends, and freezes during a metadata refresh. If that names another broker, the next sends pass the queued ones. */
  async sendAroundRefresh(furtherTopic: string): Promise<void> {
    const queue = () => Array.from({ length: LOT_SENDS }, () => this.send('steady'))
    const firstLot = queue()
    const refreshed = this.producer.addTopic(furtherTopic)
    await pause(this.#clock, this.#random.between(0, 2))
    this.freeze()
    await refreshed
    await Promise.all([...firstLot, ...queue()])
  }

  /**
   * On Kafka, kafkajs keeps the order of overlapping sends until it retries one, or connects to another leader. Nothing in the
   * phase `steady` may cause either. After a node has stopped, only sends that await each other keep their order.
   */
  async send(phase: KafkajsSend['phase']): Promise<void> {
    const { name, idempotent, hasKeys, concurrency } = this.options
    const labels = Array.from(
      { length: 1 + this.#random.below(RECORDS_MAX) },
      () => `${name}:${this.#next++}`,
    )
    const isSequential = hasKeys && concurrency === 1
    const isExact = phase === 'steady' || phase === 'planned moves' || (idempotent && isSequential)
    const isOrdered = phase === 'steady' ? hasKeys : isSequential && isExact
    const send: KafkajsSend = { labels, isExact, isOrdered, phase, error: 'no result' }
    this.#history.sends.push(send)

    try {
      await this.producer.send(
        labels.map((label) => ({ label, key: hasKeys ? this.#random.below(KEYS) : null })),
      )
      send.error = null
    } catch (thrown) {
      if (!(thrown instanceof KafkajsError)) throw thrown
      send.error = thrown.message
    }
  }
}
