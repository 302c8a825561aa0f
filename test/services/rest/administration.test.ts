/** The resources of v3 and the metadata of v2, on three brokers in virtual time. */
import { describe, expect, it } from 'vitest'
import { ClientError } from '../../../src/client/client-error.ts'
import { mapRestError } from '../../../src/services/rest/errors.ts'
import { useProxy } from './support.ts'

const t = useProxy({
  nodes: 3,
  configs: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  },
})
const ok = (request, body?) => t.ok(t.v3(request), body)
const codeOf = (request, body?) => t.codeOf(t.v3(request), body)
const urlOf = (path) => `${t.proxy.url}/v3/clusters/${t.clusterId}${path}`

describe('topics', () => {
  it('are created with the given replicas, in the order of their partition ids', async () => {
    const replicas_assignments = [
      { partition_id: 1, broker_ids: [3, 1] },
      { partition_id: 0, broker_ids: [2, 3] },
    ]
    const body = {
      topic_name: 'placed',
      partitions_count: -1,
      replicas_assignments,
      configs: [{ name: 'retention.ms', value: null }],
    }
    const { headers, body: created } = await t.call(t.v3('POST /topics'), body)
    expect(headers.get('location')).toBe(urlOf('/topics/placed'))
    expect(await ok('GET /topics/placed')).toEqual(created)
    expect(created).toMatchObject({
      metadata: { self: urlOf('/topics/placed'), resource_name: `crn:///kafka=${t.clusterId}/topic=placed` },
      is_internal: false,
      partitions_count: 2,
      replication_factor: 2,
    })

    const replica = (broker, leader) => ({ broker, leader, in_sync: true })
    expect(await t.ok('GET /topics/placed/partitions/1')).toEqual({
      partition: 1,
      leader: 3,
      replicas: [replica(3, true), replica(1, false)],
    })
    expect((await t.ok('GET /topics/placed/partitions')).map(({ leader }) => leader)).toEqual([2, 3])
    expect(await ok('GET /topics/placed/partitions/1')).toMatchObject({
      metadata: { resource_name: `crn:///kafka=${t.clusterId}/topic=placed/partition=1` },
      leader: { related: urlOf('/topics/placed/partitions/1/replicas/3') },
    })
    expect(
      (await ok('GET /topics/placed/partitions/0/replicas')).data.map(({ broker_id, is_leader }) => [
        broker_id,
        is_leader,
      ]),
    ).toEqual([
      [2, true],
      [3, false],
    ])
    expect((await ok('GET /topics/placed/partitions/0/replicas/3')).broker_id).toBe(3)
    expect([
      await codeOf('GET /topics/placed/partitions/0/replicas/1'),
      await codeOf('GET /topics/placed/partitions/2'),
    ]).toEqual([404, 40402])
  })

  it('are only checked with validate_only, and a count of 0 is no default', async () => {
    const body = {
      topic_name: 'checked',
      partitions_count: '2',
      replication_factor: 2,
      validate_only: 'true',
    }
    expect(await t.call(t.v3('POST /topics'), body)).toMatchObject({
      status: 200,
      body: { partitions_count: 2, replication_factor: 2 },
    })
    for (const zero of [{ partitions_count: 0 }, { replication_factor: 0 }])
      expect(await codeOf('POST /topics', { topic_name: 'checked', ...zero })).toBe(40002)
    expect(await codeOf('POST /topics', { topic_name: 'checked', validate_only: 'perhaps' })).toBe(422)
    expect(await codeOf('GET /topics/checked')).toBe(40403)
  })
})

describe('configs', () => {
  it.each([
    ['/brokers/2/configs', 'DYNAMIC_BROKER_CONFIG', { kind: 'KafkaBrokerConfig', broker_id: 2 }],
    [
      '/broker-configs',
      'DYNAMIC_DEFAULT_BROKER_CONFIG',
      { kind: 'KafkaClusterConfig', config_type: 'BROKER' },
    ],
  ])('are set and reset at %s', async (path, source, names) => {
    const name = 'log.retention.ms'
    const current = async () => (await ok(`GET ${path}`)).data.find((config) => config.name === name)
    await ok(`POST ${path}:alter`, { data: [{ name, value: 1 }], validate_only: true })
    expect((await current())?.source).not.toBe(source)

    await ok(`PUT ${path}/${name}`, '{"value":9007199254740993}')
    expect(await ok(`GET ${path}/${name}`)).toMatchObject({
      ...names,
      name,
      value: '9007199254740993',
      source,
      is_default: false,
    })
    await ok(`DELETE ${path}/${name}`)
    expect((await current())?.source).not.toBe(source)
    expect([
      await codeOf(`GET ${path}/unknown`),
      await codeOf(`POST ${path}:alter`, { data: [{ name }] }),
    ]).toEqual([404, 422])
  })

  it('are set and deleted together', async () => {
    const path = `/topics/${await t.topicWith([], 1, { 'retention.ms': '5' })}/configs`
    await ok(`POST ${path}:alter`, {
      data: [
        { name: 'retention.ms', operation: 'delete' },
        { name: 'segment.ms', value: '100000' },
      ],
    })
    const own = (await ok(`GET ${path}`)).data.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
    expect(own).toMatchObject([{ name: 'segment.ms', value: '100000' }])
  })
})

it('filters ACLs by each field, and needs ANY to delete widely', async () => {
  const acl = (resource_name, fields) => ({
    resource_type: 'topic',
    resource_name,
    pattern_type: 'LITERAL',
    principal: 'User:a',
    host: '*',
    operation: 'READ',
    permission: 'ALLOW',
    ...fields,
  })
  const data = [
    acl('orders'),
    acl('ord', { pattern_type: 'PREFIXED' }),
    acl('any', { resource_type: 'GROUP', permission: 'DENY' }),
    acl('x', { principal: 'User:b', host: '10.0.0.1', operation: 'DESCRIBE_CONFIGS' }),
  ]
  await ok('POST /acls:batch', { data })
  const namesOf = async (request) =>
    (await ok(request)).data
      .map(({ resource_name }) => resource_name)
      .sort()
      .join()

  const filters = {
    'resource_name=&resource_type=ANY': 'any,ord,orders,x',
    'resource_name=orders&pattern_type=MATCH': 'ord,orders',
    'pattern_type=PREFIXED': 'ord',
    'resource_name=any': 'any',
    'resource_type=GROUP': 'any',
    'permission=DENY': 'any',
    'principal=User:b': 'x',
    'host=10.0.0.1': 'x',
    'operation=DESCRIBE_CONFIGS': 'x',
  }
  for (const [query, names] of Object.entries(filters))
    expect(await namesOf(`GET /acls?${query}`), query).toBe(names)
  expect(await codeOf('POST /acls', acl('y', { operation: 'ANY' }))).toBe(422)
  expect(await codeOf('POST /acls', acl('y*', { resource_type: 'GROUP', permission: 'DENY' }))).toBe(422)
  expect(
    await namesOf('DELETE /acls?resource_type=TOPIC&pattern_type=ANY&operation=ANY&permission=ANY'),
  ).toBe('ord,orders,x')
})

describe('groups', () => {
  it('have the lag of each partition with its owner, and a summary of the worst', async () => {
    const topic = await t.topicWith(
      [{ value: 'a' }, ...['b', 'c', 'd'].map((value) => ({ value, partition: 1 }))],
      2,
    )
    const other = await t.topicWith(['e', 'f'])
    const positions = [
      [other, 0],
      [topic, 0],
      [topic, 1],
    ].map(([topic, partition]) => ({ topic, partition, offset: 0 }))
    await t.virtual.run(t.admin.alterGroupOffsets('lagging', positions))
    expect(await ok('GET /consumer-groups/lagging')).toMatchObject({
      is_simple: true,
      state: 'EMPTY',
      type: 'CLASSIC',
    })
    expect((await ok('GET /consumer-groups')).data.map(({ consumer_group_id }) => consumer_group_id)).toEqual(
      ['lagging'],
    )

    const client = t.virtual.client()
    const consumer = client.consumer({
      groupId: 'lagging',
      topics: [topic],
      autoCommit: false,
      instanceId: 'static',
    })
    await t.virtual.run(consumer.poll())
    const [{ consumer_id }] = (await ok('GET /consumer-groups/lagging/consumers')).data
    expect(await ok(`GET /consumer-groups/lagging/consumers/${consumer_id}`)).toMatchObject({
      consumer_id,
      instance_id: 'static',
    })
    expect((await ok('GET /consumer-groups/lagging')).is_simple).toBe(false)
    expect(await ok(`GET /consumer-groups/lagging/lags/${topic}/partitions/0`)).toMatchObject({
      lag: 1,
      log_end_offset: 1,
      consumer_id,
    })
    expect(await ok(`GET /consumer-groups/lagging/lags/${other}/partitions/0`)).toMatchObject({
      lag: 2,
      consumer_id: '',
      instance_id: null,
    })
    expect(await ok('GET /consumer-groups/lagging/lag-summary')).toMatchObject({
      total_lag: 6,
      max_lag: 3,
      max_lag_partition_id: 1,
      max_lag_consumer_id: consumer_id,
    })
    for (const path of ['consumers/absent', `lags/${other}/partitions/1`])
      expect(await codeOf(`GET /consumer-groups/lagging/${path}`)).toBe(404)
    await t.virtual.run(client.close())
  })

  it('do not include share groups', async () => {
    const client = t.virtual.client()
    await t.virtual.run(
      client.shareConsumer({ groupId: 'sharing', topics: [await t.topicWith()] }).poll({ timeoutMs: 2_000 }),
    )
    expect((await t.call(t.v3('GET /consumer-groups/sharing'))).body).toEqual({
      error_code: 404,
      message: 'group sharing is not a consumer group',
    })
    expect(await codeOf('GET /consumer-groups/absent')).toBe(404)
    await t.virtual.run(client.close())
  })

  it.each([
    ['GROUP_AUTHORIZATION_FAILED', { data: [] }],
    ['UNKNOWN_SERVER_ERROR', { error_code: 50002 }],
  ])(
    'are left out of the list if they are hidden, but not after another failure (%s)',
    async (code, expected) => {
      await t.virtual.run(
        t.admin.alterGroupOffsets('listed', [{ topic: await t.topicWith(), partition: 0, offset: 0 }]),
      )
      const faults = ['DescribeGroups', 'ConsumerGroupDescribe'].map((api) =>
        t.virtual.cluster.fail(api, { code }),
      )
      expect((await t.call(t.v3('GET /consumer-groups'))).body).toMatchObject(expected)
      for (const fault of faults) fault.end()
    },
  )
})

it.each([
  ['SASL_AUTHENTICATION_FAILED', false, 40101],
  ['UNSUPPORTED_SASL_MECHANISM', false, 40101],
  ['CLUSTER_AUTHORIZATION_FAILED', false, 40301],
  ['MESSAGE_TOO_LARGE', false, 40002],
  ['NOT_CONTROLLER', true, 50003],
  ['UNKNOWN_SERVER_ERROR', false, 50002],
])("gives Kafka's %s the original's code", (code, isRetriable, errorCode) => {
  expect(mapRestError(new ClientError(code, 'reason', isRetriable))).toMatchObject({
    errorCode,
    message: 'reason',
  })
})

it('hides a dead broker, and shows its partitions without a leader and without a lag', async () => {
  const { controller } = await ok('GET ')
  const dead = [1, 2, 3].find((id) => controller.related !== urlOf(`/brokers/${id}`))
  const live = [1, 2, 3].filter((id) => id !== dead)
  const replicas = { alone: [dead], shared: [dead, live[0]] }
  for (const [topic, broker_ids] of Object.entries(replicas)) {
    await ok('POST /topics', { topic_name: topic, replicas_assignments: [{ broker_ids }] })
    await t.virtual.run(t.admin.alterGroupOffsets('split', [{ topic, partition: 0, offset: 0 }]))
  }
  expect((await ok(`GET /brokers/${dead}`)).broker_id).toBe(dead)

  await t.virtual.cluster.kill(dead)
  await t.virtual.until(async () => expect(await t.ok('GET /brokers')).toEqual({ brokers: live }))
  expect((await ok('GET /brokers')).data.map(({ broker_id }) => broker_id)).toEqual(live)
  expect([await codeOf(`GET /brokers/${dead}`), await codeOf(`GET /brokers/${dead}/configs`)]).toEqual([
    404, 404,
  ])
  expect([
    (await t.ok('GET /topics/alone/partitions/0')).leader,
    (await ok('GET /topics/alone/partitions/0')).leader,
  ]).toEqual([-1, null])
  expect((await ok(`GET /topics/shared/partitions/0/replicas/${dead}`)).is_in_sync).toBe(false)
  expect((await ok('GET /consumer-groups/split/lags')).data.map(({ topic_name }) => topic_name)).toEqual([
    'shared',
  ])
})
