/** What a consumer commits and reports, and when. */

import { describe, expect, it } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { lowerLimits } from '../../services/limits.ts'
import { watch } from '../../support/manual-clock.ts'
import { FIRST, GROUP, PROTOCOLS, spyOn, start, TOPIC } from './support.ts'

const VALUES = ['a', 'b', 'c', 'd']
const committing = (offset, partition = 0) => [{ topic: TOPIC, partition, offset }]

it('does not let a retried commit overwrite a newer one', async () => {
  const { world, consumer, committed } = await start({ partitions: 2 })
  const reader = consumer({ groupId: 'team' })
  await world.settled(reader.commit(committing(0)))
  world.fail('OffsetCommit', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1 })
  await world.settled(
    Promise.all([reader.commit([...committing(1), ...committing(1, 1)]), reader.commit(committing(2))]),
  )
  expect(await committed()).toEqual([2, 1])
})

it.each([
  ['COORDINATOR_LOAD_IN_PROGRESS', {}, 60_000],
  ['COORDINATOR_LOAD_IN_PROGRESS', { retryTimeoutMs: 5_000 }, 5_000],
  ['UNKNOWN_TOPIC_OR_PARTITION', {}, 1_000],
  ['ILLEGAL_GENERATION', {}, 0],
  ['GROUP_AUTHORIZATION_FAILED', {}, 0],
])('retries a commit that fails with %s and %j for %i ms', async (code, options, retriedMs) => {
  const { world, consumer } = await start()
  const reader = consumer({ groupId: 'team', ...options })
  await world.settled(reader.commit(committing(0)))
  const fault = world.fail('OffsetCommit', { code })
  const startMs = world.nowMs
  await expect(world.settled(reader.commit(committing(1)))).rejects.toThrow(
    'cannot commit orders-0 for group team',
  )
  expect(world.nowMs - startMs).toSatisfy((ms) => ms >= retriedMs && ms < retriedMs + 1_100)
  expect(fault.count).toBeLessThan(retriedMs === 0 ? 2 : 100)
})

it('stops retrying a commit when its signal aborts', async () => {
  const { world, consumer } = await start()
  const stop = new AbortController()
  const fault = world.fail('OffsetCommit', { code: 'COORDINATOR_LOAD_IN_PROGRESS' })
  const commit = watch(consumer({ groupId: 'team' }).commit(committing(1), { signal: stop.signal }))
  await world.advance(2_000)
  stop.abort('enough')
  const { count } = fault
  await world.advance(5_000)
  expect([commit.value, fault.count]).toEqual(['enough', count])
})

it('commits finished records on its timer, once, and never behind an explicit commit', async () => {
  const { world, consumer, committed } = await start({ values: VALUES })
  const reader = consumer({ ...GROUP, maxPollRecords: 2, autoCommitIntervalMs: 1_000 })
  await world.settled(reader.poll())
  await world.advance(1_500)
  expect(await committed()).toEqual([0])
  await world.settled(reader.commit(committing(2)))
  await world.advance(1_500)
  expect(await committed()).toEqual([2])

  await world.settled(reader.poll())
  const commits = spyOn('OffsetCommit')
  await world.settled(reader.poll({ timeoutMs: 3_500 }))
  expect([await committed(), commits.length]).toEqual([[4], 1])
})

it('does not finish records by committing an offset that it has not delivered', async () => {
  const { world, consumer, committed } = await start({ values: VALUES })
  const reader = consumer({ ...GROUP, maxPollRecords: 1 })
  await world.settled(reader.poll())
  await world.settled(reader.commit(committing(3)))
  await world.settled(reader.close())
  expect(await committed()).toEqual([0])
})

it('reports its position and lag, by the isolation level', async () => {
  const { world, consumer } = await start({ partitions: 2, values: VALUES })
  const transaction = await world.settled(
    new Producer(world.client(), { transactionalId: 'x' }).beginTransaction(),
  )
  await world.settled(transaction.send(TOPIC, { partition: 0, value: 'open' }))
  for (const [isolation, lag] of [
    ['read_committed', 3],
    ['read_uncommitted', 4],
  ]) {
    const reader = consumer({ isolation, maxPollRecords: 1 })
    reader.assign([FIRST])
    const unknown = {
      ...FIRST,
      position: null,
      highWatermark: null,
      lastStableOffset: null,
      lag: null,
      paused: false,
    }
    expect([reader.progress(), reader.position(FIRST), reader.isSessionLive]).toEqual([[unknown], null, true])
    await world.settled(reader.poll())
    reader.pause()
    expect(reader.progress()).toEqual([
      { ...FIRST, position: 1, highWatermark: 5, lastStableOffset: 4, lag, paused: true },
    ])
    reader.seek({ ...FIRST, offset: 0 })
    expect([reader.position(FIRST), reader.progress()[0].position]).toEqual([0, 0])
    reader.seek({ ...FIRST, offset: 9 })
    expect(reader.progress()[0].lag).toBe(0)
  }
})

it("returns the group's offsets, and omits partitions without one", async () => {
  const { world, consumer } = await start({ partitions: 2 })
  const reader = consumer({ groupId: 'team' })
  expect(await world.settled(reader.committed())).toEqual([])
  await world.settled(reader.commit([{ ...FIRST, offset: 0, metadata: 'm' }]))
  expect(await world.settled(reader.committed([FIRST, { ...FIRST, partition: 1 }]))).toEqual([
    { ...FIRST, offset: 0, leaderEpoch: -1, metadata: 'm' },
  ])
  await world.settled(reader.close())
  await expect(reader.committed([FIRST])).rejects.toMatchObject({ code: 'CLOSED' })
  expect(() => reader.assign([FIRST])).toThrow('closed')
})

it.each([
  [(reader) => reader.assign({}), 'assign needs an array'],
  [(reader) => reader.assign([{ topic: TOPIC }]), 'assign needs an array'],
  [(reader) => reader.assign([{ partition: 0 }]), 'assign needs an array'],
  [(reader) => reader.assign([{ ...FIRST, offset: { timestampMs: -1 } }]), 'an offset must be'],
  [(reader) => reader.pause([{ topic: TOPIC }]), 'pause and resume need'],
  [(reader) => reader.resume(TOPIC), 'pause and resume need'],
  [(reader) => reader.commit([{ ...FIRST, offset: '1' }]), 'with numbers as offsets'],
  [(reader) => reader.commit([{ partition: 0, offset: 1 }]), 'commit needs an array'],
  [(reader) => reader.commit(FIRST), 'commit needs an array'],
  [(reader) => reader.poll({ timeout: 1 }), 'use timeoutMs'],
  [(reader) => reader.records({ abort: 1 }), 'records has no option'],
  [(reader) => reader.batches({ abort: 1 }), 'batches has no option'],
])('refuses %s', async (call, message) => {
  const { consumer } = await start()
  const reader = consumer({ groupId: 'team' })
  await expect((async () => call(reader))()).rejects.toThrow(message)
  expect(reader.assignment).toEqual([])
})

it('reports a failure to load the committed offsets, and loads them later', async () => {
  const { world, consumer, drain } = await start({ values: VALUES })
  const reader = consumer({ groupId: 'team' })
  reader.assign([FIRST])
  const fault = world.fail('OffsetFetch', { code: 'GROUP_AUTHORIZATION_FAILED' })
  await expect(world.settled(reader.poll())).rejects.toMatchObject({ code: 'GROUP_AUTHORIZATION_FAILED' })
  await world.advance(5_000)
  expect(fault.count).toBeLessThan(20)
  fault.end()
  await world.advance(2_000)
  expect(await drain(reader)).toEqual(VALUES)
})

it('reports a topic that it may not describe, and a response that omits a partition', async () => {
  const { world, consumer } = await start()
  const fault = world.fail('Metadata', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: TOPIC })
  await expect(world.settled(consumer({ topics: [TOPIC] }).poll())).rejects.toThrow(
    'topic orders: not authorized',
  )
  fault.end()
  spyOn('ListOffsets', (response) => ({ ...response, topics: [] }))
  await expect(world.settled(consumer({ topics: [TOPIC] }).poll())).rejects.toThrow(
    'the ListOffsets response lacks orders-0',
  )
})

it('lets a long poll wait only if it covers every partition of its broker', async () => {
  const { world, consumer } = await start({ partitions: 2 })
  const fetches = spyOn('Fetch')
  const reader = consumer({ topics: [TOPIC], fetchMaxWaitMs: 700 })
  await world.settled(reader.poll({ timeoutMs: 1_000 }))
  reader.pause([FIRST])
  await world.settled(reader.poll({ timeoutMs: 1_000 }))
  expect([...new Set(fetches.map(({ body }) => body.maxWaitMs))]).toEqual([1, 700, 100])
})

it('refreshes its metadata by age, and not more often', async () => {
  const { world, consumer } = await start()
  const reader = consumer({ topics: [TOPIC], metadataMaxAgeMs: 5_000 })
  await world.settled(reader.poll({ timeoutMs: 1_000 }))
  const refreshes = spyOn('Metadata')
  await world.settled(reader.poll({ timeoutMs: 20_000 }))
  expect(refreshes).toHaveLength(4)
})

describe.each(PROTOCOLS)('a member that is $name', ({ name, options }) => {
  const isClassic = name !== 'KIP-848'
  const HEARTBEAT = isClassic ? 'Heartbeat' : 'ConsumerGroupHeartbeat'
  const configs = { 'group.initial.rebalance.delay.ms': 0 }

  it('sends heartbeats at its interval, without joining again, and none after it has left', async () => {
    const { world, member } = await start({ configs })
    const running = member(options)
    await world.advance(2_000)
    const { generation } = running.consumer.groupMetadata
    const heartbeats = spyOn(HEARTBEAT, (response) => ({ ...response, heartbeatIntervalMs: 5_000 }))
    await world.advance(30_000)
    expect([heartbeats.length, running.consumer.groupMetadata.generation]).toEqual([
      isClassic ? 10 : 6,
      generation,
    ])
    if (!isClassic)
      expect(heartbeats.at(-1).body).toEqual(
        expect.objectContaining({ topicPartitions: null, memberEpoch: generation }),
      )
    if (!isClassic) expect(heartbeats.at(-1).body).not.toHaveProperty('subscribedTopicNames')

    await running.close()
    const { length } = heartbeats
    await world.advance(10_000)
    expect([heartbeats.length, running.events, running.error]).toEqual([
      length,
      ['assigned 0', 'revoked 0'],
      null,
    ])
  })

  it('knows when its session may have ended, and retries heartbeats sooner than their interval', async () => {
    const { world, member } = await start({ configs })
    const { consumer } = member({ ...options, sessionTimeoutMs: 12_000 })
    await world.advance(2_000)
    const fault = world.fail(HEARTBEAT, { code: 'COORDINATOR_LOAD_IN_PROGRESS' })
    await world.advance(9_000)
    expect(consumer.isSessionLive).toBe(true)
    await world.advance(3_000)
    expect([consumer.isSessionLive, fault.count > 8]).toEqual([false, true])
  })

  it('loses its partitions when it is fenced, and keeps its identity until it has joined again', async () => {
    const { world, member } = await start({ configs })
    const running = member(options)
    await world.advance(2_000)
    const before = running.consumer.groupMetadata
    const code = isClassic ? 'ILLEGAL_GENERATION' : 'FENCED_MEMBER_EPOCH'
    world.fail(HEARTBEAT, { code, times: 1 })
    const joins = world.delay(isClassic ? 'JoinGroup' : HEARTBEAT, { ms: 4_000 })
    await world.advance(isClassic ? 2_000 : 8_000)
    expect(running.events).toEqual(['assigned 0', 'lost 0'])
    expect(running.consumer.groupMetadata).toMatchObject({
      memberId: before.memberId,
      generation: before.generation,
    })
    joins.end()
    await world.advance(10_000)
    expect([running.events.at(-1), running.consumer.groupMetadata.memberId]).toEqual([
      'assigned 0',
      before.memberId,
    ])
  })

  it('asks the coordinator at once after a commit is refused, and commits again', async () => {
    const { world, consumer, committed } = await start({ configs, values: VALUES })
    const reader = consumer({ ...GROUP, ...options, autoCommit: false })
    await world.settled(reader.poll())
    await world.advance(100)
    const heartbeats = spyOn(HEARTBEAT)
    world.fail('OffsetCommit', { code: isClassic ? 'REBALANCE_IN_PROGRESS' : 'STALE_MEMBER_EPOCH', times: 1 })
    await world.settled(reader.commit())
    expect([await committed(), heartbeats.length]).toEqual([[4], 1])
  })

  it('stops for good at an error that a retry cannot fix', async () => {
    const { world, consumer } = await start({ configs })
    const lost = []
    const reader = consumer({ ...GROUP, ...options, onLost: (partitions) => lost.push(...partitions) })
    await world.settled(reader.poll({ timeoutMs: 1_000 }))
    world.fail(HEARTBEAT, { code: 'GROUP_AUTHORIZATION_FAILED' })
    for (const _ of [1, 2])
      await expect(world.settled(reader.poll())).rejects.toMatchObject({ code: 'GROUP_AUTHORIZATION_FAILED' })
    expect(lost).toEqual([FIRST])
  })
})

it('ignores topics that a kafkajs leader assigns beyond the subscription, and refuses an unknown assignor', async () => {
  const { world, consumer } = await start()
  const greedy = {
    name: 'greedy',
    assign: ({ members }) =>
      new Map([[members[0].memberId, { partitions: [FIRST, { topic: 'other', partition: 0 }] }]]),
  }
  const reader = consumer({ ...GROUP, assignors: [greedy] })
  await world.settled(reader.poll({ timeoutMs: 5_000 }))
  expect(reader.assignment).toEqual([FIRST])
  spyOn('JoinGroup', (response) => ({ ...response, protocolName: 'other' }))
  reader.rejoin()
  await expect(world.settled(reader.poll())).rejects.toThrow('group team selected the unknown assignor other')
})

it('joins again if the protocol changes between JoinGroup and SyncGroup', async () => {
  const { world, consumer } = await start({ values: VALUES })
  const syncs = spyOn('SyncGroup', (response) =>
    syncs.length === 1 ? { ...response, errorCode: errorCode.INCONSISTENT_GROUP_PROTOCOL } : response,
  )
  expect(await world.settled(consumer(GROUP).poll())).toHaveLength(1)
  expect(syncs).toHaveLength(2)
})

it('keeps the offsets of quiet partitions from expiring without a membership, with their metadata', async () => {
  lowerLimits(limits, { offsetRenewalMs: 20_000 })
  const configs = { 'offsets.retention.minutes': 1, 'offsets.retention.check.interval.ms': 5_000 }
  const { world, consumer, drain } = await start({ partitions: 2, values: VALUES, configs })
  const reader = consumer({ groupId: 'team' })
  const partitions = [FIRST, { topic: TOPIC, partition: 1 }]
  await world.settled(reader.commit([{ ...FIRST, offset: 4, metadata: 'kept' }, ...committing(0, 1)]))
  reader.assign([FIRST])
  await drain(reader, 90_000)
  expect(await world.settled(reader.committed(partitions))).toMatchObject([
    { ...FIRST, offset: 4, metadata: 'kept' },
  ])
})

it('joins again if Kafka fails to convert a classic group', async () => {
  const { world, consumer } = await start({ values: VALUES })
  const beats = spyOn('ConsumerGroupHeartbeat', (response) =>
    beats.length === 1 ? { ...response, errorCode: errorCode.UNKNOWN_SERVER_ERROR } : response,
  )
  expect(await world.settled(consumer({ ...GROUP, protocol: 'consumer' }).poll())).toHaveLength(1)
})
