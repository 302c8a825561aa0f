/**
 * The connections of one producer, consumer or admin, with its logger, events and retry policy.
 *
 * Closing the client's `Cluster` is final, while kafkajs's objects work again after `disconnect`. So the first use after
 * a `disconnect` creates a new one.
 */

import {
  type ClientWorld,
  Cluster,
  createNodeClientWorld,
  isRetriableError,
  optionRemedies,
} from '../../client/internal.ts'
import { translateError } from '../error-translation.ts'
import { type ConnectionEventNames, Emitter, type Role } from '../events.ts'
import type { Logger } from '../logger.ts'
import { openSocket, type TlsOptions } from '../node/sockets.ts'
import { INT32_MAX, integerOption, numberOption } from '../options.ts'
import { type RetryOptions, RetryPolicy } from '../retry.ts'
import type { KafkaConfig, KafkaContext } from './kafka-context.ts'
import { NetworkEvents } from './network-events.ts'
import { loginOptionsOf, ProviderError } from './sasl.ts'

export interface ConnectionsOptions {
  /** Of the logger. */
  readonly namespace: string
  readonly events: ConnectionEventNames<Role>
  /** Overrides the fields of the `Kafka`'s option. */
  readonly retry: RetryOptions | undefined
}

/** It has no tracer: the instrumentation of kafkajs creates the spans. */
function createWorld({ ssl, socketFactory }: KafkaConfig): ClientWorld {
  const open = socketFactory ?? openSocket
  // The client's own sockets read without a copy.
  return !ssl && !socketFactory
    ? createNodeClientWorld()
    : createNodeClientWorld((target) => open({ ...target, ssl: (ssl ?? null) as TlsOptions }))
}

/** kafkajs ignores spaces before the port, and whatever follows a second colon. */
function addressesOf(brokers: string[]): string[] {
  if (!Array.isArray(brokers)) return brokers
  return brokers.map((one) =>
    typeof one === 'string' ? one.replace(/^([^:[]+):\s*(\d+)\s*(:.*)?$/, '$1:$2') : one,
  )
}

export class Connections {
  readonly kafka: KafkaContext
  readonly logger: Logger
  readonly emitter: Emitter
  readonly retryOptions: RetryOptions
  readonly retry: RetryPolicy
  readonly world: ClientWorld
  /** Receives the client's diagnostics. */
  onDiagnostic: ClientWorld['publish']
  readonly #events: ConnectionEventNames<Role>
  readonly #connectRetry: RetryPolicy
  /** The addresses that led to a broker before the last `disconnect`. */
  #provenBrokers: string[] | null = null
  #cluster: Cluster | null = null
  #firstRefresh: Promise<unknown> | null = null

  constructor(kafka: KafkaContext, { namespace, events, retry }: ConnectionsOptions) {
    this.kafka = kafka
    this.logger = kafka.logger.namespace(namespace)
    this.emitter = new Emitter(events, this.logger)
    this.#events = events

    const world = createWorld(kafka.config)
    const network = new NetworkEvents(events, this.emitter, kafka.logger)
    this.world = {
      ...world,
      warn: (message) => this.logger.warn(message),
      publish: (event, message) => {
        world.publish?.(event, message)
        network.onDiagnostic(event, message)
        this.onDiagnostic?.(event, message)
      },
    }
    // As in kafkajs, only the own, enumerable fields of `retry` count.
    this.#connectRetry = new RetryPolicy({ ...kafka.config.retry }, world.random)
    this.retryOptions = { ...kafka.config.retry, ...retry }
    this.retry = new RetryPolicy(this.retryOptions, world.random)
  }

  /** It makes one attempt for each look-up. `retrying` adds the retries. */
  get cluster(): Cluster {
    this.#cluster ??= this.#createCluster()
    return this.#cluster
  }

  /** Tracers read the cluster id from this path. */
  get brokerPool(): { readonly metadata: { readonly clusterId: string } | null } {
    const clusterId = this.#cluster?.clusterId
    return { metadata: clusterId ? { clusterId } : null }
  }

  /**
   * Datadog delays a send with this while `brokerPool` has no metadata. Concurrent calls share one request, so that their
   * sends keep their order. It does not connect a disconnected producer.
   */
  async refreshMetadataIfNecessary(): Promise<void> {
    if (this.#cluster?.clusterId !== null) return
    this.#firstRefresh ??= this.#cluster.refresh([]).finally(() => {
      this.#firstRefresh = null
    })
    await this.#firstRefresh
  }

  /** Resolves when a broker has accepted a connection, and emits CONNECT. Only the `Kafka`'s own `retry` applies. */
  async connect({ retriesProvider = false } = {}): Promise<void> {
    await this.retrying(
      (cluster) => cluster.connection(null),
      (error) => isRetriableError(error) && (retriesProvider || !(error instanceof ProviderError)),
      this.#connectRetry,
    )
    this.emitter.emit(this.#events.CONNECT)
  }

  /** Pending calls fail. Emits DISCONNECT. */
  async disconnect(): Promise<void> {
    const cluster = this.#cluster
    this.#cluster = null
    if (cluster !== null) this.#provenBrokers = cluster.provenBootstrap
    await cluster?.close()
    this.emitter.emit(this.#events.DISCONNECT)
  }

  /** Runs `attempt` under the retry policy. `isRetriable` receives the client's error, and the caller kafkajs's. */
  async retrying<T>(
    attempt: (cluster: Cluster) => Promise<T>,
    isRetriable: (error: unknown) => boolean = isRetriableError,
    retry: RetryPolicy = this.retry,
  ): Promise<T> {
    const { cluster } = this
    for (let retryCount = 0; ; retryCount++) {
      try {
        return await attempt(cluster)
      } catch (error) {
        if (!isRetriable(error) || cluster !== this.#cluster)
          throw error instanceof ProviderError ? error.cause : translateError(error)
        if (retryCount >= retry.retries) throw retry.exhausted(translateError(error))
      }
      await cluster.pause(retry.delayMs(retryCount))
    }
  }

  #createCluster(): Cluster {
    const { config, logger } = this.kafka
    const { brokers, sasl, enforceRequestTimeout = true } = config
    const isFunction = typeof brokers === 'function'
    const options = {
      // As in kafkajs, a change of the array moves no client whose broker can still be reached.
      bootstrap: (isFunction ? null : this.#provenBrokers) ?? [],
      discoverBrokers: async () => addressesOf(isFunction ? await brokers() : brokers),
      clientId: String(config.clientId ?? 'kafkajs'),
      connectTimeoutMs: integerOption(config.connectionTimeout, 1_000),
      requestTimeoutMs: enforceRequestTimeout ? integerOption(config.requestTimeout, 30_000) : INT32_MAX,
      reauthenticationMarginMs: numberOption(config.reauthenticationThreshold, 10_000),
      retryMs: 0,
      ...(sasl && loginOptionsOf(sasl, logger)),
    }
    return new Cluster(this.world, options, optionRemedies)
  }
}
