import { type ListenOptions, Server } from 'node:net'
import { afterEach, expect, it, vi } from 'vitest'
import type { Connection } from '../../../src/runtime/network.ts'
import { nodeNetwork } from '../../../src/runtime/node/network/network.ts'

afterEach(() => vi.restoreAllMocks())

/** Simulates a kernel booted with `ipv6.disable=1`. */
function withoutIpv6(): void {
  const listen = Server.prototype.listen
  vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server, ...given: unknown[]) {
    const [options] = given as [ListenOptions]
    if (!options.host?.includes(':')) return Reflect.apply(listen, this, given)
    const error = new Error('listen EAFNOSUPPORT: address family not supported :::0')
    setImmediate(() => this.emit('error', Object.assign(error, { code: 'EAFNOSUPPORT' })))
    return this
  })
}

it('listens on each loopback address that the host has for localhost', async () => {
  const listener = await nodeNetwork.listen('localhost', 0, (connection) => connection.destroy())
  const loopbacks = nodeNetwork.localAddresses().filter((address) => ['127.0.0.1', '::1'].includes(address))
  const connectAll = () =>
    Promise.allSettled(
      loopbacks.map(async (host) => (await nodeNetwork.connect(host, listener.port, 5_000)).destroy()),
    )
  expect((await connectAll()).map(({ status }) => status)).toEqual(loopbacks.map(() => 'fulfilled'))
  await listener.close()
  expect((await connectAll()).map(({ status }) => status)).toEqual(loopbacks.map(() => 'rejected'))
})

it('listens on localhost without IPv6', async () => {
  withoutIpv6()
  const listener = await nodeNetwork.listen('localhost', 0, (connection) => connection.destroy())
  const connection = await nodeNetwork.connect('127.0.0.1', listener.port, 5_000)
  expect(connection.remotePort).toBe(listener.port)
  connection.destroy()
  await listener.close()
})

it('listens on all interfaces without IPv6', async () => {
  withoutIpv6()
  const clients = await nodeNetwork.listen('::', 0, (connection) => connection.destroy())
  const page = await nodeNetwork.serveHttp('', 0, () => ({
    status: 200,
    contentType: 'text/plain',
    body: 'ok',
  }))
  expect(clients.port).toBeGreaterThan(0)
  expect(await (await fetch(`http://127.0.0.1:${page.port}/`)).text()).toBe('ok')
  await Promise.all([clients.close(), page.close()])
})

it('calls `sent` for a dropped write only after `closed`', async () => {
  const server = await nodeNetwork.listen('127.0.0.1', 0, (connection) => {
    // The peer reads nothing, and disconnects once the kernel buffers are full.
    setImmediate(() => connection.destroy())
  })
  const connection = await nodeNetwork.connect('127.0.0.1', server.port, 1_000)
  const told: string[] = []
  await new Promise<void>((resolve) => {
    const tell = (what: string) => {
      if (told.push(what) === 3) resolve()
    }
    connection.start({
      nextBuffer: () => Buffer.alloc(1),
      received() {},
      drained() {},
      closed() {
        tell('closed')
        connection.write([Buffer.alloc(1)], () => tell('too late'))
      },
    })
    connection.write([Buffer.alloc(64 * 1024 * 1024)], () => tell('sent'))
  })
  await server.close()
  expect(told).toEqual(['closed', 'too late', 'sent'])
})

it('counts the partial progress of a large write', async () => {
  const server = await nodeNetwork.listen('127.0.0.1', 0, () => {})
  const connection = await nodeNetwork.connect('127.0.0.1', server.port, 1_000)
  const sizeBytes = 64 * 1024 * 1024
  connection.write([Buffer.alloc(sizeBytes)])
  expect(connection.unsentBytes).toBeGreaterThan(0)
  expect(connection.unsentBytes).toBeLessThan(sizeBytes)
  connection.destroy()
  await server.close()
})

it('discards undelivered bytes on abort', async () => {
  const accepted = Promise.withResolvers<Connection>()
  const server = await nodeNetwork.listen('127.0.0.1', 0, accepted.resolve)
  const connection = await nodeNetwork.connect('127.0.0.1', server.port, 1_000)
  const sizeBytes = 64 * 1024 * 1024
  connection.write([Buffer.alloc(sizeBytes)])
  const takenBytes = sizeBytes - connection.unsentBytes
  const peer = await accepted.promise
  connection.abort()
  let receivedBytes = 0
  const ending = await new Promise<Error | null>((resolve) =>
    peer.start({
      nextBuffer: () => Buffer.alloc(65_536),
      received: (bytesRead) => {
        receivedBytes += bytesRead
      },
      drained() {},
      closed: resolve,
    }),
  )
  await server.close()
  expect(ending).toMatchObject({ code: 'ECONNRESET' })
  expect(receivedBytes).toBeLessThan(takenBytes)
})
