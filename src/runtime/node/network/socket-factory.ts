/** `Network` on sockets that the application opens, for example through a proxy. They may be any duplex streams. */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Connection, Network, Receiver } from '../../network.ts'
import { realTimers } from '../timers/real-timers.ts'
import { copyInto, nodeNetwork } from './network.ts'

/** Returns the socket at once, and calls `onConnect` when it is ready for Kafka's protocol. */
export type SocketFactory = (target: {
  readonly host: string
  readonly port: number
  readonly onConnect: () => void
}) => Duplex

type AnySocket = Duplex & Partial<Omit<Socket, keyof Duplex>>

class StreamConnection implements Connection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly #socket: AnySocket
  readonly #closed: Promise<Error | null>

  constructor(socket: AnySocket, closed: Promise<Error | null>) {
    this.#socket = socket
    this.#closed = closed
    this.remoteAddress = socket.remoteAddress ?? ''
    this.remotePort = socket.remotePort ?? 0
    this.localAddress = socket.localAddress ?? ''
    this.localPort = socket.localPort ?? 0
    socket.setNoDelay?.(true)
  }

  start(receiver: Receiver): void {
    this.#socket.on('data', (chunk: Buffer) => copyInto(receiver, chunk))
    this.#socket.on('drain', () => receiver.drained())
    void this.#closed.then((error) => receiver.closed(error))
  }

  write(buffers: readonly Buffer[], sent?: () => void): void {
    this.#socket.write(Buffer.concat(buffers), (error) => {
      if (error || this.#socket.destroyed) void this.#closed.then(sent)
      else sent?.()
    })
  }

  get unsentBytes(): number {
    return this.#socket.writableLength
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  abort(): void {
    try {
      if (!this.#socket.writableEnded) this.#socket.resetAndDestroy?.()
    } catch {
      // Only a plain TCP socket can be reset.
    }
    this.destroy()
  }
}

function systemError(code: string, message: string): Error {
  return Object.assign(new Error(message), { code })
}

async function connect(
  factory: SocketFactory,
  host: string,
  port: number,
  timeoutMs: number,
): Promise<Connection> {
  const connected = Promise.withResolvers<void>()
  const socket = factory({ host, port, onConnect: () => connected.resolve() })
  const expire = (): void => void socket.destroy(systemError('ETIMEDOUT', `${host}:${port} timed out`))
  const closed = new Promise<Error | null>((resolve) => {
    const close = (error: Error | null): void => {
      socket.destroy()
      resolve(error)
      connected.reject(error ?? systemError('ECONNRESET', `${host}:${port} closed the connection`))
    }
    socket.on('error', close)
    socket.on('end', () => close(null))
    socket.on('close', () => close(null))
    socket.on('timeout', expire)
  })

  const timer = realTimers().setTimeout(expire, timeoutMs)
  await connected.promise.finally(() => realTimers().clearTimeout(timer))
  return new StreamConnection(socket, closed)
}

export function createFactoryNetwork(factory: SocketFactory): Network {
  return { ...nodeNetwork, connect: (host, port, timeoutMs) => connect(factory, host, port, timeoutMs) }
}
