/** Broker sessions and fencing on the active controller. */
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { ControllerDuties } from '../../../src/broker/controller/active/controller-duties.ts'
import type {
  ClusterQuorum,
  LeadershipListener,
  MetadataListener,
} from '../../../src/broker/quorum/metadata-quorum.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { deltaBetween } from '../../../src/coordination/metadata/image/image-delta.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { Network } from '../../../src/runtime/network.ts'
import { cluster } from '../../coordination/metadata/support.ts'
import { TestClock } from '../../storage/support/world.ts'

const SESSION_MS = 2_500

/** Node 1 as the controller of three brokers. Every command that it submits fails. */
class Fixture {
  readonly clock = new TestClock()
  image: MetadataImage = cluster(null, null, null)
  readonly #listeners: MetadataListener[] = []
  readonly duties: ControllerDuties
  submitted = 0
  leaderContactMs = Number.NEGATIVE_INFINITY
  readonly probed: string[] = []
  /** Addresses that refuse connections. All others time out. */
  readonly refused = new Set<string>()
  readonly #terms: LeadershipListener[] = []
  readonly #leaderListeners: Array<(leaderId: number) => void> = []

  constructor(heartbeatIntervalMs = 250) {
    const fixture = this
    const quorum = {
      get image() {
        return fixture.image
      },
      isActive: true,
      get leaderContactMs() {
        return fixture.leaderContactMs
      },
      submit: () => {
        this.submitted++
        return Promise.reject(new Error('disk full'))
      },
      listen: (listener: MetadataListener) => this.#listeners.push(listener),
      onLeaderKnown: (listener: (leaderId: number) => void) => this.#leaderListeners.push(listener),
      onLeadership: (listener: LeadershipListener) => this.#terms.push(listener),
    } as unknown as ClusterQuorum
    const network = {
      connect: (host: string, port: number) => {
        const address = `${host}:${port}`
        this.probed.push(address)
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

  /** Resigns in favour of `leaderId`, or of no known leader for -1. */
  resign(leaderId: number): void {
    for (const term of this.#terms) term.resign()
    for (const listener of this.#leaderListeners) listener(leaderId)
  }

  /** The broker's registered incarnation. */
  incarnation(brokerId: number): { brokerId: number; brokerEpoch: bigint } {
    return { brokerId, brokerEpoch: this.image.brokers.get(brokerId)?.epoch ?? -1n }
  }

  async applyImage(image: MetadataImage): Promise<void> {
    const delta = deltaBetween(this.image, image)
    this.image = image
    for (const listener of this.#listeners) await listener(image, delta)
  }
}

describe('ControllerDuties', () => {
  it('retries a failed fencing, and meanwhile lets another process register with that id', async () => {
    const fixture = new Fixture()
    fixture.duties.renewSession(fixture.incarnation(2))
    const before = fixture.submitted
    fixture.clock.advance(SESSION_MS + 1)
    await Promise.resolve()
    expect(fixture.submitted).toBeGreaterThan(before)
    expect(fixture.duties.hasLiveSession(2)).toBe(false)
    const after = fixture.submitted
    fixture.clock.advance(SESSION_MS + 1)
    expect(fixture.submitted).toBeGreaterThan(after)
  })

  it('fences the previous controller at once if a probe during the election found it dead', async () => {
    const fixture = new Fixture()
    fixture.resign(3)
    const { endPoints } = fixture.image.brokers.get(3) ?? { endPoints: [] }
    for (const { host, port } of endPoints) fixture.refused.add(`${host}:${port}`)
    fixture.duties.onDisconnected(3)
    await setImmediate()
    const before = fixture.submitted
    fixture.lead()
    const atOnce = fixture.submitted
    fixture.resign(3)
    fixture.clock.advance(1_000)
    const later = fixture.submitted
    fixture.lead()
    // The broker is fenced with the first commands, unless the probe result is stale.
    expect(atOnce - before).toBe(fixture.submitted - later + 1)
  })

  it('reads pending heartbeats after a pause before it fences a broker', async () => {
    const fixture = new Fixture()
    for (const broker of [1, 2, 3]) fixture.duties.renewSession(fixture.incarnation(broker))
    const before = fixture.submitted
    // Overdue timers run before the sockets are read.
    fixture.clock.nowMs += SESSION_MS + 200
    fixture.clock.advance(0)
    fixture.duties.renewSession(fixture.incarnation(1))
    fixture.clock.advance(10)
    fixture.duties.renewSession(fixture.incarnation(2))
    fixture.clock.advance(10)
    expect(fixture.submitted).toBe(before)
    fixture.clock.advance(SESSION_MS / 2)
    expect(fixture.submitted).toBe(before + 1)
  })

  it.each([
    ['that ends just as the sessions expire', SESSION_MS + 50, []],
    ['after which a heartbeat arrives before any timer runs', SESSION_MS + 200, [1]],
  ])('detects a pause %s', async (_, frozenMs, heardFirst) => {
    const fixture = new Fixture()
    for (const broker of [1, 2, 3]) fixture.duties.renewSession(fixture.incarnation(broker))
    const before = fixture.submitted
    fixture.clock.nowMs += frozenMs
    for (const broker of heardFirst) fixture.duties.renewSession(fixture.incarnation(broker))
    fixture.clock.advance(10)
    for (const broker of [1, 2, 3]) fixture.duties.renewSession(fixture.incarnation(broker))
    fixture.clock.advance(SESSION_MS / 2)
    expect(fixture.submitted).toBe(before)
  })

  it('waits at least one heartbeat interval after a pause', async () => {
    const fixture = new Fixture(1_500)
    const before = fixture.submitted
    fixture.clock.nowMs += SESSION_MS + 200
    fixture.clock.advance(1_500)
    for (const broker of [1, 2, 3]) fixture.duties.renewSession(fixture.incarnation(broker))
    fixture.clock.advance(1_500)
    expect(fixture.submitted).toBe(before)
  })

  it('keeps a session live after a pause until the grace period ends', () => {
    const fixture = new Fixture()
    fixture.duties.renewSession(fixture.incarnation(2))
    fixture.clock.nowMs += SESSION_MS + 200
    expect(fixture.duties.hasLiveSession(2)).toBe(true)
    fixture.clock.advance(SESSION_MS)
    expect(fixture.duties.hasLiveSession(2)).toBe(false)
  })

  it('fences unresponsive brokers when re-elected after a pause', async () => {
    const fixture = new Fixture()
    fixture.clock.nowMs += SESSION_MS + 200
    fixture.resign(-1)
    fixture.lead()
    const before = fixture.submitted
    fixture.clock.advance(2 * SESSION_MS)
    expect(fixture.submitted).toBeGreaterThan(before)
  })

  it('fences unresponsive brokers even if every check is late', async () => {
    const fixture = new Fixture()
    const before = fixture.submitted
    for (let round = 0; round < 3; round++) {
      fixture.clock.nowMs += SESSION_MS
      fixture.clock.advance(0)
    }
    expect(fixture.submitted).toBeGreaterThan(before)
  })

  it.each([
    ['counts the time for which the previous controller has been unresponsive', 2, 1],
    ['gives a full session timeout to a controller from before its own last term', -1, 0],
  ])('%s', (_, leaderId, fenced) => {
    const fixture = new Fixture()
    fixture.resign(2)
    fixture.lead()
    fixture.resign(leaderId)
    fixture.lead()
    const before = fixture.submitted
    fixture.clock.advance(SESSION_MS - 100)
    expect(fixture.submitted - before).toBe(fenced)
  })

  it.each([
    ['a session timeout after the last contact', 200, SESSION_MS - 200],
    ['no sooner than its lease allows', 60_000, 1_000],
  ])('fences the previous controller %s', (_, silentMs, fencedAfterMs) => {
    const fixture = new Fixture()
    fixture.resign(2)
    fixture.leaderContactMs = fixture.clock.nowMs - silentMs
    fixture.lead()
    const before = fixture.submitted
    fixture.clock.advance(fencedAfterMs)
    expect(fixture.submitted).toBe(before)
    fixture.clock.advance(2)
    expect(fixture.submitted).toBe(before + 1)
  })

  it('ends the session of a fenced or unregistered broker', async () => {
    for (const how of ['fenced', 'unregistered'] as const) {
      const fixture = new Fixture()
      const broker = fixture.image.brokers.get(2)
      if (broker === undefined) throw new Error('no broker 2')
      fixture.duties.renewSession(fixture.incarnation(2))
      expect(fixture.duties.hasLiveSession(2)).toBe(true)
      const { brokers: all } = fixture.image
      const brokers = how === 'fenced' ? all.with(2, { ...broker, fenced: true }) : all.without(2)
      await fixture.applyImage({ ...fixture.image, brokers })
      expect(fixture.duties.hasLiveSession(2)).toBe(false)
    }
  })

  it('starts a session for a broker that is unfenced without a new heartbeat', async () => {
    const fixture = new Fixture()
    const unfenced = fixture.image
    const broker = unfenced.brokers.get(2)
    if (broker === undefined) throw new Error('no broker 2')
    fixture.duties.renewSession(fixture.incarnation(2))
    await fixture.applyImage({ ...unfenced, brokers: unfenced.brokers.with(2, { ...broker, fenced: true }) })
    await fixture.applyImage(unfenced)
    expect(fixture.duties.hasLiveSession(2)).toBe(false)
    fixture.clock.advance(SESSION_MS / 2)
    for (const other of [1, 3]) fixture.duties.renewSession(fixture.incarnation(other))
    const before = fixture.submitted
    fixture.clock.advance(SESSION_MS / 2 + 1)
    expect(fixture.submitted).toBe(before + 1)
  })

  it('probes the inter-broker listener, not an external one', async () => {
    const fixture = new Fixture()
    const broker = fixture.image.brokers.get(2)
    if (broker === undefined) throw new Error('no broker 2')
    const endPoints = [
      { name: 'OUTSIDE', host: 'localhost', port: 29_092, securityProtocol: 0 },
      { name: 'INTERNAL', host: 'host-2', port: 9_092, securityProtocol: 0 },
    ]
    await fixture.applyImage({
      ...fixture.image,
      brokers: fixture.image.brokers.with(2, { ...broker, endPoints }),
    })
    fixture.probed.length = 0
    fixture.duties.onDisconnected(2)
    expect(fixture.probed).toEqual(['host-2:9092'])
  })

  it('requires every listener to refuse if the inter-broker listener is unknown', async () => {
    const fixture = new Fixture()
    const broker = fixture.image.brokers.get(2)
    if (broker === undefined) throw new Error('no broker 2')
    const endPoints = [
      { name: 'OUTSIDE', host: 'localhost', port: 29_092, securityProtocol: 0 },
      { name: 'INSIDE', host: 'host-2', port: 9_092, securityProtocol: 0 },
    ]
    await fixture.applyImage({
      ...fixture.image,
      brokers: fixture.image.brokers.with(2, { ...broker, endPoints }),
    })
    const before = fixture.submitted
    fixture.refused.add('localhost:29092')
    fixture.duties.onDisconnected(2)
    await setImmediate()
    expect(fixture.submitted).toBe(before)
    fixture.refused.add('host-2:9092')
    fixture.duties.onDisconnected(2)
    await setImmediate()
    expect(fixture.submitted).toBe(before + 1)
  })
})
