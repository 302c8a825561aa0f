/**
 * Chooses the broker for the requests that any broker can serve, among the bootstrap addresses and the brokers of the metadata.
 *
 * The bootstrap addresses always stay candidates, so the client finds a cluster whose brokers have all moved (KIP-899).
 */
import { formatAddress } from '../../common/address.ts'
import { ClientError, isLoginRefused } from '../client-error.ts'
import type { Address } from './address.ts'
import { Bootstrap } from './bootstrap.ts'
import type { BrokerConnection, ConnectionOptions } from './connection.ts'
import type { ConnectionPool } from './connection-pool.ts'
import { findTunnel, type Tunnel, type TunnelWorld } from './tunnel.ts'

interface ChoiceOptions {
  readonly bootstrap: Bootstrap
  readonly pool: ConnectionPool
  /** All pools share this object, so they all use a tunnel's client id. */
  readonly connectionOptions: ConnectionOptions & { clientId: string }
  readonly knownBrokers: () => Iterable<Address>
  readonly onTunnel: ((tunnel: Tunnel) => void) | undefined
}

/**
 * How long to wait for a handshake before also trying the next broker. A frozen broker accepts connections
 * but never responds.
 */
const HANDSHAKE_WAIT_MS = 1_000

export class BrokerChoice {
  readonly #world: TunnelWorld
  readonly #pool: ConnectionPool
  readonly #options: ChoiceOptions['connectionOptions']
  readonly #knownBrokers: ChoiceOptions['knownBrokers']
  readonly #onTunnel: ChoiceOptions['onTunnel']
  #bootstrap: Bootstrap
  #tunnelCheck: Promise<void> | null = null
  #rotation = 0
  #hasConnected = false
  #isShared = false

  constructor(world: TunnelWorld, options: ChoiceOptions) {
    this.#world = world
    this.#bootstrap = options.bootstrap
    this.#pool = options.pool
    this.#options = options.connectionOptions
    this.#knownBrokers = options.knownBrokers
    this.#onTunnel = options.onTunnel
  }

  get bootstrap(): Bootstrap {
    return this.#bootstrap
  }

  get hasConnected(): boolean {
    return this.#hasConnected
  }

  /** A shared address has responded. All metadata begins on such a connection, so this is known before any node is. */
  get isShared(): boolean {
    return this.#isShared
  }

  /** Selects the first candidate. It only rises. */
  get rotation(): number {
    return this.#rotation
  }

  /** The number of rotations that covers every known broker. */
  get rotationsMax(): number {
    return this.#candidates.length
  }

  rotate(): void {
    this.#rotation++
  }

  connect(): Promise<BrokerConnection> {
    return this.#onTunnel === undefined ? this.#anyConnection() : this.#connectAfterTunnelCheck()
  }

  get #candidates(): Address[] {
    return [...this.#bootstrap.addresses, ...this.#knownBrokers()]
  }

  /** The check precedes all metadata, so no request can reach another cluster at an advertised address. */
  async #connectAfterTunnelCheck(): Promise<BrokerConnection> {
    const connection = await this.#anyConnection()
    this.#tunnelCheck ??= this.#maybeUseTunnel(connection)
    await this.#tunnelCheck
    return connection.isOpen ? connection : this.#anyConnection()
  }

  async #maybeUseTunnel(connection: BrokerConnection): Promise<void> {
    const tunnel = await findTunnel(this.#world, this.#options, connection)
    if (tunnel === null) return
    this.#options.clientId = tunnel.clientId
    this.#bootstrap = new Bootstrap([formatAddress(tunnel.address)], undefined)
    connection.close()
    this.#onTunnel?.(tunnel)
  }

  /**
   * Tries the brokers in turn and returns the first to complete its handshake. A slow attempt continues while
   * the next one starts.
   */
  async #anyConnection(): Promise<BrokerConnection> {
    if (this.#bootstrap.isStale) await this.#discover()
    const all = this.#candidates
    const rotation = this.#rotation
    const first = rotation % all.length
    const candidates = [...all.slice(first), ...all.slice(0, first)]
    const dialled: Promise<BrokerConnection>[] = []
    let failure: unknown = new ClientError('CONNECTION_FAILED', 'no broker to connect to', false)
    let hasFinalFailure = false
    for (const [index, { host, port }] of candidates.entries()) {
      const newest = this.#pool.connect(host, port)
      dialled.push(newest)
      const failed = newest.catch((error: unknown) => {
        // A broker that is down must not hide a misconfiguration, which would then be retried.
        if (!hasFinalFailure) failure = error
        hasFinalFailure ||= error instanceof ClientError && !error.retriable
        return null
      })
      // The handler above has recorded each failure.
      const connected = await this.#raceWithTimeout([failed, Promise.any(dialled).catch(() => null)])
      this.#hasConnected ||= connected !== null
      this.#isShared ||= connected?.isShared === true
      if (connected !== null) return connected
      if (isLoginRefused(failure)) throw failure
      this.#rotation = Math.max(this.#rotation, rotation + index + 1)
    }
    const late = await Promise.any(dialled).catch(() => {
      this.#bootstrap.invalidate()
      throw failure
    })
    this.#isShared ||= late.isShared
    return late
  }

  async #discover(): Promise<void> {
    try {
      await this.#bootstrap.discover(this.#world.clock, this.#options.requestTimeoutMs)
    } catch (error) {
      // The known brokers may be back, although the discovery service is not.
      if (this.#bootstrap.addresses.length === 0) throw error
    }
  }

  /** Returns the first result, or null after `HANDSHAKE_WAIT_MS`. */
  async #raceWithTimeout<T>(results: readonly Promise<T | null>[]): Promise<T | null> {
    const { promise: late, resolve } = Promise.withResolvers<null>()
    const timer = this.#world.clock.schedule(HANDSHAKE_WAIT_MS, () => resolve(null))
    try {
      return await Promise.race([...results, late])
    } finally {
      timer.cancel()
    }
  }
}
