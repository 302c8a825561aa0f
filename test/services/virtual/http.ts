/** Runs Node's own HTTP client and server over the simulator's connections, so that streams and disconnects behave as in production. */
import { Agent } from 'node:http'
import { Duplex } from 'node:stream'
import type { Connection, Network } from '../../../src/runtime/network.ts'
import { createHttpClient } from '../../../src/runtime/node/http/client.ts'
import { openExchange } from '../../../src/runtime/node/http/exchange.ts'

const CONNECT_TIMEOUT_MS = 127_000
const readBuffer = Buffer.alloc(64 * 1024)

class VirtualSocket extends Duplex {
  connecting = true
  #connection: Connection | null = null
  #onDrained = null

  attach(connection: Connection) {
    if (this.destroyed) return connection.destroy()
    this.#connection = connection
    this.connecting = false
    this.remoteAddress = connection.remoteAddress
    connection.start({
      nextBuffer: () => readBuffer,
      received: (size) => this.push(Buffer.from(readBuffer.subarray(0, size))) || connection.pause(),
      drained: () => this.#release(),
      closed: (error) => {
        if (error) return void this.destroy(error)
        this.push(null)
        this.#release()
      },
    })
    this.emit('connect')
  }

  #release() {
    const done = this.#onDrained
    this.#onDrained = null
    done?.()
  }

  _read() {
    this.#connection?.resume()
  }

  _write(chunk, encoding, done) {
    if (this.connecting) return void this.once('connect', () => this._write(chunk, encoding, done))
    this.#connection.write([chunk])
    if (this.#connection.unsentBytes > 0) this.#onDrained = done
    else done()
  }

  _final(done) {
    this.#connection?.end()
    done()
  }

  _destroy(error, done) {
    this.#connection?.destroy()
    done(error)
  }

  setTimeout() {
    return this
  }

  setNoDelay() {
    return this
  }
}

/** Also serves as `createConnection` of `http2.connect`. */
export function connectSocket(network: Network, host: string, port: number) {
  const socket = new VirtualSocket({ allowHalfOpen: false })
  network.connect(host, port, CONNECT_TIMEOUT_MS).then(
    (connection) => socket.attach(connection),
    (error) => socket.destroy(error),
  )
  return socket
}

export function virtualHttpClient(network: Network, clock) {
  const agent = new Agent()
  agent.createConnection = ({ host, port }) => connectSocket(network, host, Number(port))
  return createHttpClient(clock, (request) => openExchange(request, agent))
}

/** `onConnection` of a `node:http` server, or of fastify's. Resolves to the port, and a function that waits for the connections to end. */
export async function serveVirtually(network: Network, server, port: number) {
  const sockets = new Set<VirtualSocket>()
  const listener = await network.listen('', port, (connection) => {
    const socket = new VirtualSocket()
    sockets.add(socket.once('close', () => sockets.delete(socket)))
    server.emit('connection', socket)
    socket.attach(connection)
  })
  // The server tracks idle connections only after this event.
  server.emit('listening')

  const close = async () => {
    await listener.close()
    server.close()
    await Promise.all([...sockets].map((socket) => new Promise((resolve) => socket.once('close', resolve))))
  }
  return { port: listener.port, close }
}
