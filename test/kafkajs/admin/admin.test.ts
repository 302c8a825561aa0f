/** The admin's surface, events and validation. */
import { expect, it } from 'vitest'
import { compare, kafkajs, outcomeOf, replacement, runOn, until } from '../support/differential.ts'
import { ACL, FEW_RETRIES, outcomesOf, withAdmin } from './support.ts'

it.each([
  'AclResourceTypes',
  'AclOperationTypes',
  'AclPermissionTypes',
  'ResourcePatternTypes',
  'ConfigResourceTypes',
  'ConfigSource',
])('exports %s', (name) => {
  expect(replacement[name]).toEqual({ ...kafkajs[name] })
})

it('has the same members and events, and works detached', () =>
  compare(
    withAdmin(async (admin, { logs, brokers }) => {
      const { on, events, connect, disconnect, describeCluster, logger } = admin
      const seen = new Set()
      on(events.CONNECT, ({ type }) => seen.add(type))
      on(events.DISCONNECT, ({ type }) => seen.add(type))
      on(events.REQUEST, ({ type, payload }) => payload.apiName === 'Metadata' && seen.add(type))
      await connect()
      const cluster = await describeCluster()
      await disconnect()
      logger().info('hello')

      expect(cluster).toEqual({
        brokers: [
          { nodeId: cluster.controller, host: expect.any(String), port: Number(brokers[0].split(':')[1]) },
        ],
        controller: expect.any(Number),
        clusterId: expect.any(String),
      })
      return [
        admin,
        [...seen],
        logs.at(-1).namespace,
        await outcomeOf(() => on('producer.connect', () => {})),
      ]
    }),
  ))

const topic = 't'
const groupId = 'g'
const badLists = (entry) => ['t', [{ ...entry, topic: 1 }], [entry, entry]]
const badEntries = [{}, [{ name: 'a' }], [{ name: 1, value: 'b' }], [{ name: 'a', value: 1 }]]
const badResources = [
  undefined,
  [],
  [{ type: 3, name: 't', configEntries: [] }],
  [{ type: 2, name: '', configEntries: [] }],
]
const badAcls = Object.keys(ACL).flatMap((name) => [99, null].map((value) => ({ ...ACL, [name]: value })))
const under = (name, values) => values.map((value) => ({ [name]: value }))

const INVALID = {
  createTopics: under('topics', [
    ...badLists({ topic }),
    ...[...badEntries, [null]].map((configEntries) => [{ topic, configEntries }]),
  ]),
  createPartitions: under('topicPartitions', [[], ...badLists({ topic, count: 2 })]),
  deleteTopics: under('topics', [undefined, 't', [1]]),
  fetchTopicMetadata: under('topics', [[''], [1]]),
  fetchTopicOffsets: ['', 1],
  fetchTopicOffsetsByTimestamp: ['', 1],
  deleteTopicRecords: [{ partitions: [{ partition: 0, offset: '0' }] }, { topic }, { topic, partitions: [] }],
  fetchOffsets: [{}, { groupId, topics: 't' }],
  setOffsets: [
    { topic, partitions: [{ partition: 0, offset: '0' }] },
    { groupId },
    { groupId, topic, partitions: [] },
  ],
  resetOffsets: [{ topic }, { groupId }],
  deleteGroups: [undefined, 'g', [1]],
  describeConfigs: under('resources', [...badResources, [{ type: 2, name: 't', configNames: 'a' }]]),
  alterConfigs: under('resources', [
    ...badResources,
    ...badEntries.map((configEntries) => [{ type: 2, name: 't', configEntries }]),
  ]),
  createAcls: under('acl', [undefined, [], [{ ...ACL, host: undefined }], ...badAcls.map((acl) => [acl])]),
  describeAcls: badAcls,
  deleteAcls: under('filters', [undefined, [], ...badAcls.map((acl) => [acl])]),
  alterPartitionReassignments: under('topics', [
    ...badLists({ topic, partitionAssignment: [] }),
    ...[
      undefined,
      [{ partition: -1, replicas: [1] }],
      [{ partition: 0 }],
      [{ partition: 0, replicas: ['1'] }],
    ].map((partitionAssignment) => [{ topic, partitionAssignment }]),
  ]),
  listPartitionReassignments: under('topics', [
    ...badLists({ topic, partitions: [] }),
    [{ topic }],
    [{ topic, partitions: [-1] }],
  ]),
}

it.each(Object.entries(INVALID))(
  'refuses invalid arguments of %s without a request',
  async (method, inputs) => {
    const outcomes = await compare(
      withAdmin(async (admin) => {
        const requests = []
        admin.on(admin.events.REQUEST, (event) => requests.push(event))
        const found = await outcomesOf(admin[method], ...inputs)
        expect(requests).toEqual([])
        return found
      }),
    )
    expect(outcomes.map(({ error }) => error.name)).toEqual(inputs.map(() => 'KafkaJSNonRetriableError'))
  },
)

it('retries as often as its own option says', async () => {
  const [{ error }, attempts] = await compare(
    withAdmin(async (admin, { cluster }) => {
      const fault = cluster.fail('DeleteTopics', { code: 'NOT_CONTROLLER' })
      return [await outcomeOf(() => admin.deleteTopics({ topics: ['t'] })), fault.count]
    }, FEW_RETRIES),
    {},
  )
  expect([error.name, error.cause.type, attempts]).toEqual([
    'KafkaJSNumberOfRetriesExceeded',
    'NOT_CONTROLLER',
    3,
  ])
})

it('rejects a call that disconnect interrupts, and works again afterwards', async () => {
  const { error } = await runOn(
    'replacement',
    withAdmin(async (admin, { cluster }) => {
      const fault = cluster.fail('CreateTopics', { code: 'NOT_CONTROLLER' })
      const pending = outcomeOf(() => admin.createTopics({ topics: [{ topic }] }))
      await until(() => fault.count > 0)
      await admin.disconnect()
      fault.end()
      expect(await admin.listTopics()).toEqual([])
      return pending
    }),
    {},
  )
  expect(error.name).toBe('KafkaJSNonRetriableError')
})
