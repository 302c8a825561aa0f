/** The admin's methods for topics, offsets and configs. */
import { expect, it } from 'vitest'
import { existingOnly } from '../../../src/client/admin/batch.ts'
import { changeConfigs } from '../../../src/client/admin/configs.ts'
import { describePartitions, describeTopics } from '../../../src/client/admin/topics.ts'
import { EARLIEST, LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Client } from '../../../src/client/index.ts'
import { at, startAdmin } from './support.ts'

const stamped = (...times) => times.map((timestampMs) => ({ value: 'v', timestampMs, partition: 0 }))

it('creates topics, and tolerates only existing ones with ifNotExists', async () => {
  const { admin } = await startAdmin({ topics: ['old'] })
  const wanted = [{ name: 'old' }, { name: 'new', partitions: 2 }]
  expect(await admin.createTopics(wanted, { ifNotExists: true })).toEqual([
    { name: 'old', created: false, partitions: -1, replicationFactor: -1 },
    { name: 'new', created: true, partitions: 2, replicationFactor: 1 },
  ])
  await expect(admin.createTopics([{ name: 'old' }])).rejects.toMatchObject({ code: 'TOPIC_ALREADY_EXISTS' })
  await expect(
    admin.createTopics([{ name: 'x', replicationFactor: 2 }], { ifNotExists: true }),
  ).rejects.toMatchObject({
    code: 'INVALID_REPLICATION_FACTOR',
    retriable: false,
  })
})

it('changes nothing with validateOnly, and does not wait for a change', async () => {
  const { admin, world } = await startAdmin({ topics: ['t'] })
  const startMs = world.nowMs
  await admin.createTopics([{ name: 'u' }], { validateOnly: true })
  await admin.createPartitions([{ topic: 't', count: 2 }], { validateOnly: true })
  await admin.alterConfigs([{ type: 'topic', name: 't', set: { 'retention.ms': 5 } }], { validateOnly: true })
  expect(world.nowMs - startMs).toBeLessThan(1_000)
  expect(await admin.listTopics()).toEqual(['t'])
  expect((await admin.describeTopics(['t']))[0].partitions).toHaveLength(1)
  expect(
    (await admin.describeConfigs([{ type: 'topic', name: 't' }]))[0].configs['retention.ms'].source,
  ).toBe('default')
})

it('returns from a change as soon as the metadata shows it', async () => {
  const { admin, world, cluster } = await startAdmin()
  const startMs = world.nowMs
  await admin.createTopics([{ name: 't', partitions: 2 }])
  expect(cluster.cachedTopic('t').partitions).toHaveLength(2)
  await admin.createPartitions([{ topic: 't', count: 3, replicas: [[1]] }])
  expect(cluster.cachedTopic('t').partitions).toHaveLength(3)
  await admin.deleteTopics(['t'])
  expect(cluster.cachedTopic('t')).toBeUndefined()
  expect(world.nowMs - startMs).toBeLessThan(1_000)
})

it('lists topics in order, and internal ones only on request', async () => {
  const { admin, cluster, settled } = await startAdmin({ topics: ['b', 'a'] })
  await admin.listGroupOffsets('g')
  expect(await admin.listTopics()).toEqual(['a', 'b'])
  expect(await admin.listTopics({ includeInternal: true })).toEqual(
    expect.arrayContaining(['__consumer_offsets', 'a']),
  )
  await expect(settled(describeTopics(cluster, ['a', 'c']))).rejects.toThrow(
    'topic c: the topic or partition does not exist',
  )
  await expect(settled(describePartitions(cluster, 'c'))).rejects.toMatchObject({
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
  })
})

it('describes partitions, with the eligible leader replicas only on request', async () => {
  const { admin, client, settled } = await startAdmin({ topics: [{ name: 't', partitions: 2 }] })
  const partition = { leader: 1, leaderEpoch: 0, replicas: [1], isr: [1], offlineReplicas: [] }
  const [plain] = await admin.describeTopics(['t'])
  expect(plain).toEqual({
    name: 't',
    topicId: expect.stringMatching(/^[\w-]{22}$/),
    isInternal: false,
    partitions: [0, 1].map((index) => ({ partition: index, ...partition })),
  })
  expect((await admin.describeTopics(['t'], { includeElr: true }))[0].partitions[1]).toEqual({
    partition: 1,
    ...partition,
    elr: [],
  })
  await expect(admin.describeTopics(['gone'], { includeElr: true })).rejects.toMatchObject({
    failed: [{ item: 'gone' }],
  })
  expect(await settled(existingOnly(client.admin.describeTopics(['gone', 't'])))).toEqual([plain])
})

it('does not take another failure for a missing topic', async () => {
  const { client, settled } = await startAdmin({ topics: ['t'] })
  await expect(settled(existingOnly(client.admin.describeTopics(['gone', 'a b'])))).rejects.toMatchObject({
    name: 'ClientError',
    code: 'INVALID_TOPIC_EXCEPTION',
  })
  await expect(existingOnly(Promise.reject(new RangeError('other')))).rejects.toThrow('other')
})

it('finds offsets by position and time, and the end if no record is that recent', async () => {
  const nowMs = Date.UTC(2100, 0)
  const { admin, client, cluster, settled } = await startAdmin({
    topics: [{ name: 't', partitions: 2, configs: { 'message.timestamp.after.max.ms': nowMs } }],
  })
  await settled(client.producer().send('t', stamped(nowMs + 10, nowMs + 30, nowMs + 20)))
  const found = async (spec) =>
    (await admin.listOffsets(['t'], spec)).map(({ offset, timestampMs }) => [offset, timestampMs])
  expect(await found('earliest')).toEqual([
    [0, null],
    [0, null],
  ])
  expect(await found('latest')).toEqual([
    [3, null],
    [0, null],
  ])
  expect(await found('maxTimestamp')).toEqual([
    [1, nowMs + 30],
    [0, null],
  ])
  expect(await found(nowMs + 10)).toEqual([
    [0, nowMs + 10],
    [0, null],
  ])
  expect(await found(nowMs + 31)).toEqual([
    [3, null],
    [0, null],
  ])

  expect(await admin.deleteRecords([{ ...at(0), offset: 2 }])).toEqual([{ ...at(0), offset: 2 }])
  const lookUp = (timestamp) => settled(lookUpOffset(cluster, 't', 0, timestamp))
  expect([await lookUp(EARLIEST), await lookUp(LATEST), await lookUp(BigInt(nowMs + 31))]).toEqual([2, 3, -1])
  await expect(admin.deleteRecords([{ ...at(0), offset: 4 }])).rejects.toMatchObject({
    code: 'OFFSET_OUT_OF_RANGE',
  })
})

it('stops at an open transaction only with read_committed', async () => {
  const { admin, client, cluster, settled } = await startAdmin({ topics: ['t'] })
  const transaction = await settled(client.producer({ transactionalId: 'x' }).beginTransaction())
  await settled(transaction.send('t', { value: 'v' }))
  expect(await admin.listOffsets([at(0)], 'latest', { isolation: 'read_committed' })).toMatchObject([
    { offset: 0 },
  ])
  expect(await admin.listOffsets([at(0)], 'latest')).toMatchObject([{ offset: 1 }])
  expect(await settled(lookUpOffset(cluster, 't', 0, LATEST, true))).toBe(0)
})

it('sets, appends to, subtracts from and deletes configs, and names their source', async () => {
  const { admin } = await startAdmin({ topics: ['t'] })
  const topic = { type: 'topic', name: 't' }
  const config = async (name, resource = topic) => (await admin.describeConfigs([resource]))[0].configs[name]
  await admin.alterConfigs([
    { ...topic, set: { 'retention.ms': 5 }, append: { 'cleanup.policy': 'compact' } },
  ])
  expect(await config('retention.ms')).toEqual({
    value: '5',
    source: 'topic',
    readOnly: false,
    sensitive: false,
  })
  expect((await config('cleanup.policy')).value).toBe('delete,compact')

  await admin.alterConfigs([{ ...topic, delete: ['retention.ms'], subtract: { 'cleanup.policy': 'delete' } }])
  expect([(await config('retention.ms')).source, (await config('cleanup.policy')).value]).toEqual([
    'default',
    'compact',
  ])
  const names = Object.keys((await admin.describeConfigs([topic]))[0].configs)
  expect(names).toEqual(names.toSorted())
})

it("asks each broker for its own configs, and any for the cluster's", async () => {
  const { admin, cluster, settled } = await startAdmin({ nodes: 3, topics: ['t'] })
  const broker = (name) => ({ type: 'broker', name })
  await admin.alterConfigs([
    { ...broker(''), set: { 'log.retention.ms': 1_000_000 } },
    { ...broker('3'), set: { 'log.retention.ms': 3_000_000 } },
    { type: 'group', name: 'g', set: { 'share.auto.offset.reset': 'earliest' } },
  ])
  const described = await admin.describeConfigs([broker('2'), broker('3')])
  expect(
    described.map(({ configs }) => [configs['node.id'].value, configs['log.retention.ms'].source]),
  ).toEqual([
    ['2', 'dynamic default broker'],
    ['3', 'dynamic broker'],
  ])
  await expect(admin.describeConfigs([broker('two')])).rejects.toThrow('"two" is not a broker id')
  expect(await admin.listConfigResources(['group', 'topic'])).toEqual(
    expect.arrayContaining([
      { type: 'group', name: 'g' },
      { type: 'topic', name: 't' },
    ]),
  )
  expect(await admin.listConfigResources(['group'])).toEqual([{ type: 'group', name: 'g' }])
  const twice = ['1', '2'].map((value) => ({ kind: 'set', name: 'retention.ms', value }))
  await expect(settled(changeConfigs(cluster, 'topic', 't', twice))).rejects.toMatchObject({
    code: 'INVALID_REQUEST',
  })
})

it.each([
  ['createTopics', [[{ name: 't', configs: ['a'] }]], 'configs of the topic at index 0 must be an object'],
  [
    'createTopics',
    [[{ name: 't', configs: { a: null } }]],
    'configs of the topic at index 0 must be an object',
  ],
  ['createTopics', [[null]], 'the topic at index 0 must be an object'],
  ['createPartitions', [[{ topic: 't' }]], 'the topic at index 0 needs count'],
  ['deleteTopics', ['t'], 'the topic names must be an array'],
  ['listOffsets', [['t'], -1], 'the position must be'],
  ['listOffsets', [[{ topic: 't' }], 'latest'], 'the partition at index 0 needs partition'],
  ['listOffsets', ['t', 'latest'], 'the partitions must be an array'],
  ['listTopics', [{ internal: true }], 'admin.listTopics has no option "internal"'],
  ['deleteAcls', [[{ principal: undefined }]], 'principal of the filter at index 0 is undefined'],
  ['describeDelegationTokens', [{ owners: ['alice'] }], 'a principal such as User:alice'],
  ['renewDelegationToken', ['not base64!'], 'a string in base64'],
  ['alterQuotas', [[{ entity: { name: 'a' }, values: {} }]], 'has no option "name"'],
  ['describeUsage', [{ from: new Date(5), to: new Date(5) }], 'needs `from` and a later `to`'],
  ['describeUsage', [{ from: 5, to: 6 }], 'from of the period must be a valid Date'],
  ['listGroupOffsets', [''], 'the group id must be'],
])('%s refuses %j before it connects', async (method, args, message) => {
  const { admin } = new Client({ bootstrap: 'unused.invalid:1', retryMs: 0 })
  await expect(admin[method](...args)).rejects.toMatchObject({
    code: 'INVALID_OPTION',
    message: expect.stringContaining(message),
  })
})
