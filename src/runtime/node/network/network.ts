/**
 * `Network` on TCP sockets.
 *
 * The kernel reads directly into the receiver's buffers (`onread`), so a batch is not copied between socket
 * and disk. Node.js offers `onread` only for outgoing sockets, so an accepted socket's handle is wrapped in a
 * new one. If that is not possible, 'data' events and one copy are the fallback.
 */
import { type AddressInfo, createServer, Socket, type SocketConstructorOpts } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { FileRegion } from '../../disk.ts'
import type { Connection, HttpHandler, Listener, Network, Receiver } from '../../network.ts'
import { RegionSender } from '../sendfile/region-sender.ts'
import { realTimers } from '../timers/real-timers.ts'
import { listeningInterface } from './listening-interface.ts'

/** Undocumented fields of a socket's native handle, checked before use. */
interface NativeHandle {
  reading: boolean
  readStop?: () => number
}

/** All bytes passed to the handle, and those that the kernel has not accepted yet. */
interface WritingHandle {
  readonly bytesWritten: number
  readonly writeQueueSize: number
}

const LISTEN_BACKLOG = 1_024

class NodeConnection implements Connection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  #socket: Socket
  #receiver: Receiver | null = null
  #error: Error | null = null
  #closed = false
  /** The `sent` callbacks of dropped writes, deferred until after `closed`. */
  #unsent: (() => void)[] = []
  /** Null until the first region. */
  #regions: RegionSender | null = null
  #endsWhenDrained = false

  constructor(socket: Socket) {
    this.#socket = socket
    this.remoteAddress = plainAddress(socket.remoteAddress ?? '')
    this.remotePort = socket.remotePort ?? 0
    this.localAddress = plainAddress(socket.localAddress ?? '')
    this.localPort = socket.localPort ?? 0
    socket.setNoDelay(true)
    socket.setKeepAlive(true, 60_000)
  }

  /** For TLS, which reads and writes on the socket's handle instead of starting this connection. */
  get socket(): Socket {
    return this.#socket
  }

  start(receiver: Receiver): void {
    if (this.#receiver !== null) throw new Error('the connection is already started')
    this.#receiver = receiver
    const accepted = rewrap(this.#socket, receiver)
    if (accepted !== null) this.#socket = accepted
    else this.#socket.on('data', (chunk: Buffer) => copyInto(receiver, chunk))
    const socket = this.#socket
    socket.on('drain', () => {
      if (!this.#regions?.isBusy) receiver.drained()
    })
    socket.on('error', (error) => {
      this.#error = error
    })
    socket.on('end', () => socket.destroy())
    socket.on('close', () => {
      if (this.#closed) return
      this.#closed = true
      receiver.closed(this.#error)
      for (const sent of this.#unsent.splice(0)) sent()
    })
    socket.resume()
  }

  write(buffers: readonly Buffer[], sent?: () => void): void {
    if (this.#regions?.isBusy) {
      this.#regions.write(buffers, sent)
      return
    }
    const socket = this.#socket
    const onWritten = (): void => this.#onWritten(sent)
    if (socket.destroyed || buffers.length === 0) {
      onWritten()
      return
    }
    const last = buffers.length - 1
    if (last > 0) socket.cork()
    for (let index = 0; index < last; index++) socket.write(buffers[index] as Buffer)
    if (sent === undefined) socket.write(buffers[last] as Buffer)
    else socket.write(buffers[last] as Buffer, onWritten)
    if (last > 0) socket.uncork()
  }

  writeWithRegions(parts: readonly (Buffer | FileRegion)[], sent: () => void): void {
    this.#regions ??= new RegionSender(this.#socket, {
      onWritten: (callback) => this.#onWritten(callback),
      onDrained: () => (this.#endsWhenDrained ? this.#socket.end() : this.#receiver?.drained()),
    })
    this.#regions.write(parts, sent)
  }

  /** Node.js also calls back for a dropped write, and does so before it emits 'close'. */
  #onWritten(sent: (() => void) | undefined): void {
    if (sent === undefined) return
    if (this.#socket.destroyed && !this.#closed) this.#unsent.push(sent)
    else sent()
  }

  get unsentBytes(): number {
    return this.#socketQueueBytes + (this.#regions?.queuedBytes ?? 0)
  }

  get #socketQueueBytes(): number {
    const socket = this.#socket
    const { writableLength } = socket
    if (writableLength === 0) return 0
    // `writableLength` counts a write in full until its last byte is accepted, which can take minutes.
    const handle = (socket as unknown as { readonly _handle: unknown })._handle
    if (!isWritingHandle(handle)) return writableLength
    return socket.bytesWritten - handle.bytesWritten + handle.writeQueueSize
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  end(): void {
    if (this.#regions?.isBusy) this.#endsWhenDrained = true
    else this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  abort(): void {
    // A socket cannot be reset after `end`.
    if (this.#socket.writableEnded) this.#socket.destroy()
    else this.#socket.resetAndDestroy()
  }
}

/** Null if the connection is not a real socket, or wraps one. */
export function socketOf(connection: Connection): Socket | null {
  return connection instanceof NodeConnection ? connection.socket : null
}

/** The bytes that the kernel has accepted so far, and whether more are waiting. Null if that is unknown. */
export function kernelProgressOf(
  connection: Connection,
): { readonly acceptedBytes: number; readonly isBlocked: boolean } | null {
  const handle = (socketOf(connection) as { readonly _handle?: unknown } | null)?._handle
  if (!isWritingHandle(handle)) return null
  const { bytesWritten, writeQueueSize } = handle
  return { acceptedBytes: bytesWritten - writeQueueSize, isBlocked: writeQueueSize > 0 }
}

/** Unwraps an IPv4-mapped IPv6 address. */
export function plainAddress(address: string): string {
  return address.startsWith('::ffff:') ? address.slice(7) : address
}

export function copyInto(receiver: Receiver, chunk: Buffer): void {
  let position = 0
  while (position < chunk.length) {
    const copied = chunk.copy(receiver.nextBuffer(), 0, position)
    position += copied
    receiver.received(copied)
  }
}

function isNativeHandle(handle: unknown): handle is NativeHandle {
  return typeof handle === 'object' && handle !== null && 'reading' in handle
}

function isWritingHandle(handle: unknown): handle is WritingHandle {
  return (
    typeof handle === 'object' && handle !== null && 'writeQueueSize' in handle && 'bytesWritten' in handle
  )
}

/**
 * Returns a socket on the same handle that reads into the receiver's buffers, or null if that is unsupported.
 */
function rewrap(socket: Socket, receiver: Receiver): Socket | null {
  const carrier = socket as unknown as { _handle: unknown }
  const handle = carrier._handle
  if (!isNativeHandle(handle)) return null
  carrier._handle = null
  handle.reading = false
  const options = {
    handle,
    onread: {
      buffer: () => receiver.nextBuffer(),
      callback: (bytesRead: number) => {
        receiver.received(bytesRead)
        return true
      },
    },
  }
  const wrapped = new Socket(options as unknown as SocketConstructorOpts)
  wrapped.setNoDelay(true)
  return wrapped
}

function listenError(host: string, port: number, error: NodeJS.ErrnoException): Error {
  const where = `${host}:${port}`
  if (error.code === 'EADDRINUSE') return new Error(`${where} is in use by another program`, { cause: error })
  if (error.code === 'EACCES') return new Error(`no permission to listen on ${where}`, { cause: error })
  return new Error(`cannot listen on ${where}: ${error.message}`, { cause: error })
}

async function listenOn(
  host: string,
  port: number,
  accept: (connection: Connection) => void,
): Promise<Listener> {
  const server = createServer({ pauseOnConnect: true, noDelay: true, allowHalfOpen: false }, (socket) => {
    // `close` follows every error, and reports the end of the connection.
    socket.on('error', () => {})
    // A peer that has already disconnected has no address.
    if (socket.remoteAddress === undefined) socket.destroy()
    else accept(new NodeConnection(socket))
  })
  await new Promise<void>((resolve, reject) => {
    const fail = (error: NodeJS.ErrnoException): void => reject(listenError(host, port, error))
    server.once('error', fail)
    server.listen({ ...listeningInterface(host), port, backlog: LISTEN_BACKLOG }, () => {
      server.off('error', fail)
      // A failed accept affects only that client, who sees it.
      server.on('error', () => {})
      resolve()
    })
  })
  const address = server.address() as AddressInfo
  return {
    host,
    port: address.port,
    async close() {
      // The port is released at once. Do not wait for the open connections to close.
      server.close()
    },
  }
}

/** Node.js would bind only the first address of `localhost`, while a client may pick either. */
async function listen(
  host: string,
  port: number,
  accept: (connection: Connection) => void,
): Promise<Listener> {
  if (host.toLowerCase() !== 'localhost') return listenOn(host, port, accept)
  const ipv4 = await listenOn('127.0.0.1', port, accept)
  // The host may have no IPv6. Clients then fall back to IPv4.
  const ipv6 = await listenOn('::1', ipv4.port, accept).catch(() => null)
  return {
    host,
    port: ipv4.port,
    async close() {
      await Promise.all([ipv4.close(), ipv6?.close()])
    },
  }
}

function connect(host: string, port: number, timeoutMs: number): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const socket = new Socket()
    socket.pause()
    const expire = realTimers().setTimeout(() => {
      socket.destroy(
        Object.assign(new Error(`connecting to ${host}:${port} timed out after ${timeoutMs} ms`), {
          code: 'ETIMEDOUT',
        }),
      )
    }, timeoutMs)
    const fail = (error: Error): void => {
      realTimers().clearTimeout(expire)
      reject(error)
    }
    socket.once('error', fail)
    socket.connect({ host, port }, () => {
      realTimers().clearTimeout(expire)
      socket.off('error', fail)
      // `close` follows every error.
      socket.on('error', () => {})
      resolve(new NodeConnection(socket))
    })
  })
}

/** Loaded on demand, because `node:http` takes longer to load than the broker itself. */
async function serveHttp(host: string, port: number, handle: HttpHandler): Promise<Listener> {
  const http = await import('../http/server.ts')
  return http.serveHttp(host, port, handle)
}

function localAddresses(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .map((address) => address.address)
}

export const nodeNetwork: Network = { listen, connect, serveHttp, localAddresses }
