/** Binds the broker's listeners, holds requests while it is not ready, and closes idle and stalled connections. */

import type { Timer } from '../../runtime/clock.ts'
import { limits, memoryBudget, UNLIMITED } from '../../runtime/limits.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Connection, Listener } from '../../runtime/network.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import { OversizedBatches } from '../../storage/log/read/oversized-batches.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { Acceptor, type AcceptorLimits, type ListenerSecurity } from './acceptor.ts'
import { ClientConnection, type ClientIdentity, type ConnectionHost } from './client-connection.ts'
import type { Exchange } from './exchange.ts'
import { LargeRequestAdmission } from './large-request-admission.ts'
import { MemoryBudget } from './memory-budget.ts'
import { SlabPool } from './slab-pool.ts'

/** A connection is closed if the client reads nothing of a pending response for this long. */
const SEND_STALL_MS = 60_000
/** Interval between checks for idle and stalled connections. */
export const CONNECTION_SWEEP_MS = 5_000
/** A new connection is closed if it sends no complete request within this time. */
export const FIRST_REQUEST_MS = 30_000
/** Replaces `SEND_STALL_MS` while the request memory is exhausted, or fetches wait for it. */
const SEND_STALL_MS_EXHAUSTED = 5_000
/** Time allowed for a request larger than a slab to arrive while others are waiting. */
export const ARRIVAL_MS_CONTENDED = 30_000

export interface ConnectionLimits extends AcceptorLimits {
  /** True for `inter.broker.listener.name`, provided that clients have another listener. */
  readonly isForBrokers: (listenerName: string) => boolean
  /** `connections.max.idle.ms`. A negative value disables the timeout. */
  readonly idleMsMax: () => number
  /** `socket.request.max.bytes` */
  readonly frameSizeBytesMax: () => number
}

export interface RequestDispatcher {
  isProduce(frame: Buffer): boolean
  isReplicaPush(frame: Buffer): boolean
  outlivesClient(frame: Buffer): boolean
  dispatch(connection: ClientConnection, exchange: Exchange): void
}

/** A misdirected health check repeats for as long as the node runs. */
const MALFORMED_RATE = { linesMax: 3, windowMs: 60_000 }

type ListenersWorld = Pick<World, 'clock' | 'log' | 'container'> & {
  readonly network: Pick<World['network'], 'listen'>
}

interface OpenListener {
  readonly endpoint: Endpoint
  readonly listener: Listener
}

export class Listeners {
  readonly #world: ListenersWorld
  readonly #connectionLimits: ConnectionLimits
  readonly #host: ConnectionHost
  readonly #memory: MemoryBudget
  readonly #arrivals: LargeRequestAdmission
  readonly #oversizedBatches: OversizedBatches
  readonly #connections = new Set<ClientConnection>()
  readonly #acceptor: Acceptor
  readonly #listeners: OpenListener[] = []
  #nextId = 1
  #sweep: Timer | null = null
  #isClosed = false
  #unbound: Promise<unknown> | null = null
  readonly #dispatcher: RequestDispatcher
  readonly #metrics: MetricsRegistry
  /**
   * Which requests stay queued: all until the broker is ready, and Produce requests at the start of a
   * controlled shutdown.
   */
  #held: 'all' | 'produce' | 'none' = 'all'
  #holdTimer: Timer | null = null
  /** Set during the pause after a long request, in which only small requests start. */
  #pause: Timer | null = null

  constructor(
    world: ListenersWorld,
    metrics: MetricsRegistry,
    connectionLimits: ConnectionLimits,
    dispatcher: RequestDispatcher,
    security: ListenerSecurity | null = null,
  ) {
    this.#world = world
    this.#connectionLimits = connectionLimits
    this.#dispatcher = dispatcher
    this.#metrics = metrics

    const budget = (bytesMax: number): number =>
      memoryBudget(world.container ?? UNLIMITED, limits.memoryForRequestsShare, bytesMax)
    const memoryBytes = budget(limits.requestMemoryBytesMax)
    const oversizedShare = limits.oversizedBatchesBytesMax / limits.requestMemoryBytesMax
    this.#memory = new MemoryBudget(memoryBytes)
    this.#oversizedBatches = new OversizedBatches(memoryBytes * oversizedShare, world.clock)
    this.#arrivals = new LargeRequestAdmission(budget(limits.arrivingRequestsBytesMax))

    this.#host = {
      clock: world.clock,
      log: world.log,
      malformedFrames: new RateLimitedWarning(
        world.clock,
        world.log,
        'Closed a connection that sent no valid Kafka request',
        MALFORMED_RATE,
      ),
      slabs: new SlabPool(),
      memory: this.#memory,
      arrivals: this.#arrivals,
      oversizedBatches: this.#oversizedBatches,
      metrics: {
        bytesIn: metrics.counter('kafka_network_bytes_in_total', 'Bytes received from clients.'),
        bytesOut: metrics.counter('kafka_network_bytes_out_total', 'Bytes sent to clients.'),
      },
      frameSizeBytesMax: connectionLimits.frameSizeBytesMax,
      isServing: () => this.#held !== 'all',
      // Produce requests may overlap, because their appends stay in order.
      mayOverlap: (frame) => dispatcher.isProduce(frame),
      isInterim: (frame) => dispatcher.isReplicaPush(frame),
      isHeld: (frame) => this.#isHeld(frame),
      outlivesClient: (frame) => dispatcher.outlivesClient(frame),
      dispatch: (connection, exchange) => this.#dispatch(connection, exchange),
      onLongRequest: (connection) => this.#pauseAfter(connection),
      connectionClosed: (connection) => this.#connections.delete(connection),
    }

    this.#acceptor = new Acceptor(
      {
        clock: world.clock,
        log: world.log,
        makeRoomFor: (listenerName) => this.#evictForBroker(listenerName),
        startConnection: (listenerName, socket, identity) =>
          this.#startConnection(listenerName, socket, identity),
      },
      connectionLimits,
      security,
    )

    metrics.gauge('kafka_network_connections', 'Open client connections.', () => this.#connections.size)
    metrics.gauge(
      'kafka_network_request_memory_bytes',
      'Bytes of requests and responses in memory.',
      () => this.#memory.usedBytes,
    )
  }

  /**
   * Binds all endpoints and returns them in order with their actual ports. Clients can connect and send
   * requests, but get no response until `admit`. They are not disconnected meanwhile, because kafkajs can drop records when it
   * retries a send.
   */
  async open(endpoints: readonly Endpoint[]): Promise<readonly Endpoint[]> {
    for (const endpoint of endpoints) {
      const listener = await this.#world.network.listen(
        endpoint.host === '' ? '::' : endpoint.host,
        endpoint.port,
        (socket) => this.#acceptor.accept(endpoint.name, socket),
      )
      this.#listeners.push({ endpoint, listener })
      this.#metrics.gauge(
        'kafka_server_socket_server_metrics_connection_count',
        'Open connections of the listener.',
        () => [...this.#connections].filter(({ listenerName }) => listenerName === endpoint.name).length,
        { listener: endpoint.name },
      )
      if (!this.#isClosed) continue
      // `close` ran before this listener was bound.
      await listener.close()
      throw new Error('The node was stopped while it was binding its listeners')
    }
    this.#scheduleSweep()
    return this.opened
  }

  /** Starts serving requests, beginning with the queued ones. */
  admit(): void {
    this.#endHold()
  }

  /**
   * Holds Produce requests, and the requests queued behind them, until `resumeProduce` or for at most
   * `forMs`.
   */
  pauseProduce(forMs: number): void {
    if (this.#held !== 'none') return
    this.#held = 'produce'
    this.#holdTimer = this.#world.clock.schedule(forMs, () => this.resumeProduce())
  }

  resumeProduce(): void {
    if (this.#held === 'produce') this.#endHold()
  }

  #endHold(): void {
    this.#held = 'none'
    this.#holdTimer?.cancel()
    for (const connection of this.#connections) connection.resumeRequests()
  }

  #isHeld(frame: Buffer): boolean {
    if (this.#pause !== null && frame.length > limits.longRequestElements) return true
    return this.#held === 'all' || (this.#held === 'produce' && this.#dispatcher.isProduce(frame))
  }

  /**
   * Long requests from many connections would otherwise run in one event loop turn, and together outlast a heartbeat.
   * An element takes at least one byte, so a frame's size shows whether it can be long.
   */
  #pauseAfter(connection: ClientConnection): void {
    // The connection goes to the back of the queue.
    if (this.#connections.delete(connection)) this.#connections.add(connection)
    const { clock } = this.#world
    // The pause counts from the end of the turn, when the request has run.
    this.#pause?.cancel()
    this.#pause = clock.schedule(0, () => {
      this.#pause = clock.schedule(limits.longRequestPauseMs, () => {
        this.#pause = null
        for (const waiting of [...this.#connections]) waiting.resumeRequests()
      })
    })
  }

  #dispatch(connection: ClientConnection, exchange: Exchange): void {
    // Only requests of disconnected clients get here before `admit`. Drop them: the broker may never become
    // ready, and they would hold memory until then.
    if (this.#held === 'all') exchange.releaseFrame()
    else this.#dispatcher.dispatch(connection, exchange)
  }

  get opened(): readonly Endpoint[] {
    return this.#listeners.map(({ endpoint, listener }) => ({ ...endpoint, port: listener.port }))
  }

  get connections(): ReadonlySet<ClientConnection> {
    return this.#connections
  }

  /** Like `stopListening`, for one listener. */
  stopListeningOn(name: string): void {
    for (const { endpoint, listener } of this.#listeners) if (endpoint.name === name) void listener.close()
  }

  /** Refuses new connections. The open ones are still served. */
  stopListening(): Promise<unknown> {
    this.#unbound ??= Promise.all(this.#listeners.map(({ listener }) => listener.close()))
    return this.#unbound
  }

  /** Stops accepting connections, gives requests in flight up to `graceMs` to complete, and closes. */
  async close(graceMs: number): Promise<void> {
    this.#isClosed = true
    this.#sweep?.cancel()
    const closing = this.stopListening()
    this.#acceptor.close()
    const isServing = this.#held !== 'all'
    for (const connection of this.#connections) {
      if (isServing && (connection.busy || connection.socket.unsentBytes > 0)) connection.closeWhenDrained()
      else connection.close('broker shutdown')
    }
    this.#world.clock.schedule(graceMs, () => {
      for (const connection of this.#connections) connection.close('broker shutdown')
    })
    await closing
  }

  #startConnection(listenerName: string, socket: Connection, identity: ClientIdentity): ClientConnection {
    const connection = new ClientConnection(this.#nextId++, listenerName, socket, this.#host, identity)
    this.#connections.add(connection)
    return connection
  }

  /**
   * Closes the least recently active client connection for a broker, so that clients cannot block replication
   * (KIP-402).
   */
  #evictForBroker(listenerName: string): boolean {
    if (!this.#connectionLimits.isForBrokers(listenerName)) return false
    let idlest: ClientConnection | null = null
    for (const connection of this.#connections) {
      if (connection.listenerName === listenerName) continue
      if (idlest === null || connection.lastActiveMs < idlest.lastActiveMs) idlest = connection
    }
    idlest?.close('evicted for an inter-broker connection')
    return idlest !== null
  }

  #scheduleSweep(): void {
    this.#sweep = this.#world.clock.schedule(CONNECTION_SWEEP_MS, () => {
      this.#sweepConnections()
      this.#scheduleSweep()
    })
  }

  #sweepConnections(): void {
    const nowMs = this.#world.clock.monotonicMs()
    const idleMsMax = this.#connectionLimits.idleMsMax()
    const isMemoryShort = this.#oversizedBatches.takeShortage() || this.#memory.exhausted
    const stallMsMax = isMemoryShort ? SEND_STALL_MS_EXHAUSTED : SEND_STALL_MS
    for (const connection of this.#connections) {
      if (connection.stalledMs(nowMs) > stallMsMax) connection.close('the client stopped reading responses')
      else if (this.#arrivals.hasWaiting && connection.arrivingMs(nowMs) > ARRIVAL_MS_CONTENDED)
        connection.close('timed out receiving a large request')
      else if (connection.busy && connection.mutedMs === 0) continue
      else if (connection.requestsStarted === 0 && nowMs - connection.lastActiveMs > FIRST_REQUEST_MS)
        connection.close('timed out waiting for the first request')
      else if (idleMsMax >= 0 && nowMs - connection.lastActiveMs > idleMsMax) connection.close('idle')
    }
  }
}
