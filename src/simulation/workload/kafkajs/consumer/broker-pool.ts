/** A kafkajs consumer's connections and cached metadata. */
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import type { Fields, StructInput, StructValue } from '../../../../protocol/schema/field.ts'
import type { Api } from '../../../../protocol/schema/message.ts'
import type { World } from '../../../../runtime/world.ts'
import { KafkajsConnection, KafkajsError } from '../connection.ts'
import { asFailure, Failure, type Retrier, shared, throwFirstError } from './retries.ts'

export type ConsumerWorld = Pick<World, 'clock' | 'network' | 'random'>

interface Address {
  readonly host: string
  readonly port: number
}

export interface PoolOptions {
  readonly clientId: string
  readonly topic: string
  readonly bootstrap: readonly Address[]
  /** `metadataMaxAge` */
  readonly metadataAgeMsMax?: number
  /** The topic's true partition count, if a response with fewer partitions is to expire early. */
  readonly countPartitions?: () => number
}

const VERSIONS = {
  Metadata: 6,
  FindCoordinator: 2,
  JoinGroup: 5,
  SyncGroup: 3,
  Heartbeat: 3,
  LeaveGroup: 3,
  OffsetFetch: 4,
  OffsetCommit: 5,
  ListOffsets: 3,
  Fetch: 11,
} as const
const METADATA_AGE_MS_MAX = 300_000
/**
 * A node that is cut off can hide added partitions, and kafkajs then reads them only when that response expires. The manual lists
 * this wait. A run is too short for it, so only such a response expires early.
 */
const OUTDATED_AGE_MS_MAX = 15_000

export class ConnectionClosed extends Failure {
  readonly host: string

  constructor(host: string) {
    super('connection closed', `${host} closed the connection`)
    this.host = host
  }
}

/** Has one connection for fetches, and one for all other requests. */
export class Broker {
  readonly host: string
  readonly #main: KafkajsConnection
  readonly #fetches: KafkajsConnection
  /** Unknown for a bootstrap address, until the metadata names it. */
  id = -1

  constructor(world: ConsumerWorld, clientId: string, address: Address) {
    this.host = address.host
    this.#main = new KafkajsConnection(world, clientId, address)
    this.#fetches = new KafkajsConnection(world, clientId, address)
  }

  get isConnected(): boolean {
    return this.#main.isConnected || this.#fetches.isConnected
  }

  async connect(): Promise<void> {
    if (!this.isConnected) await this.#main.connect().catch((error: unknown) => this.#fail(error))
  }

  disconnect(): void {
    this.#main.disconnect()
    this.#fetches.disconnect()
  }

  request<Q extends Fields, R extends Fields>(api: Api<Q, R>, body: StructInput<Q>): Promise<StructValue<R>> {
    const connection = api.name === 'Fetch' ? this.#fetches : this.#main
    const version = VERSIONS[api.name as keyof typeof VERSIONS]
    return connection.request(api, version, body).catch((error: unknown) => this.#fail(error))
  }

  #fail(error: unknown): never {
    if (!(error instanceof KafkajsError)) throw error
    if (error.kind === 'closed') {
      this.disconnect()
      throw new ConnectionClosed(this.host)
    }
    if (error.cause === undefined) throw new Failure('request timeout', error.message)
    const isRefused = (error.cause as { readonly code?: string }).code === 'ECONNREFUSED'
    throw new Failure(isRefused ? 'connection refused' : 'connection timeout', error.message)
  }
}

export class BrokerPool {
  readonly #world: ConsumerWorld
  readonly #options: PoolOptions
  readonly #retrier: Retrier
  readonly #brokers = new Map<number, Broker>()
  #seed: Broker | undefined
  #seedCount = 0
  #expiresMs = Number.NEGATIVE_INFINITY
  /** The cached leader of each partition. */
  leaders: readonly number[] = []

  readonly refresh = shared(() => this.#fetchMetadata())

  constructor(world: ConsumerWorld, options: PoolOptions, retrier: Retrier) {
    this.#world = world
    this.#options = options
    this.#retrier = retrier
  }

  get brokerIds(): readonly number[] {
    return [...this.#brokers.keys()].sort((a, b) => a - b)
  }

  async refreshIfExpired(): Promise<void> {
    if (this.#world.clock.monotonicMs() > this.#expiresMs) await this.refresh()
  }

  disconnect(): void {
    for (const broker of [this.#seed, ...this.#brokers.values()]) broker?.disconnect()
    this.#brokers.clear()
    this.#expiresMs = Number.NEGATIVE_INFINITY
  }

  remove({ host }: ConnectionClosed): void {
    const removed = [...this.#brokers.values()].find((broker) => broker.host === host)
    if (removed === undefined) return
    this.#brokers.delete(removed.id)
    this.#expiresMs = Number.NEGATIVE_INFINITY
    if (this.#seed?.id === removed.id) this.#seed = this.shuffled([...this.#brokers.values()])[0]
  }

  /** Refreshes the metadata before it reports a failure. */
  async findBroker(id: number): Promise<Broker> {
    try {
      return await this.#connectTo(id)
    } catch (error) {
      await this.refresh()
      throw error
    }
  }

  findCoordinator(groupId: string): Promise<Broker> {
    return this.#retrier.run(
      async () => {
        try {
          return await this.findBroker(await this.#lookUpCoordinator(groupId))
        } catch (error) {
          if (asFailure(error).type === 'broker not found') await this.refresh()
          throw error
        }
      },
      ({ type }) => type === 'broker not found' || type === 'connection refused',
    )
  }

  shuffled<T>(items: readonly T[]): T[] {
    const left = [...items]
    return items.flatMap(() => left.splice(this.#world.random.below(left.length), 1))
  }

  /** A broker that fails the request is passed over, but one that cannot be reached ends the search. */
  async #lookUpCoordinator(key: string): Promise<number> {
    if (this.#brokers.size === 0) throw new Failure('broker not found')
    for (const id of this.shuffled(this.brokerIds)) {
      const broker = await this.#connectTo(id)
      const lookUp = async (): Promise<number> => {
        const response = await broker.request(findCoordinator, { key })
        throwFirstError('FindCoordinator', [response])
        return response.nodeId
      }
      const found = await this.#retrier
        .run(lookUp, ({ type }) => type === 'COORDINATOR_NOT_AVAILABLE')
        .catch(asFailure)
      if (typeof found === 'number') return found
    }
    throw new Failure('coordinator not found', undefined, false)
  }

  async #connectTo(id: number): Promise<Broker> {
    const broker = this.#brokers.get(id)
    if (broker === undefined) throw new Failure('broker not found', `broker ${id} is not in the metadata`)
    await broker.connect()
    return broker
  }

  async #anyBroker(): Promise<Broker> {
    const brokers = this.shuffled([...this.#brokers.values()])
    const connected = brokers.find(({ isConnected }) => isConnected)
    if (connected !== undefined) return connected
    for (const broker of brokers) {
      await broker.connect().catch(asFailure)
      if (broker.isConnected) return broker
    }

    const connectSeed = async (): Promise<Broker> => {
      const { clientId, bootstrap } = this.#options
      this.#seed ??= new Broker(
        this.#world,
        clientId,
        bootstrap[this.#seedCount++ % bootstrap.length] as Address,
      )
      const seed = this.#seed
      await seed.connect().catch((error: unknown) => {
        this.#seed = undefined
        throw error
      })
      return seed
    }
    return await this.#retrier.run(connectSeed, () => true)
  }

  async #fetchMetadata(): Promise<void> {
    const { clientId, topic: name } = this.#options
    const source = await this.#anyBroker()
    const trueCount = this.#options.countPartitions?.() ?? 0
    const request = async () => {
      const { brokers, topics } = await source.request(metadata, {
        topics: [{ name }],
        allowAutoTopicCreation: true,
      })
      const partitions = topics.flatMap((topic) => topic.partitions)
      throwFirstError('Metadata', [...topics, ...partitions])
      return { brokers, partitions }
    }
    const { brokers, partitions } = await this.#retrier.run(
      request,
      ({ type }) => type === 'LEADER_NOT_AVAILABLE',
    )

    const ageMsMax = partitions.length < trueCount ? OUTDATED_AGE_MS_MAX : METADATA_AGE_MS_MAX
    this.#expiresMs =
      this.#world.clock.monotonicMs() + Math.min(ageMsMax, this.#options.metadataAgeMsMax ?? ageMsMax)
    this.leaders = partitions
      .sort((a, b) => a.partitionIndex - b.partitionIndex)
      .map(({ leaderId }) => leaderId)
    for (const address of brokers.filter(({ nodeId }) => !this.#brokers.has(nodeId))) {
      const broker =
        this.#seed?.host === address.host ? this.#seed : new Broker(this.#world, clientId, address)
      broker.id = address.nodeId
      this.#brokers.set(broker.id, broker)
    }
    for (const [id, broker] of this.#brokers) {
      if (brokers.some(({ nodeId }) => nodeId === id)) continue
      broker.disconnect()
      this.#brokers.delete(id)
    }
  }
}
