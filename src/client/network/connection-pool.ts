/** One connection to each address, opened on first use and reopened after it is lost. */
import { reportedElsewhere } from '../../common/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Network } from '../../runtime/network.ts'
import { ClientError } from '../client-error.ts'
import { BrokerConnection, type ConnectionOptions } from './connection.ts'

export class ConnectionPool {
  readonly #world: { readonly network: Network; readonly clock: Clock }
  readonly #options: ConnectionOptions
  readonly #onLost: () => void
  readonly #connections = new Map<string, Promise<BrokerConnection>>()
  /** Each function fails a connection whose socket is not open yet. A dial cannot be cancelled. */
  readonly #dialling = new Set<(error: ClientError) => void>()
  /** Connections whose handshake is in progress. */
  readonly #handshaking = new Set<BrokerConnection>()
  #closed = false

  /** `onLost` is called when a connection fails or cannot be opened. */
  constructor(
    world: { readonly network: Network; readonly clock: Clock },
    options: ConnectionOptions,
    onLost: () => void,
  ) {
    this.#world = world
    this.#options = options
    this.#onLost = onLost
  }

  /** `nodeId` chooses among the nodes behind a shared address. */
  connect(host: string, port: number, nodeId?: number): Promise<BrokerConnection> {
    if (this.#closed) return Promise.reject(new ClientError('CLOSED', 'the client is closed', false))
    const key = `${host}:${port} ${nodeId}`
    const known = this.#connections.get(key)
    if (known !== undefined) return known
    const forget = (): void => {
      // A failed handshake calls this twice, and a new connection may have taken the key in between.
      if (this.#connections.get(key) === opening) this.#connections.delete(key)
      if (!this.#closed) this.#onLost()
    }
    const { promise: opening, resolve, reject } = Promise.withResolvers<BrokerConnection>()
    let handshaking: BrokerConnection | null = null
    const dialled = (connection: BrokerConnection): void => {
      handshaking = connection
      this.#dialling.delete(reject)
      if (this.#closed) connection.close()
      else this.#handshaking.add(connection)
    }
    const { network, clock } = this.#world
    this.#dialling.add(reject)
    BrokerConnection.open(network, clock, host, port, { ...this.#options, nodeId }, forget, dialled)
      .finally(() => {
        this.#dialling.delete(reject)
        if (handshaking !== null) this.#handshaking.delete(handshaking)
      })
      .then(resolve, reject)
    this.#connections.set(key, opening)
    opening.catch(forget)
    return opening
  }

  /** Drops every connection. The next ones resolve their host names again. */
  disconnect(reason: ClientError): void {
    for (const opening of this.#connections.values())
      void reportedElsewhere(opening.then((connection) => connection.destroy(reason)))
    this.#connections.clear()
  }

  /** Pending requests fail with CLOSED. */
  async close(): Promise<void> {
    this.#closed = true
    const connections = [...this.#connections.values()]
    this.#connections.clear()
    for (const fail of this.#dialling) fail(new ClientError('CLOSED', 'the client is closed', false))
    for (const connection of this.#handshaking) connection.close()
    for (const opening of connections) {
      // The request that opened it receives the error.
      const connection = await opening.catch(() => null)
      connection?.close()
    }
  }
}
