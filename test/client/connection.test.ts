/** Response framing, timeouts and closing of a broker connection. */
import { expect, it } from 'vitest'
import { Cluster } from '../../src/client/cluster.ts'
import { BrokerConnection } from '../../src/client/network/connection.ts'
import { encodeResponse } from '../../src/protocol/header.ts'
import { apiVersions } from '../../src/protocol/messages/api-versions.ts'
import { fetch } from '../../src/protocol/messages/fetch.ts'
import type { Clock } from '../../src/runtime/clock.ts'
import type { Connection, Network, Receiver } from '../../src/runtime/network.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'

const VERSION = 11
const REQUEST = { maxWaitMs: 0, minBytes: 1, topics: [] }
const PARTITION = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, abortedTransactions: null }
const OPTIONS = { clientId: 'test', connectTimeoutMs: 1_000, requestTimeoutMs: 60_000 }

/** A fake broker socket that sends scripted bytes in pieces. */
class FakeBroker {
  #receiver: Receiver | null = null
  correlationIds: number[] = []
  isEnded = false
  isDestroyed = false
  isAborted = false
  /** Sent instead of the ApiVersions response. */
  malformedHandshake: Buffer | null = null
  /** Completes the last write. */
  take: () => void = () => {}
  /** The receive buffers that the connection has used. */
  readonly windows = new Set<ArrayBufferLike>()

  readonly network: Pick<Network, 'connect'> = {
    connect: async () => {
      const connection: Partial<Connection> = {
        start: (receiver) => {
          this.#receiver = receiver
        },
        write: (buffers, sent = () => {}) => {
          this.take = sent
          const frame = Buffer.concat(buffers)
          const correlationId = frame.readInt32BE(8)
          if (frame.readInt16BE(4) !== apiVersions.key) this.correlationIds.push(correlationId)
          else queueMicrotask(() => this.send(this.malformedHandshake ?? this.#greeting(correlationId), 7))
        },
        end: () => {
          this.isEnded = true
        },
        destroy: () => {
          this.isEnded = true
          this.isDestroyed = true
        },
        abort: () => {
          this.isAborted = true
        },
      }
      return connection as Connection
    },
  }

  #greeting(correlationId: number): Buffer {
    const served = { apiKey: fetch.key, minVersion: 4, maxVersion: VERSION }
    return Buffer.concat(
      encodeResponse(apiVersions, 3, correlationId, { errorCode: 0, apiKeys: [served], throttleTimeMs: 0 }),
    )
  }

  lose(): void {
    this.#receiver?.closed(null)
  }

  /** Sends in reads of at most `pieceBytes`. */
  send(bytes: Buffer, pieceBytes: number): void {
    for (let from = 0; from < bytes.length;) {
      const room = this.#receiver?.nextBuffer() ?? Buffer.alloc(0)
      expect(room.length).toBeGreaterThan(0)
      this.windows.add(room.buffer)
      const read = bytes.copy(room, 0, from, Math.min(bytes.length, from + pieceBytes))
      this.#receiver?.received(read)
      from += read
    }
  }
}

function open(
  wire: FakeBroker,
  clock: Clock = createNodeClock({ keepsAlive: false }),
): Promise<BrokerConnection> {
  return BrokerConnection.open(wire.network as Network, clock, 'broker', 9092, OPTIONS)
}

function answer(correlationId: number, records: Buffer): readonly Buffer[] {
  return encodeResponse(fetch, VERSION, correlationId, {
    throttleTimeMs: 0,
    responses: [{ topic: 'orders', partitions: [{ ...PARTITION, records }] }],
  })
}

it('keeps responses intact for any chunking and size', async () => {
  const random = new SeededRandom(7).stream('answers')
  const wire = new FakeBroker()
  const connection = await open(wire)
  const sizes = Array.from({ length: 300 }, (_, index) =>
    index % 50 === 0 ? 200_000 + random.below(200_000) : random.below(3_000),
  )
  const recordsOf = (index: number): Buffer => Buffer.alloc(sizes[index] ?? 0, index + 1)
  const asked = sizes.map(() => connection.request(fetch, REQUEST))
  const said = wire.correlationIds.map((correlationId, index) => answer(correlationId, recordsOf(index)))
  while (said.length > 0) {
    const together = said.splice(0, 1 + random.below(5)).flat()
    wire.send(Buffer.concat(together), 1 + random.below(70_000))
  }
  const answers = await Promise.all(asked)
  for (const [index, { responses }] of answers.entries())
    expect(responses[0]?.partitions[0]?.records?.equals(recordsOf(index))).toBe(true)
})

it('copies a large response only a few times, however small the reads are', async () => {
  const wire = new FakeBroker()
  const connection = await open(wire)
  const asked = connection.request(fetch, REQUEST)
  const records = Buffer.alloc(4_000_000, 1)
  wire.send(Buffer.concat(answer(wire.correlationIds[0] ?? 0, records)), 1_400)
  const { responses } = await asked
  expect(responses[0]?.partitions[0]?.records?.equals(records)).toBe(true)
  expect(wire.windows.size).toBeLessThan(10)
})

it('closes the connection after a malformed handshake response', async () => {
  const wire = new FakeBroker()
  wire.malformedHandshake = Buffer.from([0, 0, 0, 5, 0, 0, 0, 1, 0xff])
  await expect(open(wire)).rejects.toMatchObject({ code: 'BAD_ANSWER' })
  expect(wire.isEnded).toBe(true)
})

/** A clock whose timers the test fires. */
function manualClock(): { readonly clock: Clock; readonly waiting: ReadonlySet<() => void> } {
  const waiting = new Set<() => void>()
  const schedule = (_delayMs: number, callback: () => void) => {
    waiting.add(callback)
    return { cancel: () => void waiting.delete(callback) }
  }
  return { clock: { ...createNodeClock({ keepsAlive: false }), schedule }, waiting }
}

it('leaves nothing pending for a request that cannot be encoded', async () => {
  const wire = new FakeBroker()
  const { clock, waiting } = manualClock()
  const connection = await open(wire, clock)
  const topics = [{ topic: 'x'.repeat(40_000), partitions: [] }]
  await expect(connection.request(fetch, { ...REQUEST, topics })).rejects.toThrow(
    '40000 bytes are too long for a string',
  )
  for (const callback of waiting) callback()
  expect(connection.isOpen).toBe(true)
})

it('destroys the socket if the broker does not close its side', async () => {
  const [frozen, alive] = [new FakeBroker(), new FakeBroker()]
  const { clock, waiting } = manualClock()
  for (const wire of [frozen, alive]) (await open(wire, clock)).close()
  alive.lose()
  expect(waiting.size).toBe(1)
  for (const callback of waiting) callback()
  expect([frozen.isDestroyed, alive.isDestroyed]).toEqual([true, false])
})

it('resets the connection when a request times out', async () => {
  const wire = new FakeBroker()
  const { clock, waiting } = manualClock()
  const connection = await open(wire, clock)
  const asked = connection.request(fetch, REQUEST)
  for (const callback of waiting) callback()
  await expect(asked).rejects.toMatchObject({ code: 'TIMED_OUT' })
  expect(wire.isAborted).toBe(true)
})

it('applies back-pressure to requests without a response', async () => {
  const wire = new FakeBroker()
  const connection = await open(wire)
  let isSent = false
  const posted = connection.post(fetch, REQUEST).then(() => {
    isSent = true
  })
  await hostTurn()
  expect(isSent).toBe(false)
  wire.take()
  await posted
})

it('fails a write that the broker never accepted', async () => {
  const wire = new FakeBroker()
  const connection = await open(wire)
  const posted = connection.post(fetch, REQUEST)
  wire.lose()
  wire.take()
  await expect(posted).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

it('closes every connection, even after a malformed handshake on one', async () => {
  const wires: FakeBroker[] = []
  const network = {
    connect: (host: string, port: number, timeoutMs: number) => {
      const wire = new FakeBroker()
      if (wires.length === 0) wire.malformedHandshake = Buffer.from([0, 0, 0, 0])
      wires.push(wire)
      return wire.network.connect(host, port, timeoutMs)
    },
  }
  const world = {
    clock: createNodeClock({ keepsAlive: false }),
    network: network as Network,
    random: new SeededRandom(1).stream('client'),
  }
  const cluster = new Cluster(world, { bootstrap: ['broker:9092'] })
  for (let turn = 0; turn < 200; turn++) {
    cluster.connection(null).catch(() => {})
    await null
  }
  await hostTurn()
  await cluster.close()
  expect(wires.map(({ isEnded }) => isEnded)).toEqual(wires.map(() => true))
})
