/**
 * A client's view of the cluster: cached metadata and a connection to each broker.
 *
 * Metadata is fetched when it is missing or has proved stale, never on a timer. After stale metadata the
 * client switches to another broker, because an isolated broker keeps returning its old view. A leader with
 * an older leader epoch than one already seen is ignored (KIP-320). Retriable errors are retried with
 * exponential back-off until the call's deadline. Other errors are thrown immediately.
 */

import { type Backoff, backoffMs, withJitter } from '../common/backoff.ts'
import { evictOldest } from '../common/collections/evict-oldest.ts'
import { partitionName } from '../common/partitions.ts'
import { errorCode } from '../protocol/errors.ts'
import { findCoordinator } from '../protocol/messages/find-coordinator.ts'
import { type MetadataResponse, metadata } from '../protocol/messages/metadata.ts'
import type { Fields, StructInput, StructValue } from '../protocol/schema/field.ts'
import type { Api } from '../protocol/schema/message.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { CodecPool } from '../runtime/codec-pool.ts'
import { limits } from '../runtime/limits.ts'
import type { Network } from '../runtime/network.ts'
import type { Random } from '../runtime/random.ts'
import { repeat } from '../runtime/scheduling/waiting.ts'
import type { Tls, TlsClientOptions } from '../runtime/tls.ts'
import type { Tracer } from '../runtime/tracing/tracer.ts'
import type { CustomSaslOptions, SaslOptions } from '../security/sasl/sasl-options.ts'
import { brokerError, ClientError, noLeaderError } from './client-error.ts'
import { Bootstrap } from './network/bootstrap.ts'
import { BrokerChoice } from './network/broker-choice.ts'
import type { BrokerConnection, ConnectionOptions } from './network/connection.ts'
import { ConnectionPool } from './network/connection-pool.ts'
import type { Remedies } from './network/remedies.ts'
import type { Tunnel } from './network/tunnel.ts'

export interface ClientWorld {
  readonly clock: Clock
  /**
   * Measures idle time, and drives what an idle client does by itself. Its timers keep no process alive. Tests advance
   * it by days, without timing out the requests in flight. The default is `clock`.
   */
  readonly calendar?: Clock
  readonly network: Network
  readonly random: Random
  /** Required for the `ssl` option. */
  readonly tls?: Tls
  /** Unset in worlds that control time. They compress on the calling thread. */
  readonly codecPool?: CodecPool
  /** Receives events for tracing. `message` is only called if something listens to `event`. */
  readonly publish?: (event: string, message: () => object) => void
  /** For lost input and stopped work, if the application has no callback for them. They must not pass in silence. */
  readonly warn?: (message: string) => void
  /** The result runs a function in the async context that is current now, such as that of `AsyncLocalStorage`. */
  readonly captureContext?: () => <T>(callback: () => T) => T
  /** Only an application's client has one. The services and the CLI write records exactly as they get them. */
  readonly tracer?: Tracer | undefined
}

export interface ClusterOptions {
  /** `host:port`. At least one, unless there is `discoverBrokers`. */
  readonly bootstrap: readonly string[]
  /** Supplies new bootstrap addresses whenever no known broker can be reached. */
  readonly discoverBrokers?: (() => readonly string[] | Promise<readonly string[]>) | undefined
  readonly clientId?: string | undefined
  readonly connectTimeoutMs?: number | undefined
  readonly requestTimeoutMs?: number | undefined
  /** How long to retry retriable errors. */
  readonly retryMs?: number | undefined
  /** Connects with TLS. `true` trusts the authorities that Node.js trusts. */
  readonly ssl?: boolean | TlsClientOptions | undefined
  readonly sasl?: SaslOptions | undefined
  /** Replaces `sasl`. */
  readonly customSasl?: CustomSaslOptions | undefined
  /** Logs in again at least this long before a SASL session ends. */
  readonly reauthenticationMarginMs?: number | undefined
  /** @internal If set, a bootstrap address that proves to be a tunnel is used for every request, and reported here. */
  readonly onTunnel?: ((tunnel: Tunnel) => void) | undefined
}

export interface Node {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** `leaderId` is -1 if the partition has no leader. */
export interface Leadership {
  readonly leaderId: number
  readonly leaderEpoch: number
}

/**
 * A separate connection to each broker. A broker serves a connection's requests in order, so a long poll or a parked
 * JoinGroup must not share one with other requests.
 */
export interface Lane {
  connection(nodeId: number): Promise<BrokerConnection>
  /** For a broker that the metadata may not list, such as a fenced one. */
  connectionTo(node: Omit<Node, 'rack'>): Promise<BrokerConnection>
  /** Pending requests fail with CLOSED. */
  close(): Promise<void>
}

export type TopicMetadata = MetadataResponse['topics'][number]

/** FindCoordinator's key types. */
const KEY_TYPES = { group: 0, transaction: 1 } as const

export type CoordinatorType = keyof typeof KEY_TYPES

export const DEFAULT_CLIENT_ID = 'sluice'

const RETRY_BACKOFF: Backoff = { initialMs: 50, maxMs: 1_000 }
const ANY_NODE = -1
const NO_LEADER = -1

function tlsOf({ tls }: ClientWorld, { ssl }: ClusterOptions): ConnectionOptions['tls'] {
  if (!ssl) return undefined
  if (tls === undefined) throw new ClientError('UNSUPPORTED', 'TLS is not available in a simulation', false)
  return { provider: tls, options: ssl === true ? {} : ssl }
}

export class Cluster {
  readonly world: ClientWorld
  /** See `ClientWorld`. */
  readonly calendar: Clock
  /** Opens the same cluster again, with connections and metadata of its own. The caller closes it. */
  readonly fork: () => Cluster
  readonly #connectionOptions: ConnectionOptions
  readonly #choice: BrokerChoice
  readonly #retryMs: number
  readonly #pool: ConnectionPool
  readonly #lanePools = new Set<ConnectionPool>()
  /** Each function ends a `pause`. */
  readonly #pauses = new Set<() => void>()
  readonly #idleTimers = new Set<Timer>()
  readonly #coordinators = new Map<string, number>()
  readonly #topics = new Map<string, TopicMetadata>()
  /** The highest leader epoch seen, by topic id and partition. */
  readonly #leaderEpochs = new Map<string, number>()
  #nodes = new Map<number, Node>()
  #controllerId = ANY_NODE
  #clusterId: string | null = null
  #closed = false

  constructor(world: ClientWorld, options: ClusterOptions, remedies?: Remedies) {
    this.world = world
    this.calendar = world.calendar ?? world.clock
    this.fork = () => new Cluster(world, options, remedies)
    const bootstrap = new Bootstrap(options.bootstrap, options.discoverBrokers, world.warn)
    const sasl = options.customSasl ?? options.sasl
    this.#connectionOptions = {
      clientId: options.clientId ?? DEFAULT_CLIENT_ID,
      connectTimeoutMs: options.connectTimeoutMs ?? 5_000,
      requestTimeoutMs: options.requestTimeoutMs ?? 30_000,
      tls: tlsOf(world, options),
      sasl: sasl && { options: sasl, random: world.random },
      reauthenticationMarginMs: options.reauthenticationMarginMs,
      publish: world.publish,
      remedies,
      advertiserOf: (host, port) =>
        this.nodes.find((node) => node.host === host && node.port === port)?.nodeId,
    }
    this.#retryMs = options.retryMs ?? 15_000
    this.#pool = this.#newPool()
    this.#choice = new BrokerChoice(world, {
      bootstrap,
      pool: this.#pool,
      connectionOptions: this.#connectionOptions,
      knownBrokers: () => this.#nodes.values(),
      onTunnel: options.onTunnel,
    })
  }

  get nodes(): readonly Node[] {
    return [...this.#nodes.values()]
  }

  /** Whether all nodes are reached through one address. */
  get isShared(): boolean {
    return this.#choice.isShared
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /** The bootstrap addresses, if they have led to a broker and have not failed since. */
  get provenBootstrap(): string[] | null {
    if (!this.#choice.hasConnected || this.#choice.bootstrap.isStale) return null
    return this.#choice.bootstrap.addresses.map(({ host, port }) => `[${host}]:${port}`)
  }

  get controllerId(): number {
    return this.#controllerId
  }

  get clusterId(): string | null {
    return this.#clusterId
  }

  /**
   * Retries `attempt` on retriable errors, with exponential back-off, for `retryMs`. Unless `retryMs` is 0 it
   * retries at least once, because a frozen broker may have used up the whole time.
   */
  async retrying<T>(attempt: () => Promise<T>, retryMs = this.#retryMs, signal?: AbortSignal): Promise<T> {
    const deadlineMs = this.world.clock.monotonicMs() + retryMs
    let mayRetry = retryMs > 0
    for (let failures = 1; ; failures++) {
      signal?.throwIfAborted()
      try {
        return await attempt()
      } catch (error) {
        const isLate = deadlineMs - this.world.clock.monotonicMs() < backoffMs(RETRY_BACKOFF, failures - 1)
        if (!(error instanceof ClientError) || !error.retriable || (isLate && !mayRetry) || this.#closed)
          throw error
        mayRetry = false
        await this.pause(this.retryDelayMs(failures))
      }
    }
  }

  /** The delay after `failures` failures in a row. */
  retryDelayMs(failures: number): number {
    return withJitter(backoffMs(RETRY_BACKOFF, failures - 1), this.world.random)
  }

  /** Ends early if the cluster closes meanwhile. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.#pauses.delete(end)
        resolve()
      }
      const timer = this.world.clock.schedule(delayMs, end)
      this.#pauses.add(end)
    })
  }

  /** Calls `callback` at each interval, until the timer is cancelled or the cluster closes. */
  repeat(intervalMs: number, callback: () => void): Timer {
    const timer = repeat(this.calendar, intervalMs, callback)
    if (this.#closed) timer.cancel()
    else this.#idleTimers.add(timer)
    return {
      cancel: () => {
        timer.cancel()
        this.#idleTimers.delete(timer)
      },
    }
  }

  /** Sends a request to a broker, or to any reachable broker if `nodeId` is null. */
  async request<Q extends Fields, R extends Fields>(
    nodeId: number | null,
    api: Api<Q, R>,
    body: StructInput<Q>,
    options: { readonly versionMax?: number; readonly timeoutMs?: number } = {},
  ): Promise<StructValue<R>> {
    const connection = await this.connection(nodeId)
    const rotation = this.#choice.rotation
    try {
      return await connection.request(api, body, options)
    } catch (error) {
      // Concurrent requests that fail on the same broker rotate only once.
      if (nodeId === null && rotation === this.#choice.rotation) this.#choice.rotate()
      throw error
    }
  }

  /** Returns a connection to a broker, or to any broker if `nodeId` is null. */
  async connection(nodeId: number | null): Promise<BrokerConnection> {
    if (nodeId !== null && nodeId !== ANY_NODE) return this.#connectTo(nodeId, this.#pool)
    return this.#choice.connect()
  }

  /** The lane shares this cluster's metadata, and closes with it at the latest. */
  lane(): Lane {
    const pool = this.#newPool()
    if (this.#closed) void pool.close()
    else this.#lanePools.add(pool)
    return {
      connection: (nodeId) => this.#connectTo(nodeId, pool),
      connectionTo: (node) => this.#dial(node, pool),
      close: () => {
        this.#lanePools.delete(pool)
        return pool.close()
      },
    }
  }

  #newPool(): ConnectionPool {
    return new ConnectionPool(this.world, this.#connectionOptions, () => {
      // With acks=0, a disconnect is the only sign that the broker is no longer the leader.
      if (this.#topics.size > 0) this.#choice.rotate()
      this.#topics.clear()
    })
  }

  async #connectTo(nodeId: number, pool: ConnectionPool): Promise<BrokerConnection> {
    let node = this.#nodes.get(nodeId)
    if (node === undefined) {
      await this.refresh([])
      node = this.#nodes.get(nodeId)
    }
    if (node === undefined)
      throw new ClientError('BROKER_NOT_AVAILABLE', `broker ${nodeId} is not in the cluster metadata`, true)
    return this.#dial(node, pool)
  }

  /** Behind a shared address each node has a connection of its own, which names it. */
  #dial({ nodeId, host, port }: Omit<Node, 'rack'>, pool: ConnectionPool): Promise<BrokerConnection> {
    return pool.connect(host, port, this.#choice.isShared ? nodeId : undefined)
  }

  /**
   * Fetches metadata for `topics`, or for all topics if null, from any broker unless `nodeId` names one. Creates missing
   * topics if `create` is true.
   */
  async refresh(
    topics: readonly string[] | null,
    create = false,
    nodeId: number | null = null,
  ): Promise<MetadataResponse> {
    const response = await this.request(nodeId, metadata, {
      topics: topics?.map((name) => ({ name })) ?? null,
      allowAutoTopicCreation: create,
    })
    // After a broker has left, its address may belong to another cluster.
    const isForeign = this.#clusterId !== null && (response.clusterId ?? this.#clusterId) !== this.#clusterId
    if (isForeign || response.errorCode === errorCode.REBOOTSTRAP_REQUIRED) {
      this.#rebootstrap()
      if (isForeign) return this.refresh(topics, create)
      throw new ClientError(
        'REBOOTSTRAP_REQUIRED',
        'the broker refers the client to its bootstrap addresses',
        true,
      )
    }
    this.#nodes = new Map(response.brokers.map((broker) => [broker.nodeId, broker]))
    this.#controllerId = response.controllerId
    this.#clusterId = response.clusterId
    if (topics === null) this.#topics.clear()
    for (const topic of response.topics) {
      if (topic.name === null) continue
      if (topic.errorCode === 0) this.#topics.set(topic.name, this.#withoutStaleLeaders(topic))
      else this.#topics.delete(topic.name)
    }
    return response
  }

  /** Like `refresh`, at the next broker, because the current one may be silent. */
  refreshElsewhere(topics: readonly string[]): Promise<MetadataResponse> {
    this.#choice.rotate()
    return this.refresh(topics)
  }

  /** Forgets the cluster, so that the next request goes to a bootstrap address (KIP-1102). */
  #rebootstrap(): void {
    this.#clusterId = null
    this.#choice.bootstrap.invalidate()
    for (const known of [this.#nodes, this.#topics, this.#coordinators, this.#leaderEpochs]) known.clear()
    this.#pool.disconnect(new ClientError('CONNECTION_LOST', 'the client is bootstrapping again', true))
  }

  /** Marks a partition as leaderless if its leader epoch is older than one already seen. */
  #withoutStaleLeaders(topic: TopicMetadata): TopicMetadata {
    const partitions = topic.partitions.map((partition) => {
      const key = `${topic.topicId} ${partition.partitionIndex}`
      const newest = this.#leaderEpochs.get(key) ?? -1
      if (partition.leaderEpoch < 0) return partition
      if (partition.leaderEpoch < newest) return { ...partition, leaderId: NO_LEADER }
      this.#leaderEpochs.set(key, partition.leaderEpoch)
      return partition
    })
    // Evict the oldest entries first, because their topics are the most likely to be deleted.
    evictOldest(this.#leaderEpochs, limits.leaderEpochsKeptMax)
    return { ...topic, partitions }
  }

  /** Undefined if the topic's metadata is missing or has proved stale. The object changes with every refresh. */
  cachedTopic(name: string): TopicMetadata | undefined {
    return this.#topics.get(name)
  }

  /** Returns a topic's metadata, from the cache if possible. */
  async topic(name: string, create = false): Promise<TopicMetadata> {
    const known = this.#topics.get(name)
    if (known !== undefined) return known
    return this.retrying(async () => {
      const topic = await this.#find(name, create)
      if (topic === undefined) throw brokerError(errorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${name}`)
      if (topic.errorCode === errorCode.UNKNOWN_TOPIC_OR_PARTITION)
        throw new ClientError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name} does not exist`, false)
      if (topic.errorCode !== 0) throw brokerError(topic.errorCode, `topic ${name}`)
      return this.#topics.get(name) ?? topic
    })
  }

  /**
   * An isolated broker does not know about a new topic, so report a topic as unknown only after trying every
   * broker.
   */
  async #find(name: string, create: boolean): Promise<TopicMetadata | undefined> {
    for (let attempts = 1; ; attempts++) {
      const { topics } = await this.refresh([name], create)
      const topic = topics.find((candidate) => candidate.name === name)
      const isUnknown = topic?.errorCode === errorCode.UNKNOWN_TOPIC_OR_PARTITION
      if (!isUnknown || attempts >= this.#choice.rotationsMax) return topic
      this.#choice.rotate()
    }
  }

  /** Returns the id of a partition's leader. */
  async leader(topic: string, partition: number): Promise<number> {
    return (await this.leadership(topic, partition)).leaderId
  }

  /** Returns a partition's leader and leader epoch. The epoch is -1 if the broker does not report it. */
  async leadership(topic: string, partition: number): Promise<Leadership> {
    return this.retrying(async () => {
      const find = async () =>
        (await this.topic(topic)).partitions.find((candidate) => candidate.partitionIndex === partition)
      let found = await find()
      // Partitions may have been added since the topic was cached, and an isolated broker would not know
      // them.
      for (let attempts = 0; found === undefined && attempts < this.#choice.rotationsMax; attempts++) {
        this.forget(topic)
        found = await find()
      }
      if (found === undefined)
        throw new ClientError(
          'UNKNOWN_TOPIC_OR_PARTITION',
          `topic ${topic} has no partition ${partition}`,
          false,
        )
      if (found.leaderId < 0) {
        this.forget(topic)
        throw noLeaderError(partitionName({ topic, partition }), found)
      }
      return found
    })
  }

  /**
   * Runs `send` against a partition's leader. Any failure may mean a leader change, so it invalidates the
   * topic's metadata.
   */
  async atLeader<T>(topic: string, partition: number, send: (leader: number) => Promise<T>): Promise<T> {
    const leader = await this.leader(topic, partition)
    try {
      return await send(leader)
    } catch (error) {
      this.forget(topic)
      throw error
    }
  }

  /**
   * Invalidates a topic's metadata. Rotates to the next broker only once, however many callers find it stale.
   */
  forget(topic: string): void {
    if (this.#topics.delete(topic)) this.#choice.rotate()
  }

  /** Returns the id of the coordinator of a group or a transactional id. */
  async coordinator(key: string, type: CoordinatorType = 'group'): Promise<number> {
    const known = this.#coordinators.get(`${type} ${key}`)
    if (known !== undefined) return known
    return this.retrying(async () => {
      const response = await this.request(
        null,
        findCoordinator,
        { key, keyType: KEY_TYPES[type] },
        { versionMax: 3 },
      )
      if (response.errorCode !== 0)
        throw brokerError(response.errorCode, `${type} ${key}`, response.errorMessage)
      this.#nodes.set(response.nodeId, {
        nodeId: response.nodeId,
        host: response.host,
        port: response.port,
        rack: null,
      })
      this.#coordinators.set(`${type} ${key}`, response.nodeId)
      evictOldest(this.#coordinators, limits.coordinatorsKeptMax)
      return response.nodeId
    })
  }

  /**
   * Runs `send` against a coordinator. Any failure may mean a coordinator change, so it invalidates
   * the cached one.
   */
  async atCoordinator<T>(
    key: string,
    send: (node: number) => Promise<T>,
    type: CoordinatorType = 'group',
  ): Promise<T> {
    const node = await this.coordinator(key, type)
    try {
      return await send(node)
    } catch (error) {
      this.forgetCoordinator(key, type)
      throw error
    }
  }

  /** Invalidates a cached coordinator. */
  forgetCoordinator(key: string, type: CoordinatorType = 'group'): void {
    this.#coordinators.delete(`${type} ${key}`)
    this.#choice.rotate()
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#choice.bootstrap.close()
    for (const end of this.#pauses) end()
    for (const timer of this.#idleTimers) timer.cancel()
    await Promise.all([this.#pool, ...this.#lanePools].map((pool) => pool.close()))
  }
}
