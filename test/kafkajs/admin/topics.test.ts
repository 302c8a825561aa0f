/** Topics, their metadata and reassignments. */
import { describe, expect, it } from 'vitest'
import { compare, outcomeOf, runOn, runOnBoth } from '../support/differential.ts'
import { FEW_RETRIES, outcomesOf, sortedBy, withAdmin } from './support.ts'

/** kafkajs may fail on Apache Kafka if it waits for leaders, so these programs wait themselves. */
async function awaitPartitions(admin, topic, count) {
  const fetch = async () => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions
  await expect.poll(fetch, { timeout: 30_000 }).toHaveLength(count)
  return sortedBy('partitionId', await fetch())
}

it('creates, grows, lists and deletes topics', () =>
  compare(
    withAdmin(async (admin, { name, client }) => {
      const [topic, other, unborn] = ['a', 'b', 'c'].map(name)
      const configEntries = [{ name: 'retention.ms', value: '1234567' }]
      const created = await outcomesOf(
        (options) => admin.createTopics({ waitForLeaders: false, ...options }),
        { topics: [{ topic: unborn }], validateOnly: true },
        { topics: [{ topic, numPartitions: '2', replicationFactor: 1, configEntries }], timeout: 20_000 },
        { topics: [{ topic }] },
        { topics: [{ topic }, { topic: other }] },
        { topics: [] },
      )
      expect(created.map(({ value }) => value)).toEqual([true, true, false, false, true])
      await awaitPartitions(admin, topic, 2)
      const [{ configs }] = await client.admin.describeConfigs([{ type: 'topic', name: topic }])

      const grown = await outcomesOf(
        admin.createPartitions,
        { topicPartitions: [{ topic, count: 9 }], validateOnly: true },
        { topicPartitions: [{ topic, count: 3, assignments: [] }], timeout: 20_000 },
        { topicPartitions: [{ topic, count: 3 }] },
        { topicPartitions: [{ topic: unborn, count: 3 }] },
      )
      const partitions = await awaitPartitions(admin, topic, 3)

      const deleted = await outcomesOf(
        admin.deleteTopics,
        { topics: [topic], timeout: 20_000 },
        { topics: [unborn] },
        { topics: [] },
      )
      const list = async () => (await admin.listTopics()).filter((one) => one.startsWith(name('')))
      await expect.poll(list, { timeout: 30_000 }).toEqual([other])
      const all = (await admin.fetchTopicMetadata()).topics.filter((one) => one.name === other)
      const unknown = await outcomeOf(() => admin.fetchTopicMetadata({ topics: [other, unborn] }))
      return [configs['retention.ms'], grown, partitions, deleted, all, unknown]
    }, FEW_RETRIES),
  ))

it('reports each topic that it cannot create', async () => {
  const { error } = await compare(
    withAdmin(async (admin, { name, createTopic }) => {
      const topics = [
        { topic: name('c'), replicationFactor: 9 },
        { topic: await createTopic('a') },
        { topic: name('b'), numPartitions: null },
        { topic: name('d !') },
      ]
      return outcomeOf(() => admin.createTopics({ topics }))
    }),
  )
  expect(error.errors.map(({ topic }) => topic)).toEqual(['a', 'b', 'c', 'd !'])
})

it('does not wait for the leaders of a topic that it only validates', async () => {
  const results = await runOnBoth(
    withAdmin((admin, { name }) =>
      outcomeOf(() => admin.createTopics({ topics: [{ topic: name('a') }], validateOnly: true })),
    ),
  )
  expect(results).toMatchObject({
    kafkajs: { error: { type: 'UNKNOWN_TOPIC_OR_PARTITION' } },
    replacement: { value: true },
  })
})

it('refuses an assignment with a gap', async () => {
  const results = await runOnBoth(
    withAdmin((admin) =>
      outcomeOf(() =>
        admin.createTopics({
          topics: [{ topic: 'a', replicaAssignment: [{ partition: 1, replicas: [1] }] }],
        }),
      ),
    ),
    {},
  )
  expect(results).toMatchObject({
    kafkajs: { error: { name: 'KafkaJSAggregateError' } },
    replacement: { error: { name: 'KafkaJSNonRetriableError' } },
  })
})

it('places replicas, and starts and lists reassignments', async () => {
  const results = await runOnBoth(
    withAdmin(async (admin, { cluster, client }) => {
      const topic = 't'
      const replicaAssignment = [
        { partition: 1, replicas: [1] },
        { partition: 0, replicas: [2] },
      ]
      await admin.createTopics({ topics: [{ topic, replicaAssignment }], timeout: 30_000 })
      await admin.createPartitions({
        topicPartitions: [{ topic, count: 3, assignments: [[2]] }],
        timeout: 30_000,
      })
      const placed = await awaitPartitions(admin, topic, 3)

      // Two followers of the quorum lose each other, so that a reassignment between them stays in progress.
      const { leaderId } = await client.admin.describeQuorum()
      const [from, to] = cluster.nodes.filter((id) => id !== leaderId)
      const partition = from === 1 ? 1 : 0
      await cluster.partition([from], [to])
      const altered = await outcomesOf(
        (assignment) =>
          admin.alterPartitionReassignments({
            topics: [{ topic, partitionAssignment: [assignment] }],
            timeout: 30_000,
          }),
        { partition, replicas: [to] },
        { partition: 2, replicas: [9] },
        { partition: 7, replicas: [1] },
      )
      const listed = await outcomesOf(
        async (options) => (await admin.listPartitionReassignments(options)).topics,
        { timeout: 30_000 },
        { topics: [{ topic, partitions: [0, 1] }] },
        { topics: [{ topic, partitions: [2] }] },
        { topics: [{ topic: 'other', partitions: [0, 1] }] },
      )
      const ongoing = [
        {
          name: topic,
          partitions: [{ partition, replicas: [to, from], addingReplicas: [to], removingReplicas: [from] }],
        },
      ]
      expect(listed.map(({ value }) => value)).toMatchObject([ongoing, ongoing, [], []])
      const [first] = listed[0].value
      return {
        placed,
        altered,
        hasDeclaredNames: first.topic === topic && first.partitions[0].partitionIndex === partition,
      }
    }),
    { nodes: 3 },
  )
  expect(results.kafkajs.hasDeclaredNames).toBe(false)
  expect(results.replacement).toEqual({ ...results.kafkajs, hasDeclaredNames: true })
})

describe('after an attempt with an unknown outcome', () => {
  it.each([
    ['CreateTopics', { topics: [{ topic: 'new' }] }, { value: true }],
    ['CreateTopics', { topics: [{ topic: 'old' }] }, { value: false }],
    [
      'CreateTopics',
      { topics: [{ topic: 'new', replicationFactor: 9 }] },
      { error: { name: 'KafkaJSAggregateError' } },
    ],
    ['CreatePartitions', { topicPartitions: [{ topic: 'old', count: 2 }] }, { value: undefined }],
    [
      'CreatePartitions',
      { topicPartitions: [{ topic: 'old', count: 1 }] },
      { error: { type: 'INVALID_PARTITIONS' } },
    ],
    ['DeleteTopics', { topics: ['old'] }, { value: undefined }],
  ])('%s of %j reports what the call did', async (api, options, expected) => {
    const outcome = await runOn(
      'replacement',
      withAdmin((admin, { cluster }) => {
        cluster.fail(api, { code: 'REQUEST_TIMED_OUT', executed: true, times: 1 })
        return outcomeOf(() => admin[api[0].toLowerCase() + api.slice(1)](options))
      }),
      { topics: ['old'] },
    )
    expect(outcome).toMatchObject(expected)
  })

  it('reports a refusal of partitions that never appear', () =>
    runOn(
      'replacement',
      withAdmin(async (admin, { cluster }) => {
        cluster.fail('CreatePartitions', { code: 'REQUEST_TIMED_OUT', times: 1 })
        cluster.fail('CreatePartitions', { code: 'INVALID_PARTITIONS' })
        await expect(
          admin.createPartitions({ topicPartitions: [{ topic: 'old', count: 2 }], timeout: 1_000 }),
        ).rejects.toMatchObject({ type: 'INVALID_PARTITIONS' })
      }),
      { topics: ['old'] },
    ))
})

describe('with a lagging broker', () => {
  const lag = (cluster, times?: number) =>
    cluster.fail('Metadata', { code: 'UNKNOWN_TOPIC_OR_PARTITION', topic: 't', times })

  it('resolves createTopics only when the topic is known', () =>
    runOn(
      'replacement',
      withAdmin(async (admin, { cluster }) => {
        const fault = lag(cluster, 3)
        expect(await admin.createTopics({ topics: [{ topic: 't' }], timeout: 30_000 })).toBe(true)
        expect(fault.count).toBe(3)
      }),
      {},
    ))

  it('finds an existing topic, and does not claim to have created it', () =>
    runOn(
      'replacement',
      withAdmin(async (admin, { cluster }) => {
        lag(cluster, 1)
        expect(await admin.fetchTopicMetadata({ topics: ['t'] })).toMatchObject({ topics: [{ name: 't' }] })
        lag(cluster, 1)
        expect(await admin.createTopics({ topics: [{ topic: 't' }] })).toBe(false)
      }),
      { topics: ['t'] },
    ))

  it.each([
    [undefined, 'KafkaJSTimeout'],
    [false, undefined],
  ])('with waitForLeaders %s, the timeout gives error %s', async (waitForLeaders, name) => {
    const { error } = await runOn(
      'replacement',
      withAdmin((admin, { cluster }) => {
        lag(cluster)
        return outcomeOf(() =>
          admin.createTopics({ topics: [{ topic: 't' }], timeout: 1_000, waitForLeaders }),
        )
      }),
      {},
    )
    expect(error?.name).toBe(name)
  })
})
