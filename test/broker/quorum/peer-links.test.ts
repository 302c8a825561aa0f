import { describe, expect, it } from 'vitest'
import { peerCodec } from '../../../src/broker/quorum/transport/peer-codec.ts'
import type { ClockExchange, PeerGate } from '../../../src/broker/quorum/transport/peer-frames.ts'
import { PeerLinks } from '../../../src/broker/quorum/transport/peer-links.ts'
import { ownVersions } from '../../../src/broker/quorum/transport/peer-versions.ts'
import type { RaftMessage } from '../../../src/coordination/raft/message.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { PeerStream } from '../../../src/runtime/peers.ts'
import { dice } from '../../storage/support/managed-world.ts'
import { TestWorld } from '../../storage/support/world.ts'
import { MemoryNetwork } from './support/memory-peers.ts'

const hint = (epoch: number): RaftMessage => ({ type: 'leader-hint', epoch, leaderId: null })

class Nodes {
  readonly world = new TestWorld()
  readonly network = new MemoryNetwork(this.world.clock)

  async node(id: number, clusterId = 'cluster', directoryId = `directory-${id}`, clocks?: ClockExchange) {
    const roll = dice(id)
    const told: string[] = []
    const peers = this.network.peersOf(`node-${id}`)
    const gate: PeerGate = {
      claim: { history: null, isCommitted: false, hasLeader: false },
      review: (hello) => (hello.clusterId === clusterId ? null : 'another cluster'),
      admits: () => true,
    }
    const links = new PeerLinks(
      {
        clock: this.world.clock,
        disk: this.world.disk,
        random: { bytes: (sizeBytes) => Buffer.alloc(sizeBytes), below: roll },
        log: silentLog,
        peers,
      },
      {
        hello: { clusterId, sender: { id, directoryId }, versions: ownVersions() },
        codec: peerCodec,
        tls: null,
        gate,
        clocks,
      },
      {
        received: (from, message) => told.push(`${from.id}: ${message.type} ${message.epoch}`),
        connected: (peer) => told.push(`connected ${peer}`),
        disconnected: (peer) => told.push(`disconnected ${peer}`),
      },
    )
    await peers.serve(
      `node-${id}`,
      1,
      { accept: (stream) => links.accept(stream), onCall: () => Promise.reject(new Error('no calls')) },
      null,
    )
    const aim = (...ids: readonly number[]): void =>
      links.setTargets(new Map(ids.map((other) => [other, { host: `node-${other}`, port: 1 }])))
    return { id, links, told, aim }
  }

  run(ms = 50): void {
    this.world.clock.advance(ms)
  }

  /** A raw stream that reports whether the peer has closed it. */
  rawStream(host: string): { readonly stream: PeerStream; readonly isClosed: () => boolean } {
    let closed = false
    const stream = this.network.peersOf('raw').openStream({ host, port: 1 }, null, {
      received: () => {},
      closed: () => {
        closed = true
      },
    })
    return { stream, isClosed: () => closed }
  }
}

describe('streams between nodes', () => {
  it('report one connection for several streams, and keep messages in order', async () => {
    const nodes = new Nodes()
    const [a, b] = [await nodes.node(1), await nodes.node(2)]
    a.aim(1, 2)
    b.aim(1, 2)
    nodes.run()
    expect([a.told, b.told]).toEqual([['connected 2'], ['connected 1']])
    for (let epoch = 0; epoch < 5; epoch++) a.links.send(2, hint(epoch))
    nodes.run()
    expect(b.told.slice(1)).toEqual([0, 1, 2, 3, 4].map((epoch) => `1: leader-hint ${epoch}`))
  })

  it('let a node respond over an inbound stream', async () => {
    const nodes = new Nodes()
    const [a, b] = [await nodes.node(1), await nodes.node(2)]
    a.aim(2)
    nodes.run()
    b.links.send(1, hint(7))
    nodes.run()
    expect(a.told).toEqual(['connected 2', '2: leader-hint 7'])
  })

  it('report a disconnect and reconnect when the peer returns', async () => {
    const nodes = new Nodes()
    const [a, b] = [await nodes.node(1), await nodes.node(2)]
    a.aim(2)
    b.aim(1)
    nodes.run()
    b.links.close()
    nodes.network.kill('node-2')
    nodes.run(10_000)
    expect(a.told).toEqual(['connected 2', 'disconnected 2'])
    const again = await nodes.node(2)
    nodes.run(limits.peerRedialMsMax + 10)
    expect(a.told).toEqual(['connected 2', 'disconnected 2', 'connected 2'])
    expect(again.told).toEqual(['connected 1'])
  })

  it('back off before reconnecting to a peer that has just gone down', async () => {
    const nodes = new Nodes()
    const [a, b] = [await nodes.node(1), await nodes.node(2)]
    a.aim(2)
    nodes.run()
    b.links.close()
    nodes.network.kill('node-2')
    await nodes.node(2)
    nodes.run(100)
    expect(a.told).toEqual(['connected 2', 'disconnected 2'])
    nodes.run(limits.peerRedialMsMax)
    expect(a.told.at(-1)).toBe('connected 2')
  })

  it('report a new connection when the second stream takes over', async () => {
    const nodes = new Nodes()
    const [a, b] = [await nodes.node(1), await nodes.node(2)]
    a.aim(2)
    nodes.run()
    b.aim(1)
    nodes.run()
    a.aim()
    nodes.run()
    expect(a.told).toEqual(['connected 2', 'connected 2'])
    expect(b.told).toEqual(['connected 1', 'connected 1'])
    a.links.send(2, hint(1))
    nodes.run()
    expect(b.told.at(-1)).toBe('1: leader-hint 1')
  })

  it('reject a node of another cluster', async () => {
    const nodes = new Nodes()
    const [a, stranger] = [await nodes.node(1), await nodes.node(2, 'another')]
    a.aim(2)
    stranger.aim(1)
    nodes.run(3_000)
    expect([a.told, stranger.told]).toEqual([[], []])
  })

  it("reject a node with an unexpected id or this node's id", async () => {
    const nodes = new Nodes()
    const a = await nodes.node(1)
    await nodes.node(2)
    a.links.setTargets(new Map([[3, { host: 'node-2', port: 1 }]]))
    nodes.run(3_000)
    expect(a.told).toEqual([])
    const { stream, isClosed } = nodes.rawStream('node-1')
    stream.send(peerCodec.encodeHello({ clusterId: 'cluster', sender: { id: 1, directoryId: 'other' } }))
    nodes.run()
    expect(isClosed()).toBe(true)
  })

  it("replace the streams of a peer's earlier incarnation", async () => {
    const nodes = new Nodes()
    const a = await nodes.node(1)
    const old = await nodes.node(2, 'cluster', 'old')
    old.aim(1)
    nodes.run()
    nodes.network.cutOneWay('node-2', 'node-1')
    const renewed = await nodes.node(3)
    renewed.links.close()
    nodes.network.heal()
    const { stream } = nodes.rawStream('node-1')
    stream.send(peerCodec.encodeHello({ clusterId: 'cluster', sender: { id: 2, directoryId: 'new' } }))
    nodes.run(5)
    expect(a.told).toEqual(['connected 2', 'connected 2'])
  })

  it('disconnect on garbage, silence, a second Hello or too many pending handshakes', async () => {
    const nodes = new Nodes()
    const a = await nodes.node(1)
    const greeting = peerCodec.encodeHello({ clusterId: 'cluster', sender: { id: 9, directoryId: 'd' } })
    const noise = nodes.rawStream('node-1')
    noise.stream.send(Buffer.from('GET / HTTP/1.1'))
    const twice = nodes.rawStream('node-1')
    twice.stream.send(greeting)
    twice.stream.send(greeting)
    const silent = nodes.rawStream('node-1')
    nodes.run()
    expect([noise.isClosed(), twice.isClosed(), silent.isClosed()]).toEqual([true, true, false])
    nodes.run(limits.peerHelloMs)
    expect(silent.isClosed()).toBe(true)
    const strangers = Array.from({ length: limits.peerPendingHandshakesMax + 3 }, () =>
      nodes.rawStream('node-1'),
    )
    nodes.run()
    expect(strangers.filter(({ isClosed }) => isClosed()).length).toBe(3)
    expect(a.told).toEqual(['connected 9', 'disconnected 9'])
  })

  it('close a stream whose peer does not read', async () => {
    const nodes = new Nodes()
    const [a, b] = [await nodes.node(1), await nodes.node(2)]
    a.aim(2)
    nodes.run()
    nodes.network.deaf.add('node-2')
    const bytes = Buffer.alloc(1024 * 1024)
    const piece: RaftMessage = {
      type: 'snapshot-chunk',
      epoch: 1,
      leaderId: 1,
      snapshot: { endOffset: 1, epoch: 1 },
      position: 0,
      bytes,
      isLast: false,
    }
    for (let sent = 0; sent <= limits.peerUnsentBytesMax + 2 * bytes.length; sent += bytes.length)
      a.links.send(2, piece)
    expect(a.told).toEqual(['connected 2', 'disconnected 2'])
    expect(b.told).toEqual(['connected 1'])
  })
})

describe('clock readings', () => {
  function exchange(wallMs: number) {
    const readings: string[] = []
    const clocks: ClockExchange = {
      read: () => ({ wallMs, isConfirmed: true, jumpMs: 0 }),
      onPeerReading: (peer, reading) => readings.push(`${peer}: ${reading.wallMs}`),
    }
    return { clocks, readings }
  }

  it('arrive with the Hello, and then periodically', async () => {
    const nodes = new Nodes()
    const [first, second] = [exchange(1_000), exchange(2_000)]
    const one = await nodes.node(1, 'cluster', 'one', first.clocks)
    await nodes.node(2, 'cluster', 'two', second.clocks)
    one.aim(2)
    nodes.run(2_500)
    expect([first.readings, second.readings]).toEqual([Array(2).fill('2: 2000'), Array(2).fill('1: 1000')])
  })

  it('are not sent to a node whose Hello has none', async () => {
    const nodes = new Nodes()
    await nodes.node(1, 'cluster', 'one', exchange(1_000).clocks)
    const frames: unknown[] = []
    const stream = nodes.network.peersOf('node-2').openStream({ host: 'node-1', port: 1 }, null, {
      received: (frame) => frames.push(peerCodec.decodeFrame(frame)?.type),
      closed: () => frames.push('closed'),
    })
    stream.send(peerCodec.encodeHello({ clusterId: 'cluster', sender: { id: 2, directoryId: 'two' } }))
    nodes.run(10_000)
    expect(frames).toEqual(['hello'])
  })
})
