/**
 * The network of one incarnation of an embedded node: real loopback sockets for clients, and virtual links to
 * other nodes.
 *
 * A test can cut or delay the links, while clients reach every running node. When the incarnation ends, its
 * sockets close without notifying the dead broker.
 */
import type { Connection, Listener, Network, Receiver } from '../../runtime/network.ts'
import type { HostIncarnation, VirtualNetwork } from '../../simulation/virtual-network.ts'
import type { ClientPort } from './client-port.ts'

/** A client connection that ends with the incarnation that accepted it. */
class ClientSocket implements Connection {
  readonly #socket: Connection
  readonly #onGone: (socket: ClientSocket) => void
  #isDead = false
  #isStarted = false
  #isPaused = false
  #isHeld = false

  constructor(socket: Connection, onGone: (socket: ClientSocket) => void) {
    this.#socket = socket
    this.#onGone = onGone
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress
  }
  get remotePort(): number {
    return this.#socket.remotePort
  }
  get localAddress(): string {
    return this.#socket.localAddress
  }
  get localPort(): number {
    return this.#socket.localPort
  }
  get unsentBytes(): number {
    return this.#socket.unsentBytes
  }

  start(receiver: Receiver): void {
    this.#isStarted = true
    this.#socket.start({
      nextBuffer: () => receiver.nextBuffer(),
      received: (bytesRead) => {
        if (!this.#isDead) receiver.received(bytesRead)
      },
      drained: () => {
        if (!this.#isDead) receiver.drained()
      },
      closed: (error) => {
        this.#onGone(this)
        if (!this.#isDead) receiver.closed(error)
      },
    })
  }

  write(buffers: readonly Buffer[], sent?: () => void): void {
    this.#socket.write(buffers, sent)
  }
  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }
  resume(): void {
    this.#isPaused = false
    if (!this.#isHeld) this.#socket.resume()
  }
  end(): void {
    this.#socket.end()
  }
  destroy(): void {
    this.#socket.destroy()
    this.#onGone(this)
  }
  abort(): void {
    this.#socket.abort()
    this.#onGone(this)
  }

  /** Stops reading until `release`. */
  hold(): void {
    this.#isHeld = true
    if (this.#isStarted) this.#socket.pause()
  }

  release(): void {
    this.#isHeld = false
    if (this.#isStarted && !this.#isPaused) this.#socket.resume()
  }

  /** Closes without calling the receiver. */
  die(): void {
    this.#isDead = true
    this.#socket.destroy()
  }
}

export class NodeNetwork implements Network {
  readonly #incarnation: HostIncarnation
  readonly #virtual: Network
  readonly #clientPort: ClientPort
  readonly #real: Network
  readonly #hostAt: (port: number) => string | undefined
  readonly #sockets = new Set<ClientSocket>()
  readonly #httpListeners = new Set<Listener>()
  /** Connections accepted during a `hold`. Null outside one. */
  #waiting: (() => void)[] | null = null

  /** `hostAt` maps a loopback port to its node's virtual host. */
  constructor(
    incarnation: HostIncarnation,
    virtual: VirtualNetwork,
    clientPort: ClientPort,
    real: Network,
    hostAt: (port: number) => string | undefined,
  ) {
    this.#incarnation = incarnation
    this.#virtual = virtual.of(incarnation)
    this.#clientPort = clientPort
    this.#real = real
    this.#hostAt = hostAt
  }

  async listen(_host: string, _port: number, accept: (connection: Connection) => void): Promise<Listener> {
    await this.#clientPort.open((socket) => {
      const client = new ClientSocket(socket, (gone) => this.#sockets.delete(gone))
      this.#sockets.add(client)
      if (this.#waiting === null) accept(client)
      else this.#waiting.push(() => accept(client))
    })
    const { host, port } = this.#clientPort
    const fromNodes = await this.#virtual.listen(this.#incarnation.host, port, accept)
    return {
      host,
      port,
      close: async () => {
        await fromNodes.close()
        await this.#clientPort.close()
      },
    }
  }

  connect(host: string, port: number, timeoutMs: number): Promise<Connection> {
    return this.#virtual.connect(this.#hostAt(port) ?? host, port, timeoutMs)
  }

  async serveHttp(...page: Parameters<Network['serveHttp']>): Promise<Listener> {
    const listener = await this.#real.serveHttp(...page)
    this.#httpListeners.add(listener)
    return listener
  }

  localAddresses(): string[] {
    return [this.#clientPort.host]
  }

  /** Stops reading from clients until `release`. */
  hold(): void {
    this.#waiting ??= []
    for (const socket of this.#sockets) socket.hold()
  }

  release(): void {
    const waiting = this.#waiting ?? []
    this.#waiting = null
    for (const socket of this.#sockets) socket.release()
    for (const accept of waiting) accept()
  }

  /** Closes all sockets and listeners. */
  async die(): Promise<void> {
    for (const socket of this.#sockets) socket.die()
    this.#sockets.clear()
    this.#waiting = null
    await Promise.all([this.#clientPort.close(), ...[...this.#httpListeners].map((page) => page.close())])
  }
}
