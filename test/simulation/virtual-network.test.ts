import { expect, it } from 'vitest'
import type { Connection, Receiver } from '../../src/runtime/network.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { EventQueue, type EventSource } from '../../src/simulation/event-queue.ts'
import { VirtualLinks } from '../../src/simulation/virtual-links.ts'
import { type HostIncarnation, VirtualNetwork } from '../../src/simulation/virtual-network.ts'

const PORT = 9092

/** Records what one end of a connection receives. */
class RecordingReceiver implements Receiver {
  readonly pieces: Buffer[] = []
  readonly #buffer = Buffer.alloc(4_096)
  ended: string | null = null

  get text(): string {
    return Buffer.concat(this.pieces).toString()
  }

  nextBuffer(): Buffer {
    return this.#buffer
  }

  received(sizeBytes: number): void {
    this.pieces.push(Buffer.from(this.#buffer.subarray(0, sizeBytes)))
  }

  drained(): void {}

  closed(error: Error | null): void {
    this.ended = error?.message ?? 'in order'
  }
}

class World {
  readonly random = new SeededRandom(1)
  readonly queue = new EventQueue(this.random.stream('order'), hostTurn)
  readonly links = new VirtualLinks(this.queue, this.random.stream('links'))
  readonly network = new VirtualNetwork(this.links, this.random.stream('network'))
  readonly accepted: { readonly connection: Connection; readonly receiver: RecordingReceiver }[] = []
  server = this.life('server')
  readonly client = this.life('client')

  life(host: string): HostIncarnation & { readonly source: EventSource } {
    return { host, source: this.queue.source(host) }
  }

  async serve(): Promise<void> {
    await this.network.of(this.server).listen('', PORT, (connection) => {
      const receiver = new RecordingReceiver()
      connection.start(receiver)
      this.accepted.push({ connection, receiver })
    })
  }

  async connect(): Promise<{ readonly connection: Connection; readonly receiver: RecordingReceiver }> {
    const connecting = this.network.of(this.client).connect('server', PORT, 1_000)
    await this.pass(50)
    const receiver = new RecordingReceiver()
    const connection = await connecting
    connection.start(receiver)
    return { connection, receiver }
  }

  async pass(ms: number): Promise<void> {
    const untilMs = this.queue.nowMs + ms
    await this.queue.settle()
    while ((await this.queue.step(untilMs)) !== null) {}
  }
}

it('splits writes down to single bytes and delivers them in order', async () => {
  const world = new World()
  await world.serve()
  const { connection } = await world.connect()
  world.network.splitShare = 1
  for (const text of ['hello ', 'world, ', 'how do you do']) connection.write([Buffer.from(text)])
  await world.pass(50)
  const heard = world.accepted[0]?.receiver
  expect(heard?.text).toBe('hello world, how do you do')
  expect(heard?.pieces.filter(({ length }) => length === 1).length).toBeGreaterThan(8)
})

it('resets both ends in the middle of the next write', async () => {
  const world = new World()
  await world.serve()
  const { connection, receiver } = await world.connect()
  world.network.breakSome('client', 1)
  connection.write([Buffer.alloc(1_000, 'x')])
  await world.pass(50)
  const heard = world.accepted[0]?.receiver
  expect(heard?.text.length).toBeLessThan(1_000)
  expect([heard?.ended, receiver.ended]).toEqual(['Connection reset by peer', 'Connection reset by peer'])
})

it('hides a power loss until the machine is back and receives a write', async () => {
  const world = new World()
  await world.serve()
  const { connection, receiver } = await world.connect()
  world.network.end(world.server, 'silent')
  world.server.source.end()
  connection.write([Buffer.from('anybody?')])
  await world.pass(10_000)
  expect(receiver.ended).toBeNull()
  world.server = world.life('server')
  await world.serve()
  await world.pass(1_000)
  expect(receiver.ended).toBeNull()
  connection.write([Buffer.from('and now?')])
  await world.pass(50)
  expect(receiver.ended).toBe('Connection reset by peer')
})

it('fails a half-open connection on request, unless its host is excepted', async () => {
  const world = new World()
  await world.serve()
  const { connection, receiver } = await world.connect()
  world.network.failHalfOpen([])
  world.network.end(world.server, 'silent')
  world.network.failHalfOpen([connection.localAddress])
  await world.pass(50)
  expect(receiver.ended).toBeNull()
  world.network.failHalfOpen([])
  await world.pass(50)
  expect(receiver.ended).toBe('Connection reset by peer')
})

it('accepts a duplicate connection that stays silent and closes', async () => {
  const world = new World()
  await world.serve()
  world.network.ghostShare = 1
  const { connection } = await world.connect()
  connection.write([Buffer.from('hello')])
  await world.pass(10_000)
  expect(world.accepted.map(({ receiver }) => receiver.text).sort()).toEqual(['', 'hello'])
  expect(world.accepted.find(({ receiver }) => receiver.text === '')?.receiver.ended).toBe('in order')
})

it('reports a reset that arrives before the connection is started', async () => {
  const world = new World()
  await world.serve()
  const connecting = world.network.of(world.client).connect('server', PORT, 1_000)
  await world.pass(50)
  world.network.end(world.server)
  await world.pass(50)

  const receiver = new RecordingReceiver()
  const connection = await connecting
  connection.start(receiver)
  await world.pass(50)
  expect(receiver.ended).toBe('Connection reset by peer')
})
