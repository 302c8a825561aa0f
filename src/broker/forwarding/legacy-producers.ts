/**
 * Tracks the connections that send Produce v7 or below. This broker hides leader changes from them.
 *
 * kafkajs splits a send into one request per leader. If one fails, its retry leaves out the brokers that have responded,
 * although they may now lead the failed partitions, and the send resolves. So an error is safe only for stored records, or
 * for a client that has the gateway view.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { errorName } from '../../protocol/errors.ts'
import type { DrainRequest, DrainResponse } from '../../protocol/extensions/drain-producers.ts'
import type { AppendAttempt } from '../../protocol/extensions/forwarding-tags.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Settings } from '../config/settings.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { ForwardQueue } from './forward-queue.ts'
import type { ForwardedWrite } from './forwarded-write.ts'
import { Gateway, type GatewayServices } from './gateway.ts'
import { LeaderRouter, type RouterServices } from './leader-router.ts'
import { LeavingBrokers } from './leaving-brokers.ts'
import { LegacyProducer, mayBeKafkajs } from './legacy-producer.ts'

export const LAST_LEGACY_PRODUCE_VERSION = 7
/** Applies to AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit and EndTxn. */
export const LAST_LEGACY_TRANSACTION_VERSION = 1

export interface ForwardingServices extends RouterServices, Pick<GatewayServices, 'legacyProducers'> {
  readonly config: BrokerConfig
  readonly settings: Pick<Settings, 'boolean' | 'list' | 'text'>
  readonly partitions: Pick<PartitionRegistry, 'appendOrder' | 'byTopicId'>
}

const IPV4 = /^\d+(\.\d+){3}$/

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || host.startsWith('127.')
}

/**
 * Recognizes a connection that came through a proxy, such as the one behind a port that Docker publishes.
 *
 * True if the client dialled an address other than the one that accepted the connection. Always false with TLS or SASL, because
 * the client then notices a missing broker in the handshake. A proxy that keeps the port and has a host name must be declared in
 * `proxied.listeners`.
 */
export function isPlaintextProxied(
  config: Pick<BrokerConfig, 'advertised' | 'securityProtocols' | 'hostGateways'>,
  { listenerName, socket }: Pick<ClientConnection, 'listenerName' | 'socket'>,
  declaredListeners: readonly string[],
): boolean {
  if ((config.securityProtocols.get(listenerName) ?? 'PLAINTEXT') !== 'PLAINTEXT') return false
  if (declaredListeners.some((name) => name.toUpperCase() === listenerName)) return true
  if (config.hostGateways.includes(socket.remoteAddress)) return true
  const advertised = config.advertised.get(listenerName)
  if (advertised === undefined) return false
  if (advertised.port !== socket.localPort) return true
  if (isLoopback(advertised.host)) return !isLoopback(socket.localAddress)
  return IPV4.test(advertised.host) && advertised.host !== socket.localAddress
}

export class LegacyProducers {
  readonly gateway: Gateway
  readonly router: LeaderRouter
  readonly leavingBrokers: LeavingBrokers
  /** A retry that differs from its original in the timestamps. */
  readonly inexactRetries: RateLimitedWarning
  readonly reusedSequences: Counter
  readonly #services: () => ForwardingServices
  readonly #producers = new Map<ClientConnection, LegacyProducer>()
  /** The ids of forwarded requests whose writes have come again in a later request, oldest first. */
  readonly #supersededRequests = new Set<number>()
  readonly #failures: Counter
  readonly #failureWarning: RateLimitedWarning
  #isLeaving = false

  constructor(
    services: () => ForwardingServices,
    { clock, log }: Pick<World, 'clock' | 'log'>,
    metrics: MetricsRegistry,
  ) {
    this.#services = services
    this.gateway = new Gateway(services)
    this.router = new LeaderRouter(services, metrics)
    this.leavingBrokers = new LeavingBrokers(clock, () => services().quorum.image)
    this.inexactRetries = new RateLimitedWarning(
      clock,
      log,
      'Acknowledged a batch as a retry: it has the sequence, keys, values and headers of a stored one, with other timestamps',
    )
    this.reusedSequences = metrics.counter(
      'sluice_produce_reused_sequences_total',
      'Batches with the sequence numbers of an earlier batch but other records.',
    )
    this.#failures = metrics.counter(
      'sluice_produce_forwarding_failures_total',
      'Writes of Produce v7 and below for which a retriable error outlasted the wait.',
    )
    this.#failureWarning = new RateLimitedWarning(
      clock,
      log,
      'Returned a retriable error to a client that may be kafkajs, whose retry can drop records',
    )
  }

  get isEnabled(): boolean {
    return this.#services().settings.boolean('produce.forwarding.enable')
  }

  /** With one broker a send is one request, and its retry is complete. */
  get isForwarding(): boolean {
    return this.isEnabled && this.#services().quorum.image.brokers.size > 1
  }

  /** Includes closed connections whose requests are still being stored. */
  get all(): LegacyProducer[] {
    return [...this.#producers.values()]
  }

  find(connection: ClientConnection): LegacyProducer | undefined {
    return this.#producers.get(connection)
  }

  /** Returns null if the request gets Kafka's behaviour. Otherwise, call `onRequestEnded` afterwards. */
  admit(connection: ClientConnection): LegacyProducer | null {
    const known = this.#producers.get(connection)
    // A later request must not overtake the queue, even if forwarding has just been turned off.
    if (known?.queue.isEmpty === false) return known
    if (!this.isForwarding || (this.#isLeaving && !mayBeKafkajs(connection))) return null
    if (known !== undefined) return known

    const { world, config, settings, partitions } = this.#services()
    const queue = new ForwardQueue(world.clock, this.router, () => partitions.appendOrder.pending(connection))
    const isProxied = isPlaintextProxied(config, connection, settings.list('proxied.listeners'))
    const producer = new LegacyProducer(connection, queue, isProxied)
    connection.onClosed(() => this.onRequestEnded(producer))
    this.#producers.set(connection, producer)
    return producer
  }

  onRequestEnded({ connection, pending }: LegacyProducer): void {
    if (connection.closed && pending.count === 0) this.#producers.delete(connection)
  }

  /** The client gets a retriable error for a write that may not be stored. */
  onGivenUp({ connection, clientId }: LegacyProducer, write: ForwardedWrite): void {
    this.#failures.add()
    if (!mayBeKafkajs(connection)) return
    this.#failureWarning.warn({
      topic: write.topicName,
      partition: write.index,
      error: errorName(write.errorCode),
      clientId,
      peer: connection.socket.remoteAddress,
    })
  }

  /**
   * Call when a forwarded write arrives. The requests of its earlier attempts may still be in flight, and must not append it
   * again.
   */
  supersede(earlier: readonly AppendAttempt[]): void {
    for (const { isExact, requestId } of earlier) if (!isExact) this.#supersededRequests.add(requestId)
    for (const oldest of this.#supersededRequests) {
      if (this.#supersededRequests.size <= limits.supersededRequestsMax) break
      this.#supersededRequests.delete(oldest)
    }
  }

  isSuperseded({ requestId }: AppendAttempt): boolean {
    return this.#supersededRequests.has(requestId)
  }

  /** A leaving broker holds no responses, or its own connections would never become idle. */
  isHeld(producer: LegacyProducer): boolean {
    return !this.#isLeaving && this.leavingBrokers.isHeld(producer)
  }

  onDrainRequest(request: DrainRequest): DrainResponse {
    this.leavingBrokers.update(request)
    const nowMs = this.#services().world.clock.monotonicMs()
    const requested = new Set(request.producers.map(({ key }) => key))
    const producers = this.all.flatMap((producer) =>
      producer.keys.filter((key) => requested.has(key)).map((key) => ({ key, ...producer.activity(nowMs) })),
    )
    return { errorCode: 0, producers }
  }

  /** A broker with stale metadata would never learn that its pending acks have failed. */
  setMetadataStale(isStale: boolean): void {
    this.router.isMetadataStale = isStale
    if (!isStale) return
    for (const { pending } of this.all) for (const request of [...pending]) request.forwardUnacknowledged()
  }

  /**
   * Call when this broker has handed over its partitions. Retries become short, because a partition that is unavailable now stays
   * unavailable until this broker returns.
   */
  onLeaving(): void {
    this.#isLeaving = true
    this.router.waitMsMax = limits.forwardWaitMsShort
  }

  follow(image: MetadataImage): void {
    this.router.channel.follow(image)
    this.gateway.channel.follow(image)
  }

  close(): void {
    this.router.waitMsMax = 0
    this.router.channel.close()
    this.gateway.channel.close()
    this.leavingBrokers.close()
  }
}
