/** No page, search, filter or export shows a masked field. */
import fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { writeFrame } from '../../../src/serde/framing.ts'
import { RegistryClient } from '../../../src/serde/registry/client.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { replaceMembers } from '../../../src/services/console/records/json-text.ts'
import { serviceContext } from '../support.ts'
import { consoleClient, textsOf } from './support.ts'

const SECRET = '4111x1111'
const RULE = { 'mask.cards.topics': 'pay-*', 'mask.cards.fields': 'customer.card_number,x.token' }
const UNUSED_URL = 'http://127.0.0.1:1'

const cluster = await startCluster({ registry: true, topics: ['pay-eu', 'orders'] })
const client = new Client({ bootstrap: cluster.bootstrap })
const start = (configs: object) =>
  startConsole(serviceContext(cluster, { 'schema.registry.url': cluster.registryUrl, ...configs }))
const service = await start({ ...RULE, 'sql.url': UNUSED_URL, 'connect.url': UNUSED_URL })
const api = await consoleClient(service.url)

const { id, schema } = await new RegistryClient({ url: cluster.registryUrl }).resolveSchema('pay-eu-value', {
  schema: '{"type":"record","name":"Card","fields":[{"name":"cardNumber","type":["null","string"]}]}',
})
const avro = schema.codec().encode({ cardNumber: SECRET })
const records = [
  { key: 'k0', value: `{"n":9007199254740993,"a":[{"Card-Number" : {"b":["${SECRET}"]},"c":1}]}` },
  { key: `{"card\\u005fnumber":"${SECRET}"}`, value: writeFrame(id, avro) },
  { key: writeFrame(999, avro), value: writeFrame(999, avro) },
  { value: `{"cardNumber":"${SECRET}"`, headers: { 'x.token': SECRET, inner: `{"cardNumber":"${SECRET}"}` } },
  { value: `cardNumber=${SECRET}`, headers: { '__connect.errors.topic': 'orders' } },
].map((record) => ({ ...record, partition: 0 }))
await client.producer().send('pay-eu', records)
await client.producer().send('orders', records[0])

afterAll(async () => {
  await service.close()
  await client.close()
  await cluster.close()
})

const exportAs = (format: string) =>
  fetch(`${service.url}/api/records/export?topic=pay-eu&from=oldest&format=${format}`)

describe('a masked topic', () => {
  it('shows the other fields exactly, and nothing of what cannot be searched', async () => {
    expect(textsOf(await api.scan({ topic: 'pay-eu' }))).toEqual([
      '{"n":9007199254740993,"a":[{"Card-Number" :"[masked]","c":1}]}',
      '{"cardNumber":"[masked]"}',
      '[masked]',
      '[masked]',
      '[masked]',
    ])
    expect(textsOf(await api.scan({ topic: 'orders' }))).toEqual([records[0].value])
  })

  it.each(['auto', 'binary', 'text'])(
    'has no secret in any response with the decoder %s',
    async (decoder) => {
      const input = { topic: 'pay-eu', keyDecoder: decoder, valueDecoder: decoder, readable: true }
      const whole = records.map((_, offset) => api.get('record', { ...input, partition: 0, offset }))
      const text = JSON.stringify([
        await api.scan({ ...input, withFields: true }),
        (await Promise.all(whole)).map(({ body }) => body),
        await (await exportAs('csv')).text(),
      ])
      expect(text).toContain('k0')
      expect(text).not.toMatch(new RegExp(`${SECRET}|${Buffer.from(SECRET).toString('hex')}`))
    },
  )

  it.each([
    { search: SECRET },
    { search: Buffer.from(SECRET).toString('hex') },
    {
      filter: `text.contains("${SECRET}") || key.card_number == "${SECRET}" || headers["x.token"] == "${SECRET}"`,
    },
  ])('does not confirm a guess by %j', async (input) => {
    expect(await api.scan({ topic: 'pay-eu', ...input })).toMatchObject({
      records: [],
      progress: { scannedCount: 5 },
    })
  })

  it('refuses whatever would pass its bytes on', async () => {
    const connector = { name: 'copy', config: {} }
    const responses = await Promise.all([
      exportAs('jsonl'),
      api.post('records/send-back', {
        topic: 'pay-eu',
        sourceTopic: 'orders',
        records: [{ partition: 0, offset: 4 }],
      }),
      api.post('sql/run', { sql: "PRINT 'pay-eu';", from: 'earliest' }),
      api.post('connector/create', connector),
      api.post('connector/update', connector),
      api.get('connector/offsets', { name: 'copy' }),
    ])
    expect(responses.map(({ status }) => status)).toEqual(Array(6).fill(403))
  })
})

it('masks whole keys, and lets SQL run if the operator says so', async () => {
  await using other = await start({
    'mask.ids.topics': 'orders',
    'mask.ids.key': 'true',
    'mask.exempt.services': 'true',
    'sql.url': UNUSED_URL,
  })
  const { scan, post } = await consoleClient(other.url)
  expect((await scan({ topic: 'orders' })).records).toMatchObject([
    { key: { text: '[masked]' }, value: { text: records[0].value } },
  ])
  expect((await post('sql/run', { sql: '', from: 'earliest' })).status).toBe(200)
})

it.each([
  [{ 'mask.cards.topics': 'pay' }, 'mask.cards.fields: expected'],
  [{ 'mask.cards.fields': 'card' }, 'mask.cards.topics: expected'],
  [{ ...RULE, 'mask.cards.topics': '.*' }, 'mask.cards.topics: expected'],
  [{ ...RULE, 'mask.cards.field': 'email' }, '"mask.cards.field" seems to concern security'],
  [{ 'masking.fields': 'email' }, '"masking.fields" seems to concern security'],
])('refuses to start with %j', (configs, message) => expect(start(configs)).rejects.toThrow(message))

it('replaces the same members as a parser would', () => {
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      fc.constantFrom(1.5, null, '"a":', '\\', '},', 'a'),
      fc.array(tie('tree'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', 'b', '"a', '{'), tie('tree'), { maxKeys: 3 }),
    ),
  }))
  fc.assert(
    fc.property(tree, fc.nat(2), (value, indent) => {
      const text = JSON.stringify(value, null, indent)
      expect(JSON.parse(replaceMembers(text, (name) => name === 'a', '0'))).toEqual(
        JSON.parse(text, (name, member) => (name === 'a' ? 0 : member)),
      )
    }),
  )
})
