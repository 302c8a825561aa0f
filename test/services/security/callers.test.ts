/** A caller cannot reach other users' subjects, secrets or resources through a service. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { silentLog } from '../../../src/runtime/log.ts'
import { bodyLimits } from '../../../src/services/common/http/bodies.ts'
import { loginLimits } from '../../../src/services/common/security/logins.ts'
import { Shares } from '../../../src/services/common/security/shares.ts'
import { startConnect } from '../../../src/services/connect/connect.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { until } from '../../support/wait.ts'
import { consoleClient } from '../console/support.ts'
import { lowerLimits } from '../limits.ts'
import { basic, httpClient, serviceContext } from '../support.ts'
import { usePlatform } from './platform.ts'

const platform = usePlatform()
const STRING = { schema: '"string"' }
const AVRO = { 'content-type': 'application/vnd.kafka.avro.v2+json' }

describe('subjects', () => {
  it('are not registered by a REST caller who may not write the topic', async () => {
    const { admin, client } = platform
    await client.admin.createTopics([{ name: 'payroll' }, { name: 'own' }])
    const { clusterId } = await client.admin.describeCluster()
    const { call } = await platform.user('READ topic payroll', 'WRITE topic own')

    const avro = { 'content-type': 'application/vnd.kafka.avro.v2+json' }
    const v2 = await call.rest(
      'POST /topics/payroll',
      { value_schema: '"string"', records: [{ value: 'a' }] },
      avro,
    )
    const value = { type: 'AVRO', ...STRING, subject: 'payroll-value', data: 'a' }
    const v3 = await call.rest(`POST /v3/clusters/${clusterId}/topics/own/records`, { value })
    expect([v2.body.error_code, v3.body.error_code]).toEqual([40301, 40301])
    expect((await admin.registry('GET /subjects/payroll-value/versions')).status).toBe(404)
  })

  it('that follow no topic are read by all, and changed with ALTER on the cluster', async () => {
    const { call, grant } = await platform.user('WRITE topic *')
    expect((await call.registry('POST /subjects/money.proto/versions', STRING)).status).toBe(403)
    await grant('ALTER cluster')
    expect((await call.registry('POST /subjects/money.proto/versions', STRING)).status).toBe(200)
    expect((await (await platform.user()).call.registry('GET /subjects/money.proto/versions')).body).toEqual([
      1,
    ])
  })

  it('are not revealed by a reference or an alias', async () => {
    await platform.admin.registry('POST /subjects/hidden-value/versions', {
      schema: '{"type":"enum","name":"E","symbols":["A"]}',
    })
    const { call } = await platform.user('WRITE topic mine')
    const references = [{ name: 'E', subject: 'hidden-value', version: 1 }]
    expect(
      (await call.registry('POST /subjects/mine-value/versions', { schema: '["E"]', references })).status,
    ).toBe(403)

    expect((await call.registry('PUT /config/mine-value', { alias: 'hidden-value' })).status).toBe(403)
    await platform.admin.registry('PUT /config/mine-value', { alias: 'hidden-value' })
    expect((await call.registry('GET /subjects/mine-value/versions/1')).status).toBe(403)
    expect((await call.registry('POST /subjects/mine-value/versions', STRING)).status).toBe(403)
  })

  it('are not reached by an alias or an id through the other services', async () => {
    const schema = '{"type":"record","name":"Pay","fields":[{"name":"salary","type":"int"}]}'
    const { id } = (await platform.admin.registry('POST /subjects/pay-value/versions', { schema })).body
    await platform.admin.registry('PUT /config/aliased-value', { alias: 'pay-value' })
    await platform.client.admin.createTopics(['aliased', 'pay-me'].map((name) => ({ name, partitions: 1 })))
    const { call, name } = await platform.user('WRITE topic aliased', 'WRITE topic pay-me')
    const api = await consoleClient(platform.urls.console)
    await api.logIn(name, name)

    const produce = (topic, choice) =>
      call.rest(`POST /topics/${topic}`, { ...choice, records: [{ value: {} }] }, AVRO)
    const declare = (configs) =>
      call.sql('POST /ksql', { ksql: `CREATE STREAM s WITH (${configs}, VALUE_FORMAT='AVRO');` })
    const write = (choice) =>
      api.post('records/produce', {
        topic: 'pay-me',
        key: null,
        headers: [],
        value: { encoding: 'readable', text: '{}', ...choice },
      })
    const responses = await Promise.all([
      produce('aliased', { value_schema: schema }),
      produce('pay-me', { value_schema_id: id }),
      declare("KAFKA_TOPIC='aliased'"),
      declare(`KAFKA_TOPIC='pay-me', VALUE_SCHEMA_ID=${id}`),
      api.get('subject/version', { subject: 'aliased-value', version: 1 }),
      api.post('subject/delete', { subject: 'aliased-value' }),
      write({ subject: 'pay-value' }),
      write({ schemaId: id }),
    ])
    expect(responses.map(({ status }) => status)).toEqual(Array(8).fill(403))

    await call.registry('POST /subjects/pay-me-value/versions', { schema })
    expect((await produce('pay-me', { value_schema_id: id })).text).toContain('salary is missing')
  })

  it('that follow no topic give a producer at the proxy the id of a schema that they have', async () => {
    await platform.admin.registry('POST /subjects/acme.Note/versions', STRING)
    await platform.client.admin.createTopics([{ name: 'notes', partitions: 1 }])
    const { call } = await platform.user('WRITE topic notes')
    const cluster = (await call.rest('GET /v3/clusters')).body.data[0].cluster_id
    const codeFor = async (schema, data) =>
      (
        await call.rest(`POST /v3/clusters/${cluster}/topics/notes/records`, {
          value: { type: 'AVRO', subject: 'acme.Note', schema, data },
        })
      ).body.error_code
    expect([await codeFor(STRING.schema, 'a'), await codeFor('["string"]', { string: 'a' })]).toEqual([
      200, 40301,
    ])
  })
})

describe('logins', () => {
  it('refuses a wrong password with a challenge', async () => {
    const { name } = await platform.user()
    const { status, headers } = await platform.anonymous.registry(
      'GET /subjects',
      undefined,
      basic(name, 'wrong'),
    )
    expect([status, headers.get('www-authenticate')]).toEqual([401, 'Basic realm="sluice"'])
  })

  it('ends the access of a deleted user at every service, long before the periodic check', async () => {
    lowerLimits(loginLimits, { recheckMs: Number.POSITIVE_INFINITY })
    const user = await platform.user('ALTER cluster')
    const api = await consoleClient(platform.urls.console)
    await api.logIn(user.name, user.name)
    const calls = { registry: 'GET /subjects', rest: 'GET /', connect: 'GET /connectors', sql: 'GET /info' }
    const statuses = () =>
      Promise.all(Object.entries(calls).map(async ([name, call]) => (await user.call[name](call)).status))
    expect(await statuses()).toEqual([200, 200, 200, 200])
    expect((await api.get('session')).body.state).toBe('logged-in')

    await user.delete()
    await expect.poll(statuses).toEqual([401, 401, 401, 401])
    // This endpoint does not use the cluster.
    await expect
      .poll(async () => (await api.get('session')).body.state, { timeout: 10_000 })
      .toBe('logged-out')
  })

  it.each([
    [startRestProxy, 'GET', '/topics/tailed/events', undefined],
    [sqlService.start, 'POST', '/query', JSON.stringify({ ksql: "PRINT 'tailed';" })],
  ])('ends a stream of a deleted user', async (start, method, path, body) => {
    lowerLimits(loginLimits, { recheckMs: Number.POSITIVE_INFINITY })
    await platform.client.admin.createTopics([{ name: 'tailed', partitions: 1 }], { ifNotExists: true })
    await using service = await start({ ...serviceContext(platform.cluster), usesKafkaLogins: true })
    const user = await platform.user('READ topic tailed')
    const headers = { ...user.headers, 'content-type': 'application/json' }
    const response = await fetch(service.url + path, { method, headers, body })
    expect(response.status).toBe(200)

    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    let text = ''
    const readToEnd = async () => {
      for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) text += chunk.value
    }
    // The service cuts the response off, unless the stream has first lost its connection to the broker and reported that.
    const ended = readToEnd().then(() => text, String)
    await until('the stream has a record', 20_000, async () => {
      await platform.producer.send('tailed', { value: 'tailed record' })
      return /tailed record|dGFpbGVkIHJlY29yZA/.test(text)
    })

    await user.delete()
    expect(await ended).toMatch(/terminated|event: error\n.*40101/)
  })

  it.each([
    [{}, false, 200, [expect.stringContaining("Every local user can act with this service's Kafka login")]],
    [{}, true, 401, []],
    [{ 'authentication.method': 'KAFKA' }, false, 401, []],
    [{ 'authentication.method': 'NONE' }, true, 200, [expect.any(String)]],
  ])(
    'with %j and --kafka-logins %s, a visitor gets %i',
    async (configs, usesKafkaLogins, status, expected) => {
      const warnings = []
      const log = { ...silentLog, warn: (message) => message.includes('login') && warnings.push(message) }
      await using service = await startRegistry({
        ...serviceContext(platform.cluster, configs, log),
        usesKafkaLogins,
      })
      expect((await httpClient(service.url)('GET /schemas/types')).status).toBe(status)
      expect(warnings).toEqual(expected)
    },
  )

  it.each([startRegistry, startRestProxy, startConsole])(
    'does not lend a certificate under --kafka-logins',
    async (start) => {
      const context = serviceContext(platform.cluster)
      const connection = { bootstrap: context.connection.bootstrap, ssl: { cert: 'cert', key: 'key' } }
      await expect(start({ ...context, connection, usesKafkaLogins: true })).rejects.toThrow(
        'only if the service does so with SASL',
      )
    },
  )
})

describe('a body', () => {
  /** Sends only the head of a request and `sent`. Resolves to the status. */
  function post(url: string, headers, sent = '{') {
    const { promise, resolve } = Promise.withResolvers()
    const pending = request(url, {
      method: 'POST',
      agent: false,
      headers: { 'content-type': 'application/json', ...headers },
    })
    pending
      .on('response', (response) => resolve(response.resume().statusCode))
      .on('error', resolve)
      .write(sent)
    onTestFinished(() => pending.destroy())
    return promise
  }
  const PATHS = [
    ['registry', '/subjects/a-value'],
    ['rest', '/consumers/a'],
    ['connect', '/connectors'],
    ['sql', '/ksql'],
  ]

  it.each(PATHS)(
    'is not awaited by %s without a login, and has a deadline with one',
    async (service, path) => {
      const url = platform.urls[service] + path
      expect(await post(url, { 'content-length': 100_000 })).toBe(401)
      lowerLimits(bodyLimits, { timeoutMs: 50 })
      expect(await post(url, { 'content-length': 100_000, ...platform.adminHeaders })).toBe(408)
      expect(await post(url, platform.adminHeaders)).toBe(408)
    },
  )

  it('takes no more than its share of memory', async () => {
    lowerLimits(bodyLimits, { totalBytes: 0 })
    await using proxy = await startRestProxy(
      serviceContext(platform.cluster, { 'max.request.body.size': 100_000 }),
    )
    const [greedy, other] = [await platform.user(), await platform.user()]
    const url = `${proxy.url}/consumers/a`

    const held = [1, 2, 3].map(() => post(url, { 'content-length': 100_000, ...greedy.headers }))
    expect(await Promise.race(held)).toBe(429)
    expect(await post(url, greedy.headers, ' '.repeat(50_000))).toBe(429)
    expect(await post(url, { 'content-length': 50_002, ...other.headers }, `${' '.repeat(50_000)}{}`)).toBe(
      200,
    )
  })
})

describe('shares', () => {
  it('leave something for the next caller', () => {
    const shares = new Shares(8)
    const takeAll = (identity: string) =>
      Array.from({ length: 9 }, () => shares.take(identity)).filter(Boolean)
    const first = takeAll('a')
    expect(
      [first, takeAll('b'), takeAll('c'), takeAll('d'), takeAll('e')].map(({ length }) => length),
    ).toEqual([4, 2, 1, 1, 0])

    for (const release of [...first, ...first]) release()
    expect(takeAll('')).toHaveLength(4)
  })

  it('limit the consumer instances of one REST caller', async () => {
    await using proxy = await startRestProxy(
      serviceContext(platform.cluster, { 'consumer.instances.max': 4 }),
    )
    const [greedy, other] = [await platform.user(), await platform.user()]
    const statuses = []
    for (const { headers } of [greedy, greedy, greedy, other])
      statuses.push((await httpClient(proxy.url, headers)('POST /consumers/group', {})).status)
    expect(statuses).toEqual([200, 200, 429, 200])
  })
})

describe('Connect', () => {
  const validate = async (config) => {
    const { body } = await platform.admin.connect(
      `PUT /connector-plugins/${config['connector.class']}/config/validate`,
      config,
    )
    return body.configs.flatMap(({ value }) => value.errors).join()
  }

  it.each([
    [['data/meta.properties', 'data/orders-0/00000000000000000000.log'], 'log directory'],
    [['keys/ca.pem', 'keys/admin.properties'], 'directory of sluice security'],
    [['mounted/ca.pem', 'mounted/node.pem', 'mounted/server.properties'], 'directory of sluice security'],
    [['other/ca.key'], 'a key'],
    [['.config/sluice/profiles/admin.properties'], 'a profile'],
  ])('keeps file connectors from the last of %j', async (names, reason) => {
    const paths = names.map((name) => join(platform.directory, name))
    for (const path of paths) {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, 'secret\n')
    }
    const config = { name: 'copy', file: paths.at(-1) }
    expect(await validate({ ...config, 'connector.class': 'FileStreamSource', topic: 'leak' })).toContain(
      reason,
    )
    expect(await validate({ ...config, 'connector.class': 'FileStreamSink', topics: 'leak' })).toContain(
      reason,
    )
  })

  it('shows errors only to a caller who may manage connectors', async () => {
    const file = join(platform.directory, 'missing/out.txt')
    await platform.admin.connect('PUT /connectors/broken/config', {
      'connector.class': 'FileStreamSink',
      topics: 'payroll',
      file,
    })
    await expect
      .poll(async () => (await platform.admin.connect('GET /connectors/broken/status')).text, {
        timeout: 10_000,
      })
      .toContain('out.txt')

    const viewer = await platform.user('DESCRIBE cluster', 'DESCRIBE_CONFIGS cluster')
    const api = await consoleClient(platform.urls.console)
    await api.logIn(viewer.name, viewer.name)
    const { text } = await viewer.call.connect('GET /connectors/broken/status')
    expect(text).toContain('FAILED')
    expect(text).not.toContain('out.txt')
    expect((await api.get('connector', { name: 'broken' })).body.tasks).toMatchObject([
      { state: 'FAILED', trace: null },
    ])
  })
})

describe.each([
  ['connect', startConnect],
  ['sql', sqlService.start],
])('the metrics of %s', (name, start) => {
  const guarded = {
    'metrics.authorization.enable': 'true',
    'group.id': 'guarded',
    'ksql.service.id': 'guarded',
  }

  it('need a right on the cluster only with metrics.authorization.enable', async () => {
    await using service = await start({ ...serviceContext(platform.cluster, guarded), usesKafkaLogins: true })
    const user = await platform.user()
    const statusOf = async (headers) => (await httpClient(service.url, headers)('GET /metrics')).status
    expect((await user.call[name]('GET /metrics')).status).toBe(200)
    expect([await statusOf({}), await statusOf(user.headers)]).toEqual([401, 403])

    await user.grant('DESCRIBE cluster', 'DESCRIBE_CONFIGS cluster')
    expect(await statusOf(user.headers)).toBe(200)
  })

  it('are not left open by a service without logins that should guard them', () =>
    expect(start(serviceContext(platform.cluster, guarded))).rejects.toThrow('authentication.method=KAFKA'))
})
