/** The Elasticsearch sink against a real server, and against the fake that the quick tests use. */
import { expect, it } from 'vitest'
import { Decimal, schemas, Timestamp, testSink } from '../../../src/services/connect/api/index.ts'
import { elasticsearchSink } from '../../../src/services/connect/connectors/elasticsearch/connector.ts'
import { freePort } from '../../cluster/support/free-port.ts'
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

  it('keeps the newest version through a redelivery, and reports the records of a recreated topic', async () => {
    const changes = [
      ['a', 1],
      ['b', 2],
      ['a', 3],
      ['b', null],
      ['never', null],
    ]
    const records = changes.map(([key, n], offset) => ({ topic: 'versions', key, value: n && { n }, offset }))
    let end = records.length
    const client = { admin: { listOffsets: async () => [{ offset: end }] } }
    await using writer = await sink({ 'behavior.on.null.values': 'delete', 'batch.size': '2' }, { client })
    await writer.put(records)
    await writer.put(records.slice(0, 2))
    expect(await documents('versions')).toEqual({ a: { n: 3 } })
    end = 1
    await expect(writer.put(records.slice(0, 1))).rejects.toThrow('If the topic was recreated')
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
    await expect(strict.put([records[1]])).rejects.toThrow('Index picky refused the document')
  })

  it('retries instead of dead-lettering while an index is blocked', async () => {
    await server().call('PUT /blocked', { settings: { 'index.blocks.write': true } })
    await using writer = await sink({ 'max.retries': '1' }, { toleratesErrors: true })
    const put = () => writer.put([{ topic: 'blocked', key: 'k', value: { n: 1 } }])
    await expect(put()).rejects.toMatchObject({ name: 'RetriableError' })
    await server().call('PUT /blocked/_settings', { 'index.blocks.write': false })
    await put()
    expect([await documents('blocked'), writer.errors]).toEqual([{ k: { n: 1 } }, []])
  })
}
