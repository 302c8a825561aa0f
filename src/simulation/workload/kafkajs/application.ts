/** An application that sends numbered records through a `KafkajsProducer`, and records the results. */
import { chooseGateway } from '../../../coordination/metadata/describe/gateway.ts'
import { emptyImage } from '../../../coordination/metadata/image/image.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import type { KafkajsHistory, KafkajsSend } from '../../kafkajs-history.ts'
import { CLIENT_PORT } from '../../simulated-node.ts'
import type { Simulation } from '../../simulation.ts'
import { KafkajsError } from './connection.ts'
import { MisjudgedSends } from './misjudged-sends.ts'
import { KafkajsProducer } from './producer.ts'

export interface ApplicationOptions {
  readonly name: string
  readonly topic: string
  readonly idempotent: boolean
  /** It has the default options of kafkajs, and so the gateway view. */
  readonly hasGateway: boolean
  readonly hasKeys: boolean
  /** The number of loops that each await a send. */
  readonly concurrency: number
}

const RECORDS_MAX = 8
const KEYS = 60

export class KafkajsApplication {
  readonly options: ApplicationOptions
  readonly producer: KafkajsProducer
  readonly misjudged: MisjudgedSends
  readonly #clock: Clock
  readonly #random: SeededRandom
  readonly #history: KafkajsHistory
  #next = 0

  constructor(simulation: Simulation, history: KafkajsHistory, options: ApplicationOptions) {
    const { name, topic, idempotent, hasGateway } = options
    const { world } = simulation.client(name)
    this.options = options
    this.misjudged = new MisjudgedSends(world.clock, hasGateway)
    this.#clock = world.clock
    this.#random = simulation.random.stream(`records of ${name}`)
    this.#history = history
    this.producer = new KafkajsProducer(world, {
      clientId: name,
      topic,
      idempotent,
      allowAutoTopicCreation: hasGateway,
      bootstrap: simulation.nodes.map(({ host }) => ({ host, port: CLIENT_PORT })),
      onSent: (batch, brokerId) => {
        history.sentBatches.push(batch)
        // A node that was replaced no longer exists.
        const image = simulation.nodes.find(({ id }) => id === brokerId)?.image ?? emptyImage
        const gatewayId = chooseGateway(image, { clientId: name, listenerName: 'PLAINTEXT' })
        this.misjudged.onSent(brokerId, batch.labels, brokerId === gatewayId)
      },
      onClosed: (labels, brokerId) => this.misjudged.onClosed(brokerId, labels),
      onAcknowledged: (batch, brokerId) => {
        history.batches.push(batch)
        this.misjudged.onAcknowledged(brokerId)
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
    const isMisjudged = this.misjudged.includes(labels)
    const isUndisturbed = isPlanned && !isMisjudged && !this.misjudged.hasCrossedClose(labels)
    this.#history.sends.push({
      labels,
      isKept: hasGateway || (isPlanned && !isMisjudged),
      isExact: isUndisturbed ? hasGateway || idempotent : hasGateway && idempotent && isOrdered,
      isOrdered: isOrdered && (isPlanned || (hasGateway && idempotent)),
      phase,
      error,
    })
  }
}
