/** The connections, the cached metadata and the retries of one kafkajs producer. */
import { backoffMs } from '../../../common/backoff.ts'
import { type ErrorName, errorCode, errorName } from '../../../protocol/errors.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { World } from '../../../runtime/world.ts'
import { KafkajsConnection, KafkajsError } from './connection.ts'

export interface ProducerClusterOptions {
  readonly clientId: string
  readonly topic: string
  readonly bootstrap: readonly { readonly host: string; readonly port: number }[]
}

export type ProducerWorld = Pick<World, 'clock' | 'network' | 'random'>

const VERSIONS = { metadata: 6, findCoordinator: 2 }
const KEY_TYPES = { group: 0, transaction: 1 }
const RETRIES = 5
const BACKOFF = { initialMs: 300, maxMs: 30_000 }
/** The errors of a producer's requests that kafkajs calls retriable. */
const RETRIABLE = new Set<number>([
  errorCode.CORRUPT_MESSAGE,
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.LEADER_NOT_AVAILABLE,
  errorCode.NOT_LEADER_OR_FOLLOWER,
  errorCode.REQUEST_TIMED_OUT,
  errorCode.REPLICA_NOT_AVAILABLE,
  errorCode.NETWORK_EXCEPTION,
  errorCode.COORDINATOR_LOAD_IN_PROGRESS,
  errorCode.COORDINATOR_NOT_AVAILABLE,
  errorCode.NOT_COORDINATOR,
  errorCode.NOT_ENOUGH_REPLICAS,
  errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  errorCode.CONCURRENT_TRANSACTIONS,
  errorCode.KAFKA_STORAGE_ERROR,
  errorCode.LISTENER_NOT_FOUND,
  errorCode.FENCED_LEADER_EPOCH,
  errorCode.UNKNOWN_LEADER_EPOCH,
])

export function throwIfFailed(code: number): void {
  if (code !== 0) throw new KafkajsError(RETRIABLE.has(code) ? 'retriable' : 'fatal', errorName(code))
}

export function ignoreKafkajsError(error: unknown): void {
  if (!(error instanceof KafkajsError)) throw error
}

export function hasCode({ message }: KafkajsError, ...names: readonly ErrorName[]): boolean {
  return names.some((name) => name === message)
}

export function isConnectionRefused({ message }: KafkajsError): boolean {
  return /ECONNREFUSED|Connection refused/.test(message)
}

export class ProducerCluster {
  readonly furtherTopics: string[] = []
  readonly #world: ProducerWorld
  readonly #options: ProducerClusterOptions
  readonly #brokers = new Map<number, KafkajsConnection>()
  #leaders: readonly number[] = []
  #refreshing: Promise<void> | null = null

  constructor(world: ProducerWorld, options: ProducerClusterOptions) {
    this.#world = world
    this.#options = options
  }

  /** By partition, as of the last refresh. */
  get leaders(): readonly number[] {
    return this.#leaders
  }

  refresh(): Promise<void> {
    this.#refreshing ??= this.#fetchMetadata().finally(() => {
      this.#refreshing = null
    })
    return this.#refreshing
  }

  disconnect(): void {
    for (const broker of this.#brokers.values()) broker.disconnect()
  }

  /** The next refresh adds the broker again, with a new connection. */
  remove(broker: KafkajsConnection): void {
    for (const [id, known] of this.#brokers) if (known === broker) this.#brokers.delete(id)
  }

  async connect(brokerId: number): Promise<KafkajsConnection> {
    const broker = this.#brokers.get(brokerId)
    if (broker === undefined) throw new KafkajsError('retriable', `Broker ${brokerId} not found`)
    await broker.connect()
    return broker
  }

  /** An error that outlasts the retries becomes fatal, so an enclosing retry loop ends too. */
  async retrying<T>(
    attempt: () => Promise<T>,
    shouldRetry: (error: KafkajsError) => boolean | Promise<boolean>,
  ): Promise<T> {
    const { clock, random } = this.#world
    for (let retries = 0; ; retries++) {
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof KafkajsError) || error.kind === 'fatal' || !(await shouldRetry(error)))
          throw error
        if (retries === RETRIES) throw new KafkajsError('fatal', error.message)
      }
      await pause(clock, (backoffMs(BACKOFF, retries) * (80 + random.below(41))) / 100)
    }
  }

  /** kafkajs never caches a coordinator. It retries a refused connection, but not one that times out. */
  findCoordinator(type: keyof typeof KEY_TYPES, key: string): Promise<KafkajsConnection> {
    let isUnknownBroker = false
    const attempt = async (): Promise<KafkajsConnection> => {
      isUnknownBroker = false
      const coordinatorId = await this.#requestCoordinatorId(KEY_TYPES[type], key)
      isUnknownBroker = !this.#brokers.has(coordinatorId)
      try {
        return await this.connect(coordinatorId)
      } catch (error) {
        await this.refresh()
        throw error
      }
    }
    return this.retrying(attempt, (error) => isUnknownBroker || isConnectionRefused(error))
  }

  async anyBroker(): Promise<KafkajsConnection> {
    const { clientId, bootstrap } = this.#options
    const connected = [...this.#brokers.values()].filter(({ isConnected }) => isConnected)
    if (connected.length > 0)
      return connected[this.#world.random.below(connected.length)] as KafkajsConnection
    const seeds = bootstrap.map((address) => new KafkajsConnection(this.#world, clientId, address))
    for (const broker of [...this.#brokers.values(), ...seeds]) {
      await broker.connect().catch(ignoreKafkajsError)
      if (broker.isConnected) return broker
    }
    throw new KafkajsError('retriable', 'No broker is reachable')
  }

  /** Tries the cached brokers in random order. A failed request moves on to the next, but a failed connection ends the lookup. */
  async #requestCoordinatorId(keyType: number, key: string): Promise<number> {
    const remaining = [...this.#brokers.keys()]
    while (remaining.length > 0) {
      const [brokerId = -1] = remaining.splice(this.#world.random.below(remaining.length), 1)
      const broker = await this.connect(brokerId)
      const attempt = async (): Promise<number> => {
        const response = await broker.request(findCoordinator, VERSIONS.findCoordinator, { key, keyType })
        throwIfFailed(response.errorCode)
        return response.nodeId
      }
      try {
        return await this.retrying(attempt, (error) => hasCode(error, 'COORDINATOR_NOT_AVAILABLE'))
      } catch (error) {
        ignoreKafkajsError(error)
      }
    }
    throw new KafkajsError('fatal', 'No broker has named the coordinator')
  }

  async #fetchMetadata(): Promise<void> {
    const { clientId, topic } = this.#options
    const source = await this.anyBroker()
    const request = {
      topics: [topic, ...this.furtherTopics].map((name) => ({ name })),
      allowAutoTopicCreation: false,
    }
    const { brokers, topics } = await source.request(metadata, VERSIONS.metadata, request)
    if (![...this.#brokers.values()].includes(source)) source.disconnect()
    for (const { errorCode } of [...topics, ...topics.flatMap(({ partitions }) => partitions)])
      throwIfFailed(errorCode)

    this.#leaders = topics
      .flatMap(({ name, partitions }) => (name === topic ? partitions : []))
      .sort((a, b) => a.partitionIndex - b.partitionIndex)
      .map(({ leaderId }) => leaderId)
    for (const broker of brokers)
      if (!this.#brokers.has(broker.nodeId))
        this.#brokers.set(broker.nodeId, new KafkajsConnection(this.#world, clientId, broker))
    for (const [id, broker] of this.#brokers) {
      if (brokers.some(({ nodeId }) => nodeId === id)) continue
      broker.disconnect()
      this.#brokers.delete(id)
    }
  }
}
