/** Runs TLS on a `Connection`: on its native handle if it is a real socket, and through a stream otherwise. */
import { Duplex } from 'node:stream'
import type { Connection } from '../../network.ts'
import type { Tls } from '../../tls.ts'
import { socketOf } from '../network/network.ts'
import { realNextTick } from '../timers/real-timers.ts'
import { acceptHandshake, connectHandshake } from './handshake.ts'
import { TlsConnection } from './tls-connection.ts'

/** Timeout of the handshake in memory that tests a new certificate. */
const TLS_VERIFY_MS = 10_000

/** A stream has consumed a read before the next one starts, so all streams share this buffer. */
const readBuffer = Buffer.allocUnsafeSlow(64 * 1024)

function streamOf(connection: Connection): Duplex {
  const socket = socketOf(connection)
  if (socket !== null) return socket

  const stream = new Duplex({
    read: () => connection.resume(),
    write: (chunk: Buffer, _encoding, done) => connection.write([chunk], () => done()),
    final(done) {
      connection.end()
      done()
    },
    destroy(error, done) {
      connection.destroy()
      done(error)
    },
  })

  let isClosed = false
  connection.start({
    nextBuffer: () => readBuffer,
    received(bytesRead) {
      if (!stream.push(Buffer.from(readBuffer.subarray(0, bytesRead)))) connection.pause()
    },
    drained() {},
    closed(error) {
      isClosed = true
      if (error !== null || stream.readableLength === 0) stream.destroy(error ?? undefined)
      else stream.push(null)
    },
  })
  stream.on('end', () => isClosed && stream.destroy())
  // The TLS socket reports the same error.
  return stream.on('error', () => {})
}

function streamPair(): [Duplex, Duplex] {
  const endOf = (other: () => Duplex): Duplex =>
    new Duplex({
      read() {},
      write(chunk: Buffer, _encoding, done) {
        const copy = Buffer.from(chunk)
        realNextTick(() => other().push(copy))
        done()
      },
    })
  const pair: [Duplex, Duplex] = [endOf(() => pair[1]), endOf(() => pair[0])]
  return pair
}

export const opensslTls: Tls = {
  async connect(socket, host, options, timeoutMs) {
    try {
      return new TlsConnection(await connectHandshake(streamOf(socket), host, options, timeoutMs), socket)
    } catch (error) {
      socket.destroy()
      throw error
    }
  },

  async accept(socket, options, timeoutMs) {
    try {
      const { secure, certificate } = await acceptHandshake(streamOf(socket), options, timeoutMs)
      return { connection: new TlsConnection(secure, socket), certificate }
    } catch (error) {
      socket.destroy()
      throw error
    }
  },

  async verify(server, client) {
    const [serverEnd, clientEnd] = streamPair()
    try {
      await Promise.all([
        acceptHandshake(serverEnd, server, TLS_VERIFY_MS),
        connectHandshake(clientEnd, 'localhost', { ...client, verifyHostName: false }, TLS_VERIFY_MS),
      ])
    } finally {
      serverEnd.destroy()
      clientEnd.destroy()
    }
  },
}
