/**
 * The public API of the built `sluice/client`, with the same assertions for Sluice and for Apache Kafka.
 *
 * Kafka comes from Maven Central, and its tests are skipped without Maven. `KAFKA_BOOTSTRAP=host:port` uses a running
 * Kafka 4 instead. It must have `CONFIGS` and be disposable, because the tests leave their topics behind.
 */
import { createRequire } from 'node:module'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { joinStreamsGroup } from '../client/share/streams-member.ts'
import { hasMaven, startKafka } from './client-kafka.ts'

const require = createRequire(import.meta.url)
const { AdminError, Client, defineTopic, ProducerFencedError, serializers } = require('sluice/client')
const { startCluster } = require('sluice/testing')

const CONFIGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'group.initial.rebalance.delay.ms': 0,
  'group.streams.initial.rebalance.delay.ms': 0,
  'group.share.min.record.lock.duration.ms': 1_000,
}
const { KAFKA_BOOTSTRAP } = process.env

let client = null
let admin = null
let names = 0

function unique(): string {
  return `test-${process.pid}-${names++}`
}

/** Kafka's brokers apply a change some time after the controller has confirmed it. */
function eventually(read: () => unknown) {
  return expect.poll(read, { timeout: 20_000, interval: 50 })
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}

/** A new topic whose values count up from 0. */
async function numbers(count: number, partitions = 1) {
  const topic = defineTopic(unique(), { key: serializers.string, value: serializers.json() })
  await admin.createTopics([{ name: topic.name, partitions }])
  await using producer = client.producer()
  await producer.send(
    topic,
    range(count).map((value) => ({ key: `key-${value % 7}`, value })),
  )
  return topic
}

async function take(consumer, count: number) {
  const records = []
  while (records.length < count) for (const batch of await consumer.poll()) records.push(...batch.records)
  return records
}

async function read(topic, count: number) {
  await using consumer = client.consumer({ topics: [topic] })
  return await take(consumer, count)
}

function valuesOf(records): number[] {
  return records.map(({ value }) => value).sort((a, b) => a - b)
}

describe.for([
  {
    name: 'Sluice',
    start: () => startCluster({ configs: { ...CONFIGS, 'group.share.delivery.backoff.ms': 0 } }),
    skip: false,
  },
  {
    name: 'Apache Kafka',
    start: () =>
      KAFKA_BOOTSTRAP ? { bootstrap: KAFKA_BOOTSTRAP.split(','), close() {} } : startKafka(CONFIGS),
    skip: !KAFKA_BOOTSTRAP && !hasMaven,
  },
])('against $name', ({ start, skip }) => {
  describe.skipIf(skip)('the client', () => {
    let cluster = null
    beforeAll(async () => {
      cluster = await start()
      client = new Client({ bootstrap: cluster.bootstrap })
      admin = client.admin
      await vi.waitUntil(
        async () =>
          (await admin.describeCluster().catch(() => null))?.brokers.some(({ isFenced }) => !isFenced),
        { timeout: 120_000 },
      )
    }, 300_000)
    afterAll(() => client?.close().finally(() => cluster.close()))

    describe('records', recordTests)
    describe.each(['classic', 'consumer'])('a %s group', groupTests)
    describe('admin', adminTests)
    it('works on a queue, and manages its share group', workOnQueue)
    it('describes a streams group', () => describeStreamsGroup(cluster.bootstrap[0]))
    it('shares partitions and a group with kafkajs', () => migrateFromKafkajs(cluster.bootstrap))
  })
})

async function workOnQueue(): Promise<void> {
  const [topic, groupId] = [await numbers(50), unique()]
  const partition = { topic: topic.name, partition: 0 }
  await admin.alterConfigs([
    { type: 'group', name: groupId, set: { 'share.record.lock.duration.ms': 2_000 } },
  ])
  const stop = new AbortController()
  const seen = []
  const options = { groupId, topics: [topic], offsetReset: 'earliest', retryDelayMs: 0, signal: stop.signal }
  const working = client.work(options, async (job) => {
    seen.push(job)
    // Outlasts its lock.
    if (job.value === 0) await new Promise((resolve) => setTimeout(resolve, 2_500))
    if (job.value === 1) await job.reject()
    if (job.value === 2) throw new Error('always')
  })
  await eventually(() => seen.length).toBe(54)
  expect(await admin.describeShareGroups([groupId])).toMatchObject([
    { members: [{ assignment: [partition] }] },
  ])
  await expect(admin.deleteGroups([groupId])).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' })
  stop.abort()
  await working
  expect(seen.filter(({ deliveryCount }) => deliveryCount > 1).map(({ value }) => value)).toEqual([
    2, 2, 2, 2,
  ])
  expect(await admin.listShareGroupOffsets(groupId)).toMatchObject([{ ...partition, lag: 0 }])
  expect(await admin.describeGroups([groupId])).toMatchObject([{ type: 'share', state: 'Empty' }])

  await admin.alterShareGroupOffsets(groupId, [{ ...partition, offset: 40 }])
  expect(await admin.listShareGroupOffsets(groupId)).toEqual([{ ...partition, startOffset: 40, lag: 10 }])
  await admin.deleteShareGroupOffsets(groupId, [topic.name])
  expect(await admin.listShareGroupOffsets(groupId)).toEqual([])
  await admin.deleteGroups([groupId])
  await expect(admin.describeShareGroups([groupId])).rejects.toMatchObject({ code: 'GROUP_ID_NOT_FOUND' })
}

async function describeStreamsGroup(address: string): Promise<void> {
  const [{ name: topic }, groupId] = [await numbers(0), unique()]
  await admin.listGroupOffsets(groupId)
  await joinStreamsGroup(address, groupId, topic)
  const described = await admin.describeStreamsGroups([groupId])
  expect(described).toMatchObject([
    {
      subtopologies: [{ subtopologyId: '0', sourceTopics: [topic] }],
      members: [
        { activeTasks: [{ subtopologyId: '0', partition: 0 }], assignment: [{ topic, partition: 0 }] },
      ],
    },
  ])
  expect(await admin.describeGroups([groupId])).toEqual(described)
  expect(await admin.listGroups({ type: 'streams' })).toContainEqual(expect.objectContaining({ groupId }))
}

function recordTests(): void {
  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'])(
    'survive a round trip with compression %s',
    async (compression) => {
      const topic = await numbers(0)
      await using producer = client.producer({ compression })
      const timestampMs = Date.now() - 1_000
      const sent = await producer.send(topic, [
        { key: 'é', value: { text: 'x'.repeat(100_000) }, headers: { trace: 't' }, timestampMs },
        { value: null },
      ])
      expect(sent.map(({ offset }) => offset)).toEqual([0, 1])
      expect(await read(topic, 2)).toMatchObject([
        {
          key: 'é',
          value: { text: 'x'.repeat(100_000) },
          headers: [{ key: 'trace', value: Buffer.from('t') }],
          timestampMs,
        },
        { key: null, value: null },
      ])
    },
  )

  it('are hidden if their transaction aborts or is fenced', async () => {
    const topic = await numbers(0)
    const transactionalId = unique()
    await using producer = client.producer({ transactionalId })
    await expect(
      producer.transaction((t) => t.send(topic, { value: 1 }).then(() => Promise.reject('no'))),
    ).rejects.toBe('no')
    await producer.transaction((transaction) => transaction.send(topic, { value: 2 }))
    const open = await producer.beginTransaction()
    const { offset } = await open.send(topic, { value: 3 })

    const partitions = [{ topic: topic.name, partition: 0 }]
    expect(await admin.describeTransactions([transactionalId])).toMatchObject([
      { state: 'Ongoing', partitions },
    ])
    expect(await admin.listTransactions({ states: ['Ongoing'], pattern: transactionalId })).toMatchObject([
      { transactionalId },
    ])
    expect(await admin.describeProducers([topic.name])).toMatchObject([{ startOffset: offset }])
    expect(await admin.listOffsets(partitions, 'latest', { isolation: 'read_committed' })).toMatchObject([
      { offset },
    ])
    expect(await admin.findHangingTransactions(partitions, { idleMs: 0 })).toEqual([])
    await admin.fenceProducers([transactionalId])
    await expect(open.commit()).rejects.toBeInstanceOf(ProducerFencedError)

    await client.producer().send(topic, { value: 4 })
    expect(valuesOf(await read(topic, 2))).toEqual([2, 4])
  })

  it('become readable when an administrator aborts the transaction before them', async () => {
    const topic = await numbers(0)
    const open = await client.producer({ transactionalId: unique() }).beginTransaction()
    await open.send(topic, { value: 1 })
    const [producer] = await admin.describeProducers([topic.name])
    await client.producer().send(topic, { value: 2 })
    await admin.abortTransaction(producer)
    expect(valuesOf(await read(topic, 1))).toEqual([2])
  })
}

function groupTests(protocol: string): void {
  it('commits, is described, and is reset and deleted once empty', async () => {
    const topic = await numbers(20, 2)
    const groupId = unique()
    const consumer = client.consumer({ groupId, topics: [topic], protocol, instanceId: 'one' })
    expect(valuesOf(await take(consumer, 20))).toEqual(range(20))
    await consumer.commit()
    const assignment = [0, 1].map((partition) => ({ topic: topic.name, partition }))
    const [group] = await admin.describeGroups([groupId])
    expect(group).toMatchObject({
      type: protocol,
      state: 'Stable',
      members: [{ instanceId: 'one', clientId: 'sluice' }],
    })
    expect(group.members[0].assignment).toEqual(expect.arrayContaining(assignment))
    expect(await admin.listGroups()).toContainEqual({
      groupId,
      type: protocol,
      protocolType: 'consumer',
      state: 'Stable',
    })
    expect(await admin.listGroupLag(groupId)).toMatchObject([{ lag: 0 }, { lag: 0 }])
    await expect(admin.deleteGroups([groupId])).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' })
    await expect(admin.deleteGroupOffsets(groupId, [topic.name])).rejects.toMatchObject({
      code: 'GROUP_SUBSCRIBED_TO_TOPIC',
    })

    // A static member stays in its group after it closes.
    await consumer.close()
    await admin.removeGroupMembers(groupId, [{ instanceId: 'one' }])
    await admin.alterGroupOffsets(groupId, await admin.listOffsets([topic.name], 'earliest'))
    await admin.deleteGroupOffsets(groupId, [assignment[1]])
    expect(await admin.listGroupOffsets(groupId)).toMatchObject([{ partition: 0, offset: 0 }])
    await admin.deleteGroups([groupId])
    await expect(admin.describeGroups([groupId])).rejects.toMatchObject({ code: 'GROUP_ID_NOT_FOUND' })
  })

  it('processes records through a retry and a dead letter topic', async () => {
    const topic = await numbers(50, 3)
    const [groupId, deadLetter, controller] = [unique(), unique(), new AbortController()]
    const finished = []
    const options = {
      groupId,
      topics: [topic],
      consumer: { protocol },
      retry: { delaysMs: [100] },
      deadLetter,
      signal: controller.signal,
    }
    const done = client.process(options, (record, { attempt }) => {
      if (record.value === 49 || (record.value % 10 === 0 && attempt === 1)) throw new Error('no')
      finished.push(record)
    })
    await Promise.race([done, eventually(() => valuesOf(finished)).toEqual(range(49))])
    expect(String((await read(deadLetter, 1))[0].value)).toBe('49')
    controller.abort()
    await done
    expect((await admin.listGroupLag(groupId)).filter(({ lag }) => lag !== 0)).toEqual([])
  })

  it('transforms each record once over an abort and a restart', async () => {
    const [input, output] = [await numbers(60, 2), await numbers(0)]
    const options = {
      groupId: unique(),
      transactionalId: unique(),
      topics: [input],
      consumer: { protocol },
      deadLetter: unique(),
    }
    const handled = new Set()
    for (const stopAt of [30, 60]) {
      const controller = new AbortController()
      await client.transform({ ...options, signal: controller.signal }, async ({ value }, transaction) => {
        await transaction.send(output, { value })
        if (value === 0) throw new Error('no')
        if (handled.add(value).size === stopAt - 1) controller.abort()
      })
    }
    await client.producer().send(output, { value: 60 })
    const records = await read(output, 60)
    expect(valuesOf(records)).toEqual(range(61).slice(1))
    expect(records.at(-1).value).toBe(60)
  })
}

async function migrateFromKafkajs(brokers: string[]): Promise<void> {
  const topic = await numbers(7, 4)
  const groupId = unique()
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId, heartbeatInterval: 200, maxWaitTimeInMs: 100 })
  onTestFinished(() => Promise.all([producer.disconnect(), consumer.disconnect()]))
  await producer.connect()
  await producer.send({
    topic: topic.name,
    messages: range(7).map((value) => ({ key: `key-${value}`, value: '0' })),
  })
  expect(new Set((await read(topic, 14)).map(({ key, partition }) => `${key} ${partition}`)).size).toBe(7)

  await consumer.subscribe({ topic: topic.name })
  await consumer.run({ eachMessage: async () => {} })
  await using ours = client.consumer({ groupId, topics: [topic] })
  while (ours.assignment.length === 0) await ours.poll({ timeoutMs: 100 })
  const [{ members }] = await admin.describeGroups([groupId])
  expect(members.map(({ assignment }) => assignment.length)).toEqual([2, 2])
}

function adminTests(): void {
  it('creates, grows, lists and deletes topics', async () => {
    const [name, other] = [unique(), unique()]
    await admin.createTopics([{ name }], { validateOnly: true })
    const error = await admin
      .createTopics([
        { name, partitions: 2 },
        { name: other, replicationFactor: 99 },
      ])
      .catch((thrown) => thrown)
    expect(error).toBeInstanceOf(AdminError)
    expect(error).toMatchObject({
      failed: [{ item: { name: other }, error: { code: 'INVALID_REPLICATION_FACTOR' } }],
      succeeded: [{ value: { name, partitions: 2, created: true } }],
    })
    expect(await admin.createTopics([{ name }], { ifNotExists: true })).toMatchObject([{ created: false }])
    await admin.createPartitions([{ topic: name, count: 3 }])
    const [{ partitions }] = await admin.describeTopics([name], { includeElr: true })
    expect(partitions).toMatchObject(
      range(3).map((partition) => ({ partition, leader: expect.any(Number), elr: [] })),
    )
    expect(await admin.listTopics()).toContain(name)
    await admin.deleteTopics([name])
    expect(await admin.listTopics()).not.toContain(name)
    await expect(admin.describeTopics([name])).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  })

  it('finds offsets and deletes records', async () => {
    const { name } = await numbers(0)
    const nowMs = Date.now()
    await client.producer().send(
      name,
      [10, 30, 20].map((ms) => ({ value: '', timestampMs: nowMs + ms })),
    )
    const at = async (position) => (await admin.listOffsets([name], position))[0]
    expect(await at(nowMs + 11)).toEqual({ topic: name, partition: 0, offset: 1, timestampMs: nowMs + 30 })
    expect(await at('maxTimestamp')).toMatchObject({ offset: 1 })
    expect(await at(nowMs + 31)).toMatchObject({ offset: 3, timestampMs: null })
    expect(await admin.deleteRecords([{ topic: name, partition: 0, offset: 2 }])).toMatchObject([
      { offset: 2 },
    ])
    expect([(await at('earliest')).offset, (await at('latest')).offset]).toEqual([2, 3])
  })

  it('alters the configs of topics, groups and brokers', async () => {
    const topic = { type: 'topic', name: (await numbers(0)).name }
    const group = { type: 'group', name: unique() }
    const broker = { type: 'broker', name: String((await admin.describeCluster()).brokers[0].id) }
    await admin.alterConfigs([
      { ...topic, set: { 'retention.ms': 5_000_000 }, append: { 'cleanup.policy': 'compact' } },
      { ...group, set: { 'consumer.session.timeout.ms': 50_000 } },
    ])
    await eventually(() => admin.describeConfigs([topic, group, broker])).toMatchObject([
      {
        configs: {
          'retention.ms': { value: '5000000', source: 'topic' },
          'cleanup.policy': { value: 'delete,compact' },
        },
      },
      { configs: { 'consumer.session.timeout.ms': { value: '50000', source: 'group' } } },
      { configs: { 'node.id': { value: broker.name, readOnly: true } } },
    ])
    expect(await admin.listConfigResources(['group', 'topic'])).toEqual(
      expect.arrayContaining([topic, group]),
    )
    await admin.alterConfigs([{ ...topic, delete: ['retention.ms'] }])
    await eventually(() => admin.describeConfigs([topic])).toMatchObject([
      { configs: { 'retention.ms': { source: 'default' } } },
    ])
    await expect(admin.alterConfigs([{ ...topic, set: { 'retention.ms': 'x' } }])).rejects.toMatchObject({
      code: 'INVALID_CONFIG',
    })
  })

  it('manages ACLs, users and quotas', async () => {
    const user = unique()
    const acl = {
      principal: `User:${user}`,
      operation: 'READ',
      resourceType: 'topic',
      resourceName: user,
      patternType: 'prefixed',
    }
    const stored = [{ ...acl, permission: 'allow', host: '*' }]
    await admin.createAcls([acl])
    await eventually(() => admin.describeAcls({ resourceName: `${user}.eu`, patternType: 'match' })).toEqual(
      stored,
    )
    expect(await admin.deleteAcls([{ principal: acl.principal }])).toEqual(stored)

    const credentials = ['scram-sha-256', 'scram-sha-512'].map((mechanism) => ({ user, mechanism }))
    await admin.setCredentials(credentials.map((credential) => ({ ...credential, password: 'secret' })))
    await eventually(() => admin.describeCredentials({ user })).toHaveLength(2)
    await admin.deleteCredentials([credentials[0]])
    await eventually(() => admin.describeCredentials({ user })).toEqual([
      { ...credentials[1], iterations: 4_096 },
    ])

    const quota = { entity: { user, clientId: null }, values: { producer_byte_rate: 1_024 } }
    await admin.alterQuotas([quota])
    await eventually(() => admin.describeQuotas({ user })).toEqual([quota])
    await admin.alterQuotas([{ ...quota, values: { producer_byte_rate: null } }])
    await eventually(() => admin.describeQuotas({ user })).toEqual([])
  })

  it('describes the cluster, and manages replicas and features', async () => {
    const partition = { topic: (await numbers(5)).name, partition: 0 }
    const [{ leader, replicas }] = (await admin.describeTopics([partition.topic]))[0].partitions
    expect((await admin.describeCluster()).brokers).toContainEqual(
      expect.objectContaining({ id: leader, isFenced: false }),
    )
    const { voters, leaderId } = await admin.describeQuorum()
    expect(voters.map(({ id }) => id)).toContain(leaderId)

    expect(await admin.electLeaders([partition.topic])).toEqual([{ ...partition, elected: false }])
    await admin.alterReassignments([{ ...partition, replicas }])
    expect(await admin.listReassignments()).toEqual([])
    await expect(admin.alterReassignments([{ ...partition, replicas: [99] }])).rejects.toMatchObject({
      code: 'INVALID_REPLICA_ASSIGNMENT',
    })

    const [directory] = await admin.describeLogDirs([leader])
    expect(directory.replicas.find(({ topic }) => topic === partition.topic).sizeBytes).toBeGreaterThan(0)
    await admin.alterReplicaLogDirs([{ ...partition, brokerId: leader, path: directory.path }])
    await expect(
      admin.alterReplicaLogDirs([{ ...partition, brokerId: leader, path: '/none' }]),
    ).rejects.toMatchObject({ code: 'LOG_DIR_NOT_FOUND' })

    expect(await admin.describeFeatures()).toContainEqual({ name: 'group.version', level: 1, maxLevel: 1 })
    await admin.updateFeatures([{ name: 'group.version', level: 1 }], { validateOnly: true })
    await expect(admin.updateFeatures([{ name: 'group.version', level: 99 }])).rejects.toMatchObject({
      code: 'INVALID_UPDATE_VERSION',
    })
  })
}
