/** Debezium's events in the Elasticsearch and S3 sinks. The JDBC sink's cases need real databases. */
import { parquetReadObjects } from 'hyparquet'
import { expect, it } from 'vitest'
import { Placeholder } from '../../../../src/services/connect/api/debezium.ts'
import { schemas, testSink } from '../../../../src/services/connect/api/index.ts'
import { elasticsearchSink } from '../../../../src/services/connect/connectors/elasticsearch/connector.ts'
import { struct } from '../values.ts'
import { FakeSearch } from './fake-servers.ts'
import { at, start } from './s3-support.ts'

const TEXT = '__debezium_unavailable_value'
const valueSchema = struct({
  born: schemas.int32({ name: 'io.debezium.time.Date' }),
  amount: {
    ...struct({ scale: schemas.int32(), value: schemas.bytes() }),
    name: 'io.debezium.data.VariableScaleDecimal',
  },
  body: schemas.string(),
})
const value = { born: 18_263, amount: { scale: 2, value: Buffer.from('BNI=', 'base64') }, body: 'text' }

async function index(configs, row) {
  const server = new FakeSearch()
  await using sink = await testSink(
    elasticsearchSink,
    { 'connection.url': server.url, ...configs },
    { http: server.http },
  )
  await sink.put([{ key: 'a', value: row, valueSchema }])
  return sink.halts[0]?.error.message ?? server.requests.at(-1).body.split('\n')[1]
}

it('finds the placeholder in each of its forms, and in nothing else', () => {
  const bytes = Buffer.from(TEXT)
  const forms = [TEXT, bytes, [TEXT], [bytes], [...bytes], [...bytes].map(BigInt), new Map([[TEXT, TEXT]])]
  const others = [`${TEXT} `, [TEXT, 'a'], [], [...bytes].map(String), bytes.subarray(1), null, 95]
  const placeholder = new Placeholder(TEXT)
  expect(placeholder.fieldsIn({ ...forms })).toEqual(Object.keys(forms))
  expect(placeholder.fieldsIn({ ...others })).toEqual([])
  expect(new Placeholder('hex:ff00').fieldsIn({ a: Buffer.from([255, 0]), b: [-1, 0] })).toEqual(['a', 'b'])
})

it('indexes dates and decimals as such only if the config says so', async () => {
  expect(await index({}, value)).toBe('{"born":18263,"amount":{"scale":2,"value":"BNI="},"body":"text"}')
  expect(await index({ 'debezium.types.enabled': 'true' }, value)).toBe(
    '{"born":"2020-01-02","amount":12.34,"body":"text"}',
  )
})

it('leaves an unchanged value out of an upsert, and halts before it would replace the document', async () => {
  const update = { ...value, body: TEXT }
  expect(Object.keys(JSON.parse(await index({ 'write.method': 'upsert' }, update)).doc)).toEqual([
    'born',
    'amount',
  ])
  expect(await index({}, update)).toMatch(/field body.*write.method=upsert/)
})

it('halts an index at a truncate, also if it tolerates bad records', async () => {
  const server = new FakeSearch()
  const options = { http: server.http, toleratesErrors: true }
  await using sink = await testSink(elasticsearchSink, { 'connection.url': server.url }, options)
  await sink.put([{ key: null, value: { op: 't', before: null, after: null } }])
  expect(sink.halts[0].error.message).toContain('is a truncate')
})

it('writes dates and decimals to Parquet', async () => {
  const sink = await start({ 'flush.size': '1', 'format.class': 'ParquetFormat', 'parquet.codec': 'none' })
  await sink.put(at(0, { value, valueSchema }))
  const [bytes] = sink.store.objects.values()
  expect(await parquetReadObjects({ file: new Uint8Array(bytes).buffer })).toEqual([
    { born: new Date('2020-01-02'), amount: '12.34', body: 'text' },
  ])
})
