/** Sends a leaving broker's legacy producers to the other brokers, as `coordination/producer-drain.ts` plans it. */
import { isActive } from '../../coordination/metadata/partitions/new-partition.ts'
import {
  type DrainedProducer,
  drainLimits,
  isRunningTransactions,
  planHold,
  planRedirect,
} from '../../coordination/producer-drain.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { pause } from '../../runtime/waiting.ts'
import type { Listeners } from '../network/listeners.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { DrainPeers } from './drain-peers.ts'
import { type LegacyProducer, mayBeKafkajs } from './legacy-producer.ts'
import type { LegacyProducers } from './legacy-producers.ts'

type DrainedListeners = Pick<Listeners, 'stopListening' | 'connections'>

export class ProducerDrainer {
  readonly #services: ChannelServices
  readonly #clock: Clock
  readonly #producers: LegacyProducers
  readonly #listeners: DrainedListeners
  readonly #peers: DrainPeers
  /** The producers' keys for `hold`, `redirect` and `redirectProxied` in the next request. */
  #held = new Set<string>()
  readonly #closing = new Set<string>()
  readonly #stale = new Set<string>()
  /** kafkajs disconnects from a broker that its metadata omits, even if it has requests left for that broker. */
  #isListed = true
  #hasSentRequest = false
  #deadlineMs = Number.POSITIVE_INFINITY

  constructor(services: ChannelServices, producers: LegacyProducers, listeners: DrainedListeners) {
    this.#services = services
    this.#clock = services.world.clock
    this.#producers = producers
    this.#listeners = listeners
    this.#peers = new DrainPeers(services)
  }

  /** `handOver` moves this broker's partitions to other leaders. The drain after it takes at most `drainMsMax`. */
  async run(handOver: () => Promise<void>): Promise<void> {
    let isHandedOver = false
    await this.#sendRequest()
    const handingOver = handOver().finally(() => {
      isHandedOver = true
    })
    await Promise.all([handingOver, this.#producers.all.length > 0 && this.#until(() => isHandedOver)])

    this.#producers.onLeaving()
    this.#deadlineMs = this.#clock.monotonicMs() + limits.drainMsMax
    await this.#closeIdleProducers()
    await this.#listeners.stopListening()
    await this.#redirectProducers()
    await this.#leaveMetadata()
    await this.#closeConnections()
    this.#peers.close()
  }

  /** The open connections that need the plan. */
  get #open(): LegacyProducer[] {
    return this.#producers.all.filter(({ connection }) => mayBeKafkajs(connection) && connection.canRespond)
  }

  async #closeIdleProducers(): Promise<void> {
    for (const producer of this.#open) producer.pausedMs = 0
    let idle: LegacyProducer[] = []
    await this.#until((heldMs) => {
      const steps = this.#open.map((producer) => ({
        producer,
        step: planHold(this.#facts(producer), heldMs),
      }))
      const wasHeld = this.#held
      this.#held = new Set(steps.filter(({ step }) => step !== 'busy').map(({ producer }) => producer.key))
      idle = steps.flatMap(({ producer, step }) =>
        step === 'idle' && wasHeld.has(producer.key) ? producer : [],
      )
      return idle.length === steps.filter(({ step }) => step !== 'busy').length
    }, limits.drainHoldMsMax)

    // A proxied producer is between two sends now. If all brokers fail the next, its retry has the same sequence numbers.
    for (const { isProxied, isIdempotent, key } of idle) if (isProxied && isIdempotent) this.#stale.add(key)
    for (const { isProxied, compresses, key } of idle) if (compresses && !isProxied) this.#closing.add(key)
    const closing = idle.filter(({ isProxied }) => !isProxied).map(({ connection }) => connection)
    await this.#sendRequest()
    if (closing.length === 0) return

    for (const connection of closing) connection.halfClose()
    await this.#until(() => closing.every(({ closed }) => closed), drainLimits.settledMs)
    // A send that had begun at the close connects again.
    await pause(this.#clock, limits.drainReconnectMs)
  }

  async #redirectProducers(): Promise<void> {
    const startMs = this.#clock.monotonicMs()
    let busy: LegacyProducer[] = []
    this.#held.clear()
    this.#closing.clear()
    await this.#sendRequest()
    await this.#until((elapsedMs) => {
      busy = []
      for (const producer of this.#open) {
        const { redirect, isDone } = planRedirect(this.#facts(producer), elapsedMs)
        producer.redirect = redirect
        if (!isDone) busy.push(producer)
      }
      return busy.length === 0
    })

    for (const { isProxied, redirectedMs, key } of this.#open)
      if (isProxied && redirectedMs < startMs) this.#stale.add(key)
    if (busy.length > 0)
      this.#services.world.log.warn(
        'Shutting down while producers that may be kafkajs are still sending here: their retries can drop records',
        { connections: busy.length, clientId: busy[0]?.shortClientId ?? '' },
      )
  }

  /** kafkajs sends FindCoordinator to any broker of its metadata, and a stopped one can fail a commit. */
  async #leaveMetadata(): Promise<void> {
    this.#isListed = false
    await this.#sendRequest()
    const transacting = (): LegacyProducer[] =>
      this.#open.filter((producer) => isRunningTransactions(this.#facts(producer)))
    for (const producer of transacting()) producer.redirect = 'lookup'
    await this.#until(() => transacting().length === 0, drainLimits.redirectAgainMs)
  }

  /** Also closes connections that have not produced yet, because their first request may be on its way. */
  async #closeConnections(): Promise<void> {
    const connections = [...this.#listeners.connections].filter(mayBeKafkajs)
    const idle = connections.filter(({ busy }) => !busy)
    for (const connection of connections) connection.halfClose()
    await this.#until(() => idle.every(({ closed }) => closed), drainLimits.idleMs)
    await this.#until(() => this.#producers.all.every(({ pending }) => pending.count === 0))
  }

  #facts(producer: LegacyProducer): DrainedProducer {
    const nowMs = this.#clock.monotonicMs()
    return {
      isIdempotent: producer.isIdempotent,
      isProxied: producer.isProxied,
      idleMs: producer.idleMs(nowMs),
      pausedMs: producer.pausedMs,
      msSinceRedirect: nowMs - producer.redirectedMs,
      here: producer.activity(nowMs),
      elsewhere: this.#peers.activity(producer.key),
    }
  }

  /** Exchanges requests with the other brokers until `isDone`. Ends early if no broker is left to take the producers. */
  async #until(isDone: (elapsedMs: number) => boolean, msMax = Number.POSITIVE_INFINITY): Promise<void> {
    const { quorum, config } = this.#services
    const startMs = this.#clock.monotonicMs()
    const endMs = Math.min(startMs + msMax, this.#deadlineMs)
    const hasSuccessor = (): boolean =>
      [...quorum.image.brokers.values()].some((broker) => broker.id !== config.nodeId && isActive(broker))
    while (
      !isDone(this.#clock.monotonicMs() - startMs) &&
      this.#clock.monotonicMs() < endMs &&
      hasSuccessor()
    ) {
      await pause(this.#clock, limits.drainIntervalMs)
      await this.#sendRequest()
    }
  }

  async #sendRequest(): Promise<void> {
    const open = this.#open
    const openKeys = new Set(open.map(({ key }) => key))
    const producers = [...new Set([...openKeys, ...this.#held, ...this.#stale])].map((key) => ({
      key,
      hold: this.#held.has(key),
      list: this.#isListed && openKeys.has(key),
      redirect: this.#closing.has(key),
      redirectProxied: this.#stale.has(key),
    }))
    if (producers.length === 0 && !this.#hasSentRequest) return
    this.#hasSentRequest = true

    // Only an idempotent producer queues requests outside its connection, where a disconnect does not wait for them.
    const queueing = open.filter(({ isIdempotent }) => isIdempotent && this.#isListed)
    const clientIds = [...new Set(queueing.map(({ shortClientId }) => shortClientId))]
    const request = { brokerId: this.#services.config.nodeId, producers, clientIds }
    this.#producers.leavingBrokers.update(request)
    await this.#peers.send(request)
  }
}
