/** `sluice explain group`: each cause of a rebalance and of lag is staged, and must be named. */
import { describe, expect, it } from 'vitest'
import { CoordinatorLink } from '../../../src/client/group/coordinator-link.ts'
import { commitOffsets } from '../../../src/client/group/offsets.ts'
import { Client } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { explain } from '../../../src/protocol/extensions/explain.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { leaveGroup } from '../../../src/protocol/messages/leave-group.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'
import { classicMember } from './classic-member.ts'
import { causesOf, explained, run, write } from './staging.ts'

const configs = { 'group.initial.rebalance.delay.ms': 0 }
const start = (options = {}) =>
  startSimulation({ topics: [{ name: 'orders', partitions: 2 }, 'other'], configs, ...options })

const classic = (world, clientId: string, options = {}) =>
  classicMember(world.client(clientId, { clientId }), options)

function modern(world, memberId: string) {
  const cluster = world.client(memberId, { clientId: memberId })
  const link = new CoordinatorLink(cluster, 'g')
  let memberEpoch = 0
  return async (fields = {}) => {
    const joining = { rebalanceTimeoutMs: 5_000, subscribedTopicNames: ['orders'], topicPartitions: [] }
    const body = { groupId: 'g', memberId, memberEpoch, ...(memberEpoch === 0 && joining), ...fields }
    for (;;) {
      const response = await world.settled(cluster.retrying(() => link.request(consumerGroupHeartbeat, body)))
      memberEpoch = response.memberEpoch
      if (response.errorCode === 0) return
      await world.advance(100)
    }
  }
}

async function lastChange(world) {
  const { history } = await explained(world, 'group g')
  return history.findLast(({ cause }) => cause !== 'rebalance-completed')
}

describe('a rebalance of a classic group', () => {
  it('names the member that joined, changed its subscription, rejoined and left', async () => {
    await using world = await start()
    const { member, join } = classic(world, 'billing')
    await world.settled(join())
    const { memberId } = member.metadata
    await world.settled(join(['orders', 'other']))
    await world.settled(join(['orders', 'other']))
    await world.settled(member.leave())
    const { history } = await explained(world, 'group g')
    expect(causesOf(history.filter((event) => event.memberId === memberId))).toEqual([
      'member-joined',
      'subscription-changed',
      'member-rejoined',
      'member-left',
    ])
    expect(history[1].message).toBe('Generation 1 is stable, with 1 member(s)')
  })

  it('reports repeated session timeouts', async () => {
    await using world = await start()
    for (const name of ['a', 'b', 'c']) {
      await world.settled(classic(world, name, { sessionTimeoutMs: 6_000 }).join())
      await world.advance('7s')
    }
    expect(await lastChange(world)).toMatchObject({
      cause: 'session-timeout',
      message: expect.stringMatching(/client "c".*session timeout of 6 s$/),
      remedy: expect.stringContaining('heartbeat'),
    })
    expect(causesOf((await explained(world, 'group g')).findings)).toEqual(['frequent-rebalances'])
  })

  it('reports the rebalance in progress, and then the member that did not rejoin', async () => {
    await using world = await start()
    await world.settled(classic(world, 'busy').join())
    const joining = classic(world, 'new').join()
    await world.advance('1s')
    expect(causesOf((await explained(world, 'group g')).findings)).toEqual(['rebalancing'])
    await world.settled(joining)
    expect(await lastChange(world)).toMatchObject({
      cause: 'rebalance-timeout',
      message: expect.stringMatching(/client "busy".*did not rejoin within its rebalance timeout of 20 s/),
    })
  })

  it("recognizes the Java consumer's poll timeout, and keeps a client's text out of the terminal", async () => {
    await using world = await start()
    const { member, join } = classic(world, 'java')
    await world.settled(join())
    const reason = 'consumer poll timeout has expired.\n\u009b31m'
    const members = [{ memberId: member.metadata.memberId, reason }]
    await world.settled(member.link.request(leaveGroup, { groupId: 'g', members }))
    expect((await lastChange(world)).cause).toBe('poll-timeout')
    const { output } = await sluiceIn(world, 'explain group g')
    expect(output).toContain('expired.\\n\\u009b31m".\n    Remedy: Process fewer records')
  })

  it('reports a static member only if its restart causes a rebalance', async () => {
    await using world = await start()
    const restart = (...names) =>
      world.settled(classic(world, 'app', { instanceId: 'app-0' }).join(['orders'], [0], names))
    await restart('range')
    await restart('range')
    expect((await lastChange(world)).cause).toBe('member-joined')
    await restart('sticky', 'range')
    expect((await lastChange(world)).cause).toBe('static-member-restarted')
  })

  it('keeps the history when the coordinator moves', async () => {
    await using world = await start({ nodes: 3 })
    await world.settled(classic(world, 'early').join())
    const { admin } = new Client(world.client())
    const [{ coordinator }] = await world.settled(admin.describeGroups(['g']))
    await world.partition(
      [coordinator],
      world.nodes.filter((id) => id !== coordinator),
    )
    await world.advance('10s')
    await world.heal()
    await world.advance('5s')
    expect((await lastChange(world)).message).toContain('client "early"')
  })
})

describe('a rebalance of a consumer group', () => {
  it('names each cause and its member', async () => {
    await using world = await start()
    const [a, b] = [modern(world, 'a'), modern(world, 'b')]
    await a()
    await a({ subscribedTopicNames: ['orders', 'other'] })
    await run(world, 'topic add-partitions orders 4 --execute')
    await a()
    await b()
    // `a` receives its smaller assignment, and never confirms the revocation.
    await a()
    await world.advance('6s')
    await b({ memberEpoch: -1 })
    await modern(world, 'c')()
    await world.advance('50s')
    const { history } = await explained(world, 'group g')
    expect(history.map(({ memberId, cause }) => `${memberId} ${cause}`)).toEqual([
      'a member-joined',
      'a subscription-changed',
      'a topics-changed',
      'b member-joined',
      'a rebalance-timeout',
      'b member-left',
      'c member-joined',
      'c session-timeout',
    ])
  })
})

describe('lag', () => {
  /** A member that has owned `partitions` for longer than the window, with offset 0 committed in both partitions. */
  async function settledGroup(world, partitions = [0, 1]) {
    const { member, join } = classic(world, 'app')
    await world.settled(join(['orders'], partitions))
    const commit = (...offsets) =>
      world.settled(
        commitOffsets(
          world.client(),
          member.metadata,
          offsets.map((offset, partition) => ({ topic: 'orders', partition, offset })),
        ),
      )
    await commit(0, 0)
    await world.advance('80s')
    return { member, commit }
  }

  const findings = async (world) =>
    (await explained(world, 'group g')).findings.map(({ cause, partition }) => `${cause} ${partition}`)

  it('finds nothing while the group keeps up, and then a stalled member', async () => {
    await using world = await start()
    const { commit } = await settledGroup(world)
    await write(world, 'orders', 100)
    expect(await findings(world)).toEqual([])
    await commit(95, 0)
    expect(await findings(world)).toEqual([])
    await world.advance('80s')
    expect(await findings(world)).toEqual(['consumer-stalled 0'])
  })

  it.each([
    { assigned: [0, 1], second: 100, expected: ['consumer-slow 0', 'consumer-slow 1'] },
    { assigned: [0, 1], second: 10, expected: ['hot-partition 0'] },
    { assigned: [0], second: 100, expected: ['too-few-partitions 0', 'partition-unassigned 1'] },
  ])('compares appends with commits: $expected', async ({ assigned, second, expected }) => {
    await using world = await start()
    const { commit } = await settledGroup(world, assigned)
    await write(world, 'orders', 100)
    await write(world, 'orders', second, { partition: 1 })
    await commit(10, 10)
    expect(await findings(world)).toEqual(expected)
    const { output } = await sluiceIn(world, 'explain group g')
    expect(output).toMatch(
      /orders-0: Lag 90: in the last \d+ s, producers wrote 100 records, and member ".+" committed 10/,
    )
  })

  it('finds a group without members, and records deleted before they were consumed', async () => {
    await using world = await start()
    const { member } = await settledGroup(world)
    await write(world, 'orders', 10)
    await world.settled(member.leave())
    expect(await findings(world)).toEqual(['no-members null'])
    await run(world, 'topic delete-records orders 0 4 --execute')
    expect(await findings(world)).toEqual(['no-members null', 'offset-out-of-range 0'])
  })

  it('finds the transaction that a read_committed consumer waits for', async () => {
    await using world = await start()
    await settledGroup(world)
    const transaction = await world.settled(
      new Client(world.client()).producer({ transactionalId: 'tx' }).beginTransaction(),
    )
    await world.settled(transaction.send('orders', { value: 'x', partition: 0 }))
    await write(world, 'orders', 10)
    expect(await findings(world)).toEqual(['transaction-open 0'])
  })
})

it('needs DESCRIBE on the group, and omits the topics that the user may not describe', async () => {
  const acls = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }
  await using world = await start({ configs: { ...configs, ...acls } })
  await world.settled(classic(world, 'app').join())
  expect((await explained(world, 'group g')).findings).toEqual([])
  await run(world, 'acl add alice --topic orders --operation describe')
  expect((await explained(world, 'group g')).findings).toMatchObject([{ cause: 'topics-hidden' }])
  expect(JSON.stringify(await explained(world, 'group g'))).not.toContain('orders')
  const cluster = world.client()
  const request = (body) => world.settled(cluster.request(null, explain, body))
  expect(await request({ groupId: 'g', topics: [{ name: 'orders', partitions: [0] }] })).toMatchObject({
    errorCode: errorCode.TOPIC_AUTHORIZATION_FAILED,
    leaders: [],
  })
  await run(world, 'acl add alice --group g --operation describe')
  expect(await request({ groupId: 'g', topics: [] })).toMatchObject({
    errorCode: errorCode.GROUP_AUTHORIZATION_FAILED,
    groupEvents: [],
  })
  const tooMany = [{ name: 'other', partitions: Array(1_001).fill(0) }]
  expect((await request({ groupId: null, topics: tooMany })).errorCode).toBe(errorCode.INVALID_REQUEST)
})
