/**
 * The loopback port on which clients reach one node. It stays the same across restarts.
 *
 * A stopped node must refuse connections, so nothing holds the port in between. The port is chosen below the
 * ephemeral range, where an outgoing connection could take it. If another test has picked the same port,
 * `open` waits for it.
 */
import type { Clock } from '../../runtime/clock.ts'
import type { Connection, Listener, Network } from '../../runtime/network.ts'
import type { Random } from '../../runtime/random.ts'

const HOST = '127.0.0.1'
const PORT_MIN = 12_000
const PORT_MAX = 32_000
const BIND_ATTEMPTS_MAX = 100
/** How long to wait for another test to release the port. */
const REBIND_TIMEOUT_MS = 10_000
const RETRY_MS = 50

export class ClientPort {
  readonly #network: Pick<Network, 'listen'>
  readonly #random: Random
  readonly #clock: Clock
  #port = 0
  #listener: Listener | null = null
  #accept: (connection: Connection) => void = () => {}

  constructor(network: Pick<Network, 'listen'>, random: Random, clock: Clock) {
    this.#network = network
    this.#random = random
    this.#clock = clock
  }

  get host(): string {
    return HOST
  }

  /** 0 until the first `open`. */
  get port(): number {
    return this.#port
  }

  /** Passes connections to `accept` until `close`. Rejects if another process keeps the port. */
  async open(accept: (connection: Connection) => void): Promise<void> {
    this.#accept = accept
    this.#listener = this.#port === 0 ? await this.#bindRandomPort() : await this.#rebind()
    this.#port = this.#listener.port
  }

  async close(): Promise<void> {
    const listener = this.#listener
    this.#listener = null
    this.#accept = (connection) => connection.destroy()
    await listener?.close()
  }

  async #bindRandomPort(): Promise<Listener> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.#listen(PORT_MIN + this.#random.below(PORT_MAX - PORT_MIN))
      } catch (error) {
        if (tries === BIND_ATTEMPTS_MAX) throw error
      }
    }
  }

  async #rebind(): Promise<Listener> {
    const untilMs = this.#clock.monotonicMs() + REBIND_TIMEOUT_MS
    for (;;) {
      try {
        return await this.#listen(this.#port)
      } catch (error) {
        if (this.#clock.monotonicMs() >= untilMs) throw error
        await new Promise<void>((resolve) => this.#clock.schedule(RETRY_MS, resolve))
      }
    }
  }

  #listen(port: number): Promise<Listener> {
    return this.#network.listen(HOST, port, (connection) => this.#accept(connection))
  }
}
