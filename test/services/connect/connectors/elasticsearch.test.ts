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
const failure = (status, type, reason) => ({ status, error: { type, reason } })

async function start(configs = {}, { connector = elasticsearchSink, ...options } = {}) {
  const server = new FakeSearch()
  const clock = new TestClock()
  const log = recordingLog()
  const sink = await testSink(
    connector,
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
    [{ 'bulk.size.bytes': '170' }, ['ab', 'cd', 'e']],
    [{ 'bulk.size.bytes': '171' }, ['abc', 'de']],
  ])('with %j hold %j, of 85 bytes each', async (configs, ids) => {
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
    [() => ({ body: { items: [{ index: {} }] } }), 'did not respond like Elasticsearch'],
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

  it.each([
    [403, 'security_exception', '', 'halts'],
    [400, 'index_closed_exception', '', 'halts'],
    [400, 'validation_exception', 'Validation Failed: 1: this action would add [2] total shards', 'halts'],
    [400, 'illegal_argument_exception', 'no write index is defined for alias [t]', 'halts'],
    [
      400,
      'document_parsing_exception',
      'failed to parse: Limit of total fields [1000] has been exceeded',
      'halts',
    ],
    [409, 'version_conflict_engine_exception', '[secret]: version conflict, in other words', 'halts'],
    [400, 'never_seen_exception', '', 'halts'],
    [400, 'document_parsing_exception', '', 'errors'],
    [400, 'strict_dynamic_mapping_exception', '', 'errors'],
    [400, 'illegal_argument_exception', 'mapper [n] cannot be changed from type [long] to [text]', 'errors'],
    [
      400,
      'illegal_argument_exception',
      'Document contains at least one immense term.  The prefix of the first secret',
      'errors',
    ],
  ])('that get %i %s: %s for a document add to the %s', async (status, type, reason, list) => {
    const sink = await start({}, { toleratesErrors: true })
    sink.server.interceptAction = () => failure(status, type, reason)
    await sink.put(doc('a', 1))
    expect([sink.halts.length + sink.errors.length, sink.ids()]).toEqual([1, ['a']])
    expect(sink[list][0].error.message).toContain(`Index t refused the document: ${type}`)
    expect(sink[list][0].error.message).not.toContain('secret')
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
    for (const body of ['<html>', {}]) {
      server.intercept = () => ({ body })
      expect(await validate(server.url)).toEqual({
        'connection.url': expect.stringContaining('like Elasticsearch'),
      })
    }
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
  ])('halt the partition if %s %s is refused', async (verb, path, message) => {
    const sink = await start()
    sink.server.intercept = ({ method, url }) =>
      method === verb && url.endsWith(path) ? { status: 403 } : undefined
    await sink.put(typed('t'), typed('t'), doc('b', 1, { topic: 'u' }))
    expect([sink.halts, sink.ids()]).toMatchObject([
      [{ error: { message: expect.stringContaining(message) } }],
      ['b'],
    ])
  })

  const byName = schemas.map(schemas.string(), schemas.date())
  const day = Timestamp.from('2024-02-29T00:00:00Z')
  const TEXT = { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: 256 } } }
  it.each([
    [schemas.decimal(1), Decimal.from('1.0'), true, '1.0', { type: 'double' }],
    [schemas.float32(), Math.fround(0.1), true, '0.1', { type: 'float' }],
    [schemas.array(schemas.float64()), [1, -0, 1.5], true, '[1.0,-0.0,1.5]', { type: 'double' }],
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
      '{"index":{"_index":"orders","_id":"1.50","version_type":"external_gte","version":7}}',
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
    [{}, doc('a', new Timestamp(2n ** 63n * 1_000n)), 'out of range'],
    [{ 'key.ignore': 'true' }, doc('a', 1, { topic: 'x'.repeat(509) }), 'longer than 512 bytes'],
    [{}, doc('a', 1, { topic: '-' }), 'gives no index name'],
    [versioned, doc('a', 1, header('9223372036854775808')), 'must hold the version'],
    [versioned, doc('a', 1, header('-1')), 'must hold the version'],
    [{ 'drop.invalid.message': 'true' }, doc('a', null), 'is a tombstone'],
  ])('with %j are bad: $2', async (configs, record, message) => {
    const sink = await start(configs)
    await sink.put(record)
    expect(sink.halts[0].error).toMatchObject({
      name: 'DataError',
      message: expect.stringContaining(message),
    })
  })

  it.each([false, true])(
    'that may be skipped are counted, or reported if errors are tolerated: %s',
    async (toleratesErrors) => {
      const sink = await start(
        { 'drop.invalid.message': 'true', 'behavior.on.malformed.documents': 'warn' },
        { toleratesErrors },
      )
      await sink.put(doc('a', 1), doc('b', 'text'), doc(null, 1))
      expect([sink.skips.length, sink.errors.length]).toEqual(toleratesErrors ? [0, 2] : [2, 0])
    },
  )

  it('after one that halts their partition are not written', async () => {
    const sink = await start({ 'batch.size': '2' })
    await sink.put(doc('a', 1), doc('b', 'text'), doc('c', 1), doc(null, 1), doc('d', 1, { partition: 1 }))
    expect([sink.ids(), sink.halts.map(({ record }) => record.offset)]).toEqual([['ab', 'd'], [1]])
  })
})

describe('a higher version', () => {
  const client = {
    admin: { listOffsets: async (partitions) => partitions.map((one) => ({ ...one, offset: 100 })) },
  }
  const stored = (sink) => sink.server.call('GET /t/_source/a')

  async function startWithConflict(configs = {}, value = { n: 2 }) {
    const sink = await start(configs, { client, toleratesErrors: true })
    const headers = (version) => [{ key: 'v', value: version }]
    await sink.put(doc('a', 1, { offset: 5, headers: headers('5') }))
    await sink.put(doc('a', 2, { offset: 2, headers: headers('2'), value }))
    return sink
  }

  it('from a header prevails', async () => {
    const sink = await startWithConflict({ 'external.version.header': 'v' })
    expect([await sink.commit(), await stored(sink)]).toMatchObject([[{ offset: 3 }], '{"n":1}'])
  })

  it('prevails until the partition has been consumed past it', async () => {
    const sink = await startWithConflict()
    for (const [offset, committable, source] of [
      [4, 2, '{"n":1}'],
      [5, 6, '{"n":2}'],
    ]) {
      await sink.put(doc('other', 1, { offset }))
      await sink.commit()
      await sink.put()
      expect([await sink.commit(), await stored(sink)]).toMatchObject([[{ offset: committable }], source])
    }
  })

  it('is overwritten if the topic is deleted, or too much is held', async () => {
    const deleted = await startWithConflict()
    await deleted.deleteTopic('t')
    expect(await stored(deleted)).toBe('{"n":2}')
    const large = await startWithConflict({}, { n: 2, pad: 'x'.repeat(2 ** 24) })
    expect(JSON.parse(await stored(large)).n).toBe(2)
  })

  it('holds nothing back for a partition that was closed, or for a document that turns out malformed', async () => {
    const closed = await startWithConflict()
    await closed.close([{ topic: 't', partition: 0 }])
    await closed.put(doc('b', 1, { offset: 9 }))
    expect(await closed.commit()).toMatchObject([{ offset: 10 }])

    const malformed = await startWithConflict({}, { n: 'text' })
    await malformed.put(doc('b', 1, { offset: 9 }))
    await malformed.commit()
    await malformed.put()
    expect([malformed.errors, await malformed.commit()]).toMatchObject([
      [{ record: { offset: 2 } }],
      [{ offset: 10 }],
    ])
  })
})

describe('ids without keys', () => {
  const router = (regex, replacement, more = {}) => ({
    transforms: 'mask, r',
    'transforms.mask.type': 'MaskField$Value',
    'transforms.r.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.r.regex': regex,
    'transforms.r.replacement': replacement,
    ...more,
  })
  const only = (type, more) => ({ 'transforms.r.predicate': 'p', 'predicates.p.type': type, ...more })
  const onlyA = only('TopicNameMatches', { 'predicates.p.pattern': 'a' })
  const daily = (format) => ({
    transforms: 'r',
    'transforms.r.type': 'TimestampRouter',
    'transforms.r.topic.format': format,
  })

  it.each([
    [{ topics: 'a,b', ...router('.*', 'all') }, 'all', 'a'],
    [{ topics: 'a', ...router('.*', 'all') }, 'all', 'all'],
    [{ topics: 'a,b', ...router('(.*)', 'x-$1') }, 'x-a', 'x-a'],
    [{ topics: 'a,b', ...router('a', 'b') }, 'b', 'a'],
    [{ 'topics.regex': '[ab]', ...router('.*', 'all') }, 'all', 'a'],
    [{ 'topics.regex': 'a.*', ...router('.*', 'all') }, 'all', 'all'],
    [{ topics: 'a,b', ...router('.*', 'all', onlyA) }, 'all', 'all'],
    [{ topics: 'a,b', ...router('.*', 'all', only('HasHeaderKey')) }, 'all', 'a'],
    [{ topics: 'a,b', ...daily(`\${topic}-\${timestamp}`) }, 'a-20250101', 'a-20250101'],
    [{ topics: 'a,b', ...daily(`day-\${timestamp}`) }, 'day-20250101', 'a'],
    [{ topics: 'a,b' }, 'from-a-plugin', 'a'],
  ])('with %j, for a record that is routed from a to %s, start with %s', async (routing, topic, prefix) => {
    const client = { admin: { listTopics: async () => ['a', 'b'] } }
    const connector = {
      ...elasticsearchSink,
      async startTask(config, context) {
        const task = await elasticsearchSink.startTask(
          config,
          Object.assign(context, { properties: routing }),
        )
        return { put: (records) => task.put(records.map((record) => ({ ...record, topic }))) }
      },
    }
    const sink = await start({ 'key.ignore': 'true' }, { client, connector })
    await sink.put(doc(null, 1, { topic: 'a' }))
    expect(sink.ids()).toEqual([`${prefix}+0+0`])
  })

  it('are written with a warning if the sink may not keep the topic id', async () => {
    const sink = await start({ 'key.ignore': 'true' })
    sink.server.intercept = ({ url }) => (url.endsWith('_mapping') ? { status: 403 } : undefined)
    await sink.put(doc(null, 1, { topicId: 'old' }))
    await sink.put(doc(null, 1, { topicId: 'new', offset: 0 }))
    expect([sink.ids(), [...sink.warnings.keys()]]).toEqual([['t+0+0', 't+0+0+new'], ['topic ids']])
  })
})

it("gives an index that was deleted its mapping and its topic's id again", async () => {
  const sink = await start({ 'key.ignore': 'true' })
  const record = doc('a', 1, { topicId: 'first', valueSchema: struct({ n: schemas.int32() }) })
  await sink.put(record)
  const { mappings } = sink.server.indices.get('t')
  expect(mappings).toMatchObject({ properties: { n: {} }, _meta: { sluice_topic_ids: { t: 'first' } } })

  sink.server.indices.delete('t')
  await sink.clock.pass(10_000)
  await sink.put(record)
  expect(sink.server.indices.get('t').mappings).toEqual(mappings)
})

it('refuses a windowed key as the id, also if errors are tolerated', async () => {
  const sink = await start({}, { toleratesErrors: true })
  await sink.put(doc('a', 1, { hasKeySuffix: true }))
  expect({ ids: sink.ids(), halts: sink.halts }).toMatchObject({
    ids: [],
    halts: [{ error: { message: expect.stringContaining('would overwrite each other') } }],
  })
})
