import { describe, expect, it } from 'vitest'
import { ClientConnection, type ConnectionHost } from '../../../src/broker/network/client-connection.ts'
import type { Exchange } from '../../../src/broker/network/exchange.ts'
import { LargeRequestAdmission } from '../../../src/broker/network/large-request-admission.ts'
import { MemoryBudget } from '../../../src/broker/network/memory-budget.ts'
import { SlabPool } from '../../../src/broker/network/slab-pool.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { FakeSocket } from './support/fake-socket.ts'

const PRODUCE = 0
const OTHER = 3
const INTERIM = 99

function frame(apiKey: number, label: string): Buffer {
  const body = Buffer.concat([Buffer.from([0, apiKey]), Buffer.from(label)])
  const size = Buffer.alloc(4)
  size.writeInt32BE(body.length)
  return Buffer.concat([size, body])
}

function open(memoryBytesMax = 1_000_000) {
  const turns: (() => void)[] = []
  const begun: { label: string; exchange: Exchange }[] = []
  const metrics = new MetricsRegistry()
  const memory = new MemoryBudget(memoryBytesMax)
  const arrivals = new LargeRequestAdmission(limits.frameSizeBytesMax)
  const host: ConnectionHost = {
    clock: {
      wallMs: () => 0,
      monotonicMs: () => 0,
      schedule: () => ({ cancel() {} }),
      endOfTurn: (callback) => turns.push(callback),
    },
    log: silentLog,
    malformedFrames: { warn() {} },
    slabs: new SlabPool(),
    memory,
    arrivals,
    metrics: { bytesIn: metrics.counter('in', 'in'), bytesOut: metrics.counter('out', 'out') },
    frameSizeBytesMax: () => limits.frameSizeBytesMax,
    isServing: () => true,
    mayOverlap: (bytes) => bytes.readInt16BE(0) === PRODUCE,
    isInterim: (bytes) => bytes.readInt16BE(0) === INTERIM,
    isHeld: () => false,
    outlivesClient: (bytes) => bytes.readInt16BE(0) === PRODUCE,
    dispatch: (_, exchange) => begun.push({ label: exchange.frame.subarray(2).toString(), exchange }),
    connectionClosed() {},
  }
  const socket = new FakeSocket()
  const connection = new ClientConnection(1, 'PLAINTEXT', socket, host)
  const answer = (label: string, text: string = label): void => {
    const found = begun.find((one) => one.label === label)
    found?.exchange.releaseFrame()
    found?.exchange.complete(text === '' ? [] : [Buffer.from(text)])
  }
  const turn = (): void => {
    for (const callback of turns.splice(0)) callback()
  }
  return {
    socket,
    connection,
    begun,
    answer,
    turn,
    memory,
    arrivals,
    labels: () => begun.map(({ label }) => label),
  }
}

describe('ClientConnection', () => {
  it('processes one request at a time, but overlaps Produce requests', () => {
    const { socket, answer, turn, labels } = open()
    socket.feed(
      Buffer.concat([frame(PRODUCE, 'p1'), frame(PRODUCE, 'p2'), frame(OTHER, 'm'), frame(PRODUCE, 'p3')]),
    )
    expect(labels()).toEqual(['p1', 'p2'])
    answer('p2')
    turn()
    expect(labels()).toEqual(['p1', 'p2'])
    answer('p1')
    expect(labels()).toEqual(['p1', 'p2', 'm'])
    answer('m')
    expect(labels()).toEqual(['p1', 'p2', 'm', 'p3'])
  })

  it('writes completed responses in request order, in one write', () => {
    const { socket, answer, turn } = open()
    socket.feed(Buffer.concat([frame(PRODUCE, 'a'), frame(PRODUCE, 'b'), frame(PRODUCE, 'c')]))
    answer('c')
    turn()
    expect(socket.writes).toEqual([])
    answer('a')
    answer('b')
    turn()
    expect(socket.writes).toEqual(['abc'])
  })

  it('keeps the order when a request has no response (acks=0)', () => {
    const { socket, answer, turn } = open()
    socket.feed(Buffer.concat([frame(PRODUCE, 'a'), frame(PRODUCE, 'silent'), frame(PRODUCE, 'b')]))
    answer('b')
    answer('silent', '')
    answer('a')
    turn()
    expect(socket.writes).toEqual(['ab'])
  })

  it('pauses reading while the client reads no responses', () => {
    const { socket, connection, answer, turn } = open()
    socket.feed(frame(PRODUCE, 'a'))
    socket.unsentBytes = limits.unsentBytesPerConnectionPause + 1
    answer('a')
    turn()
    expect(socket.paused).toBe(true)
    socket.unsentBytes = 0
    socket.receiver?.drained()
    expect(socket.paused).toBe(false)
    expect(connection.closed).toBe(false)
  })

  it('pauses reading when too many requests are queued', () => {
    const { socket } = open()
    const flood = Array.from({ length: limits.waitingRequestsPerConnectionMax + 2 }, (_, index) =>
      frame(OTHER, `r${index}`),
    )
    socket.feed(Buffer.concat(flood))
    expect(socket.paused).toBe(true)
  })

  it('pauses reading when the memory budget is exhausted, and resumes at half', () => {
    const { socket, answer, turn, memory } = open(100)
    socket.feed(frame(PRODUCE, 'x'.repeat(120)))
    expect(socket.paused).toBe(true)
    answer('x'.repeat(120), 'ok')
    turn()
    expect(memory.usedBytes).toBe(0)
    expect(socket.paused).toBe(false)
  })

  it('starts no request while the client reads no responses', () => {
    const { socket, answer, turn, labels } = open()
    socket.feed(Buffer.concat([frame(OTHER, 'a'), frame(OTHER, 'b'), frame(OTHER, 'c')]))
    answer('a', 'x'.repeat(limits.memoryShareBytesMin + 1))
    socket.unsentBytes = limits.memoryShareBytesMin + 1
    turn()
    expect(labels()).toEqual(['a'])
    expect(socket.paused).toBe(true)
    socket.unsentBytes = 0
    socket.receiver?.drained()
    expect(labels()).toEqual(['a', 'b'])
    expect(socket.paused).toBe(false)
  })

  it('distinguishes a slow reader of a large response from a stalled one', () => {
    const { socket, connection, answer, turn } = open()
    socket.feed(frame(OTHER, 'a'))
    answer('a', 'x'.repeat(1_000))
    socket.unsentBytes = 1_000
    turn()
    expect(connection.stalledMs(50_000)).toBe(50_000)
    socket.unsentBytes = 400
    expect(connection.stalledMs(50_000)).toBe(0)
    expect(connection.stalledMs(110_000)).toBe(60_000)
    socket.unsentBytes = 300
    expect(connection.stalledMs(110_000)).toBe(0)
  })

  it('keeps reading while other connections hold the memory', () => {
    const { socket, memory, labels, answer, turn } = open(100)
    memory.reserve(1_000)
    socket.feed(frame(OTHER, 'small'))
    expect(labels()).toEqual(['small'])
    answer('small')
    turn()
    expect([socket.paused, memory.usedBytes]).toEqual([false, 1_000])
  })

  it('releases the reservation when a large request is complete', () => {
    const { socket, arrivals, labels } = open(limits.requestMemoryBytesMax)
    let admitted = 0
    const other = { sizeBytes: limits.frameSizeBytesMax, admitted: () => admitted++ }
    const large = frame(PRODUCE, 'x'.repeat(limits.receiveSlabBytesMax))
    socket.feed(large.subarray(0, 1_000))
    arrivals.enter(other)
    expect(admitted).toBe(0)
    socket.feed(large.subarray(1_000))
    expect([labels().length, admitted]).toEqual([1, 1])
  })

  it('resumes when memory is free, even if it first paused for admission', () => {
    const { socket, arrivals, memory } = open()
    const other = { sizeBytes: limits.frameSizeBytesMax, admitted() {} }
    arrivals.enter(other)
    const large = frame(PRODUCE, 'x'.repeat(limits.receiveSlabBytesMax))
    socket.feed(Buffer.concat([frame(PRODUCE, 'a'), large.subarray(0, 1_000)]))
    memory.reserve(1_000_000)
    arrivals.leave(other)
    expect(socket.paused).toBe(true)
    memory.release(1_000_000)
    expect(socket.paused).toBe(false)
  })

  it('closes on an invalid frame and drops late responses', () => {
    const { socket, connection, answer, turn } = open()
    socket.feed(frame(PRODUCE, 'late'))
    socket.feed(Buffer.from([0xff, 0xff, 0xff, 0xff]))
    expect(connection.closed).toBe(true)
    answer('late')
    turn()
    expect(socket.writes).toEqual([])
  })

  it('processes Produce requests that arrived before the client disconnected', () => {
    const { socket, memory, answer, labels } = open()
    const sent = [frame(OTHER, 'm'), frame(PRODUCE, 'p1'), frame(OTHER, 'n'), frame(PRODUCE, 'p2')]
    socket.feed(Buffer.concat(sent))
    expect(labels()).toEqual(['m'])
    socket.receiver?.closed(null)
    expect(labels()).toEqual(['m', 'p1', 'p2'])
    for (const label of labels()) answer(label, '')
    expect(memory.usedBytes).toBe(0)
  })

  it('calls close listeners once', () => {
    const { socket, connection } = open()
    let told = 0
    connection.onClosed(() => told++)
    const forget = connection.onClosed(() => (told += 10))
    forget()
    socket.destroy()
    connection.close('again')
    expect(told).toBe(1)
  })
})

describe('during a long poll', () => {
  function polling() {
    const opened = open()
    opened.socket.feed(frame(OTHER, 'poll'))
    opened.connection.setAdmitsInterim(true)
    return opened
  }

  it('an interim request starts at once, gets no response, and overtakes no other request', () => {
    const { socket, answer, turn, labels } = polling()
    socket.feed(Buffer.concat([frame(INTERIM, 'a'), frame(OTHER, 'next'), frame(INTERIM, 'b')]))
    answer('a')
    expect(labels()).toEqual(['poll', 'a'])
    answer('poll')
    turn()
    expect(socket.writes).toEqual(['poll'])
  })

  it('an interim request that is not admitted waits for its turn', () => {
    const { socket, connection, answer, turn, labels } = polling()
    connection.setAdmitsInterim(false)
    socket.feed(frame(INTERIM, 'a'))
    expect(labels()).toEqual(['poll'])
    answer('poll')
    answer('a')
    turn()
    expect(socket.writes).toEqual(['polla'])
  })

  it('a lack of memory does not stop interim requests', () => {
    const { socket, connection, memory } = open(1_000)
    memory.reserve(2_000)
    socket.feed(frame(OTHER, 'poll'))
    expect(socket.paused).toBe(true)
    connection.setAdmitsInterim(true)
    expect(socket.paused).toBe(false)
    socket.feed(frame(OTHER, 'next'))
    expect(socket.paused).toBe(true)
  })

  it('an interim frame is sent at once, and released if the connection has closed', () => {
    const { socket, connection } = polling()
    connection.sendInterim([Buffer.from('early')], () => {})
    connection.close('test')
    let releases = 0
    connection.sendInterim([Buffer.from('late')], () => releases++)
    expect([socket.writes, releases]).toEqual([['early'], 1])
  })
})
