/** No page, search, filter or export shows a masked field. */
import * as fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { writeFrame } from '../../../src/serde/framing.ts'
import { RegistryClient } from '../../../src/serde/registry/client.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { replaceValues } from '../../../src/services/console/records/json-text.ts'
import { sluiceSql, startSqlServer } from '../sql/shell-support.ts'
import { serviceContext } from '../support.ts'
import { consoleClient, textsOf } from './support.ts'

const SECRET = '4111x1111'
const RULE = { 'mask.cards.topics': 'pay.*', 'mask.cards.fields': 'customer.card_number,x.token' }
const UNUSED_URL = 'http://127.0.0.1:1'

const cluster = await startCluster({ registry: true, topics: ['pay-eu', 'orders', 'dead', 'connect-status'] })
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
  {
    key: `Struct{cardNumber=${SECRET}}`,
    value: JSON.stringify({
      'a.cardNumber': SECRET,
      after: JSON.stringify({ card_number: SECRET }),
      b: 'card: 1',
    }),
    headers: { '__connect.errors.exception.message': `"${SECRET}" is no number` },
  },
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
      '{"a.cardNumber":"[masked]","after":"[masked]","b":"card: 1"}',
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
      progress: { scannedCount: 6 },
    })
  })

  it('refuses whatever would pass its bytes on', async () => {
    const connector = { name: 'copy', config: {} }
    const responses = await Promise.all([
      exportAs('jsonl'),
      api.post('dead-letters/resend', {
        topic: 'pay-eu',
        to: 'orders',
        letters: '0-4',
        ends: [{ partition: 0, offset: 5 }],
      }),
      api.post('sql/run', { sql: "PRINT 'pay-eu';", from: 'earliest' }),
      api.post('connector/create', connector),
      api.post('connector/update', connector),
      api.get('connector/offsets', { name: 'copy' }),
    ])
    expect(responses.map(({ status }) => status)).toEqual(Array(6).fill(403))
  })
})

it("masks a dead letter as its source, and the services' topics whole", async () => {
  await client.producer().send('dead', { ...records[0], headers: { '__connect.errors.topic': 'pay-eu' } })
  await client.producer().send('connect-status', { key: SECRET, value: `{"trace":"${SECRET}"}` })
  for (const topic of ['dead', 'connect-status']) {
    const text = JSON.stringify(await api.scan({ topic, valueDecoder: 'text' }))
    expect([text.includes('[masked]'), text.includes(SECRET)]).toEqual([true, false])
    expect((await api.get('records/export', { topic, from: 'oldest', format: 'jsonl' })).status).toBe(403)
  }
})

it('leaves out the problem of a query, which quotes the record', async () => {
  await client.producer().send('pay-us', { value: `{"cardNumber":"${SECRET}"}` })
  await using server = await startSqlServer(cluster)
  const script = `SET 'auto.offset.reset' = 'earliest'; SET 'ksql.fail.on.deserialization.error' = 'true';
    CREATE STREAM cards (cardNumber INT) WITH (KAFKA_TOPIC='pay-us', VALUE_FORMAT='JSON');
    CREATE STREAM copied AS SELECT * FROM cards;`
  await sluiceSql(['--server', server.url, '-e', script])
  await using open = await start({ 'sql.url': server.url })
  await using masked = await start({ ...RULE, 'sql.url': server.url })
  const textsAt = async ({ url }) => {
    const { get } = await consoleClient(url)
    const overview = await get('sql')
    const others = [get('cluster/trouble'), get('sql/query', { id: overview.body.queries[0].id })]
    return [overview, ...(await Promise.all(others))].map(({ text }) => text)
  }

  await expect
    .poll(() => textsAt(open), { timeout: 30_000 })
    .toEqual(Array(3).fill(expect.stringContaining(SECRET)))
  const texts = await textsAt(masked)
  expect(texts).toEqual(Array(3).fill(expect.stringContaining('can quote records')))
  expect(texts.join()).not.toContain(SECRET)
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
  [{ ...RULE, 'mask.cards.topics': '^pay$' }, 'mask.cards.topics: expected'],
  ...['card*', 'a.*', 'card email', 'card;email', '"card"', '/a/card'].map((fields) => [
    { ...RULE, 'mask.cards.fields': fields },
    'mask.cards.fields: expected',
  ]),
  [{ ...RULE, 'mask.cards.field': 'email' }, '"mask.cards.field" seems to concern security'],
  [{ 'masking.fields': 'email' }, '"masking.fields" seems to concern security'],
])('refuses to start with %j', (configs, message) => expect(start(configs)).rejects.toThrow(message))

it('replaces the same members as a parser would', async () => {
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      fc.constantFrom(1.5, null, '"a":', '\\', '},', 'a'),
      fc.array(tie('tree'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', 'b', '"a', '{'), tie('tree'), { maxKeys: 3 }),
    ),
  }))
  await fc.assert(
    fc.property(tree, fc.nat(2), (value, indent) => {
      const text = JSON.stringify(value, null, indent)
      expect(
        JSON.parse(
          replaceValues(text, { name: (name) => name === 'a', string: (string) => string === '},' }, '0'),
        ),
      ).toEqual(JSON.parse(text, (name, member) => (name === 'a' || member === '},' ? 0 : member)))
    }),
  )
})
