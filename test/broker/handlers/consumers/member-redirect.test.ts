/** Which members a coordinator lists as absent, and which fetches are attributed to them. */
import { describe, expect, it } from 'vitest'
import {
  ABSENT_MEMBERS_INTERVAL_MS,
  ABSENT_MEMBERS_LEASE_MS,
  AbsentMembers,
} from '../../../../src/broker/coordinators/groups/absent-member-lists.ts'
import { MemberRedirect } from '../../../../src/broker/handlers/consumers/member-redirect.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { assignmentOf, KafkajsGroup } from '../../../coordination/groups/rejoin/kafkajs-group.ts'

class TestClock {
  nowMs = 0
  readonly timers = new Set<{ dueMs: number; callback: () => void }>()
  monotonicMs = () => this.nowMs
  endOfTurn = (callback) => queueMicrotask(callback)

  schedule(delayMs: number, callback: () => void) {
    const timer = { dueMs: this.nowMs + delayMs, callback }
    this.timers.add(timer)
    return { cancel: () => this.timers.delete(timer) }
  }

  async pass(ms: number): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      await new Promise(setImmediate)
      this.nowMs += 100
      for (const timer of [...this.timers])
        if (timer.dueMs <= this.nowMs && this.timers.delete(timer)) timer.callback()
    }
    await new Promise(setImmediate)
  }
}

describe('the list of absent members', () => {
  /** Broker 1 has loaded a group. Broker 2 is running, and broker 3 is fenced. */
  function successor({ isr = [1, 2], replicas = [1, 2, 3], leader = 1, fencedId = 3 } = {}) {
    const clock = new TestClock()
    const group = new KafkajsGroup({ t: 2 }).stabilize({ a: [0], b: [1] })
    group.reload()
    const coordinator = {
      phase: 'serving',
      partition: { leaderEpoch: 7 },
      get state() {
        return group.state
      },
    }
    const brokers = [1, 2, 3].map((id) => [
      id,
      { id, epoch: 1n, fenced: id === fencedId, endPoints: [{ name: 'L', host: `node${id}`, port: 1 }] },
    ])
    const image = {
      ...emptyImage,
      brokers: new Map(brokers),
      topicIds: new Map([['__consumer_offsets', 'id']]),
      topics: new Map([['id', { partitions: new Map([[0, { leader, isr, replicas }]]) }]]),
    }
    const sent = []
    const peer = { response: Promise.resolve(['c-a', 'c-b']), isClosed: false }
    const list = new AbsentMembers(() => ({
      world: { clock },
      config: { nodeId: 1, interBrokerListener: 'L' },
      quorum: { image },
      groups: { at: () => coordinator },
      connectToBroker: async (host) => ({
        request(_api, { members }) {
          sent.push(`${host}: ${members.map(({ memberId }) => memberId)}`)
          return peer.response
        },
        close: () => Object.assign(peer, { isClosed: true }),
      }),
    }))
    const listed = () => list.ofClient('c', '/::1').map(({ memberId }) => memberId)
    return { clock, group, coordinator, list, listed, sent, peer, image }
  }

  it('reaches the running brokers after the load, and ends when the last member has returned', async () => {
    const { clock, group, coordinator, list, listed, sent } = successor()
    coordinator.phase = 'loading'
    list.onMetadataChanged()
    list.onMetadataChanged()
    expect(listed()).toEqual([])

    coordinator.phase = 'serving'
    await clock.pass(ABSENT_MEMBERS_INTERVAL_MS)
    expect(listed()).toEqual(['c-a', 'c-b'])
    expect([...list.ofClient('c', '/::2'), ...list.ofClient('d', '/::1')]).toEqual([])
    for (const name of ['a', 'b']) {
      group.beat(name)
      await clock.pass(ABSENT_MEMBERS_INTERVAL_MS)
    }
    await clock.pass(ABSENT_MEMBERS_LEASE_MS)
    expect(sent).toEqual(['node2: c-a,c-b', 'node2: c-a,c-b', 'node2: c-b', 'node2: '])
    expect(clock.timers.size).toBe(0)
  })

  it('is sent if the former coordinator was drained before it stopped', async () => {
    const { clock, list, listed } = successor({ replicas: [1, 2] })
    list.onMetadataChanged()
    await clock.pass(ABSENT_MEMBERS_INTERVAL_MS)
    expect(listed()).toEqual(['c-a', 'c-b'])
  })

  it('omits a member for which another broker has a lookalike', async () => {
    const { clock, list, listed, peer } = successor()
    peer.response = Promise.resolve(['c-b'])
    list.onMetadataChanged()
    await clock.pass(ABSENT_MEMBERS_INTERVAL_MS)
    expect(listed()).toEqual(['c-b'])
  })

  it('gets a response without the members that share client id, host and a partition with a present one', () => {
    const { group, list } = successor()
    group.beat('a')
    const lookalike = { clientId: 'c', clientHost: '/::1', assignment: assignmentOf({ t: [0, 1] }) }
    const differences = {
      same: {},
      id: { clientId: 'd' },
      host: { clientHost: '/::2' },
      topic: { assignment: assignmentOf({ u: [0] }) },
      absent: { assignment: assignmentOf({ t: [1] }) },
    }
    const members = Object.entries(differences).map(([memberId, one]) => ({ memberId, ...lookalike, ...one }))
    expect(list.onList({ brokerId: 2, members, rebalancing: [] })).toEqual(['id', 'host', 'topic', 'absent'])
  })

  it.each([{ isr: [1, 2, 3], fencedId: null }, { leader: 2 }])('is not sent with %j', async (options) => {
    const { clock, list, listed, sent } = successor(options)
    list.onMetadataChanged()
    await clock.pass(100)
    expect({ listed: listed(), sent, timers: clock.timers.size }).toEqual({
      listed: [],
      sent: [],
      timers: 0,
    })
  })

  it('does not queue up for a broker that does not respond, and stops with the broker', async () => {
    const { clock, list, sent, peer } = successor()
    peer.response = new Promise(() => {})
    list.onMetadataChanged()
    await clock.pass(1_000)
    list.close()
    list.onMetadataChanged()
    expect({ sent: sent.length, timers: clock.timers.size }).toEqual({ sent: 1, timers: 0 })
  })

  it('is sent once per interval, however often the metadata changes', async () => {
    const { clock, list, sent, peer } = successor()
    peer.response = Promise.resolve([])
    for (let i = 0; i < 3; i++) {
      list.onMetadataChanged()
      await clock.pass(0)
    }
    expect(sent).toHaveLength(1)
  })

  it('closes its connection to a broker that was fenced', async () => {
    const { clock, list, image, peer } = successor()
    list.onMetadataChanged()
    await clock.pass(0)
    image.brokers.get(2).fenced = true
    list.onMetadataChanged()
    expect(peer.isClosed).toBe(true)
  })

  it("expires when another broker's coordinator stops sending it", async () => {
    const { clock, list, listed } = successor()
    const request = {
      brokerId: 2,
      members: [
        {
          memberId: 'm',
          clientId: 'c',
          clientHost: '/::1',
          assignment: assignmentOf({ t: [0] }),
          isUnique: true,
        },
      ],
      rebalancing: [],
    }
    for (let i = 0; i < 2; i++) {
      list.onList(request)
      await clock.pass(ABSENT_MEMBERS_LEASE_MS - 100)
    }
    expect(listed()).toEqual(['m'])
    await clock.pass(100)
    expect(listed()).toEqual([])
  })
})

describe('a fetch', () => {
  function broker() {
    const clock = new TestClock()
    const member = { memberId: 'm', coordinatorEpoch: 1, assignment: assignmentOf({ t: [0, 1] }) }
    const absent = [member]
    const ofClient = (clientId, host) => (clientId === 'c' && host === '/::1' ? absent : [])
    const redirect = new MemberRedirect({
      world: { clock },
      gateway: { brokerChanges: { count: 0 }, takeRefusal: () => 0 },
      absentMembers: { ofClient },
    })
    const connectionFrom = (remoteAddress = '::1') => ({ socket: { remoteAddress } })
    const connection = connectionFrom()

    /** Returns the error code, or 0 if the fetch is served. */
    function send({ afterMs = 300, partitions = { t: [1] }, clientId = 'c', from = null } = {}): number {
      clock.nowMs += afterMs
      const topics = Object.entries(partitions).map(([topic, indexes]) => ({
        topic,
        partitions: indexes.map((partition) => ({ partition })),
      }))
      const call = { apiVersion: 11, clientId, connection: from === null ? connection : connectionFrom(from) }
      return redirect.onFetch(call, { topics }) || redirect.onResponse(call, [])
    }
    return { send, absent, member }
  }

  const REDIRECT = errorCode.REBALANCE_IN_PROGRESS

  it('is redirected three times for each connection and move', () => {
    const { send, member } = broker()
    expect([send({ afterMs: 0 }), send(), send(), send()]).toEqual([REDIRECT, REDIRECT, REDIRECT, 0])
    expect(send({ from: '::1' })).toBe(REDIRECT)
    member.coordinatorEpoch++
    expect(send()).toBe(REDIRECT)
  })

  it('is redirected again for a further member that it could belong to', () => {
    const { send, absent, member } = broker()
    while (send() === REDIRECT);
    absent.push({ ...member, memberId: 'n' })
    expect(send()).toBe(REDIRECT)
  })

  it('is served while the consumer does not back off', () => {
    const { send, absent, member } = broker()
    absent.pop()
    send()
    absent.push(member)
    expect([99, 99, 100].map((afterMs) => send({ afterMs }))).toEqual([0, 0, REDIRECT])
  })

  it.each([
    { clientId: 'd' },
    { from: '::2' },
    { partitions: { t: [1, 2] } },
    { partitions: { t: [1], u: [0] } },
  ])('is served with %j', (difference) => {
    expect(broker().send(difference)).toBe(0)
  })
})
