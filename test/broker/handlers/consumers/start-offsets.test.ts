/** A stock kafkajs consumer that starts at the end gets every record from its group's first join on, and no older one. */

import kafkajs from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { committedOffsets } from '../../../../src/client/group/offsets.ts'
import { Client } from '../../../../src/client/index.ts'
import { createApplicationCluster } from '../../../../src/client/internal.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { Kafka } from '../../../../src/kafkajs/index.ts'
import {
  groupAt,
  SHORT_WAITS,
  send,
  startStockConsumer,
  stockKafka,
  withAdmin,
} from '../../../support/stock-consumer.ts'
import { until } from '../../../support/wait.ts'

const configs = { 'offsets.topic.num.partitions': 3, 'group.initial.rebalance.delay.ms': 0 }
const topics = [{ name: 't', partitions: 4 }]
const options = { ...SHORT_WAITS, topic: 't', groupId: 'g' }
const TIMEOUT_MS = 120_000

const grow = (kafka, count: number) =>
  withAdmin(kafka, (admin) => admin.createPartitions({ topicPartitions: [{ topic: 't', count }] }))

async function offsetsOf(kafka, groupId = 'g'): Promise<string> {
  const [{ partitions }] = await withAdmin(kafka, (admin) => admin.fetchOffsets({ groupId, topics: ['t'] }))
  return partitions.map(({ offset }) => offset).join(' ')
}

it('gets every record through the kill of its coordinator, and no older ones', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await send(kafka, 't', 'old3')
  const groupId = await groupAt(kafka, 2, 'g')
  await using reader = await startStockConsumer(kafka, { ...options, groupId })
  await send(kafka, 't', 'first0')
  await reader.committed()
  expect(await offsetsOf(kafka, groupId)).toBe('1 -1 -1 -1')

  await cluster.kill(2)
  await send(kafka, 't', 'after1', 'after2', 'after3')
  await reader.received('after1', 'after2', 'after3')
  expect({ crashes: reader.crashes, values: [...new Set(reader.values)].sort() }).toEqual({
    crashes: [],
    values: ['after1', 'after2', 'after3', 'first0'],
  })
})

it.each([
  { nodes: 1, fromBeginning: false, clientId: 'app' },
  { nodes: 3, fromBeginning: false, clientId: 'app' },
  { nodes: 3, fromBeginning: true, clientId: 'app' },
  { nodes: 3, fromBeginning: false, clientId: 'app;sluice.direct' },
  { nodes: 3, fromBeginning: false, clientId: 'app;sluice.address=ADDRESS' },
])(
  'keeps its start through a restart without a commit: %j',
  { timeout: TIMEOUT_MS },
  async ({ nodes, fromBeginning, clientId }) => {
    await using cluster = await startCluster({ nodes, topics, configs })
    const errors = []
    const kafka = stockKafka(cluster.bootstrap)
    const app = new kafkajs.Kafka({
      brokers: cluster.bootstrap.slice(0, 1),
      clientId: clientId.replace('ADDRESS', cluster.bootstrap[0]),
      logCreator: () => (entry) => entry.level === kafkajs.logLevel.ERROR && errors.push(entry.log.message),
    })
    await send(kafka, 't', 'old0', 'old1', 'old2')
    const start = () => startStockConsumer(app, { ...options, fromBeginning, autoCommit: false })
    const first = await start()
    await first.fetchedAgain()
    expect(await offsetsOf(app)).toBe('-1 -1 -1 -1')
    await first.consumer.disconnect()

    await grow(kafka, 5)
    const away = ['away0', 'away1', 'away2', 'away3', 'away4']
    await send(kafka, 't', ...away)
    await using second = await start()
    await second.received(...away)
    const older = fromBeginning ? ['old0', 'old1', 'old2'] : []
    expect({ values: second.values.sort(), errors }).toEqual({
      values: [...away, ...older],
      errors: [],
    })
  },
)

it('starts in a topic to which only a new member subscribes, while an old one leads', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ topics: [...topics, 'added'], configs })
  const kafka = stockKafka(cluster.bootstrap)
  await send(kafka, 'added', 'old0')
  const old = await startStockConsumer(kafka, options)
  await using next = await startStockConsumer(kafka, { ...options, topic: 'added' })
  await send(kafka, 'added', 'during0')
  await old.consumer.disconnect()
  await next.received('during0')
  expect(next.values).toEqual(['during0'])
})

it('gets a record that is sent as soon as it has joined, before it looks up its offsets', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await send(kafka, 't', 'old0')
  cluster.delay('OffsetFetch', { ms: 1_000 })
  const consumer = kafka.consumer({ groupId: 'g', ...SHORT_WAITS })
  const values = []
  await consumer.subscribe({ topic: 't' })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await send(kafka, 't', 'new0')
  await expect.poll(() => values, { timeout: 30_000 }).toEqual(['new0'])
  await consumer.disconnect()
})

it('keeps the starts of groups apart that share a client id, through a restart of all nodes', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const indexes = [0, 1, 2, 3, 4, 5]
  const start = (index: number) =>
    startStockConsumer(kafka, { ...options, groupId: `g${index}`, autoCommit: false })
  for (const index of indexes) {
    await send(kafka, 't', `before${index}-0`)
    await (await start(index)).consumer.disconnect()
  }
  for (const node of [1, 2, 3]) await cluster.kill(node)
  await Promise.all([1, 2, 3].map((node) => cluster.restart(node)))
  await send(kafka, 't', 'last0')

  const readers = await Promise.all(indexes.map(start))
  await Promise.all(
    readers.map((reader) => reader.received('last0').then(() => reader.consumer.disconnect())),
  )
  expect(readers.map(({ values }) => values.length)).toEqual([6, 5, 4, 3, 2, 1])
})

it('does not start while a partition has no leader, and then misses nothing', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ nodes: 3, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const replicaAssignment = [{ partition: 0, replicas: [3] }]
  await withAdmin(kafka, (admin) => admin.createTopics({ topics: [{ topic: 't', replicaAssignment }] }))
  await send(kafka, 't', 'old0')
  await cluster.kill(3)
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const assigned = []
  const onAssigned = (partitions) => void assigned.push(...partitions)
  await using consumer = client.consumer({ groupId: 'g', topics: ['t'], offsetReset: 'latest', onAssigned })
  expect({ batches: await consumer.poll({ timeoutMs: 5_000 }), assigned }).toEqual({
    batches: [],
    assigned: [],
  })

  await cluster.restart(3)
  await until('the assignment', 60_000, () =>
    consumer.poll({ timeoutMs: 100 }).then(() => assigned.length > 0),
  )
  await send(kafka, 't', 'new0')
  expect(await valuesOf(consumer, 1)).toEqual(['new0'])
})

async function valuesOf(consumer, count: number): Promise<string[]> {
  const values = []
  await until(`${count} records`, 60_000, async () => {
    for (const { records } of await consumer.poll({ timeoutMs: 100 }))
      values.push(...records.map(({ value }) => String(value)))
    return values.length >= count
  })
  return values.sort()
}

it.each(['classic', 'consumer'])(
  'holds for sluice/client with the %s protocol',
  { timeout: TIMEOUT_MS },
  async (protocol) => {
    await using cluster = await startCluster({ nodes: 3, topics, configs })
    const kafka = stockKafka(cluster.bootstrap)
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const start = () =>
      client.consumer({ groupId: 'g', topics: ['t'], protocol, offsetReset: 'latest', autoCommit: false })
    await send(kafka, 't', 'old0', 'old1')
    const first = start()
    await until('the assignment', 60_000, () =>
      first.poll({ timeoutMs: 100 }).then(() => first.assignment.length === 4),
    )
    await first.close()

    await grow(kafka, 5)
    await send(kafka, 't', 'away0', 'away2', 'away4')
    await using second = start()
    expect(await valuesOf(second, 3)).toEqual(['away0', 'away2', 'away4'])
  },
)

it('holds for sluice/kafkajs', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const start = () =>
    startStockConsumer(new Kafka({ brokers: cluster.bootstrap, logLevel: 0 }), {
      ...options,
      autoCommit: false,
    })
  await send(kafka, 't', 'old0', 'old1')
  await (await start()).consumer.disconnect()
  await send(kafka, 't', 'away0', 'away2')
  await using second = await start()
  await second.received('away0', 'away2')
  expect(second.values).toHaveLength(2)
})

it.each(['classic', 'consumer'])(
  'starts another client of the %s protocol at the beginning of an added partition only',
  { timeout: TIMEOUT_MS },
  async (protocol) => {
    await using cluster = await startCluster({ topics, configs })
    const kafka = stockKafka(cluster.bootstrap)
    const connections = createApplicationCluster({ bootstrap: cluster.bootstrap })
    onTestFinished(() => connections.close())
    await using client = new Client(connections)
    // With this policy the client requests no start offsets, like a Java or librdkafka consumer.
    await using consumer = client.consumer({
      groupId: 'g',
      topics: ['t'],
      protocol,
      offsetReset: 'earliest',
      autoCommit: false,
    })
    await until('the assignment', 60_000, () =>
      consumer.poll({ timeoutMs: 100 }).then(() => consumer.assignment.length === 4),
    )
    await grow(kafka, 5)
    expect({
      consumer: (
        await committedOffsets(connections, 'g', [
          { topic: 't', partition: 3 },
          { topic: 't', partition: 4 },
        ])
      ).map(({ offset }) => offset),
      named: await offsetsOf(kafka),
      all: await withAdmin(kafka, (admin) => admin.fetchOffsets({ groupId: 'g' })),
    }).toEqual({
      consumer: [-1, 0],
      named: '-1 -1 -1 -1 -1',
      all: [],
    })
  },
)

it('reads added partitions from their beginning, long before its metadata expires', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await using reader = await startStockConsumer(kafka, options)
  await send(kafka, 't', 'first0')
  await reader.committed()

  await grow(kafka, 6)
  await send(kafka, 't', 'added4', 'added5')
  await reader.received('added4', 'added5')
  expect(reader.crashes).toEqual([])
})

/** Gives the group's only member these partitions. */
const pinnedTo = (partitions: number[]) => () => ({
  name: 'pinned',
  version: 0,
  protocol: ({ topics }) => ({
    name: 'pinned',
    metadata: kafkajs.AssignerProtocol.MemberMetadata.encode({ version: 0, topics }),
  }),
  assign: async ({ members: [{ memberId }] }) => [
    {
      memberId,
      memberAssignment: kafkajs.AssignerProtocol.MemberAssignment.encode({
        version: 0,
        assignment: { t: partitions },
      }),
    },
  ],
})

it('stores no offsets for the partitions that its assigner leaves out', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const start = (...partitions: number[]) =>
    startStockConsumer(kafka, { ...options, partitionAssigners: [pinnedTo(partitions)] })
  const first = await start(0, 1)
  await send(kafka, 't', 'first0')
  await first.committed()
  await grow(kafka, 6)
  await send(kafka, 't', 'other2', 'added4', 'added5', 'second0')
  await first.committed(2)
  await first.consumer.disconnect()
  const [{ partitions: stored }] = await withAdmin(kafka, (admin) => admin.fetchOffsets({ groupId: 'g' }))
  expect(stored.map(({ partition }) => partition)).toEqual([0])

  for (const partition of [5, 4]) {
    await using reader = await start(partition)
    await reader.committed()
    expect(reader.values).toEqual([`added${partition}`])
  }
  expect(await offsetsOf(kafka)).toBe('2 -1 -1 -1 1 1')
})

it('starts at the end again after resetOffsets and after deleteGroups', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const removals = [
    (admin) => admin.resetOffsets({ groupId: 'g', topic: 't' }),
    (admin) => admin.deleteGroups(['g']),
    () => {},
  ]
  for (const remove of removals) {
    const reader = await startStockConsumer(kafka, options)
    await send(kafka, 't', 'new0')
    await reader.committed()
    await reader.consumer.disconnect()
    expect(reader.values).toEqual(['new0'])
    await withAdmin(kafka, async (admin) => remove(admin))
    await send(kafka, 't', 'missed0', 'missed1')
  }
})

it('starts at the beginning after a reset to it, and where a seek says', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await send(kafka, 't', 'a0', 'b0', 'c0')
  await withAdmin(kafka, (admin) => admin.resetOffsets({ groupId: 'g', topic: 't', earliest: true }))
  expect(await offsetsOf(kafka)).toBe('-2 -2 -2 -2')
  await using reset = await startStockConsumer(kafka, options)
  await reset.received('a0', 'b0', 'c0')

  await using seeking = await startStockConsumer(kafka, { ...options, groupId: 'other' })
  seeking.consumer.seek({ topic: 't', partition: 0, offset: '2' })
  await seeking.received('c0')
  expect(seeking.values).toEqual(['c0'])
})

it('keeps the end that a seek has found through a restart', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const first = await startStockConsumer(kafka, options)
  first.consumer.pause([{ topic: 't' }])
  await send(kafka, 't', 'skipped0')
  first.consumer.seek({ topic: 't', partition: 0, offset: '-1' })
  await first.fetchedAgain(3)
  await first.consumer.disconnect()

  await send(kafka, 't', 'away0')
  await using second = await startStockConsumer(kafka, options)
  await second.received('away0')
  expect(second.values).toEqual(['away0'])
})

it('gives no ticket to a client that may not commit for the group', { timeout: TIMEOUT_MS }, async () => {
  const acls = [{ user: 'viewer', allow: ['DESCRIBE'], topic: 't', group: 'g' }]
  await using cluster = await startCluster({ topics, configs, users: { viewer: 'secret' }, acls })
  const [owner, viewer] = [undefined, 'viewer'].map(
    (user) => new kafkajs.Kafka({ ...cluster.clientOptions(user), logLevel: kafkajs.logLevel.NOTHING }),
  )
  await send(owner, 't', 'old0')
  // The member stays in the group, and its connection closes.
  const fault = cluster.fail('LeaveGroup', { code: 'UNKNOWN_SERVER_ERROR' })
  await (
    await startStockConsumer(owner, { ...options, fromBeginning: true, autoCommit: false })
  ).consumer.disconnect()
  fault.end()
  await expect.poll(() => offsetsOf(owner)).toBe('')
  expect(await offsetsOf(viewer)).toBe('-1 -1 -1 -1')
})

it('starts at the end each time once the group config is off', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const start = () => startStockConsumer(kafka, { ...options, autoCommit: false })
  await send(kafka, 't', 'old0')
  await (await start()).consumer.disconnect()
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await client.admin.alterConfigs([{ type: 'group', name: 'g', set: { 'start.offsets.enable': false } }])

  await grow(kafka, 5)
  await send(kafka, 't', 'away0', 'away1', 'away4')
  await using reader = await start()
  await send(kafka, 't', 'new0', 'new1', 'new4')
  await reader.received('new0', 'new1', 'new4')
  expect(reader.values).toHaveLength(3)
})
