import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect as connectTls } from 'node:tls'
import { afterEach, describe, expect, it, vi } from 'vitest'
import type { Connection } from '../../../src/runtime/network.ts'
import { nodeNetwork } from '../../../src/runtime/node/network/network.ts'
import { nodeTls } from '../../../src/runtime/node/tls/tls.ts'
import type { TlsClientOptions, TlsServerOptions } from '../../../src/runtime/tls.ts'
import {
  type CertificateOptions,
  createAuthority,
  issueCertificate,
} from '../../../src/security/tls/certificates.ts'
import { distinguishedName } from '../../../src/security/tls/distinguished-name.ts'

const HOST = '127.0.0.1'
const MiB = 2 ** 20
const nowMs = Date.now()
const authority = createAuthority({ name: 'authority', nowMs })
const stranger = createAuthority({ name: 'stranger', nowMs })
const EXPIRED = { nowMs: nowMs - 2 * 86_400_000, validDays: 1 }

function identity(options: Partial<CertificateOptions> = {}, issuer = authority) {
  const { certificate, key } = issueCertificate(issuer, {
    name: 'node',
    nowMs,
    hosts: [HOST, '::1'],
    ...options,
  })
  return { cert: certificate, key }
}

const ca = authority.certificate
const SERVER: TlsServerOptions = { ...identity(), ca, clientAuth: 'none' }
const cleanups: (() => unknown)[] = []
afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())))

async function listen() {
  const { promise: accepted, resolve } = Promise.withResolvers<Connection>()
  const listener = await nodeNetwork.listen(HOST, 0, (socket) => {
    cleanups.push(() => socket.destroy())
    resolve(socket)
  })
  cleanups.push(() => listener.close())
  return { port: listener.port, accepted }
}

async function socketPair(): Promise<[Connection, Connection]> {
  const { port, accepted } = await listen()
  const client = await nodeNetwork.connect(HOST, port, 5_000)
  cleanups.push(() => client.destroy())
  return [client, await accepted]
}

/** Hides the native socket, as `sluice/testing` does. */
function wrapped(socket: Connection): Connection {
  return new Proxy({} as Connection, {
    get(_target, name: keyof Connection) {
      const value = socket[name]
      return typeof value === 'function' ? value.bind(socket) : value
    },
  })
}

function reading(connection: Connection, onRead = (): void => {}) {
  const buffer = Buffer.alloc(10_000)
  const seen = { chunks: [] as Buffer[], bytes: 0, drains: 0, closes: [] as (Error | null)[] }
  connection.start({
    nextBuffer: () => buffer,
    received(bytesRead) {
      seen.chunks.push(Buffer.from(buffer.subarray(0, bytesRead)))
      seen.bytes += bytesRead
      onRead()
    },
    drained: () => seen.drains++,
    closed: (error) => seen.closes.push(error),
  })
  return seen
}

const eventually = (check: () => void) => vi.waitFor(check, { timeout: 20_000, interval: 5 })

describe.each([
  ['a real socket', (socket: Connection) => socket],
  ['any other connection', wrapped],
])('TLS on %s', (_kind, wrap) => {
  async function pair(): Promise<[Connection, Connection]> {
    const [client, server] = await socketPair()
    return await Promise.all([
      nodeTls.connect(wrap(client), HOST, { ca }, 5_000),
      nodeTls.accept(wrap(server), SERVER, 5_000).then(({ connection }) => connection),
    ])
  }

  it('delivers what was sent before the start and before the close, and nothing while paused', async () => {
    const [client, server] = await pair()
    const buffers = [randomBytes(4), Buffer.alloc(0), randomBytes(MiB + 1), randomBytes(70_000)]
    const sent = vi.fn()
    const atClient = reading(client)
    client.write(buffers.slice(0, 3), sent)
    client.write(buffers.slice(3), sent)
    client.end()
    await new Promise((resolve) => setTimeout(resolve, 20))
    let isPaused = false
    let readsWhilePaused = 0
    const atServer = reading(server, () => {
      if (isPaused) readsWhilePaused++
      isPaused = true
      server.pause()
      setImmediate(() => {
        isPaused = false
        server.resume()
      })
    })
    await eventually(() => expect([atServer.closes, atClient.closes]).toEqual([[null], [null]]))
    expect(Buffer.concat(atServer.chunks).equals(Buffer.concat(buffers))).toBe(true)
    expect([readsWhilePaused, sent.mock.calls.length]).toEqual([0, 2])
  })

  it('counts the bytes that a paused peer has not taken, and reports when they are drained', async () => {
    const [client, server] = await pair()
    const [atClient, atServer] = [reading(client), reading(server)]
    client.pause()
    server.write([Buffer.alloc(24 * MiB)])
    await eventually(() => expect(server.unsentBytes).toBeLessThan(24 * MiB))
    expect([server.unsentBytes > 0, atServer.drains]).toEqual([true, 0])
    client.resume()
    await eventually(() =>
      expect([atClient.bytes, server.unsentBytes, atServer.drains]).toEqual([24 * MiB, 0, 1]),
    )
  })

  it.each(['destroy', 'abort'] as const)('releases unsent buffers after the close on %s', async (close) => {
    const [client, server] = await pair()
    const [atClient, atServer] = [reading(client), reading(server)]
    const closesAtRelease: number[] = []
    server.write([Buffer.alloc(24 * MiB)], () => closesAtRelease.push(atServer.closes.length))
    server[close]()
    await eventually(() => expect([closesAtRelease, atClient.closes.length]).toEqual([[1], 1]))
  })

  it('reports a close that happened before the start', async () => {
    const [client, server] = await pair()
    client.destroy()
    await new Promise((resolve) => setTimeout(resolve, 20))
    const atServer = reading(server)
    await eventually(() => expect(atServer.closes).toHaveLength(1))
  })

  it('ends a handshake that times out or whose socket is destroyed', async () => {
    const [, silent] = await socketPair()
    await expect(nodeTls.accept(wrap(silent), SERVER, 20)).rejects.toThrow('timed out after 20 ms')
    const [, doomed] = await socketPair()
    setTimeout(() => doomed.destroy(), 20)
    await expect(nodeTls.accept(wrap(doomed), SERVER, 60_000)).rejects.toThrow('closed the connection')
  })
})

describe('a handshake', () => {
  async function handshake(server: Partial<TlsServerOptions>, client: TlsClientOptions) {
    const [clientSocket, serverSocket] = await socketPair()
    const connected = nodeTls.connect(clientSocket, HOST, { ca, ...client }, 5_000)
    const accepted = nodeTls.accept(serverSocket, { ...SERVER, ...server }, 5_000)
    await Promise.allSettled([connected, accepted])
    return { connected, accepted }
  }

  it.each<[string, Partial<TlsServerOptions>]>([
    ["the server's certificate has expired", identity(EXPIRED)],
    ["the server's certificate is for another host", identity({ hosts: ['other.test'] })],
    ["the server's certificate is not trusted", identity({}, stranger)],
  ])('fails for the client if %s', async (reason, server) => {
    await expect((await handshake(server, {})).connected).rejects.toThrow(reason)
  })

  it('accepts another host only without host name verification', async () => {
    const { connected } = await handshake(identity({ hosts: ['other.test'] }), { verifyHostName: false })
    expect((await connected).remoteAddress).toBe(HOST)
  })

  it.each<[string, TlsServerOptions['clientAuth'], TlsClientOptions]>([
    ['the client presented no certificate', 'required', {}],
    ["the client's certificate has expired", 'required', identity(EXPIRED)],
    ["the client's certificate is not trusted", 'required', identity({}, stranger)],
    ["the client's certificate is not trusted", 'requested', identity({}, stranger)],
  ])('fails for the server if %s and one is %s', async (reason, clientAuth, client) => {
    await expect((await handshake({ clientAuth }, client)).accepted).rejects.toThrow(reason)
  })

  it("returns the client's certificate only if it asked for one", async () => {
    const alice = identity({ name: 'alice', hosts: [] })
    const nameWith = async (clientAuth: TlsServerOptions['clientAuth'], client: TlsClientOptions) => {
      const { certificate } = await (await handshake({ clientAuth }, client)).accepted
      return certificate && distinguishedName(certificate)
    }
    expect(await nameWith('required', alice)).toBe('CN=alice')
    expect(await nameWith('requested', alice)).toBe('CN=alice')
    expect(await nameWith('requested', {})).toBeNull()
    expect(await nameWith('none', alice)).toBeNull()
  })

  it('names a client that does not use TLS', async () => {
    const [client, server] = await socketPair()
    client.write([Buffer.from('0000000a00120000000000010000', 'hex')])
    await expect(nodeTls.accept(server, SERVER, 5_000)).rejects.toThrow('the client does not use TLS')
  })

  it('needs a common version and suite', async () => {
    const ciphers = 'TLS_AES_128_GCM_SHA256'
    await nodeTls.verify({ ...SERVER, ciphers }, { ca })
    await expect(
      nodeTls.verify({ ...SERVER, minVersion: 'TLSv1.3' }, { ca, maxVersion: 'TLSv1.2' }),
    ).rejects.toThrow(/protocol/)
    await expect(
      nodeTls.verify({ ...SERVER, ciphers }, { ca, ciphers: 'TLS_AES_256_GCM_SHA384' }),
    ).rejects.toThrow(/cipher|handshake failure/)
  })

  it('is never repeated', async () => {
    const { port, accepted } = await listen()
    const client = connectTls({ host: HOST, port, ca, maxVersion: 'TLSv1.2' })
    cleanups.push(() => client.destroy())
    const secured = once(client, 'secureConnect')
    reading((await nodeTls.accept(await accepted, SERVER, 5_000)).connection)
    await secured
    client.renegotiate({}, () => {})
    expect(String(await once(client, 'error'))).toContain('no renegotiation')
  })
})
