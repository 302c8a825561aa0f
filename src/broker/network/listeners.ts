/**
 * Opens the broker's endpoints, counts connections against their bounds, and closes those that idle.
 *
 * Decides which address a client is told: the advertised one of its listener, else the one that it dialled,
 * which is the only address known to work for it.
 */

import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { MetricsRegistry } from '../../runtime/metrics.ts'
import type { Connection, Listener } from '../../runtime/network.ts'
import type { World } from '../../runtime/world.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { ClientConnection, type ConnectionHost } from './client-connection.ts'
import type { Exchange } from './exchange.ts'
import { ArrivalRoom } from './large-request-admission.ts'
import { MemoryBudget } from './memory-budget.ts'
import { SlabPool } from './slab-pool.ts'

export interface ConnectionBounds {
  /** `max.connections` */
  readonly connectionsMax: () => number
  /** `max.connections.per.ip` */
  readonly connectionsPerAddressMax: () => number
  /** Whether only brokers come in there: `inter.broker.listener.name`, where clients have another listener. */
  readonly isForBrokers: (listenerName: string) => boolean
  /** `connections.max.idle.ms`; negative: for ever. */
  readonly idleMsMax: () => number
  /** `socket.request.max.bytes` */
  readonly frameSizeBytesMax: () => number
}

export interface RequestTaker {
  /** True for a request that appends what a client sends. */
  bringsRecords(frame: Buffer): boolean
  outlivesClient(frame: Buffer): boolean
  dispatch(connection: ClientConnection, exchange: Exchange): void
}

type ListenersWorld = Pick<World, 'clock' | 'log'> & { readonly network: Pick<World['network'], 'listen'> }

interface OpenListener {
  readonly endpoint: Endpoint
  readonly listener: Listener
}

export class Listeners {
  readonly #world: ListenersWorld
  readonly #bounds: ConnectionBounds
  readonly #host: ConnectionHost
  readonly #memory = new MemoryBudget(limits.requestMemoryBytesMax)
  readonly #arrivals = new ArrivalRoom(limits.arrivingRequestsBytesMax)
  readonly #connections = new Set<ClientConnection>()
  readonly #perAddress = new Map<string, number>()
  readonly #listeners: OpenListener[] = []
  #nextId = 1
  #sweep: Timer | null = null
  #refusedSinceTold = 0
  #isClosed = false
  readonly #taker: RequestTaker
  /** Requests that wait in their connections: all of them before the broker is ready, those that bring records when it leaves. */
  #held: 'all' | 'records' | 'none' = 'all'
  #holdEnds: Timer | null = null

  constructor(
    world: ListenersWorld,
    metrics: MetricsRegistry,
    bounds: ConnectionBounds,
    taker: RequestTaker,
  ) {
    this.#world = world
    this.#bounds = bounds
    this.#taker = taker
    this.#host = {
      clock: world.clock,
      log: world.log,
      slabs: new SlabPool(),
      memory: this.#memory,
      arrivals: this.#arrivals,
      metrics: {
        bytesIn: metrics.counter('kafka_network_bytes_in_total', 'Bytes received from clients.'),
        bytesOut: metrics.counter('kafka_network_bytes_out_total', 'Bytes sent to clients.'),
      },
      frameSizeBytesMax: bounds.frameSizeBytesMax,
      isServing: () => this.#held !== 'all',
      // Their appends happen in order all the same.
      mayOverlap: (frame) => taker.bringsRecords(frame),
      isHeld: (frame) => this.#held === 'all' || (this.#held === 'records' && taker.bringsRecords(frame)),
      outlivesClient: (frame) => taker.outlivesClient(frame),
      dispatch: (connection, exchange) => this.#dispatch(connection, exchange),
      connectionClosed: (connection) => this.#closed(connection),
    }
    metrics.gauge('kafka_network_connections', 'Open client connections.', () => this.#connections.size)
    metrics.gauge(
      'kafka_network_request_memory_bytes',
      'Bytes of requests and answers in memory.',
      () => this.#memory.usedBytes,
    )
  }

  /**
   * Binds all endpoints; the answer tells host and port of each, in order. Clients can dial and ask, but wait for
   * answers until `admit`. Rejects with a clear error.
   */
  async open(endpoints: readonly Endpoint[]): Promise<readonly Endpoint[]> {
    for (const endpoint of endpoints) {
      const listener = await this.#world.network.listen(
        endpoint.host === '' ? '::' : endpoint.host,
        endpoint.port,
        (socket) => this.#accept(endpoint.name, socket),
      )
      this.#listeners.push({ endpoint, listener })
      if (!this.#isClosed) continue
      // `close` has not seen this one.
      await listener.close()
      throw new Error('the node was stopped while it opened its ports')
    }
    this.#scheduleSweep()
    return this.opened
  }

  /** Serves clients from now on, first of all those that wait. */
  admit(): void {
    this.#endHold()
  }

  /** Begins no request that brings records, nor what its client has sent behind it, until `takeRecords` or for `forMs`. */
  holdRecords(forMs: number): void {
    if (this.#held !== 'none') return
    this.#held = 'records'
    this.#holdEnds = this.#world.clock.schedule(forMs, () => this.takeRecords())
  }

  takeRecords(): void {
    if (this.#held === 'records') this.#endHold()
  }

  #endHold(): void {
    this.#held = 'none'
    this.#holdEnds?.cancel()
    for (const connection of this.#connections) connection.beginWaiting()
  }

  #dispatch(connection: ClientConnection, exchange: Exchange): void {
    // Only who has gone comes so far then. Nobody would give its memory back before this broker is ready, which may take for ever.
    if (this.#held === 'all') exchange.releaseFrame()
    else this.#taker.dispatch(connection, exchange)
  }

  get opened(): readonly Endpoint[] {
    return this.#listeners.map(({ endpoint, listener }) => ({ ...endpoint, port: listener.port }))
  }

  get connections(): ReadonlySet<ClientConnection> {
    return this.#connections
  }

  /** Accepts nothing new; answers what is under way, at most for `graceMs`, and closes. */
  async close(graceMs: number): Promise<void> {
    this.#isClosed = true
    this.#sweep?.cancel()
    const closing = this.#listeners.map(({ listener }) => listener.close())
    const answers = this.#held !== 'all'
    for (const connection of this.#connections) {
      if (answers && (connection.busy || connection.socket.unsentBytes > 0)) connection.closeWhenAnswered()
      else connection.close('the broker stops')
    }
    this.#world.clock.schedule(graceMs, () => {
      for (const connection of this.#connections) connection.close('the broker stops')
    })
    await Promise.all(closing)
  }

  #accept(listenerName: string, socket: Connection): void {
    const address = socket.remoteAddress
    const fromAddress = this.#perAddress.get(address) ?? 0
    if (
      fromAddress >= this.#bounds.connectionsPerAddressMax() ||
      (this.#connections.size >= this.#bounds.connectionsMax() && !this.#makeWay(listenerName))
    ) {
      socket.destroy()
      if (this.#refusedSinceTold++ === 0) {
        this.#world.log.warn('connections refused: the bound is reached', {
          address,
          connections: this.#connections.size,
          fromAddress,
        })
      }
      return
    }
    // Who made way may have come from the same address.
    this.#perAddress.set(address, (this.#perAddress.get(address) ?? 0) + 1)
    this.#connections.add(new ClientConnection(this.#nextId++, listenerName, socket, this.#host))
  }

  /** Clients must not keep brokers apart: the one that was silent for longest gives its place to a broker (KIP-402). */
  #makeWay(listenerName: string): boolean {
    if (!this.#bounds.isForBrokers(listenerName)) return false
    let silent: ClientConnection | null = null
    for (const connection of this.#connections) {
      if (connection.listenerName === listenerName) continue
      if (silent === null || connection.lastActiveMs < silent.lastActiveMs) silent = connection
    }
    silent?.close('a broker needs its place')
    return silent !== null
  }

  #closed(connection: ClientConnection): void {
    if (!this.#connections.delete(connection)) return
    const address = connection.socket.remoteAddress
    const left = (this.#perAddress.get(address) ?? 1) - 1
    if (left === 0) this.#perAddress.delete(address)
    else this.#perAddress.set(address, left)
  }

  #scheduleSweep(): void {
    this.#sweep = this.#world.clock.schedule(limits.connectionSweepMs, () => {
      this.#sweepConnections()
      this.#scheduleSweep()
    })
  }

  #sweepConnections(): void {
    const nowMs = this.#world.clock.monotonicMs()
    const idleMsMax = this.#bounds.idleMsMax()
    const stallMsMax = this.#memory.exhausted ? limits.sendStallMsExhausted : limits.sendStallMs
    this.#refusedSinceTold = 0
    for (const connection of this.#connections) {
      if (connection.stalledMs(nowMs) > stallMsMax) connection.close('the peer takes no bytes')
      else if (this.#arrivals.hasWaiting && connection.arrivingMs(nowMs) > limits.arrivalMsContended)
        connection.close('its request does not arrive')
      else if (connection.busy) continue
      else if (connection.requestsBegun === 0 && nowMs - connection.lastActiveMs > limits.firstRequestMs)
        connection.close('no request was sent')
      else if (idleMsMax >= 0 && nowMs - connection.lastActiveMs > idleMsMax) connection.close('idle')
    }
  }
}
