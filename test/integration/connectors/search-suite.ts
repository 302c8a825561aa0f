/** The Elasticsearch sink against a real server, and against the fake that the quick tests use. */

import { expect, it } from 'vitest'
import { Decimal, schemas, Timestamp, testSink } from '../../../src/services/connect/api/index.ts'
import { elasticsearchSink } from '../../../src/services/connect/connectors/elasticsearch/connector.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { TestClock } from '../../services/connect/test-clock.ts'
import { struct } from '../../services/connect/values.ts'

export function searchCases(server) {
  const sink = (configs = {}, options = {}) =>
    testSink(
      elasticsearchSink,
      { 'connection.url': server().url, ...configs },
      { http: server().http, ...options },
    )
  const documents = async (index: string) => {
    await server().call(`POST /${index}/_refresh`)
    const { hits } = JSON.parse(await server().call(`GET /${index}/_search`)).hits
    return Object.fromEntries(hits.map((hit) => [hit._id, hit._source]))
  }

  it('maps a schema and stores exact values, past a node that is down', async () => {
    const valueSchema = struct({
      id: schemas.int64(),
      amount: schemas.decimal(2),
      at: schemas.timestamp('micros'),
      ms: schemas.timestamp(),
      blob: schemas.bytes(),
      tags: schemas.map(schemas.int32(), schemas.string({ optional: true })),
    })
    const value = {
      id: 2n ** 63n - 1n,
      amount: Decimal.from('12345678901234567890.10'),
      at: Timestamp.from('1969-01-02T03:04:05.000006Z'),
      ms: Timestamp.from('2020-01-01T00:00:00.001Z'),
      blob: Buffer.from([0, 255]),
      tags: new Map([
        [1, '😀\n'],
        [2, null],
      ]),
    }
    await using writer = await sink({
      'connection.url': `http://127.0.0.1:${await freePort()},${server().url}`,
    })
    const put = () => writer.put([{ topic: 'Exact', key: value.id, value, valueSchema }])
    await expect(put()).rejects.toMatchObject({ name: 'RetriableError' })
    await put()
    expect(await server().call(`GET /exact/_source/${value.id}`)).toBe(
      '{"id":9223372036854775807,"amount":12345678901234567890.10,"at":"1969-01-02T03:04:05.000006Z","ms":1577836800001,"blob":"AP8=","tags":[{"key":1,"value":"😀\\n"},{"key":2,"value":null}]}',
    )
    const { properties } = JSON.parse(await server().call('GET /exact/_mapping')).exact.mappings
    expect(properties).toMatchObject({ id: { type: 'long' }, ms: { type: 'date' }, blob: { type: 'binary' } })
  })

  /** Each partition ends at `end`. */
  const clientWith = (log) => ({
    admin: { listOffsets: async (partitions) => partitions.map((one) => ({ ...one, offset: log.end })) },
  })
  const keyed = (topic, changes, more = {}) =>
    changes.map(([key, n], offset) => ({ topic, key, value: n && { n }, offset, ...more }))
  const offsetsOf = async (writer) => (await writer.commit()).map(({ offset }) => offset)

  it('keeps the newest version through a redelivery', async () => {
    const records = keyed('versions', [
      ['a', 1],
      ['b', 2],
      ['a', 3],
      ['b', null],
      ['never', null],
    ])
    const client = clientWith({ end: records.length })
    await using writer = await sink({ 'behavior.on.null.values': 'delete', 'batch.size': '2' }, { client })
    await writer.put(records)
    await writer.put(records.slice(0, 2))
    expect([await offsetsOf(writer), await documents('versions')]).toEqual([[0], { a: { n: 3 } }])
    await writer.put(records.slice(2))
    expect([await offsetsOf(writer), await documents('versions')]).toEqual([[5], { a: { n: 3 } }])
  })

  it.each([
    ['recreated', 0, 2],
    ['recreated-and-longer', 0, 100],
    ['grown', 1, 100],
  ])('updates the documents of a topic that was %s', async (topic, partition, end) => {
    const configs = { 'behavior.on.null.values': 'delete' }
    await using first = await sink(configs)
    await first.put(
      keyed(topic, [
        ['a', 1],
        ['b', 1],
        ['c', 1],
        ['d', 1],
      ]),
    )
    await using second = await sink(configs, { client: clientWith({ end }) })
    await second.put(
      keyed(
        topic,
        [
          ['d', null],
          ['b', 2],
          ['c', 2],
          ['e', 2],
        ].slice(0, end),
        { partition },
      ),
    )
    await second.commit()
    await second.put([])
    const later = end > 2 ? { c: { n: 2 }, e: { n: 2 } } : { c: { n: 1 } }
    expect(await documents(topic)).toEqual({ a: { n: 1 }, b: { n: 2 }, ...later })
    expect([await offsetsOf(second), second.halts]).toEqual([[Math.min(end, 4)], []])
  })

  it("gives the records of a recreated topic other ids, and keeps the index's own metadata", async () => {
    await server().call('PUT /reborn', { mappings: { _meta: { team: 'search' } } })
    for (const [topicId, n] of [
      ['old', 1],
      ['new', 2],
      ['old', 1],
      ['new', 2],
    ]) {
      await using writer = await sink({ 'key.ignore': 'true' })
      await writer.put(keyed('reborn', [[null, n]], { topicId }))
    }
    expect(await documents('reborn')).toEqual({ 'reborn+0+0': { n: 1 }, 'reborn+0+0+new': { n: 2 } })
    const { _meta } = JSON.parse(await server().call('GET /reborn/_mapping')).reborn.mappings
    expect(_meta).toEqual({ team: 'search', sluice_topic_ids: { reborn: 'old' } })
  })

  it('halts only the partitions of an index that is set up wrongly, and skips none of their records', async () => {
    await server().call('PUT /piped', { settings: { 'index.default_pipeline': 'none' } })
    const configs = {
      'behavior.on.malformed.documents': 'warn',
      'behavior.on.null.values': 'delete',
      'write.method': 'upsert',
      'topic.index.map': 'spaced:a b, fine:Renamed',
    }
    await using writer = await sink(configs, { toleratesErrors: true })
    const records = ['piped', 'spaced', 'fine'].flatMap((topic) =>
      keyed(topic, [
        ['a', 1],
        ['b', 2],
      ]),
    )
    await writer.put([...records, ...keyed('absent', [['a', null]])])
    expect(writer.halts.map(({ error }) => error.message)).toEqual([
      expect.stringContaining('Index piped refused the document: illegal_argument_exception'),
      expect.stringContaining('invalid_index_name_exception'),
    ])
    expect([await offsetsOf(writer), writer.errors]).toEqual([[0, 0, 2, 1], []])
    expect(await documents('renamed')).toEqual({ a: { n: 1 }, b: { n: 2 } })
  })

  it('merges upserts, and derives ids from offsets with key.ignore', async () => {
    await using merging = await sink({ 'write.method': 'upsert', 'topic.key.ignore': 'log' })
    await merging.put([{ a: 1 }, { b: 2 }].map((value) => ({ topic: 'merged', key: 'k', value })))
    await merging.put([{ topic: 'log', partition: 3, offset: 7, value: { a: 1 } }])
    expect(await documents('merged')).toEqual({ k: { a: 1, b: 2 } })
    expect(await documents('log')).toEqual({ 'log+3+7': { a: 1 } })
  })

  it('reports each bad record without its values, and writes the others', async () => {
    const inputs = [
      ['a', { n: 1 }],
      ['b', { n: 'confidential' }],
      [null, { n: 2 }],
      ['c', 'text'],
      ['d', null],
      ['x'.repeat(513), {}],
      ['e', { n: 3 }],
    ]
    const records = inputs.map(([key, value]) => ({ topic: 'picky', key, value }))
    await using tolerant = await sink({}, { toleratesErrors: true })
    await tolerant.put(records)
    expect(await documents('picky')).toEqual({ a: { n: 1 }, e: { n: 3 } })
    expect(tolerant.errors.map(({ record }) => record.offset)).toEqual([1, 2, 3, 4, 5])
    expect(tolerant.errors[0].error.message).toMatch(/failed to parse field \[n\] of type \[long\]$/)
    await using strict = await sink()
    await strict.put([records[1]])
    expect(strict.halts[0].error.message).toContain('Index picky refused the document')
  })

  it('sets a partition aside while its index is blocked, and writes the others', async () => {
    await server().call('PUT /blocked', { settings: { 'index.blocks.write': true } })
    const clock = new TestClock()
    await using writer = await sink({ 'max.retries': '0' }, { toleratesErrors: true, clock })
    const records = keyed('blocked', [
      ['k', 1],
      [null, 2],
    ])
    await writer.put([...records, ...keyed('unblocked', [['k', 1]])])
    expect([await offsetsOf(writer), [...writer.paused], writer.errors]).toEqual([[0, 1], ['blocked-0'], []])
    expect(writer.warnings.get('blocked-0')).toContain('waits at offset 0. Index blocked is not accepting')

    await server().call('PUT /blocked/_settings', { 'index.blocks.write': false })
    clock.nowMs = 10_000
    await writer.put([])
    expect([...writer.paused]).toEqual([])
    await writer.put(records)
    expect([await offsetsOf(writer), writer.warnings.size, writer.errors.length]).toEqual([[2, 1], 0, 1])
    expect(await documents('blocked')).toEqual({ k: { n: 1 } })
  })
}
