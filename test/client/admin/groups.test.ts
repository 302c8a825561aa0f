/** The admin's methods for groups of each type, and for transactions. */

import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { findStuckGroups } from '../../../src/admin-tools/groups/stuck-groups.ts'
import { describeGroup, surveyGroups } from '../../../src/client/admin/groups/group-lag.ts'
import { fetchGroupType } from '../../../src/client/admin/groups/groups.ts'
import { alterPositions, listPositions } from '../../../src/client/admin/groups/positions.ts'
import { BrokerConnection } from '../../../src/client/network/connection.ts'
import { TransactionRequests } from '../../../src/client/producer/transaction-requests.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { streamsGroupHeartbeat } from '../../../src/protocol/messages/streams-group-heartbeat.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { streamsJoin, subtopology } from '../../cluster/support/typical/streams-groups.ts'
import { at, startAdmin } from './support.ts'

const start = (configs = {}) =>
  startAdmin({
    configs,
    topics: [{ name: 't', partitions: 2 }, 'other'],
    records: { t: ['a', 'b', 'c'].map((value) => ({ value, partition: 0 })) },
  })

describe.each(['classic', 'consumer'])('a %s group', (protocol) => {
  it('is listed and described with its members, offsets and lag', async () => {
    const { admin, client, cluster, settled } = await start()
    const consumer = client.consumer({
      groupId: 'g',
      topics: ['t'],
      protocol,
      instanceId: 'one',
      autoCommit: false,
    })
    await settled(consumer.poll())
    await settled(consumer.commit([{ ...at(0), offset: 1 }]))
    const { memberId } = consumer.groupMetadata
    const assignment = [at(0), at(1)]
    const isClassic = protocol === 'classic'

    expect(await admin.listGroups()).toEqual([
      { groupId: 'g', protocolType: 'consumer', state: 'Stable', type: protocol },
    ])
    const member = { memberId, instanceId: 'one', clientId: 'test', host: expect.any(String), assignment }
    expect(await admin.describeGroups(['g'])).toEqual([
      {
        groupId: 'g',
        type: protocol,
        protocolType: 'consumer',
        state: 'Stable',
        coordinator: 1,
        assignor: isClassic ? 'range' : 'uniform',
        groupEpoch: isClassic ? null : expect.any(Number),
        members: [{ ...member, targetAssignment: isClassic ? null : assignment }],
      },
    ])
    expect(await admin.listGroupLag('g')).toMatchObject([{ ...at(0), offset: 1, endOffset: 3, lag: 2 }])
    expect(await settled(describeGroup(cluster, 'g'))).toMatchObject({
      type: protocol,
      memberCount: 1,
      members: [{ memberId, clientId: 'test' }],
      partitions: [
        { ...at(0), committedOffset: 1, endOffset: 3, lag: 2 },
        { ...at(1), committedOffset: null, endOffset: 0, lag: 0 },
      ],
    })
    expect([
      await settled(fetchGroupType(cluster, 'g')),
      await settled(fetchGroupType(cluster, 'none')),
    ]).toEqual([protocol, null])
  })

  it('protects its offsets until its member is removed', async () => {
    const { admin, client, settled } = await start()
    const consumer = client.consumer({ groupId: 'g', topics: ['t'], protocol, instanceId: 'one' })
    await settled(consumer.poll())
    await expect(admin.alterGroupOffsets('g', [{ ...at(0), offset: 0 }])).rejects.toMatchObject({
      code: 'UNKNOWN_MEMBER_ID',
    })
    await expect(admin.deleteGroupOffsets('g', [at(0)])).rejects.toThrow('t-0 of group g')
    await expect(admin.deleteGroups(['g'])).rejects.toThrow('group g: the group has members')

    await settled(consumer.close())
    await expect(admin.removeGroupMembers('g', [{ instanceId: 'two' }])).rejects.toThrow(
      'member two of group g',
    )
    await admin.removeGroupMembers('g', [{ instanceId: 'one' }])
    await admin.deleteGroups(['g'])
    await expect(admin.describeGroups(['g'])).rejects.toThrow('group g does not exist')
  })
})

it('alters, lists and deletes the offsets of an empty group, and filters the groups', async () => {
  const { admin } = await start()
  await admin.alterGroupOffsets('g', [
    { ...at(1), offset: 7, metadata: 'note' },
    { ...at(0), offset: 0, leaderEpoch: 0 },
    { ...at(0, 'other'), offset: 0 },
  ])
  await admin.alterGroupOffsets('a', [{ ...at(0), offset: 0 }])
  expect(await admin.listGroupLag('g')).toEqual([
    { ...at(0, 'other'), offset: 0, leaderEpoch: -1, metadata: '', endOffset: 0, lag: 0 },
    { ...at(0), offset: 0, leaderEpoch: 0, metadata: '', endOffset: 3, lag: 3 },
    { ...at(1), offset: 7, leaderEpoch: -1, metadata: 'note', endOffset: 0, lag: 0 },
  ])
  await admin.deleteGroupOffsets('g', ['t'])
  expect(await admin.listGroupOffsets('g')).toMatchObject([at(0, 'other')])
  expect(await admin.listGroupOffsets('unknown')).toEqual([])
  await expect(admin.deleteGroupOffsets('unknown', ['t'])).rejects.toMatchObject({
    code: 'GROUP_ID_NOT_FOUND',
  })

  const ids = async (filter) => (await admin.listGroups(filter)).map(({ groupId }) => groupId)
  expect(await ids({})).toEqual(['a', 'g'])
  expect([await ids({ type: 'classic' }), await ids({ type: 'share' })]).toEqual([['a', 'g'], []])
})

it('reports an unknown lag where the end of a partition cannot be read', async () => {
  const { admin, world } = await start()
  await admin.alterGroupOffsets('g', [
    { ...at(0), offset: 1 },
    { ...at(0, 'other'), offset: 0 },
  ])
  world.fail('ListOffsets', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'other' })
  expect(await admin.listGroupLag('g')).toMatchObject([
    { endOffset: null, lag: null },
    { endOffset: 3, lag: 2 },
  ])
})

it('describes a share group, and moves and deletes its start offsets', async () => {
  const { admin, client, cluster, settled } = await start()
  const consumer = client.shareConsumer({ groupId: 'q', topics: ['t'], offsetReset: 'earliest', rack: 'r' })
  const [first, , third] = await settled(consumer.poll())
  await settled(Promise.all([first.accept(), third.accept()]))
  const [described] = await admin.describeShareGroups(['q'])
  expect(described).toMatchObject({ type: 'share', protocolType: 'share', state: 'Stable', coordinator: 1 })
  expect(described.members).toMatchObject([
    {
      instanceId: null,
      clientId: 'test',
      rack: 'r',
      topics: ['t'],
      assignment: [at(0), at(1)],
      targetAssignment: null,
    },
  ])
  expect(await admin.describeGroups(['q'])).toEqual([described])
  expect((await admin.listShareGroupOffsets('q'))[0]).toEqual({ ...at(0), startOffset: 1, lag: 1 })
  expect((await settled(describeGroup(cluster, 'q'))).partitions[0]).toMatchObject({
    committedOffset: 1,
    lag: 1,
  })
  await expect(admin.alterShareGroupOffsets('q', [{ ...at(0), offset: 0 }])).rejects.toMatchObject({
    code: 'NON_EMPTY_GROUP',
  })
  await expect(admin.deleteShareGroupOffsets('q', ['t'])).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' })

  await settled(consumer.close())
  const group = { groupId: 'q', type: 'share' }
  await settled(alterPositions(cluster, group, [{ ...at(0), offset: 0 }]))
  expect((await settled(listPositions(cluster, group)))[0]).toEqual({ ...at(0), offset: 0, lag: 3 })
  await expect(admin.alterShareGroupOffsets('q', [{ ...at(9), offset: 0 }])).rejects.toThrow('t-9 of group q')
  await expect(admin.deleteShareGroupOffsets('q', ['gone'])).rejects.toThrow('group q, topic gone')
  await admin.deleteShareGroupOffsets('q', ['t'])
  expect(await admin.listShareGroupOffsets('q')).toEqual([])
})

it("counts the same lag with only Kafka's APIs, but no time", async () => {
  const { admin, cluster, settled } = await start()
  await admin.alterGroupOffsets('behind', [{ ...at(0), offset: 1 }])
  await admin.alterGroupOffsets('beyond', [{ ...at(0), offset: 4 }])
  await admin.alterGroupOffsets('uncommitted', [{ ...at(1), offset: 0 }])
  await admin.alterShareGroupOffsets('queue', [{ ...at(0), offset: 1 }])
  const survey = async () =>
    (await settled(surveyGroups(cluster))).map(({ groupId, partitions: [{ lag, waitMs }] }) => [
      groupId,
      lag,
      waitMs !== null,
    ])
  expect(await survey()).toEqual([
    ['behind', 2, true],
    ['beyond', 0, true],
    ['queue', 2, true],
    ['uncommitted', 3, true],
  ])

  const { versionOf } = BrokerConnection.prototype
  const kafka = vi.spyOn(BrokerConnection.prototype, 'versionOf').mockImplementation(function (api, ...rest) {
    return api.name === 'DescribeLag' ? null : versionOf.call(this, api, ...rest)
  })
  onTestFinished(() => kafka.mockRestore())
  expect(await survey()).toEqual([
    ['behind', 2, false],
    ['beyond', 0, true],
    ['queue', 2, false],
    ['uncommitted', 3, false],
  ])
  expect(await settled(findStuckGroups(cluster))).toEqual({ stuck: [], paused: [], uncheckedCount: 3 })
  expect(await settled(describeGroup(cluster, 'behind'))).toMatchObject({
    partitions: [{ lag: 2, waitMs: null }, { lag: 0 }],
  })
})

it('describes a streams group with its tasks as input partitions', async () => {
  const { admin, cluster, settled } = await start({ 'group.streams.initial.rebalance.delay.ms': 0 })
  let request = {
    ...streamsJoin('s', [subtopology('0', { sourceTopics: ['t'] })], 'member'),
    userEndpoint: { host: 'h', port: 8 },
  }
  for (let response = null; !response?.activeTasks?.length; await settled(cluster.pause(200))) {
    response = await settled(
      cluster.atCoordinator('s', (node) => cluster.request(node, streamsGroupHeartbeat, request)),
    )
    if (response.errorCode === 0)
      request = { groupId: 's', memberId: 'member', memberEpoch: response.memberEpoch }
  }
  const [described] = await admin.describeStreamsGroups(['s'])
  expect(described).toMatchObject({ type: 'streams', coordinator: 1, topologyEpoch: expect.any(Number) })
  expect(described.subtopologies).toEqual([
    {
      subtopologyId: '0',
      sourceTopics: ['t'],
      repartitionSourceTopics: [],
      repartitionSinkTopics: [],
      changelogTopics: [],
    },
  ])
  expect(described.members).toMatchObject([
    {
      memberId: 'member',
      endpoint: 'h:8',
      activeTasks: [0, 1].map((partition) => ({ subtopologyId: '0', partition })),
      standbyTasks: [],
      assignment: [at(0), at(1)],
      targetAssignment: [at(0), at(1)],
    },
  ])
  expect(await admin.describeGroups(['s'])).toEqual([described])
})

describe('transactions', () => {
  it('are listed by filter, described, and aborted by fencing their producer', async () => {
    const { admin, client, world, settled } = await start()
    await settled(client.producer({ transactionalId: 'idle' }).initTransactions())
    const transaction = await settled(
      client.producer({ transactionalId: 'busy', transactionTimeoutMs: 50_000 }).beginTransaction(),
    )
    await settled(transaction.send('t', { value: 'v', partition: 0 }))
    await world.advance(2_000)

    const [busy, idle] = await admin.describeTransactions(['busy', 'idle'])
    expect(busy).toMatchObject({ state: 'Ongoing', coordinator: 1, timeoutMs: 50_000, partitions: [at(0)] })
    expect([world.nowMs - busy.startTimeMs >= 2_000, idle.startTimeMs]).toEqual([true, null])
    const ids = async (filter) =>
      (await admin.listTransactions(filter)).map(({ transactionalId }) => transactionalId)
    expect(await ids({})).toEqual(['busy', 'idle'])
    expect([
      await ids({ states: ['Empty'] }),
      await ids({ pattern: 'b.*' }),
      await ids({ producerIds: [idle.producerId] }),
    ]).toEqual([['idle'], ['busy'], ['idle']])
    expect(await ids({ states: ['Ongoing'], durationMs: 10_000 })).toEqual([])
    await expect(ids({ states: ['Open'] })).rejects.toThrow('"Open" is not a transaction state')
    await expect(ids({ pattern: '(' })).rejects.toMatchObject({ code: 'INVALID_REGULAR_EXPRESSION' })
    await expect(admin.describeTransactions(['none'])).rejects.toMatchObject({
      code: 'TRANSACTIONAL_ID_NOT_FOUND',
    })

    const producers = await admin.describeProducers(['t'])
    expect(producers).toMatchObject([
      { ...at(0), producerId: busy.producerId, lastSequence: 0, startOffset: 3 },
    ])
    expect(await admin.describeProducers([at(0)], { brokerId: 1 })).toEqual(producers)
    expect(await admin.findHangingTransactions(['t'], { idleMs: 0 })).toEqual([])

    await admin.fenceProducers(['busy'])
    await expect(settled(transaction.commit())).rejects.toMatchObject({ name: 'ProducerFencedError' })
    expect(await admin.describeProducers(['t'])).toMatchObject([{ startOffset: null }])
    world.fail('InitProducerId', { code: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
    await expect(admin.fenceProducers(['busy'])).rejects.toThrow('transaction busy')
  })

  it('hang if no coordinator knows the partition, until one is aborted there', async () => {
    const { admin, cluster, world, settled } = await start({
      'transaction.partition.verification.enable': false,
    })
    const { producerId, producerEpoch } = await settled(
      new TransactionRequests(cluster, 'x').initProducerId(60_000, null),
    )
    const batch = { producerId, producerEpoch, baseSequence: 0, isTransactional: true }
    const records = buildBatch([{ key: null, value: Buffer.from('v'), timestampMs: world.nowMs }], batch)
    const body = {
      transactionalId: 'x',
      acks: -1,
      timeoutMs: 1_000,
      topicData: [{ name: 't', partitionData: [{ index: 1, records }] }],
    }
    await settled(cluster.request(1, produce, body, { versionMax: 11 }))
    await world.advance(5_000)

    expect(await admin.findHangingTransactions(['t'])).toEqual([])
    const hanging = await admin.findHangingTransactions(['t'], { idleMs: 4_000 })
    expect(hanging).toMatchObject([{ ...at(1), producerId, startOffset: 0, coordinatorEpoch: -1 }])
    world.fail('WriteTxnMarkers', { code: 'CLUSTER_AUTHORIZATION_FAILED', times: 1 })
    await expect(admin.abortTransaction(hanging[0])).rejects.toThrow('t-1')
    await admin.abortTransaction(hanging[0])
    expect(await admin.listOffsets([at(1)], 'latest', { isolation: 'read_committed' })).toMatchObject([
      { offset: 2 },
    ])
  })
})
