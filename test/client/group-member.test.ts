/** A group member against simulated brokers. */
import { expect, it } from 'vitest'
import { addPartitions, createTopic } from '../../src/client/admin/topics.ts'
import { committedOffsets } from '../../src/client/group/offsets.ts'
import { GroupMember } from '../../src/client/group-member.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { hostTurn } from '../../src/runtime/node/host-turn.ts'
import { Simulation } from '../../src/simulation/simulation.ts'

const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 }
const settings = { 'offsets.topic.num.partitions': '1', 'group.initial.rebalance.delay.ms': '0' }

it('rediscovers its coordinator when the old one is unreachable', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, settings, hostTurn })
  await simulation.start()
  const cluster = simulation.client('member', { requestTimeoutMs: 1_000 })
  const topic = { name: 'orders', partitions: 1, replicationFactor: 3, configs: {} }
  await simulation.settled(createTopic(cluster, topic))
  const member = new GroupMember(cluster, { groupId: 'team', topics: ['orders'], ...timeouts })
  const share = [{ topic: 'orders', partition: 0 }]
  expect(await simulation.settled(member.join())).toEqual(share)
  simulation.node(await simulation.settled(cluster.coordinator('team'))).kill()

  expect(await simulation.settled(member.commit([{ topic: 'orders', partition: 0, offset: 7 }]))).toBe(true)
  const committed = await simulation.settled(committedOffsets(cluster, 'team', share))
  expect(committed).toMatchObject([{ offset: 7 }])
  simulation.node(await simulation.settled(cluster.coordinator('team'))).kill()
  simulation.nodes.filter(({ isRunning }) => !isRunning).forEach((node) => void node.start())
  expect(await simulation.settled(member.heartbeat())).toBe(true)
}, 30_000)

it('assigns partitions that were added since the topic was cached', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const member = new GroupMember(world.client(), { groupId: 'team', topics: ['orders'], ...timeouts })
  expect(await world.settled(member.join())).toHaveLength(1)
  await world.settled(addPartitions(world.client(), 'orders', 2))
  expect(await world.settled(member.join())).toHaveLength(2)
})

it('leads a group in which another member subscribes to a missing topic', async () => {
  await using world = await startSimulation({ topics: [{ name: 'orders', partitions: 2 }] })
  const memberOf = (topics: string[]) =>
    new GroupMember(world.client(), { groupId: 'team', topics, ...timeouts })
  const leader = memberOf(['orders'])
  const other = memberOf(['orders', 'missing'])
  await world.settled(leader.join())
  const joining = other.join()
  while (await world.settled(leader.heartbeat())) await world.advance('100ms')
  const shares = await world.settled(Promise.all([leader.join(), joining]))
  expect(shares.map((share) => share.length)).toEqual([1, 1])
})

it('backs off and eventually gives up on repeated UNKNOWN_MEMBER_ID', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const fault = world.fail('JoinGroup', { code: 'UNKNOWN_MEMBER_ID' })
  const member = new GroupMember(world.client(), { groupId: 'team', topics: ['orders'], ...timeouts })
  await expect(world.settled(member.join())).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER_ID' })
  expect(fault.struck).toBeLessThan(30)
  fault.end()
  expect(await world.settled(member.join())).toHaveLength(1)
})

it('rejoins after REBALANCE_IN_PROGRESS', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const fault = world.fail('JoinGroup', { code: 'REBALANCE_IN_PROGRESS', times: 1 })
  const member = new GroupMember(world.client(), { groupId: 'team', topics: ['orders'], ...timeouts })
  expect(await world.settled(member.join())).toHaveLength(1)
  expect(fault.struck).toBe(1)
})

it.each([
  { api: 'SyncGroup', code: 'REBALANCE_IN_PROGRESS' },
  { api: 'SyncGroup', code: 'UNKNOWN_MEMBER_ID' },
  { api: 'JoinGroup', code: 'MEMBER_ID_REQUIRED' },
] as const)('backs off and gives up when $api always returns $code', async (one) => {
  await using world = await startSimulation({ topics: ['orders'] })
  const fault = world.fail(one.api, { code: one.code })
  const member = new GroupMember(world.client(), { groupId: 'team', topics: ['orders'], ...timeouts })
  await expect(world.settled(member.join())).rejects.toMatchObject({ retriable: true })
  expect(fault.struck).toBeLessThan(60)
  fault.end()
  expect(await world.settled(member.join())).toHaveLength(1)
})
