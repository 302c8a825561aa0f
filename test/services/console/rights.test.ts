/** What the console does with a user's own rights: SQL, the reasons for disabled buttons, and trying a record. */
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { writeFrame } from '../../../src/serde/framing.ts'
import { suggestConverters } from '../../../src/services/console/connect/converter-suggestions.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { streamOf } from '../../cli/simulated-terminal.ts'
import { usePlatform } from '../security/platform.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

const platform = usePlatform()

async function logIn(acls: string[], url = platform.urls.console) {
  const { name } = await platform.user(...acls)
  const api = await consoleClient(url)
  await api.logIn(name, name)
  const run = async (sql: string) => {
    const body = JSON.stringify({ sql, from: 'earliest' })
    return (await fetch(`${url}/api/sql/run`, { method: 'POST', headers: api.headers, body })).text()
  }
  return {
    ...api,
    name,
    run,
    denials: async (scope: string, name = 'orders') => (await api.get('denials', { scope, name })).body,
  }
}

/** A console whose HTTP requests go to `http`, and not to the network. */
async function consoleWith(configs: object, http = {}): Promise<string> {
  const context = serviceContext(platform.cluster, configs)
  const service = await startConsole({ ...context, world: { ...context.world, http } })
  onTestFinished(() => service.close())
  return service.url
}

beforeAll(async () => {
  const { client, producer, admin } = platform
  await client.admin.createTopics(
    ['orders', 'salaries', 'empty', 'avro', 'dead'].map((name) => ({ name, partitions: 1 })),
  )
  for (const topic of ['orders', 'salaries']) {
    await producer.send(topic, [
      { key: 'gone', value: null },
      { key: 'ada', value: `{"a":"in ${topic}"}` },
    ])
    await admin.sql('POST /ksql', {
      ksql: `CREATE STREAM ${topic} (a STRING) WITH (kafka_topic='${topic}', value_format='JSON');`,
    })
  }
}, 60_000)

describe('SQL', () => {
  it('lets a reader of one topic query it, and nothing else', async () => {
    const api = await logIn(['READ topic orders'])
    expect(await api.run('SELECT * FROM orders;')).toContain('in orders')
    expect(await api.run('SELECT * FROM salaries;')).toContain('you need READ on topic salaries')
    expect(await api.run("SHOW STREAMS;\nINSERT INTO orders VALUES ('x');")).toMatch(
      /"Line 2: .*you need WRITE/,
    )
    expect(await api.run('SHOW STREAMS;\nSHOW NONSENSE;')).toContain('"Syntax error at line 2')
    expect((await api.get('sql')).body.sources.map(({ name }) => name)).toEqual(['ORDERS'])
    expect(await api.denials('sql')).toEqual({})
  })

  it("does not lend the console's login to a viewer of the cluster", async () => {
    const api = await logIn(['DESCRIBE cluster', 'DESCRIBE_CONFIGS cluster'])
    expect((await api.get('sql')).body.sources).toHaveLength(2)
    expect(await api.run('SELECT * FROM orders;')).toContain('you need READ')
  })

  it.each([
    ['in plain text', { 'sql.url': 'http://sql.invalid' }, 200],
    ['another cluster', { 'sql.url': 'https://sql.invalid' }, 200],
    ['authentication.method=KAFKA', { 'sql.url': 'http://[::1]' }, 404],
    [
      'masked fields',
      { 'sql.url': 'https://sql.invalid', 'mask.a.topics': 'orders', 'mask.a.fields': 'a' },
      200,
    ],
  ])('sends no password, and says "%s"', async (reason, configs, status) => {
    const logins = []
    const open = async ({ headers }) => {
      logins.push(headers.authorization)
      return { status, body: streamOf('{"KsqlServerInfo":{"kafkaClusterId":"other"}}') }
    }
    const api = await logIn(['READ topic orders'], await consoleWith(configs, { open }))
    expect([
      await api.run('SHOW STREAMS;'),
      (await api.get('sql')).text,
      (await api.denials('sql'))['sql:run'],
    ]).toEqual(Array(3).fill(expect.stringContaining(reason)))
    expect(logins.filter(Boolean)).toEqual([])
  })

  it('gives the hint for a server that does not respond, but not for one that says "Cannot reach"', async () => {
    const http = { open: () => Promise.reject(new Error('refused')) }
    const api = await logIn(
      ['ALTER cluster'],
      await consoleWith({ 'sql.url': 'https://sql.invalid', 'unreachable.service.hint': 'Start it.' }, http),
    )
    const hints = () =>
      Promise.all(
        ['sql', 'cluster/trouble'].map(async (name) => (await api.get(name)).text.includes('Start it.')),
      )
    expect(await hints()).toEqual([true, true])
    http.open = async () => ({
      status: 500,
      body: streamOf('{"message":"Cannot reach the schema registry"}'),
    })
    expect(await hints()).toEqual([false, false])
  })
})

describe('denials', () => {
  it.each([
    ['topic', ['READ topic orders'], 'write alter configure empty delete'],
    ['topic', ['WRITE topic orders', 'ALTER topic orders', 'CREATE cluster'], 'read configure empty delete'],
    ['topic', ['READ topic orders', 'DELETE cluster'], 'write alter configure empty'],
    ['topic', ['DELETE topic orders', 'ALTER_CONFIGS topic orders'], 'read write alter'],
    ['topic', ['READ topic orders', 'ALL cluster'], 'write alter configure empty'],
    ['cluster', ['DESCRIBE cluster'], 'alter configure edit-connectors'],
    ['cluster', ['ALTER_CONFIGS cluster'], 'alter edit-connectors'],
    ['cluster', ['ALTER cluster'], 'configure'],
    ['group', ['READ group orders'], 'configure delete'],
    ['group', ['DELETE group orders', 'ALTER_CONFIGS group orders'], 'reset'],
  ])('on a %s, with %j: %s', async (scope, acls, denied) => {
    const api = await logIn(acls)
    expect(Object.keys(await api.denials(scope))).toEqual(denied.split(' ').map((name) => `${scope}:${name}`))
  })

  it('name the missing right', async () => {
    const api = await logIn(['READ topic orders', 'WRITE topic avro'])
    expect((await api.denials('topic'))['topic:write']).toBe('To do this, you need WRITE on topic orders.')
    expect((await api.denials('subject', 'orders-value'))['subject:change']).toContain(
      'WRITE on topic orders',
    )
    expect(await api.denials('subject', 'avro-value')).toEqual({})
    expect((await api.get('denials', { scope: 'topic' })).status).toBe(400)
  })
})

describe('trying a record', () => {
  const MANAGER = [
    'ALTER cluster',
    ...['orders', 'empty', 'avro', 'dead'].map((topic) => `READ topic ${topic}`),
  ]
  const suggest = async (api, topic: string) => (await api.get('connector/converters', { topic })).body
  async function tryOn(api, topics: string, more = {}) {
    const config = { 'connector.class': 'FileStreamSink', file: `${platform.directory}/out`, topics, ...more }
    return (await api.post('connector/try', { name: 'sink', config })).body
  }

  it('names the converter or transform that fails, and suggests converters that work', async () => {
    const api = await logIn(MANAGER)
    const suggested = await suggest(api, 'orders')
    expect(await tryOn(api, 'orders , empty', suggested)).toEqual({
      summary: expect.stringContaining('offset 1 of orders-0'),
      problems: [],
    })
    for (const [key, config] of Object.entries({
      'key.converter': {},
      'value.converter': { 'key.converter': 'StringConverter' },
      transforms: {
        ...suggested,
        transforms: 't',
        'transforms.t.type': 'org.apache.kafka.connect.transforms.Flatten$Key',
      },
    }))
      expect((await tryOn(api, 'orders', config)).problems).toMatchObject([{ key }])
  })

  it("finds a schema's format in the registry", async () => {
    const { id } = (await platform.admin.registry('POST /subjects/avro-value/versions', { schema: '"int"' }))
      .body
    await platform.producer.send('avro', {
      key: writeFrame(999, Buffer.of(2)),
      value: writeFrame(id, Buffer.of(2)),
    })
    expect(await suggest(await logIn(MANAGER), 'avro')).toEqual({
      'value.converter': 'io.confluent.connect.avro.AvroConverter',
    })
  })

  it.each([
    ['17', /StringConverter$/],
    ['[INFO] up', /StringConverter$/],
    ['{"schema":null,"payload":1}', /JsonConverter,true$/],
    [[0, 0, 0, 1], /ByteArrayConverter$/],
    [[255], /ByteArrayConverter$/],
    [[0, 0, 0, 0, 1, 2], /^$/],
  ])('suggests for %j: %s', async (value, expected) => {
    expect(
      Object.values(await suggestConverters({ key: null, value: Buffer.from(value) }, null)).join(),
    ).toMatch(expected)
  })

  it('sends the worker no record that is forbidden or masked, and accepts a worker without the route', async () => {
    await platform.producer.send('dead', {
      value: 'x',
      headers: { '__connect.errors.topic': 'orders', '__connect.errors.partition': '0' },
    })
    const requests = []
    const request = async (sent) => {
      requests.push(sent)
      return { status: 404, body: '' }
    }
    const configs = {
      'connect.url': 'https://connect.invalid',
      'mask.a.topics': 'orders',
      'mask.a.fields': 'a',
    }
    const api = await logIn(MANAGER, await consoleWith(configs, { request }))
    for (const [topic, reason] of Object.entries({
      salaries: 'you need READ',
      orders: 'masked',
      dead: 'masked',
      empty: 'has no record',
    })) {
      expect(await tryOn(api, topic)).toEqual({ summary: expect.stringContaining(reason), problems: [] })
      expect(await suggest(api, topic)).toEqual({})
    }
    expect(requests).toEqual([])
    expect((await api.denials('cluster'))['cluster:edit-connectors']).toContain('masked')

    await platform.producer.send('empty', { value: 'x' })
    expect((await tryOn(api, 'empty')).summary).toBe(
      'No record was tried. This Connect worker cannot do that.',
    )
  })
})

describe('a running transaction', () => {
  const ALL_IDS = 'DESCRIBE transactionalId *'

  it.each([
    ['no id', [], null, 'DESCRIBE on every transactional id'],
    ['every id but its own', [ALL_IDS], ['literal', 'teller'], 'DESCRIBE on every transactional id'],
    ['every id without its prefix', [ALL_IDS], ['prefixed', 'tell'], 'DESCRIBE on every transactional id'],
    ['every id', [ALL_IDS], null, 'does not hang'],
  ])('is not aborted as hanging by a user who may describe %s', async (_, acls, denied, refusal) => {
    const { admin } = platform.client
    const api = await logIn(['ALTER cluster', 'READ topic *', ...acls])
    const topic = `ledger-${api.name}`
    await admin.createTopics([{ name: topic, partitions: 1 }])
    if (denied) {
      const [patternType, resourceName] = denied
      const acl = { resourceType: 'transactionalId', resourceName, patternType }
      await admin.createAcls([
        { ...acl, principal: `User:${api.name}`, operation: 'DESCRIBE', permission: 'deny' },
      ])
    }
    await using producer = platform.client.producer({ transactionalId: 'teller' })
    const transaction = await producer.beginTransaction()
    await transaction.send(topic, { value: 'paid' })

    const { status, body } = await api.post('transaction/abort-hanging', {
      topic,
      partition: 0,
      startOffset: 0,
    })
    expect({ status, message: body?.message }).toEqual({
      status: 409,
      message: expect.stringContaining(refusal),
    })
    expect(await admin.describeProducers([{ topic, partition: 0 }])).toMatchObject([{ startOffset: 0 }])
    await transaction.commit()
  })
})
