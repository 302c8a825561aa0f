/**
 * The quorum port with TLS. It runs the handshake and checks the peer's identity before gRPC sees a connection,
 * because gRPC can neither refuse a trusted certificate nor serve TLS and plaintext on one port.
 */

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { messageOf } from '../../../common/errors.ts'
import { limits } from '../../limits.ts'
import type { PeerServer, PeerTls } from '../../peers.ts'
import { listeningInterface } from '../network/listening-interface.ts'
import { plainAddress } from '../network/network.ts'
import { acceptHandshake } from '../tls/handshake.ts'

/** The first byte of a TLS connection. HTTP/2 in plaintext starts with "PRI". */
const HANDSHAKE_RECORD = 0x16

/** Resolves with null if the peer closes first, as a probe of the port does. */
function firstByte(socket: Socket): Promise<number | null> {
  return new Promise((resolve) => {
    socket.once('close', () => resolve(null))
    socket.once('readable', () => {
      const bytes: Buffer | null = socket.read()
      if (bytes !== null) socket.unshift(bytes)
      resolve(bytes?.[0] ?? null)
    })
  })
}

/** Returns the socket for gRPC, or null if the peer is refused. */
async function authenticate(socket: Socket, tls: PeerTls): Promise<Socket | null> {
  const address = plainAddress(socket.remoteAddress ?? '')
  const first = await firstByte(socket)
  if (first === null) return null
  if (first !== HANDSHAKE_RECORD) {
    if (tls.acceptsPlaintext) return socket
    tls.onHandshakeFailed(address, 'the client does not use TLS')
    return null
  }
  try {
    const { secure, certificate } = await acceptHandshake(socket, tls.server, limits.peerHelloMs, 'h2')
    if (certificate === null || !tls.admits(certificate, address)) return null
    // HTTP/2 waits for this flag, which only `tls.Server` would clear.
    return Object.assign(secure, { secureConnecting: false })
  } catch (error) {
    tls.onHandshakeFailed(address, messageOf(error))
    return null
  }
}

/** Like gRPC, binds every address of a host name, and fails only if none can be bound. */
export async function listenWithTls(
  host: string,
  port: number,
  tls: PeerTls,
  serve: (socket: Socket) => void,
): Promise<PeerServer> {
  const sockets = new Set<Socket>()
  const unauthenticated = new Set<Socket>()
  const accept = async (socket: Socket): Promise<void> => {
    socket.on('error', () => {}).on('close', () => sockets.delete(socket))
    sockets.add(socket)
    unauthenticated.add(socket)
    // The oldest gives way, so that idle connections cannot lock the nodes out.
    const [oldest] = unauthenticated
    if (oldest !== undefined && unauthenticated.size > limits.peerUnauthenticatedMax) {
      unauthenticated.delete(oldest)
      oldest.destroy()
    }
    const timer = setTimeout(() => socket.destroy(), limits.peerHelloMs)
    const admitted = await authenticate(socket, tls)
    clearTimeout(timer)
    unauthenticated.delete(socket)
    if (admitted === null || socket.destroyed) socket.destroy()
    else serve(admitted)
  }

  const addresses = host === '' ? [{ address: '' }] : await lookup(host, { all: true })
  const servers: Server[] = []
  let boundPort = port
  let failure: unknown
  for (const { address } of addresses) {
    const server = createServer({ noDelay: true }, (socket) => void accept(socket))
    try {
      await once(server.listen({ ...listeningInterface(address), port: boundPort }), 'listening')
      servers.push(server.on('error', () => {}))
      boundPort = (server.address() as AddressInfo).port
    } catch (error) {
      failure = error
    }
  }

  if (servers.length === 0) throw failure
  return {
    port: boundPort,
    async close() {
      for (const server of servers) server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
