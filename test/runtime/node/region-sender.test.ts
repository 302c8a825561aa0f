/** File regions on real sockets. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, ftruncateSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs'
import { connect } from 'node:net'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { DiskError, type DiskFile, type FileRegion } from '../../../src/runtime/disk.ts'
import type { Connection } from '../../../src/runtime/network.ts'
import { createNodeDisk } from '../../../src/runtime/node/files/disk.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { nodeNetwork } from '../../../src/runtime/node/network/network.ts'
import { systemCalls } from '../../../src/runtime/node/sendfile/system-calls.ts'
import { hasPrerequisite } from '../../support/prerequisites.ts'

const MiB = 1024 ** 2
/** More than the buffers of a socket hold. */
const CONTENT = randomBytes(24 * MiB)
const directory = temporaryDirectory('sluice-regions-')
const path = `${directory.path}/content`
writeFileSync(path, CONTENT)
const real = createNodeDisk().open(path, 'read-write')
afterAll(() => {
  real.close()
  directory.remove()
})

function fileWith(overrides: Partial<DiskFile>): DiskFile {
  const { pageCache } = real
  return {
    path,
    pageCache,
    read: real.read.bind(real),
    readSync: real.readSync.bind(real),
    ...overrides,
  } as DiskFile
}

function regionOf(file: DiskFile, position = 0, length = CONTENT.length, isIntact = () => true): FileRegion {
  return { file, position, length, isIntact }
}

/** A connection whose peer reads nothing before `receive`. */
async function connected() {
  const accepted = Promise.withResolvers<Connection>()
  const listener = await nodeNetwork.listen('127.0.0.1', 0, accepted.resolve)
  const peer = connect(listener.port, '127.0.0.1').on('error', () => {})
  onTestFinished(() => {
    peer.destroy()
    return listener.close()
  })
  const connection = (await accepted.promise) as Required<Connection>
  const events: string[] = []
  connection.start({
    nextBuffer: () => Buffer.alloc(1),
    received() {},
    drained: () => events.push(`drained at ${connection.unsentBytes}`),
    closed: (error) => events.push(error === null ? 'closed' : `closed: ${error.message}`),
  })
  const receive = async () => {
    const chunks: Buffer[] = []
    await once(
      peer.on('data', (chunk: Buffer) => chunks.push(chunk)),
      'close',
    )
    return Buffer.concat(chunks)
  }
  return { connection, peer, events, receive, note: (event: string) => () => void events.push(event) }
}

describe.skipIf(!hasPrerequisite('Linux', systemCalls() !== null))('with sendfile', () => {
  it('tells cached pages from others', () => {
    const calls = systemCalls()
    const file = openSync(`${directory.path}/sparse`, 'w+')
    onTestFinished(() => closeSync(file))
    writeFileSync(file, CONTENT.subarray(0, MiB))
    ftruncateSync(file, 64 * MiB)
    expect(calls?.isCached(file, 5, MiB - 5)).toBe(true)
    expect(calls?.isCached(file, 5, 32 * MiB)).toBe(false)
    expect(calls?.isCached(-1, 0, 1)).toBe(false)
  })

  it('sends a region whose position needs more than 32 bits', () => {
    const position = 2 ** 32 + 5
    const source = openSync(`${directory.path}/far`, 'w+')
    const target = openSync(`${directory.path}/target`, 'w')
    onTestFinished(() => [source, target].forEach(closeSync))
    writeSync(source, 'first second third', position)
    expect(systemCalls().isCached(source, position, 18)).toBe(true)
    expect(systemCalls().sendfile(target, source, position + 6, 6)).toBe(6)
    expect(systemCalls().sendfile(-1, source, position, 6)).toBe(0)
    expect(readFileSync(`${directory.path}/target`, 'utf8')).toBe('second')
  })

  it('sends most bytes without reading them', async () => {
    const { connection, receive } = await connected()
    let readBytes = 0
    const readSync: DiskFile['readSync'] = (target, start, length, position) => {
      readBytes += length
      return real.readSync(target, start, length, position)
    }
    connection.writeWithRegions([regionOf(fileWith({ readSync, read: undefined }))], () => {})
    connection.end()
    expect((await receive()).equals(CONTENT)).toBe(true)
    expect(readBytes).toBeLessThan(CONTENT.length / 4)
  })
})

describe.each<[string, Partial<DiskFile>]>([
  ['cached pages', {}],
  [
    'evicted pages',
    { pageCache: { holds: () => false, send: () => expect.unreachable() }, readSync: undefined },
  ],
  ['a sendfile that fails', { pageCache: { holds: () => true, send: () => 0 } }],
  ['no system calls', { pageCache: undefined }],
])('with %s', (_, overrides) => {
  const file = fileWith(overrides)

  it('keeps buffers and regions in order for a slow reader, and then ends', async () => {
    const { connection, events, receive, note } = await connected()
    const [head, middle, tail] = [CONTENT.subarray(0, 9 * MiB), Buffer.from('middle'), Buffer.from('tail')]
    connection.write([head], note('first'))
    connection.writeWithRegions([middle, regionOf(file, 3, 20 * MiB), regionOf(file, 1, 7)], note('second'))
    connection.write([tail], note('third'))
    connection.end()
    expect(connection.unsentBytes).toBeGreaterThan(20 * MiB)

    const expected = [head, middle, CONTENT.subarray(3, 3 + 20 * MiB), CONTENT.subarray(1, 8), tail]
    expect((await receive()).equals(Buffer.concat(expected))).toBe(true)
    await vi.waitFor(() => expect(events).toEqual(['first', 'second', 'third', 'closed']))
  })

  it('reports that it has drained', async () => {
    const { connection, peer, events, note } = await connected()
    connection.writeWithRegions([regionOf(file)], note('sent'))
    peer.resume()
    await vi.waitFor(() => expect(events.toSorted()).toEqual(['drained at 0', 'sent']), 20_000)
  })

  it('closes instead of sending what a truncation may have changed', async () => {
    const { connection, events, receive, note } = await connected()
    let isIntact = true
    connection.writeWithRegions([regionOf(file, 0, CONTENT.length, () => isIntact)], note('sent'))
    isIntact = false
    const received = await receive()
    expect(received.length).toBeLessThan(CONTENT.length)
    expect(received.equals(CONTENT.subarray(0, received.length))).toBe(true)
    await vi.waitFor(() => expect(events).toEqual([expect.stringContaining('was truncated'), 'sent']))
  })

  it('closes if the file ends early', async () => {
    const { connection, events, receive, note } = await connected()
    connection.writeWithRegions([regionOf(file, CONTENT.length - 10, 20)], note('sent'))
    await receive()
    await vi.waitFor(() => expect(events).toEqual([expect.stringContaining('was truncated'), 'sent']))
  })

  it('calls `sent` after `closed` if the peer disconnects', async () => {
    const { connection, peer, events, note } = await connected()
    connection.writeWithRegions([regionOf(file)], note('first'))
    connection.write([Buffer.alloc(1)], note('second'))
    peer.destroy()
    await vi.waitFor(() => expect(events).toEqual([expect.stringMatching(/^closed/), 'first', 'second']))
  })
})

it('holds a region until its read has ended, and closes if that fails', async () => {
  const { connection, events, note } = await connected()
  const read = vi.fn<DiskFile['read']>()
  connection.writeWithRegions([regionOf(fileWith({ pageCache: undefined, read }))], note('sent'))
  connection.destroy()
  await vi.waitFor(() => expect(events).toEqual(['closed']))
  read.mock.calls[0][4](new DiskError('EIO', path, 'I/O error'), 0)
  await vi.waitFor(() => expect(events).toEqual(['closed', 'sent']))
})

it('copies in large pieces if sendfile keeps failing', async () => {
  const { connection, receive } = await connected()
  const send = vi.fn(() => 0)
  connection.writeWithRegions([regionOf(fileWith({ pageCache: { holds: () => true, send } }))], () => {})
  connection.end()
  expect((await receive()).equals(CONTENT)).toBe(true)
  expect(send.mock.calls.length).toBeLessThan(40)
})
