/** Stock kafkajs with and without its gateway. Each partition has one replica, so the gateway lacks most of them. */
import kafkajs, { type Admin } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { BrokerCluster } from '../support/broker-cluster.ts'
import { directAdminOf, kafkaOf, readTopic, unique } from '../support/kafkajs-client.ts'

const PARTITIONS = [0, 1, 2]

let cluster: BrokerCluster

beforeAll(async () => {
  cluster = await BrokerCluster.start({ settings: { 'offsets.topic.num.partitions': '3' } })
})

afterAll(() => cluster.close())

async function connected<T extends Pick<Admin, 'connect' | 'disconnect'>>(client: T): Promise<T> {
  await client.connect()
  onTestFinished(() => client.disconnect())
  return client
}

/** Node N leads partition N - 1, which has three records with rising timestamps. */
async function filledTopic(admin: Admin) {
  const topic = unique('gateway')
  const replicaAssignment = PARTITIONS.map((partition) => ({ partition, replicas: [partition + 1] }))
  expect(await admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: true })).toBe(
    true,
  )

  const startMs = Date.now()
  const producer = await connected(kafkaOf(cluster).producer({ allowAutoTopicCreation: false }))
  const messages = PARTITIONS.flatMap((partition) =>
    [0, 1, 2].map((index) => ({ partition, value: `${index}`, timestamp: `${startMs + index}` })),
  )
  await producer.send({ topic, messages })
  return { topic, startMs }
}

const ofEach = (fields: object) => PARTITIONS.map((partition) => ({ partition, ...fields }))
const sorted = (partitions) => partitions.toSorted((a, b) => a.partition - b.partition)

describe.each([
  ['test', 1],
  ['test;sluice.direct-client', 3],
])('the admin of %s', (clientId, leaderCount) => {
  it(`sees ${leaderCount} leaders in a topic that it names, and the true ones among all topics`, async () => {
    const admin = await connected(kafkaOf(cluster, clientId).admin())
    const { topic } = await filledTopic(admin)
    const countLeaders = ({ topics }) =>
      new Set(topics.find(({ name }) => name === topic).partitions.map(({ leader }) => leader)).size

    expect(countLeaders(await admin.fetchTopicMetadata({ topics: [topic] }))).toBe(leaderCount)
    expect(countLeaders(await admin.fetchTopicMetadata())).toBe(3)
    expect((await admin.describeCluster()).brokers).toHaveLength(3)
  })

  it('finds offsets, deletes records, and resets a group', async () => {
    const admin = await connected(kafkaOf(cluster, clientId).admin())
    const { topic, startMs } = await filledTopic(admin)
    expect(sorted(await admin.fetchTopicOffsetsByTimestamp(topic, startMs + 2))).toEqual(
      ofEach({ offset: '2' }),
    )

    await admin.deleteTopicRecords({ topic, partitions: ofEach({ offset: '1' }) })
    expect(sorted(await admin.fetchTopicOffsets(topic))).toMatchObject(ofEach({ low: '1', high: '3' }))

    const groupId = unique('group')
    await admin.resetOffsets({ groupId, topic, earliest: true })
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic], resolveOffsets: true })
    expect(sorted(partitions)).toMatchObject(ofEach({ offset: '1' }))
    expect((await admin.listGroups()).groups).toContainEqual(expect.objectContaining({ groupId }))
    expect((await admin.describeGroups([groupId])).groups).toMatchObject([{ groupId }])
    expect(await admin.deleteGroups([groupId])).toMatchObject([{ errorCode: 0 }])
  })

  it('changes configs, partitions and replicas, and deletes the topic', async () => {
    const admin = await connected(kafkaOf(cluster, clientId).admin())
    const { topic } = await filledTopic(admin)
    const { TOPIC, BROKER } = kafkajs.ConfigResourceTypes
    const configEntries = [{ name: 'retention.ms', value: '86400123' }]
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: TOPIC, name: topic, configEntries }],
    })
    const describeConfig = async (type: number, name: string, configName: string) => {
      const resources = [{ type, name, configNames: [configName] }]
      const described = await admin.describeConfigs({ resources, includeSynonyms: false })
      return described.resources[0].configEntries[0].configValue
    }
    expect(await describeConfig(TOPIC, topic, 'retention.ms')).toBe('86400123')
    for (const node of ['1', '2', '3']) expect(await describeConfig(BROKER, node, 'node.id')).toBe(node)

    await admin.createPartitions({ topicPartitions: [{ topic, count: 4 }] })
    await admin.alterPartitionReassignments({
      topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [2] }] }],
    })
    await expect
      .poll(async () => (await admin.listPartitionReassignments({})).topics, { timeout: 30_000 })
      .toEqual([])
    expect((await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions).toHaveLength(4)

    await admin.deleteTopics({ topics: [topic] })
    expect(await admin.listTopics()).not.toContain(topic)
  })
})

it.each([false, true])(
  'a direct client consumes, and its first attempt to send rejects (idempotent: %s)',
  async (idempotent) => {
    const { topic } = await filledTopic(await connected(directAdminOf(cluster)))
    const kafka = kafkaOf(cluster, 'app;sluice.direct')
    const producer = await connected(kafka.producer({ idempotent }))
    let attempts = 0
    producer.on(producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === 'Produce') attempts++
    })

    const sending = producer.send({ topic, messages: [{ partition: 0, value: 'refused' }] })
    await expect(sending).rejects.toMatchObject({ type: 'POLICY_VIOLATION' })
    expect(attempts).toBe(1)
    await expect.poll(() => cluster.node(1).errors()).toContain('Give the producer a client id without it')
    expect(await readTopic(kafka, topic, 9)).toHaveLength(9)
  },
)
