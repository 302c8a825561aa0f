/**
 * Sends the items of one batched API, such as transaction markers, to other brokers.
 *
 * A broker handles one request per connection at a time, and these requests wait for replication. So the channel keeps
 * several connections to each broker, and batches items only while all of them are busy. Each API needs a channel of
 * its own, because an AddPartitionsToTxn request may wait for markers that would otherwise be queued behind it.
 */

import { impairmentsOf, isLinkBroken } from '../../coordination/health/impairments.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'
import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { interBrokerEndpoint } from './inter-broker-endpoint.ts'

export interface BrokerConnection {
  /** The other broker closes a connection after `connections.max.idle.ms`. */
  readonly isClosed: boolean
  /** Rejects if the connection is closed or the response times out. `waitMs` extends the timeout. */
  request<Q extends Fields, R extends Fields, T>(
    api: Api<Q, R>,
    body: StructInput<Q>,
    take: (response: StructValue<R>) => T,
    waitMs?: number,
  ): Promise<T>
  /** The highest version that both sides support, or null. */
  versionOf(api: Pick<Api, 'key' | 'versions' | 'latestVersionUnstable'>): number | null
  close(): void
}

/** A connection sends the highest common version. With this API it goes no higher than `max`. */
export function atMostVersion<Q extends Fields, R extends Fields>(api: Api<Q, R>, max: number): Api<Q, R> {
  return { ...api, versions: { min: api.versions.min, max }, latestVersionUnstable: false }
}

export interface ConnectOptions {
  /** See `PeerConnectionOptions`. */
  readonly resetsRequests?: boolean
  readonly returnsLargeSlabs?: boolean
  readonly brokerId: number
  readonly clientId: string
  readonly connectTimeoutMs: number
  readonly responseTimeoutMs: number
}

export interface ChannelServices {
  readonly world: Pick<World, 'clock' | 'log'>
  connectToBroker(host: string, port: number, options: ConnectOptions): Promise<BrokerConnection>
  readonly config: Pick<BrokerConfig, 'nodeId' | 'interBrokerListener'>
  readonly quorum: { readonly image: MetadataImage }
}

/** Sends one request, and returns a result for each item in order. */
export type Exchange<Item, Result> = (
  connection: BrokerConnection,
  items: readonly Item[],
) => Promise<readonly Result[]>

interface Queued<Item, Result> {
  readonly item: Item
  readonly resolve: (result: Result | null) => void
}

/** One incarnation of a broker. */
interface Destination<Item, Result> {
  readonly brokerId: number
  readonly brokerEpoch: bigint
  readonly host: string
  readonly port: number
  readonly queue: Queued<Item, Result>[]
  readonly connections: Set<BrokerConnection>
  readonly idle: BrokerConnection[]
  requestsInFlight: number
}

export class BrokerChannel<Item, Result> {
  readonly #services: () => ChannelServices
  readonly #name: string
  readonly #exchange: Exchange<Item, Result>
  readonly #elementsOf: (item: Item) => number
  readonly #connectionsMax: number
  readonly #destinations = new Map<number, Destination<Item, Result>>()
  #isClosed = false

  /** `elementsOf` counts the array elements that an item adds to a request. */
  constructor(
    services: () => ChannelServices,
    name: string,
    exchange: Exchange<Item, Result>,
    elementsOf: (item: Item) => number = () => 1,
    connectionsMax: number = limits.transactionConnectionsPerBrokerMax,
  ) {
    this.#connectionsMax = connectionsMax
    this.#elementsOf = elementsOf
    this.#services = services
    this.#name = name
    this.#exchange = exchange
  }

  /** Resolves with null if there was no response. The broker may have processed the item all the same. */
  send(brokerId: number, item: Item): Promise<Result | null> {
    const destination = this.#destinations.get(brokerId) ?? this.#addDestination(brokerId)
    if (destination === null) return Promise.resolve(null)
    return new Promise((resolve) => {
      destination.queue.push({ item, resolve })
      if (destination.requestsInFlight < this.#connectionsMax) void this.#drain(destination)
    })
  }

  /** Fails the requests to brokers that were fenced, have restarted or cannot be reached, so that they need not time out. */
  follow(image: MetadataImage): void {
    for (const destination of this.#destinations.values()) {
      const broker = image.brokers.get(destination.brokerId)
      if (broker?.epoch !== destination.brokerEpoch || broker.fenced || this.#cannotReach(image, broker.id))
        this.#remove(destination)
    }
  }

  #cannotReach(image: MetadataImage, brokerId: number): boolean {
    return isLinkBroken(impairmentsOf(image), this.#services().config.nodeId, brokerId)
  }

  close(): void {
    this.#isClosed = true
    for (const destination of this.#destinations.values()) this.#remove(destination)
  }

  #addDestination(brokerId: number): Destination<Item, Result> | null {
    const { quorum, config } = this.#services()
    const broker = quorum.image.brokers.get(brokerId)
    if (this.#isClosed || broker === undefined || this.#cannotReach(quorum.image, brokerId)) return null
    const endpoint = interBrokerEndpoint(broker.endPoints, config.interBrokerListener)
    if (endpoint === undefined) return null
    const destination: Destination<Item, Result> = {
      brokerId,
      brokerEpoch: broker.epoch,
      host: endpoint.host,
      port: endpoint.port,
      queue: [],
      connections: new Set(),
      idle: [],
      requestsInFlight: 0,
    }
    this.#destinations.set(brokerId, destination)
    return destination
  }

  #remove(destination: Destination<Item, Result>): void {
    this.#destinations.delete(destination.brokerId)
    for (const connection of destination.connections) connection.close()
    for (const { resolve } of destination.queue.splice(0)) resolve(null)
  }

  async #drain(destination: Destination<Item, Result>): Promise<void> {
    destination.requestsInFlight++
    while (destination.queue.length > 0) {
      const batch = destination.queue.splice(0, this.#batchLength(destination))
      const items = batch.map(({ item }) => item)
      const results = await this.#request(destination, items)
      for (const [index, { resolve }] of batch.entries()) resolve(results[index] ?? null)
    }
    destination.requestsInFlight--
  }

  /** How many of the queued items go into the next request. Its receiver would refuse one above its budget. */
  #batchLength({ queue }: Destination<Item, Result>): number {
    let length = 0
    let elements = 0
    for (const { item } of queue) {
      elements += this.#elementsOf(item)
      if (length > 0 && elements > limits.transactionElementsPerRequestMax) break
      if (++length === limits.transactionItemsPerRequestMax) break
    }
    return length
  }

  /** Returns no results if the request fails. */
  async #request(destination: Destination<Item, Result>, items: readonly Item[]): Promise<readonly Result[]> {
    let connection = destination.idle.pop()
    for (; connection?.isClosed; connection = destination.idle.pop())
      destination.connections.delete(connection)
    try {
      connection ??= await this.#connect(destination)
      const results = await this.#exchange(connection, items)
      destination.idle.push(connection)
      return results
    } catch (error) {
      const fields = { channel: this.#name, broker: destination.brokerId, reason: String(error) }
      this.#services().world.log.debug('Request to another broker failed', fields)
      // The idle connections have been unused for even longer, so the broker has probably closed them too.
      for (const stale of [
        ...destination.idle.splice(0),
        ...(connection === undefined ? [] : [connection]),
      ]) {
        stale.close()
        destination.connections.delete(stale)
      }
      return []
    }
  }

  async #connect(destination: Destination<Item, Result>): Promise<BrokerConnection> {
    const { connectToBroker, config } = this.#services()
    const connection = await connectToBroker(destination.host, destination.port, {
      brokerId: destination.brokerId,
      clientId: `broker-${config.nodeId}-${this.#name}`,
      connectTimeoutMs: limits.transactionConnectTimeoutMs,
      responseTimeoutMs: limits.transactionResponseTimeoutMs,
    })
    // A closed connection fails the request that follows.
    if (this.#destinations.get(destination.brokerId) !== destination) connection.close()
    else destination.connections.add(connection)
    return connection
  }
}
