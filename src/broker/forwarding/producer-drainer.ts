/**
 * Sends a leaving broker's legacy producers to the other brokers, as `coordination/producer-drain.ts` plans it.
 *
 * A Produce request does not show whether its client has a gateway, so every producer is drained as if it had none.
 */
import { isActive } from '../../coordination/metadata/partitions/new-partition.ts'
import {
  type DrainedProducer,
  drainLimits,
  isRunningTransactions,
  mayHaveOlderSend,
  planHold,
  planRedirect,
  writesElsewhere,
} from '../../coordination/producer-drain.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { Listeners } from '../network/listeners.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { DrainPeers } from './drain-peers.ts'
import { type LegacyProducer, listClientIds, mayBeKafkajs } from './legacy-producer.ts'
import type { LegacyProducers } from './legacy-producers.ts'

/** How long a leaving broker takes at most, after its hand-over, to send its legacy producers away, and for how much of that they may be held. */
export const DRAIN_MS_MAX = 20_000
const DRAIN_HOLD_MS_MAX = 8_000
/** How long the broker waits for a client to close its connection in return. */
const DRAIN_BLOCKED_MS_MAX = 10_000
/** Time between DrainProducers requests. */
const DRAIN_INTERVAL_MS = 20
/** How long it listens on after it has closed the connections of idle producers. */
const DRAIN_RECONNECT_MS = 100

type DrainedListeners = Pick<Listeners, 'stopListening' | 'connections'>

/** The warning is the only record of which clients may have lost data, so the limit is high. */
const CLIENTS_LISTED_MAX = 100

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
  /** The producers whose connections this broker has closed. `#returning` has those that may be reconnecting. */
  readonly #closed: LegacyProducer[] = []
  #returning: LegacyProducer[] = []
  #hasSentRequest = false
  #deadlineMs = Number.POSITIVE_INFINITY

  constructor(services: ChannelServices, producers: LegacyProducers, listeners: DrainedListeners) {
    this.#services = services
    this.#clock = services.world.clock
    this.#producers = producers
    this.#listeners = listeners
    this.#peers = new DrainPeers(services)
  }

  /** `handOver` moves this broker's partitions to other leaders. The drain after it takes at most `DRAIN_MS_MAX`. */
  async run(handOver: () => Promise<void>): Promise<void> {
    let isHandedOver = false
    const handingOver = handOver().finally(() => {
      isHandedOver = true
    })
    await Promise.all([handingOver, this.#producers.all.length > 0 && this.#until(() => isHandedOver)])

    this.#producers.onLeaving()
    this.#deadlineMs = this.#clock.monotonicMs() + DRAIN_MS_MAX
    await this.#closeIdleProducers()
    await this.#listeners.stopListening()
    await this.#redirectProducers()
    await this.#leaveMetadata()
    await this.#closeConnections()
    this.#peers.close()
  }

  /** The open connections that may be kafkajs. A producer at a shared address sees one broker, and so needs no drain. */
  get #open(): LegacyProducer[] {
    return this.#producers.all.filter(
      ({ connection }) => mayBeKafkajs(connection) && connection.canRespond && !connection.sharedAddress,
    )
  }

  /** A producer that was only pausing reconnects. By the next round, that producer is waiting for a held response. */
  async #closeIdleProducers(): Promise<void> {
    const endMs = this.#clock.monotonicMs() + DRAIN_HOLD_MS_MAX
    for (const producer of this.#open) producer.pausedMs = 0
    const isWorthHolding = (producer: LegacyProducer): boolean =>
      producer.isIdempotent && !producer.isProxied && planHold(this.#facts(producer), 0) !== 'busy'

    for (let round = 0; round < limits.drainRoundsMax; round++) {
      await this.#closeWhileListening(await this.#holdUntilIdle(endMs - this.#clock.monotonicMs()))
      if (!this.#open.some(isWorthHolding)) return
    }
  }

  /** Resolves with the producers that are idle and held. */
  async #holdUntilIdle(msMax: number): Promise<LegacyProducer[]> {
    let idle: LegacyProducer[] = []
    await this.#until((heldMs) => {
      const steps = Map.groupBy(this.#open, (producer) => planHold(this.#facts(producer), heldMs))
      const held = [...(steps.get('idle') ?? []), ...(steps.get('wait') ?? [])]
      idle = (steps.get('idle') ?? []).filter(({ key }) => this.#held.has(key))
      this.#held = new Set([...held, ...this.#closed].map(({ key }) => key))
      return idle.length === held.length
    }, msMax)
    return idle
  }

  async #closeWhileListening(idle: readonly LegacyProducer[]): Promise<void> {
    // A proxied producer is between two sends now. If all brokers fail its next send, the retry has the same sequence numbers.
    for (const { isProxied, isIdempotent, key } of idle) if (isProxied && isIdempotent) this.#stale.add(key)
    for (const { isProxied, compresses, key } of idle) if (compresses && !isProxied) this.#closing.add(key)
    await this.#sendRequest()

    const closing = idle.filter((one) => !one.isProxied && planHold(this.#facts(one), 0) === 'idle')
    this.#halfClose(closing)
    this.#returning.push(...closing.filter(({ isTransactional }) => isTransactional))
    await this.#until(() => closing.every(({ connection }) => connection.closed), drainLimits.settledMs)

    // A producer that had begun a send when its connection closed reconnects, so wait for it.
    if (closing.length > 0) await this.#until(() => false, DRAIN_RECONNECT_MS)
    this.#closing.clear()
    await this.#until(
      (elapsedMs) => this.#expectedBack(elapsedMs).length === 0,
      drainLimits.transactionPauseMs,
    )
  }

  /** The closed producers that have not produced on a new connection, and may have begun a send more than `agoMs` ago. */
  #expectedBack(agoMs: number): LegacyProducer[] {
    const openKeys = new Set(this.#open.map(({ key }) => key))
    return this.#returning.filter(
      (one) => !openKeys.has(one.key) && mayHaveOlderSend(this.#facts(one), agoMs),
    )
  }

  async #redirectProducers(): Promise<void> {
    const startMs = this.#clock.monotonicMs()
    let busy: LegacyProducer[] = []
    this.#held.clear()
    await this.#sendRequest()
    await this.#until((elapsedMs) => {
      if (elapsedMs >= DRAIN_RECONNECT_MS) this.#returning = this.#expectedBack(elapsedMs)
      busy = this.#open.filter((producer) => !this.#redirect(producer, elapsedMs))
      return busy.length + this.#returning.length === 0
    })

    for (const producer of this.#producers.all) {
      producer.redirect = null
      producer.decideRefusal(false)
    }
    this.#warnOf(busy, 'are still sending here')
    await this.#closeUnredirected(this.#open.filter(({ redirectedMs }) => redirectedMs < startMs))
  }

  /** Returns whether the producer has nothing left for this broker. */
  #redirect(producer: LegacyProducer, elapsedMs: number): boolean {
    const facts = this.#facts(producer)
    const { redirect, isDone } = planRedirect(facts, elapsedMs)
    producer.redirect = redirect
    // By now the other brokers have reported any other request of the same send.
    if (facts.msSinceRedirect >= DRAIN_RECONNECT_MS) producer.decideRefusal(!writesElsewhere(facts))
    return isDone
  }

  /** This broker has stopped listening, so a send that is just beginning cannot reconnect. The other brokers must fail it too. */
  async #closeUnredirected(producers: readonly LegacyProducer[]): Promise<void> {
    if (producers.length === 0) return
    for (const { isProxied, compresses, isTransactional, key } of producers)
      if (isProxied) this.#stale.add(key)
      else if (compresses || isTransactional) this.#closing.add(key)
    await this.#sendRequest()
    this.#halfClose(producers)
    // A producer with a gateway loses nothing here, and its broker should not warn in every restart.
    const mayLackGateway = (one: LegacyProducer): boolean =>
      one.isAtGateway !== true || writesElsewhere(this.#facts(one))
    this.#warnOf(
      producers.filter((one) => one.isProxied && mayLackGateway(one)),
      'are idle behind a proxy',
    )
    await pause(this.#clock, DRAIN_RECONNECT_MS)
    this.#closing.clear()
  }

  /** kafkajs sends FindCoordinator to any broker of its metadata, and a commit can fail if that broker has stopped. */
  async #leaveMetadata(): Promise<void> {
    this.#isListed = false
    await this.#sendRequest()
    const transacting = (): LegacyProducer[] =>
      this.#open.filter((producer) => isRunningTransactions(this.#facts(producer)))
    for (const producer of transacting()) producer.redirect = 'lookup'
    await this.#until(() => transacting().length === 0)
  }

  /** Also closes connections that have not produced yet, because their first request may be on its way. */
  async #closeConnections(): Promise<void> {
    const connections = [...this.#listeners.connections].filter(mayBeKafkajs)
    const idle = connections.filter(({ busy }) => !busy)
    for (const connection of connections) connection.halfClose()
    await this.#until(() => idle.every(({ closed }) => closed), drainLimits.idleMs)

    // An application that blocks its event loop makes its next send before it reads the end of the connection.
    const sinceMs = this.#clock.monotonicMs() - drainLimits.sendSpreadMs
    const blocked = (): LegacyProducer[] => this.#closed.filter(({ connection }) => !connection.closed)
    await this.#until(() => blocked().every(({ producedMs }) => producedMs < sinceMs), DRAIN_BLOCKED_MS_MAX)
    await this.#until(() => this.#producers.all.every(({ pending }) => pending.count === 0))
    this.#warnOf(blocked(), 'have not noticed the end of their connection')
  }

  #halfClose(producers: readonly LegacyProducer[]): void {
    for (const { connection } of producers) connection.halfClose()
    this.#closed.push(...producers)
  }

  #warnOf(producers: readonly LegacyProducer[], state: string): void {
    const [first] = producers
    if (first === undefined) return
    this.#services.world.log.warn(
      `Shutting down while producers that may be kafkajs ${state}: their retries can drop records`,
      {
        connections: producers.length,
        clientId: first.shortClientId,
        clientIds: listClientIds(producers, CLIENTS_LISTED_MAX),
      },
    )
  }

  #facts(producer: LegacyProducer): DrainedProducer {
    const nowMs = this.#clock.monotonicMs()
    return {
      isIdempotent: producer.isIdempotent,
      isTransactional: producer.isTransactional,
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
      await pause(this.#clock, DRAIN_INTERVAL_MS)
      await this.#sendRequest()
    }
  }

  async #sendRequest(): Promise<void> {
    const open = [...this.#open, ...this.#returning]
    const openKeys = new Set(open.map(({ key }) => key))
    const keys = new Set([...openKeys, ...this.#held, ...this.#closing, ...this.#stale])
    const producers = [...keys].map((key) => ({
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
