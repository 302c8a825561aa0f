/** The Elasticsearch sink on a server in memory. */
import { describe, expect, it } from 'vitest'
import {
  Decimal,
  parseConfig,
  schemas,
  Timestamp,
  testSink,
} from '../../../../src/services/connect/api/index.ts'
import { elasticsearchSink } from '../../../../src/services/connect/connectors/elasticsearch/connector.ts'
import { mappingOf, toJson } from '../../../../src/services/connect/connectors/elasticsearch/documents.ts'
import { searchCases } from '../../../integration/connectors/search-suite.ts'
import { recordingLog, TestClock } from '../test-clock.ts'
import { struct } from '../values.ts'
import { FakeSearch } from './fake-servers.ts'

const doc = (key, n, more = {}) => ({ topic: 't', key, value: n === null ? null : { n }, ...more })
const failure = (status, type) => ({ status, error: { type } })

async function start(configs = {}, options = {}) {
  const server = new FakeSearch()
  const clock = new TestClock()
  const log = recordingLog()
  const sink = await testSink(
    elasticsearchSink,
    { 'connection.url': `${server.url}/`, ...configs },
    { http: server.http, clock, log, ...options },
  )
  const bulks = () => server.requests.filter(({ method }) => method === 'POST')
  return {
    ...sink,
    server,
    clock,
    log,
    put: (...records) => clock.run(sink.put(records)),
    /** The ids in each bulk request. */
    ids: () => bulks().map(({ body }) => [...body.matchAll(/"_id":"(.*?)"/g)].map(([, id]) => id).join('')),
    lines: () => bulks().flatMap(({ body }) => body.trimEnd().split('\n')),
  }
}

describe('as against a real server', () => {
  const server = new FakeSearch()
  searchCases(() => server)
})

describe('requests', () => {
  it.each([
    [{ 'batch.size': '2' }, ['ab', 'cd', 'e']],
    [{ 'bulk.size.bytes': '-1' }, ['abcde']],
    [{ 'bulk.size.bytes': '0' }, ['a', 'b', 'c', 'd', 'e']],
    [{ 'bulk.size.bytes': '162' }, ['ab', 'cd', 'e']],
    [{ 'bulk.size.bytes': '163' }, ['abc', 'de']],
  ])('with %j hold %j, of 81 bytes each', async (configs, ids) => {
    const sink = await start(configs)
    await sink.put(...[...'abcde'].map((key) => doc(key, 1)))
    expect(sink.ids()).toEqual(ids)
  })

  it('are halved while they are too large, down to the one document that is', async () => {
    const sink = await start({}, { toleratesErrors: true })
    sink.server.intercept = ({ body }) => (body.includes('"b"') ? { status: 413 } : undefined)
    await sink.put(...[...'abcd'].map((key) => doc(key, 1)))
    expect(sink.ids()).toEqual(['abcd', 'ab', 'a', 'b', 'cd'])
    expect(sink.errors).toMatchObject([
      { record: { key: 'b' }, error: { message: expect.stringContaining('content_too_large') } },
    ])
  })

  it.each([408, 409, 429, 500])(
    'repeat a document that got status %i, and the later writes of its id after it',
    async (status) => {
      const sink = await start({ 'write.method': 'upsert' })
      const results = [failure(status, 'busy')]
      sink.server.interceptAction = () => results.pop()
      await sink.put(doc('a', 1), doc('b', 2), doc('a', 3), doc('a', 4, { topic: 'u' }))
      expect([sink.ids(), await sink.server.call('GET /t/_source/a')]).toEqual([['abaa', 'aa'], '{"n":3}'])
    },
  )

  it('are retried with a doubling pause on the next node, and then left to the worker, with nothing reported', async () => {
    const sink = await start(
      { 'connection.url': 'http://search:9200,http://down', 'retry.backoff.ms': '3000', 'max.retries': '3' },
      { toleratesErrors: true },
    )
    sink.server.intercept = () => ({ status: 503, body: '<html>' })
    await expect(sink.put(doc(null, 1), doc('a', 1))).rejects.toMatchObject({
      name: 'RetriableError',
      message: 'The request to http://down failed: connect ECONNREFUSED',
    })
    expect([sink.server.requests.map(({ url }) => url[7]).join(''), sink.clock.nowMs, sink.errors]).toEqual([
      'sdsd',
      19_000,
      [],
    ])
  })

  it('are not retried once the task is stopping', async () => {
    const sink = await start({ 'connection.url': 'http://down' })
    await sink.stop()
    await expect(sink.put(doc('a', 1))).rejects.toThrow('ECONNREFUSED')
    expect(sink.ids()).toEqual(['a'])
  })

  it.each([
    [() => ({ status: 401 }), 'refused the login'],
    [() => ({ status: 300, body: 'null' }), 'Cannot write documents at http://search:9200: HTTP 300'],
    [() => ({ status: 403, body: failure(403, 'security_exception') }), 'search:9200: security_exception'],
    [() => ({ body: '<html>' }), 'did not respond like Elasticsearch'],
    [
      () => ({ body: { items: [{ index: failure(403, 'security_exception') }] } }),
      'Index t refused the document',
    ],
    [
      () => ({ body: { items: [{ index: failure(400, 'index_closed_exception') }] } }),
      'Index t refused the document',
    ],
    [() => expect.unreachable('self-signed certificate'), 'self-signed certificate'],
  ])('fail the task at once, and blame no record: $1', async (intercept, message) => {
    const sink = await start({}, { toleratesErrors: true })
    sink.server.intercept = intercept
    await expect(sink.put(doc('a', 1))).rejects.toMatchObject({
      name: 'Error',
      message: expect.stringContaining(message),
    })
    expect([sink.ids(), sink.errors]).toEqual([['a'], []])
  })

  it('validate a config on any node that responds, with its login', async () => {
    const server = new FakeSearch()
    const validate = (urls) => {
      const properties = { 'connection.url': urls, 'connection.username': 'u', 'connection.password': 'p' }
      return elasticsearchSink.validate(parseConfig(elasticsearchSink.config, properties), {
        properties,
        http: server.http,
      })
    }
    expect(await validate(`http://down,${server.url}`)).toEqual({})
    expect(server.requests.at(-1).headers).toEqual({
      authorization: 'Basic dTpw',
      'content-type': 'application/json',
    })
    expect(await validate('http://down,http://gone')).toEqual({
      'connection.url': expect.stringContaining('http://gone failed'),
    })
  })
})

describe('mappings', () => {
  const typed = (topic) => doc('a', 1, { topic, valueSchema: struct({ n: schemas.int8() }) })
  const callsOf = ({ server }) =>
    server.requests.splice(0).map(({ method, url }) => `${method} ${new URL(url).pathname}`)

  it('are added once to an index that has none, also if another task creates it', async () => {
    const sink = await start({ 'topic.schema.ignore': 'free', 'behavior.on.null.values': 'delete' })
    await sink.server.call('PUT /own', {})
    await sink.server.call('PUT /own/_mapping', { properties: {} })
    sink.server.intercept = ({ url }) =>
      void (
        url.endsWith('/t') &&
        sink.server.indices.set('t', { settings: {}, mappings: {}, documents: new Map() })
      )
    await sink.put(typed('t'), typed('own'), typed('t'), typed('free'), doc('a', 1, { topic: 'plain' }), {
      ...typed('gone'),
      value: null,
    })
    expect(callsOf(sink)).toEqual([
      'GET /t/_mapping',
      'PUT /t',
      'GET /t/_mapping',
      'PUT /t/_mapping',
      'GET /own/_mapping',
      'POST /_bulk',
    ])

    const ignoring = await start({ 'schema.ignore': 'true' })
    await ignoring.put(typed('t'))
    expect(callsOf(ignoring)).toEqual(['POST /_bulk'])
  })

  it.each([
    ['GET', '/_mapping', 'Cannot read the mapping of index t'],
    ['PUT', '/t', 'Cannot create index t'],
    ['PUT', '/_mapping', 'Cannot map index t'],
  ])('fail the task if %s %s is refused', async (verb, path, message) => {
    const sink = await start()
    sink.server.intercept = ({ method, url }) =>
      method === verb && url.endsWith(path) ? { status: 403 } : undefined
    await expect(sink.put(typed('t'))).rejects.toThrow(message)
  })

  const byName = schemas.map(schemas.string(), schemas.date())
  const day = Timestamp.from('2024-02-29T00:00:00Z')
  const TEXT = { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: 256 } } }
  it.each([
    [schemas.decimal(1), Decimal.from('1.0'), true, '1.0', { type: 'double' }],
    [schemas.time('micros'), new Timestamp(5_000n), true, '5', { type: 'long' }],
    [schemas.array(schemas.date()), [day, null], true, '["2024-02-29",null]', { type: 'date' }],
    [byName, new Map([['a', day]]), true, '{"a":"2024-02-29"}', { properties: {} }],
    [
      byName,
      new Map([['a', day]]),
      false,
      '[{"key":"a","value":"2024-02-29"}]',
      { properties: { key: TEXT, value: { type: 'date' } } },
    ],
    [
      schemas.map(schemas.int8(), schemas.float32()),
      new Map([[1, 0.5]]),
      true,
      '[{"key":1,"value":0.5}]',
      { properties: { key: { type: 'byte' }, value: { type: 'float' } } },
    ],
    [
      struct({ b: schemas.boolean() }),
      { other: 1 },
      true,
      '{"b":null}',
      { properties: { b: { type: 'boolean' } } },
    ],
  ])('fit the document $3', (schema, value, isCompact, json, mapping) => {
    expect([toJson(schema, value, isCompact), mappingOf(schema, isCompact)]).toEqual([json, mapping])
  })
})

describe('records', () => {
  const header = (value) => ({
    headers: [
      { key: 'v', value: '1' },
      { key: 'v', value },
      { key: 'w', value: '2' },
    ],
  })
  const versioned = { 'external.version.header': 'v' }

  it.each([
    [
      {},
      doc(Decimal.from('1.50'), 1, { topic: '_Orders', offset: 7 }),
      '{"index":{"_index":"orders","_id":"1.50","version_type":"external","version":7}}',
    ],
    [{ 'key.ignore': 'true' }, doc('a', 1, { topic: '..' }), '{"index":{"_index":"dotdot","_id":"..+0+0"}}'],
    [{ 'key.ignore': 'true' }, doc('a', 1, { topic: '.' }), '{"index":{"_index":"dot","_id":".+0+0"}}'],
    [
      { 'write.method': 'upsert' },
      doc('é'.repeat(256), 1),
      `{"update":{"_index":"t","_id":"${'é'.repeat(256)}","retry_on_conflict":5}}`,
    ],
    [
      versioned,
      doc(5, 1, header('9223372036854775807')),
      '{"index":{"_index":"t","_id":"5","version_type":"external","version":9223372036854775807}}',
    ],
    [{ 'behavior.on.null.values': 'ignore' }, doc('a', null), undefined],
    [{ 'behavior.on.null.values': 'delete' }, doc(null, null), undefined],
    [{ 'behavior.on.null.values': 'delete', 'key.ignore': 'true' }, doc('a', null), undefined],
  ])('with %j become the action $2', async (configs, record, action) => {
    const sink = await start(configs)
    await sink.put(record)
    expect(sink.lines()[0]).toBe(action)
  })

  it.each([
    [{}, doc('', 1), 'it is empty'],
    [{}, doc({ id: 1 }, 1), 'must be a string or a number'],
    [{}, doc('a', Number.NaN), 'JSON has no NaN'],
    [{}, doc('a', 1, { topic: '-' }), 'gives no index name'],
    [versioned, doc('a', 1, header('9223372036854775808')), 'must hold the version'],
    [versioned, doc('a', 1, header('-1')), 'must hold the version'],
    [{ 'drop.invalid.message': 'true' }, doc('a', null), 'is a tombstone'],
  ])('with %j are bad: $2', async (configs, record, message) => {
    await expect((await start(configs)).put(record)).rejects.toMatchObject({
      name: 'DataError',
      message: expect.stringContaining(message),
    })
  })

  it.each([false, true])(
    'that may be skipped are logged, or reported if errors are tolerated: %s',
    async (toleratesErrors) => {
      const sink = await start(
        { 'drop.invalid.message': 'true', 'behavior.on.malformed.documents': 'warn' },
        { toleratesErrors },
      )
      await sink.put(doc('a', 1), doc('b', 'text'), doc(null, 1))
      expect([sink.log.lines.length, sink.errors.length]).toEqual(toleratesErrors ? [0, 2] : [2, 0])
    },
  )

  it.each([
    [{}, 6, 0],
    [{}, 5, 1],
    [versioned, 5, 0],
  ])(
    'with %j that meet version 5 in a partition that ends at %i are reported %i times',
    async (configs, end, count) => {
      const lookups = []
      const client = {
        admin: { listOffsets: async (partitions) => lookups.push(...partitions) && [{ offset: end }] },
      }
      const sink = await start(configs, { client, toleratesErrors: true })
      for (const _ of ['first', 'again']) await sink.put(doc('a', 1, { offset: 5, ...header('5') }))
      expect(lookups).toEqual([])
      await sink.put(doc('a', 2, { offset: 2, ...header('2') }))
      expect([sink.errors.length, await sink.server.call('GET /t/_source/a')]).toEqual([count, '{"n":1}'])
    },
  )
})
