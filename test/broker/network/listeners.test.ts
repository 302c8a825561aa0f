import { describe, expect, it } from 'vitest'
import type { Exchange } from '../../../src/broker/network/exchange.ts'
import {
  ARRIVAL_MS_CONTENDED,
  CONNECTION_SWEEP_MS,
  FIRST_REQUEST_MS,
  Listeners,
} from '../../../src/broker/network/listeners.ts'
import { limits, UNLIMITED } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import type { Connection, Network } from '../../../src/runtime/network.ts'
import { TestClock } from '../../storage/support/world.ts'
import { metricLines } from '../support/metric-values.ts'
import { FakeSocket } from './support/fake-socket.ts'

const CONNECTIONS_MAX = 10
/** Four bytes of size and two of body. */
const REQUEST = Buffer.from([0, 0, 0, 2, 0, 3])
const PRODUCE = Buffer.from([0, 0, 0, 2, 0, 0])

async function open(container = UNLIMITED) {
  const accept = new Map<number, (connection: Connection) => void>()
  const network = {
    listen: async (host: string, port: number, accepts: (connection: Connection) => void) => {
      accept.set(port, accepts)
      return { host, port, close: async () => {} }
    },
  } satisfies Partial<Network>
  const served: Exchange[] = []
  const clock = new TestClock()
  const metrics = new MetricsRegistry()
  const listeners = new Listeners(
    { clock, log: silentLog, network, container },
    metrics,
    {
      connectionsMax: () => CONNECTIONS_MAX,
      connectionsPerAddressMax: () => 10 * CONNECTIONS_MAX,
      isForBrokers: (name) => name === 'REPLICATION',
      idleMsMax: () => -1,
      frameSizeBytesMax: () => limits.frameSizeBytesMax,
    },
    {
      isProduce: (frame) => frame.readInt16BE(0) === 0,
      outlivesClient: (frame) => frame.readInt16BE(0) === 0,
      dispatch: (_, exchange) => served.push(exchange),
    },
  )
  await listeners.open([
    { name: 'PLAINTEXT', host: 'localhost', port: 1 },
    { name: 'REPLICATION', host: 'localhost', port: 2 },
  ])
  const dialTo = (port: number): FakeSocket => {
    const socket = new FakeSocket()
    accept.get(port)?.(socket)
    return socket
  }
  const dial = (): FakeSocket => dialTo(1)
  return { listeners, dial, dialTo, served, clock, metrics }
}

it('starts only small requests for a moment after a long one', async () => {
  const { listeners, dial, served, clock } = await open()
  listeners.admit()
  const large = Buffer.alloc(4 + limits.longRequestElements + 1, 3)
  large.writeInt32BE(large.length - 4)
  dial().feed(large)
  for (const connection of [...listeners.connections]) connection.onLongRequest()
  dial().feed(large)
  dial().feed(REQUEST)
  expect(served.map(({ frame }) => frame.length)).toEqual([large.length - 4, 2])
  clock.advance(limits.longRequestPauseMs)
  expect(served).toHaveLength(3)
})

describe('clients that connect before the broker is ready', () => {
  it('are served once it is ready', async () => {
    const { listeners, dial, served } = await open()
    dial().feed(REQUEST)
    expect(served).toHaveLength(0)
    listeners.admit()
    expect(served).toHaveLength(1)
    dial().feed(REQUEST)
    expect(served).toHaveLength(2)
  })

  it('count against the connection limit until they disconnect', async () => {
    const { listeners, dial, served } = await open()
    for (let round = 0; round < 5; round++) {
      const sockets = Array.from({ length: CONNECTIONS_MAX + 1 }, dial)
      expect(sockets.findIndex(({ destroyed }) => destroyed)).toBe(CONNECTIONS_MAX)
      for (const socket of sockets.slice(0, CONNECTIONS_MAX)) {
        socket.feed(REQUEST)
        socket.destroy()
      }
      expect(listeners.connections.size).toBe(0)
    }
    listeners.admit()
    expect(served).toHaveLength(0)
  })

  it('hold no memory after they disconnect, even with pipelined requests', async () => {
    const { dial, metrics } = await open()
    const socket = dial()
    socket.feed(Buffer.concat([REQUEST, PRODUCE]))
    socket.destroy()
    expect(metricLines(metrics)).toContain('\nkafka_network_request_memory_bytes 0\n')
  })

  it.each([
    [UNLIMITED, limits.requestMemoryBytesMax],
    [{ ...UNLIMITED, memoryBytes: 256 * 2 ** 20 }, 32 * 2 ** 20],
  ])('are not read beyond the memory budget of the container %o', async (container, budgetBytes) => {
    const { listeners, dial, served } = await open(container)
    const large = Buffer.alloc(budgetBytes + 5)
    large.writeInt32BE(large.length - 4)
    dial().feed(large)
    const next = dial()
    next.feed(REQUEST.subarray(0, 5))
    expect(next.paused).toBe(true)
    listeners.admit()
    expect([served.length, next.paused]).toEqual([1, false])
  })

  it('are disconnected if the broker stops instead', async () => {
    const { listeners, dial } = await open()
    const [silent, asking] = [dial(), dial()]
    asking.feed(REQUEST)
    await listeners.close(5_000)
    expect([silent.destroyed, asking.destroyed]).toEqual([true, true])
  })
})

it('accepts brokers on the inter-broker listener at the connection limit', async () => {
  const { dial, dialTo, clock } = await open()
  const clients = Array.from({ length: CONNECTIONS_MAX }, () => {
    clock.advance(1)
    return dial()
  })
  expect(dialTo(2).destroyed).toBe(false)
  expect(clients.map(({ destroyed }) => destroyed)).toEqual(clients.map((_, index) => index === 0))
  expect(dial().destroyed).toBe(true)
  const brokers = Array.from({ length: CONNECTIONS_MAX }, () => dialTo(2))
  expect(brokers.findIndex(({ destroyed }) => destroyed)).toBe(CONNECTIONS_MAX - 1)
})

describe('paused Produce requests', () => {
  const HELD_MS = 100

  async function holding() {
    const all = await open()
    all.listeners.admit()
    all.listeners.pauseProduce(HELD_MS)
    return all
  }

  it('block only their own connection', async () => {
    const { listeners, dial, served } = await holding()
    const writer = dial()
    writer.feed(Buffer.concat([PRODUCE, PRODUCE, REQUEST]))
    dial().feed(REQUEST)
    expect(served.map(({ frame }) => frame[1])).toEqual([3])
    listeners.resumeProduce()
    expect(served.map(({ frame }) => frame[1])).toEqual([3, 0, 0])
    writer.feed(PRODUCE)
    for (const exchange of served.slice(1)) exchange.complete([])
    expect(served.map(({ frame }) => frame[1])).toEqual([3, 0, 0, 3])
  })

  it('resume after the timeout, or immediately if their client disconnects', async () => {
    const { dial, clock, served } = await holding()
    const [patient, gone] = [dial(), dial()]
    for (const socket of [patient, gone]) socket.feed(PRODUCE)
    expect(served).toHaveLength(0)
    gone.destroy()
    expect(served).toHaveLength(1)
    clock.advance(HELD_MS)
    expect(served).toHaveLength(2)
  })

  it('apply back-pressure', async () => {
    const { listeners, dial } = await holding()
    const writer = dial()
    writer.feed(Buffer.concat(Array(limits.waitingRequestsPerConnectionMax).fill(PRODUCE)))
    expect(writer.paused).toBe(true)
    listeners.resumeProduce()
    expect(writer.paused).toBe(false)
  })
})

describe('large requests', () => {
  /** Declares the maximum request size and sends a small part. */
  const begun = Buffer.alloc(1_000)
  begun.writeInt32BE(limits.frameSizeBytesMax)
  const roomFor = Math.floor(limits.arrivingRequestsBytesMax / limits.frameSizeBytesMax)

  it('are read only while their full size can be reserved', async () => {
    const { listeners, dial } = await open()
    listeners.admit()
    const sockets = Array.from({ length: roomFor + 2 }, dial)
    for (const socket of sockets) socket.feed(begun)
    const waiting = () => sockets.filter(({ paused, destroyed }) => paused && !destroyed)
    expect(waiting()).toEqual(sockets.slice(roomFor))
    sockets[0]?.destroy()
    expect(waiting()).toEqual(sockets.slice(roomFor + 1))
  })

  it('are read one at a time in a small container', async () => {
    const { listeners, dial } = await open({ ...UNLIMITED, memoryBytes: 512 * 2 ** 20 })
    listeners.admit()
    const sockets = [dial(), dial()]
    for (const socket of sockets) socket.feed(begun)
    expect(sockets.map(({ paused }) => paused)).toEqual([false, true])
  })

  it('are closed if they stall while others wait', async () => {
    const { listeners, dial, clock, served } = await open()
    listeners.admit()
    const silent = Array.from({ length: roomFor }, dial)
    for (const socket of silent) {
      socket.feed(REQUEST)
      served.pop()?.complete([])
      clock.turn()
      socket.feed(begun)
    }
    clock.advance(ARRIVAL_MS_CONTENDED * 2)
    expect(silent.some(({ destroyed }) => destroyed)).toBe(false)
    const next = dial()
    next.feed(begun)
    clock.advance(CONNECTION_SWEEP_MS)
    expect([next.paused, next.destroyed]).toEqual([false, false])
  })

  it('start their arrival timeout on admission', async () => {
    const { listeners, dial, clock } = await open()
    listeners.admit()
    const sockets = Array.from({ length: roomFor + 1 }, dial)
    for (const socket of sockets) socket.feed(begun)
    const waiting = sockets.at(-1)
    clock.advance(FIRST_REQUEST_MS)
    expect([waiting?.paused, waiting?.destroyed]).toEqual([true, false])
    sockets[0]?.destroy()
    clock.advance(CONNECTION_SWEEP_MS)
    expect([waiting?.paused, waiting?.destroyed]).toEqual([false, false])
  })

  it('keep their reservation while paused for lack of memory', async () => {
    const { listeners, dial, clock, served } = await open()
    listeners.admit()
    const greedy = Buffer.alloc(limits.requestMemoryBytesMax + 5)
    greedy.writeInt32BE(greedy.length - 4)
    dial().feed(greedy)
    const sockets = Array.from({ length: roomFor + 1 }, dial)
    for (const socket of sockets) socket.feed(Buffer.concat([REQUEST, begun]))
    expect(sockets.every(({ paused }) => paused)).toBe(true)
    clock.advance(ARRIVAL_MS_CONTENDED * 2)
    served[0]?.releaseFrame()
    clock.advance(CONNECTION_SWEEP_MS)
    expect(sockets.filter(({ destroyed }) => destroyed)).toEqual([])
    expect(sockets.filter(({ paused }) => paused)).toEqual(sockets.slice(roomFor))
  })
})
