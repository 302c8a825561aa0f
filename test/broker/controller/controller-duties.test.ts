/** Whom the active controller fences, and what becomes of the sessions of those who leave. */
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { ControllerDuties } from '../../../src/broker/controller/controller-duties.ts'
import type {
  ClusterQuorum,
  LeadershipListener,
  MetadataListener,
} from '../../../src/broker/quorum/metadata-quorum.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image.ts'
import { deltaBetween } from '../../../src/coordination/metadata/image-delta.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { Network } from '../../../src/runtime/network.ts'
import { cluster } from '../../coordination/metadata/support.ts'
import { TestClock } from '../../storage/support/world.ts'

const SESSION_MS = 2_500

/** A controller, node 1, of three brokers; its commands fail. */
class Bench {
  readonly clock = new TestClock()
  image: MetadataImage = cluster(null, null, null)
  readonly #listeners: MetadataListener[] = []
  readonly duties: ControllerDuties
  submitted = 0
  leaderContactMs = Number.NEGATIVE_INFINITY
  readonly dialled: string[] = []
  /** Where nobody listens; elsewhere nobody answers. */
  readonly refused = new Set<string>()
  readonly #terms: LeadershipListener[] = []
  readonly #leaderListeners: Array<(leaderId: number) => void> = []

  constructor(heartbeatIntervalMs = 250) {
    const bench = this
    const quorum = {
      get image() {
        return bench.image
      },
      isActive: true,
      get leaderContactMs() {
        return bench.leaderContactMs
      },
      submit: () => {
        this.submitted++
        return Promise.reject(new Error('no room'))
      },
      listen: (listener: MetadataListener) => this.#listeners.push(listener),
      onLeaderKnown: (listener: (leaderId: number) => void) => this.#leaderListeners.push(listener),
      onLeadership: (listener: LeadershipListener) => this.#terms.push(listener),
    } as unknown as ClusterQuorum
    const network = {
      connect: (host: string, port: number) => {
        const address = `${host}:${port}`
        this.dialled.push(address)
        return this.refused.has(address)
          ? Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
          : new Promise(() => {})
      },
    } as unknown as Network
    const node = { nodeId: 1, statics: new Map<string, string>() }
    this.duties = new ControllerDuties(
      quorum,
      node,
      { clock: this.clock, network, log: silentLog },
      {
        sessionTimeoutMs: () => SESSION_MS,
        heartbeatIntervalMs: () => heartbeatIntervalMs,
        interBrokerListener: 'INTERNAL',
        rebalances: () => false,
        rebalanceIntervalMs: () => 300_000,
      },
    )
    this.lead()
  }

  lead(): void {
    for (const term of this.#terms) term.lead(1)
  }

  /** This node leads no more; then nobody does, or another. */
  resign(leaderId: number): void {
    for (const term of this.#terms) term.resign()
    for (const listener of this.#leaderListeners) listener(leaderId)
  }

  /** The broker's life as it is registered. */
  life(brokerId: number): { brokerId: number; brokerEpoch: bigint } {
    return { brokerId, brokerEpoch: this.image.brokers.get(brokerId)?.epoch ?? -1n }
  }

  async become(image: MetadataImage): Promise<void> {
    const delta = deltaBetween(this.image, image)
    this.image = image
    for (const listener of this.#listeners) await listener(image, delta)
  }
}

describe('the duties of the active controller', () => {
  it('a broker that could not be fenced is tried again, and bars no other process of its id', async () => {
    const bench = new Bench()
    bench.duties.heardOf(bench.life(2))
    const before = bench.submitted
    bench.clock.advance(SESSION_MS + 1)
    await Promise.resolve()
    expect(bench.submitted).toBeGreaterThan(before)
    expect(bench.duties.hasLiveSession(2)).toBe(false)
    const after = bench.submitted
    bench.clock.advance(SESSION_MS + 1)
    expect(bench.submitted).toBeGreaterThan(after)
  })

  it('a new controller knows already that the broker of the one before is gone', async () => {
    const bench = new Bench()
    bench.resign(3)
    const { endPoints } = bench.image.brokers.get(3) ?? { endPoints: [] }
    for (const { host, port } of endPoints) bench.refused.add(`${host}:${port}`)
    bench.duties.connectionLost(3)
    await setImmediate()
    const before = bench.submitted
    bench.lead()
    const atOnce = bench.submitted
    bench.resign(3)
    bench.clock.advance(1_000)
    const later = bench.submitted
    bench.lead()
    // The broker is fenced with the first decisions, unless it was seen long ago.
    expect(atOnce - before).toBe(bench.submitted - later + 1)
  })

  it('a controller that was frozen hears what brokers have said meanwhile before it fences any', async () => {
    const bench = new Bench()
    for (const broker of [1, 2, 3]) bench.duties.heardOf(bench.life(broker))
    const before = bench.submitted
    // Timers that are overdue run before anything is read.
    bench.clock.nowMs += SESSION_MS + 200
    bench.clock.advance(0)
    bench.duties.heardOf(bench.life(1))
    bench.clock.advance(10)
    bench.duties.heardOf(bench.life(2))
    bench.clock.advance(10)
    expect(bench.submitted).toBe(before)
    bench.clock.advance(SESSION_MS / 2)
    expect(bench.submitted).toBe(before + 1)
  })

  it.each([
    ['that ends just as the sessions do', SESSION_MS + 50, []],
    ['after which one broker is heard of before any timer runs', SESSION_MS + 200, [1]],
  ])('a freeze %s is noticed too', async (_, frozenMs, heardFirst) => {
    const bench = new Bench()
    for (const broker of [1, 2, 3]) bench.duties.heardOf(bench.life(broker))
    const before = bench.submitted
    bench.clock.nowMs += frozenMs
    for (const broker of heardFirst) bench.duties.heardOf(bench.life(broker))
    bench.clock.advance(10)
    for (const broker of [1, 2, 3]) bench.duties.heardOf(bench.life(broker))
    bench.clock.advance(SESSION_MS / 2)
    expect(bench.submitted).toBe(before)
  })

  it('a controller that was frozen listens for as long as brokers may pause between heartbeats', async () => {
    const bench = new Bench(1_500)
    const before = bench.submitted
    bench.clock.nowMs += SESSION_MS + 200
    bench.clock.advance(1_500)
    for (const broker of [1, 2, 3]) bench.duties.heardOf(bench.life(broker))
    bench.clock.advance(1_500)
    expect(bench.submitted).toBe(before)
  })

  it('a controller that was frozen lets no other process take the id of a broker that it has not heard out', () => {
    const bench = new Bench()
    bench.duties.heardOf(bench.life(2))
    bench.clock.nowMs += SESSION_MS + 200
    expect(bench.duties.hasLiveSession(2)).toBe(true)
    bench.clock.advance(SESSION_MS)
    expect(bench.duties.hasLiveSession(2)).toBe(false)
  })

  it('a controller that leads again after a freeze fences who is silent', async () => {
    const bench = new Bench()
    bench.clock.nowMs += SESSION_MS + 200
    bench.resign(-1)
    bench.lead()
    const before = bench.submitted
    bench.clock.advance(2 * SESSION_MS)
    expect(bench.submitted).toBeGreaterThan(before)
  })

  it('a controller that is always late fences who is silent all the same', async () => {
    const bench = new Bench()
    const before = bench.submitted
    for (let round = 0; round < 3; round++) {
      bench.clock.nowMs += SESSION_MS
      bench.clock.advance(0)
    }
    expect(bench.submitted).toBeGreaterThan(before)
  })

  it.each([
    ['who led before has been silent already', 2, 1],
    ['who led before this node did so last has the whole time-out', -1, 0],
  ])('%s', (_, leaderId, fenced) => {
    const bench = new Bench()
    bench.resign(2)
    bench.lead()
    bench.resign(leaderId)
    bench.lead()
    const before = bench.submitted
    bench.clock.advance(SESSION_MS - 100)
    expect(bench.submitted - before).toBe(fenced)
  })

  it.each([
    ['a session timeout after the last contact', 200, SESSION_MS - 200],
    ['no sooner than its lease allows', 60_000, 1_000],
  ])('fences the previous controller %s', (_, silentMs, fencedAfterMs) => {
    const bench = new Bench()
    bench.resign(2)
    bench.leaderContactMs = bench.clock.nowMs - silentMs
    bench.lead()
    const before = bench.submitted
    bench.clock.advance(fencedAfterMs)
    expect(bench.submitted).toBe(before)
    bench.clock.advance(2)
    expect(bench.submitted).toBe(before + 1)
  })

  it('the session of a broker that is fenced or unregistered is over', async () => {
    for (const how of ['fenced', 'unregistered'] as const) {
      const bench = new Bench()
      const broker = bench.image.brokers.get(2)
      if (broker === undefined) throw new Error('no broker 2')
      bench.duties.heardOf(bench.life(2))
      expect(bench.duties.hasLiveSession(2)).toBe(true)
      const { brokers: all } = bench.image
      const brokers = how === 'fenced' ? all.with(2, { ...broker, fenced: true }) : all.without(2)
      await bench.become({ ...bench.image, brokers })
      expect(bench.duties.hasLiveSession(2)).toBe(false)
    }
  })

  it('a broker that is unfenced by a heartbeat from before its fencing was known is watched, though it says no more', async () => {
    const bench = new Bench()
    const unfenced = bench.image
    const broker = unfenced.brokers.get(2)
    if (broker === undefined) throw new Error('no broker 2')
    bench.duties.heardOf(bench.life(2))
    await bench.become({ ...unfenced, brokers: unfenced.brokers.with(2, { ...broker, fenced: true }) })
    await bench.become(unfenced)
    expect(bench.duties.hasLiveSession(2)).toBe(false)
    bench.clock.advance(SESSION_MS / 2)
    for (const other of [1, 3]) bench.duties.heardOf(bench.life(other))
    const before = bench.submitted
    bench.clock.advance(SESSION_MS / 2 + 1)
    expect(bench.submitted).toBe(before + 1)
  })

  it('a broker is looked for where other brokers reach it, not where clients from outside do', async () => {
    const bench = new Bench()
    const broker = bench.image.brokers.get(2)
    if (broker === undefined) throw new Error('no broker 2')
    const endPoints = [
      { name: 'OUTSIDE', host: 'localhost', port: 29_092, securityProtocol: 0 },
      { name: 'INTERNAL', host: 'host-2', port: 9_092, securityProtocol: 0 },
    ]
    await bench.become({ ...bench.image, brokers: bench.image.brokers.with(2, { ...broker, endPoints }) })
    bench.dialled.length = 0
    bench.duties.connectionLost(2)
    expect(bench.dialled).toEqual(['host-2:9092'])
  })

  it('a broker is not given up for one address, where this controller does not know which is between brokers', async () => {
    const bench = new Bench()
    const broker = bench.image.brokers.get(2)
    if (broker === undefined) throw new Error('no broker 2')
    const endPoints = [
      { name: 'OUTSIDE', host: 'localhost', port: 29_092, securityProtocol: 0 },
      { name: 'INSIDE', host: 'host-2', port: 9_092, securityProtocol: 0 },
    ]
    await bench.become({ ...bench.image, brokers: bench.image.brokers.with(2, { ...broker, endPoints }) })
    const before = bench.submitted
    bench.refused.add('localhost:29092')
    bench.duties.connectionLost(2)
    await setImmediate()
    expect(bench.submitted).toBe(before)
    bench.refused.add('host-2:9092')
    bench.duties.connectionLost(2)
    await setImmediate()
    expect(bench.submitted).toBe(before + 1)
  })
})
