/** Group consumers across generations, rebalances and faults. */
import { expect, it, vi } from 'vitest'
import { deleteGroup, resetOffsets } from '../../src/client/admin/groups.ts'
import { addPartitions, deleteTopic } from '../../src/client/admin/topics.ts'
import type { Cluster } from '../../src/client/cluster.ts'
import { Consumer, type ConsumerOptions } from '../../src/client/consumer.ts'
import { committedOffsets } from '../../src/client/group/offsets.ts'
import { Producer } from '../../src/client/producer.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { errorCode } from '../../src/protocol/errors.ts'
import { offsetCommit } from '../../src/protocol/messages/offset-commit.ts'

const TOPIC = 'orders'

/** Consumes in the same group until idle, and returns the values. */
async function readUntilQuiet(client: Cluster, options: ConsumerOptions = {}): Promise<string[]> {
  const values: string[] = []
  await new Consumer(client, { maxWaitMs: 100, ...options }).readAsMember(
    'team',
    [TOPIC],
    async ({ records }) => {
      values.push(...records.map(({ value }) => String(value)))
      return true
    },
    () => false,
  )
  return values
}

it('skips no records between generations, even if the first consumed nothing', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['before the group'] } })
  expect(await world.settled(readUntilQuiet(world.client()))).toEqual([])
  await world.settled(new Producer(world.client()).send(TOPIC, [{ value: Buffer.from('between') }]))
  expect(await world.settled(readUntilQuiet(world.client()))).toEqual(['between'])
})

it('leaves committed offsets and their metadata unchanged', async () => {
  await using world = await startSimulation({ topics: [TOPIC] })
  const client = world.client()
  const partitions = [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: 'a note' }]
  const body = { groupId: 'team', memberId: '', topics: [{ name: TOPIC, partitions }] }
  const ask = (node: number) => client.request(node, offsetCommit, body, { versionMax: 9 })
  await world.settled(client.retrying(() => client.atCoordinator('team', ask)))
  await world.settled(readUntilQuiet(client))
  expect(await world.settled(committedOffsets(client, 'team', null))).toMatchObject([
    { offset: 0, metadata: 'a note' },
  ])
})

it('does not treat fetch errors as the end of the log', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['there'] } })
  const fault = world.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', times: 2 })
  expect(await world.settled(readUntilQuiet(world.client(), { fromBeginning: true }))).toEqual(['there'])
  expect(fault.struck).toBe(2)
})

it('keeps heartbeating while the handler runs', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['much work'] } })
  const client = world.client()
  let times = 0
  const consumer = new Consumer(client, { fromBeginning: true, sessionTimeoutMs: 10_000 })
  const work = async () => {
    await client.pause(25_000)
    return ++times < 3
  }
  await world.settled(consumer.readAsMember('team', [TOPIC], work, () => false))
  expect(times).toBe(1)
})

it('keeps heartbeating while the partition leader is silent', async () => {
  await using world = await startSimulation({ nodes: 3, topics: [TOPIC] })
  const client = world.client()
  const leader = await world.settled(client.leader(TOPIC, 0))
  const groups: [string, number][] = []
  for (const group of ['a', 'b', 'c', 'd', 'e', 'f'])
    groups.push([group, await world.settled(client.coordinator(group))])
  const [group] = groups.find(([, coordinator]) => coordinator !== leader) ?? []
  if (group === undefined) throw new Error('the leader coordinates all groups')
  const joins = world.delay('JoinGroup', { ms: 0 })
  const silence = world.delay('Fetch', { topic: TOPIC, ms: 9_000, times: 3 })
  const consumer = new Consumer(client, { sessionTimeoutMs: 6_000 })
  const reading = consumer.readAsMember(group, [TOPIC], async () => true)
  await world.advance('40s')
  consumer.stop()
  await world.settled(reading)
  // One JoinGroup to get the member id, and one with it.
  expect([silence.struck, joins.struck]).toEqual([3, 2])
})

it('starts a new group despite a leaderless partition, and reads that partition once it has a leader', async () => {
  const records = { [TOPIC]: [0, 1].map((partition) => ({ partition, value: `of ${partition}` })) }
  const topics = [{ name: TOPIC, partitions: 2, replicationFactor: 1 }]
  await using world = await startSimulation({ nodes: 3, topics, records })
  const client = world.client()
  await world.settled(client.coordinator('team'))
  const lost = await world.settled(client.leader(TOPIC, 0))
  await world.kill(lost)
  await world.advance('10s')
  const values: string[] = []
  const consumer = new Consumer(client, { fromBeginning: true })
  const reading = consumer.readAsMember('team', [TOPIC], async (part) => {
    values.push(...part.records.map(({ value }) => String(value)))
    return true
  })
  await world.advance('60s')
  expect(values).toEqual(['of 1'])
  await world.restart(lost)
  await world.advance('10s')
  consumer.stop()
  await world.settled(reading)
  expect(values).toEqual(['of 1', 'of 0'])
  expect(await world.settled(committedOffsets(client, 'team', null))).toMatchObject([
    { offset: 1 },
    { offset: 1 },
  ])
})

it('reports a topic that was deleted while the handler ran', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['the last one'] } })
  const consumer = new Consumer(world.client(), { fromBeginning: true })
  const reading = consumer.readAsMember('team', [TOPIC], async () => {
    await deleteTopic(world.client(), TOPIC)
    return true
  })
  await expect(world.settled(reading)).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

it('rejoins after its group was deleted during a silence', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['much work'] } })
  const client = world.client()
  const silence = world.fail('Heartbeat', { code: 'COORDINATOR_NOT_AVAILABLE' })
  let times = 0
  const consumer = new Consumer(client, { fromBeginning: true, sessionTimeoutMs: 10_000 })
  const reading = consumer.readAsMember('team', [TOPIC], async () => {
    if (times++ > 0) return false
    await client.pause(25_000)
    await deleteGroup(world.client(), 'team')
    silence.end()
    return true
  })
  await world.settled(reading)
  expect(times).toBe(2)
})

it('consumes partitions that are added to its topic', async () => {
  await using world = await startSimulation({ topics: [TOPIC] })
  const client = world.client()
  const values: string[] = []
  const consumer = new Consumer(client, { fromBeginning: true })
  const reading = consumer.readAsMember('team', [TOPIC], async ({ records }) => {
    values.push(...records.map(({ value }) => String(value)))
    return true
  })
  await world.advance('10s')
  await world.settled(addPartitions(client, TOPIC, 2))
  await world.settled(new Producer(client).send(TOPIC, [{ partition: 1, value: Buffer.from('new') }]))
  await world.advance('60s')
  consumer.stop()
  await world.settled(reading)
  expect(values).toEqual(['new'])
})

it('stops without an error while its group has no coordinator', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['the last one'] } })
  const consumer = new Consumer(world.client(), { fromBeginning: true })
  const reading = consumer.readAsMember('team', [TOPIC], async () => {
    world.fail('OffsetCommit', { code: 'NOT_COORDINATOR' })
    consumer.stop()
    return true
  })
  await world.settled(reading)
})

it('survives a session timeout shorter than the default heartbeat interval', async () => {
  const configs = { 'group.min.session.timeout.ms': 500 }
  await using world = await startSimulation({ topics: [TOPIC], configs })
  const joins = world.delay('JoinGroup', { ms: 0 })
  const consumer = new Consumer(world.client(), { sessionTimeoutMs: 1_500 })
  const reading = consumer.readAsMember('team', [TOPIC], async () => true)
  await world.advance('20s')
  consumer.stop()
  await world.settled(reading)
  expect(joins.struck).toBe(2)
})

it('resumes at the committed offset after a partition error in OffsetFetch', async () => {
  await using world = await startSimulation({ topics: [TOPIC], records: { [TOPIC]: ['read', 'not read'] } })
  const client = world.client()
  await world.settled(resetOffsets(client, 'team', [{ topic: TOPIC, partition: 0, offset: 1 }]))
  const refused = {
    partitionIndex: 0,
    committedOffset: -1n,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode: errorCode.UNSTABLE_OFFSET_COMMIT,
  }
  const ask = client.request.bind(client)
  let refusals = 0
  vi.spyOn(client, 'request').mockImplementation(async (...asked) =>
    asked[1].name === 'OffsetFetch' && ++refusals === 1
      ? { errorCode: 0, topics: [{ name: TOPIC, partitions: [refused] }] }
      : ask(...asked),
  )
  expect(await world.settled(readUntilQuiet(client))).toEqual(['not read'])
})
