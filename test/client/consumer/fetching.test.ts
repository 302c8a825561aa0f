/** Fetch loops, sessions, prefetch limits, resets and metadata changes. */

import { describe, expect, it } from 'vitest'
import { requestElections } from '../../../src/client/admin/cluster/cluster.ts'
import { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { headerText } from '../../../src/client/index.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { addPartitions, createTopic, deleteRecordsBefore, deleteTopic } from '../admin-calls.ts'
import { FIRST, GROUP, spyOn, start, TOPIC } from './support.ts'

const ALONE = { topics: [TOPIC] }
const newTopic = (name) => ({ name, partitions: 1, replicationFactor: 1, configs: {} })
const partsOf = ({ response }) => response?.responses.flatMap(({ partitions }) => partitions) ?? []

it('delivers from one broker while the others hold their long polls', async () => {
  const { world, admin, consumer, drain, write } = await start({ nodes: 3, partitions: 3 })
  const reader = consumer({ ...ALONE, fetchMaxWaitMs: 10_000 })
  await drain(reader)
  const startMs = admin.world.clock.monotonicMs()
  for (const text of ['a', 'b']) {
    await write([text], 1)
    expect(await world.settled(reader.poll())).toMatchObject([{ partition: 1, records: [{ topic: TOPIC }] }])
  }
  expect(admin.world.clock.monotonicMs() - startMs).toBeLessThan(500)
  expect(reader.progress().map(({ lag, lastStableOffset }) => [lag, lastStableOffset])).toEqual([
    [0, 0],
    [0, 2],
    [0, 0],
  ])
})

it('lists only changed partitions in a session, recovers from its eviction, and closes it', async () => {
  const { world, consumer, drain, write } = await start({ partitions: 5 })
  const fetches = spyOn('Fetch')
  const reader = consumer(ALONE)
  await drain(reader)
  await write(['a'], 3)
  expect(await drain(reader)).toEqual(['a'])
  const listed = () => fetches.map(({ body }) => body.topics[0]?.partitions.length).filter(Boolean)
  expect(listed()).toEqual([5, 1])
  world.fail('Fetch', { code: 'FETCH_SESSION_ID_NOT_FOUND', times: 1 })
  await drain(reader)
  await write(['b'], 4)
  expect(await drain(reader)).toEqual(['b'])
  expect(listed()[2]).toBe(5)
  const closing = world.delay('Fetch', { ms: 0 })
  await world.settled(reader.close())
  expect(closing.count).toBe(1)
})

it('stops fetching behind a slow handler, and is not blocked by a paused partition', async () => {
  const { world, consumer, drain, write } = await start({ partitions: 2 })
  for (let index = 0; index < 40; index++) await write(['x'.repeat(1_000)])
  const fetches = spyOn('Fetch')
  const reader = consumer({
    ...ALONE,
    prefetchBytes: 5_000,
    partitionFetchMaxBytes: 2_500,
    maxPollRecords: 1,
  })
  await world.settled(reader.poll())
  await world.advance('10s')
  const bytes = fetches.flatMap(partsOf).reduce((sum, { records }) => sum + (records?.length ?? 0), 0)
  expect(bytes).toBeLessThan(10_000)
  reader.pause([FIRST])
  await write(['other'], 1)
  expect(await drain(reader)).toEqual(['other'])
  reader.resume()
  expect(await drain(reader)).toHaveLength(39)
})

it('counts the heap of small responses against prefetchBytes', async () => {
  const { world, consumer, drain, write } = await start()
  const fetches = spyOn('Fetch')
  const reader = consumer({ ...ALONE, prefetchBytes: 5_000 })
  await world.settled(reader.poll({ timeoutMs: 100 }))
  for (let index = 0; index < 30; index++) {
    await write(['x'])
    await world.advance('100ms')
  }
  expect(fetches.flatMap(partsOf).filter(({ records }) => records?.length > 0).length).toBeLessThan(10)
  expect(await drain(reader)).toHaveLength(30)
})

it('reads the other partitions while one has no leader, and that one later', async () => {
  const { world, admin, member, write, committed } = await start({
    nodes: 3,
    partitions: 2,
    topic: { replicationFactor: 1 },
  })
  for (const partition of [0, 1]) await write([`of ${partition}`], partition)
  await world.settled(admin.coordinator('team'))
  const lost = await world.settled(admin.leader(TOPIC, 0))
  await world.kill(lost)
  await world.advance('10s')
  const running = member({})
  await world.advance('10s')
  expect(running.values).toEqual(['of 1'])
  await world.restart(lost)
  await world.advance('10s')
  await running.close()
  expect([running.values, await committed()]).toEqual([
    ['of 1', 'of 0'],
    [1, 1],
  ])
})

it('follows a leader hint without requesting metadata', async () => {
  const { world, admin, consumer, drain, write } = await start({ nodes: 3, topic: { replicationFactor: 3 } })
  const preferred = await world.settled(admin.leader(TOPIC, 0))
  await world.kill(preferred)
  await world.advance('10s')
  await world.restart(preferred)
  await world.advance('10s')
  const reader = consumer(ALONE)
  await drain(reader)
  await world.settled(requestElections(admin, [{ topic: TOPIC, partitions: [0] }], false))
  const requests = spyOn('Metadata')
  await drain(reader)
  expect(requests).toEqual([])
  await write(['after'])
  expect(await drain(reader)).toEqual(['after'])
})

it('fetches from the follower in its rack, and returns to the leader when that one dies', async () => {
  const { world, admin, consumer, drain, write } = await start({ nodes: 3, topic: { replicationFactor: 3 } })
  const leader = await world.settled(admin.leader(TOPIC, 0))
  const follower = (leader % 3) + 1
  let redirects = 1
  const fetches = spyOn('Fetch', (response) => {
    if (redirects-- > 0) response.responses[0].partitions[0].preferredReadReplica = follower
    return response
  })
  const reader = consumer({ ...ALONE, rack: 'east' })
  await drain(reader)
  await write(['near'])
  expect(await drain(reader)).toEqual(['near'])
  expect(fetches.at(-1)).toMatchObject({ host: `node-${follower}`, body: { rackId: 'east' } })
  await world.kill(follower)
  await write(['far'])
  expect(await drain(reader)).toEqual(['far'])
})

it.each([
  ['earliest', ['c']],
  ['latest', []],
])('resets a deleted position to %s', async (offsetReset, expected) => {
  const { world, admin, consumer, drain } = await start({ values: ['a', 'b', 'c'] })
  await world.settled(deleteRecordsBefore(admin, TOPIC, 0, 2))
  const reader = consumer({ offsetReset })
  reader.assign([{ ...FIRST, offset: 1 }])
  expect([await drain(reader), reader.position(FIRST)]).toEqual([expected, 3])
})

it("throws without a valid position if the reset policy is 'none'", async () => {
  const { world, consumer, drain } = await start({ values: ['a'] })
  const reader = consumer({ ...GROUP, offsetReset: 'none' })
  await expect(world.settled(reader.poll())).rejects.toThrow('orders-0: there is no committed offset')
  reader.seek({ ...FIRST, offset: 7 })
  await expect(world.settled(reader.poll())).rejects.toMatchObject({
    code: 'OFFSET_OUT_OF_RANGE',
    ...FIRST,
    offset: 7,
  })
  reader.seek({ ...FIRST, offset: 0 })
  expect(await drain(reader)).toEqual(['a'])
})

it('detects that an unclean election truncated what it had read', async () => {
  const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  const { world, admin, consumer, drain, write } = await start({
    nodes: 5,
    topic: { replicationFactor: 2, configs },
    values: ['kept'],
  })
  const [{ leaderId, replicaNodes }] = (await world.settled(admin.topic(TOPIC))).partitions
  const follower = replicaNodes.find((id) => id !== leaderId)
  await world.kill(follower)
  await world.advance('15s')
  await write(['lost', 'lost'])
  const [resetting, strict] = [consumer(ALONE), consumer({ offsetReset: 'none' })]
  strict.assign([{ ...FIRST, offset: 0 }])
  for (const reader of [resetting, strict]) {
    expect(await drain(reader)).toHaveLength(3)
    reader.pause()
  }
  await world.kill(leaderId)
  await world.restart(follower)
  await world.advance('15s')
  // The new log is longer than the position, so only the epoch reveals the truncation.
  await write(['x', 'y', 'z'])
  for (const reader of [resetting, strict]) reader.resume()
  expect(await drain(resetting)).toEqual(['x', 'y', 'z'])
  await expect(world.settled(strict.poll())).rejects.toThrow('diverges at offset 1')
})

it('hides open and aborted transactions, and moves past their markers', async () => {
  const { world, consumer, drain } = await start()
  const producer = new Producer(world.client(), { transactionalId: 'writer' })
  const begin = async (value) => {
    const transaction = await world.settled(producer.beginTransaction())
    await world.settled(transaction.send(TOPIC, { value }))
    return transaction
  }
  await world.settled((await begin('committed')).commit())
  const open = await begin('aborted')
  const reader = consumer(ALONE)
  expect(await drain(reader)).toEqual(['committed'])
  expect(reader.progress()).toMatchObject([{ position: 2, lastStableOffset: 2, highWatermark: 3, lag: 0 }])
  await world.settled(open.abort())
  expect([await drain(reader), reader.position(FIRST)]).toEqual([[], 4])
  expect(await drain(consumer({ ...ALONE, isolation: 'read_uncommitted' }))).toEqual(['committed', 'aborted'])
})

it('reports a corrupt batch after the records before it', async () => {
  const { world, consumer, drain, write } = await start({ values: ['a'] })
  await write(['b'])
  let isCorrupting = true
  spyOn('Fetch', (response) => {
    const [{ records } = {}] = partsOf({ response })
    if (isCorrupting && records?.length) records[records.length - 2] ^= 1
    return response
  })
  const reader = consumer(ALONE)
  expect(await world.settled(reader.poll())).toMatchObject([{ nextOffset: 1 }])
  isCorrupting = false
  await expect(world.settled(reader.poll())).rejects.toMatchObject({
    code: 'CORRUPT_MESSAGE',
    ...FIRST,
    offset: 1,
  })
  expect(await drain(reader)).toEqual(['b'])
})

it('retries a failing fetch with back-off, and throws after retryTimeoutMs', async () => {
  const { world, consumer, drain } = await start({ values: ['there'] })
  const fault = world.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER' })
  const reader = consumer({ ...ALONE, retryTimeoutMs: 10_000 })
  await expect(world.settled(reader.poll())).rejects.toMatchObject({
    code: 'NOT_LEADER_OR_FOLLOWER',
    retriable: true,
  })
  expect(fault.count).toBeLessThan(20)
  fault.end()
  expect(await drain(reader, 5_000)).toEqual(['there'])
})

it('gives up on a cluster that it has never reached', async () => {
  const { world, admin } = await start()
  const reader = new Consumer(new Cluster(admin.world, { bootstrap: ['node-1:1'] }), GROUP)
  await expect(world.settled(reader.poll())).rejects.toMatchObject({ code: 'CONNECTION_FAILED' })
})

it('reports a missing topic or partition, or waits for it', async () => {
  const { world, admin, consumer, drain, write } = await start()
  await expect(world.settled(consumer({ ...GROUP, topics: ['typo'] }).poll())).rejects.toThrow(
    'typo does not exist',
  )
  const manual = consumer({})
  manual.assign([{ topic: TOPIC, partition: 4 }])
  await expect(world.settled(manual.poll())).rejects.toThrow('orders has no partition 4')
  await expect(drain(consumer({ topics: ['later'] }), 10_000)).rejects.toThrow('set waitForTopics')
  const patient = consumer({ topics: ['later'], waitForTopics: true })
  expect(await drain(patient, 5_000)).toEqual([])
  await world.settled(createTopic(admin, newTopic('later')))
  await write(['at last'], 0, { topic: 'later' })
  expect(await drain(patient)).toEqual(['at last'])
})

it('reads the last header of a name as text', () => {
  const headers = ['app', 'wéb', null].map((text) => ({
    key: text ? 'source' : 'empty',
    value: text && Buffer.from(text),
  }))
  expect(['source', 'empty', 'other'].map((name) => headerText({ headers }, name))).toEqual([
    'wéb',
    null,
    undefined,
  ])
})

it('starts over in a topic that was deleted and created again', async () => {
  const { world, admin, consumer, drain, write } = await start({ values: ['old'] })
  const reader = consumer({ waitForTopics: true })
  reader.assign([FIRST])
  expect(await drain(reader)).toEqual(['old'])
  await world.settled(deleteTopic(admin, TOPIC))
  await world.settled(createTopic(admin, newTopic(TOPIC)))
  await write(['new 0', 'new 1'])
  expect(await drain(reader, 5_000)).toEqual(['new 0', 'new 1'])
})

it.each([{}, { groupId: 'team' }, { groupId: 'team', protocol: 'consumer' }])(
  'follows new partitions, and new and deleted topics of a pattern: %j',
  async (options) => {
    const { world, admin, member, write } = await start({ values: ['first'] })
    // The pattern also matches __consumer_offsets.
    const running = member({ groupId: undefined, topics: /ER/gi, metadataMaxAgeMs: 2_000, ...options })
    await world.advance('5s')
    await world.settled(addPartitions(admin, TOPIC, 2))
    for (const name of ['users', 'logs']) await world.settled(createTopic(admin, newTopic(name)))
    await write(['grown'], 1)
    for (const topic of ['users', 'logs']) await write([topic], 0, { topic })
    await world.advance('20s')
    expect(running.values.sort()).toEqual(['first', 'grown', 'users'])
    await world.settled(deleteTopic(admin, TOPIC))
    await world.advance('20s')
    expect([running.consumer.assignment, running.error]).toEqual([[{ topic: 'users', partition: 0 }], null])
  },
)

it('reads stable offsets, and does not take a partition error for a missing offset', async () => {
  const { world, consumer, drain } = await start({ values: ['read', 'not read'] })
  await world.settled(consumer({ groupId: 'team' }).commit([{ ...FIRST, offset: 1, metadata: 'a note' }]))
  let refusals = 1
  const requests = spyOn('OffsetFetch', (response) => {
    const refused = { committedOffset: -1n, errorCode: errorCode.UNSTABLE_OFFSET_COMMIT }
    if (refusals-- > 0) Object.assign(response.groups[0].topics[0].partitions[0], refused)
    return response
  })
  expect(await drain(consumer({ ...GROUP, isolation: 'read_uncommitted' }))).toEqual(['not read'])
  expect(requests.map(({ body }) => body.requireStable)).toEqual([true, true])
})

describe('a poll', () => {
  /** Each value arrives in a response of its own, while the application is busy. */
  async function bufferOneByOne(values, options, batch) {
    const { world, write, consumer } = await start({ values: ['first'] })
    const reader = consumer({ offsetReset: 'earliest', ...options })
    reader.assign([FIRST])
    const poll = async () => (await world.settled(reader.poll({ timeoutMs: 1_000 })))[0].records.length
    expect(await poll()).toBe(1)
    for (const value of values) {
      await write([value], 0, batch)
      await world.advance(100)
    }
    return poll
  }

  it('returns the records of many small responses together', async () => {
    const poll = await bufferOneByOne([...'abcdefg'], { maxPollRecords: 5 })
    expect([await poll(), await poll()]).toEqual([5, 2])
  })

  it('decompresses about 1 MiB of them at once', async () => {
    const poll = await bufferOneByOne(Array(5).fill('x'.repeat(400_000)), {}, { compression: 'gzip' })
    expect([await poll(), await poll()]).toEqual([3, 2])
  })
})
