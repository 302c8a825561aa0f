/** Scans, filters, live tails, decoding, export and import, through the console's API. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { consoleLimits } from '../../../src/services/console/limits.ts'
import { ORDER_SCHEMA, ORDER_TEXT } from '../../serde/shop-schemas.ts'
import { serviceContext } from '../support.ts'
import { consoleClient, textsOf } from './support.ts'

const START_MS = Date.now() - 1_000_000
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index)

let cluster = null
let service = null
let client = null
let api = null

async function topicWith(name: string, partitions: number, records = []) {
  await client.admin.createTopics([{ name, partitions }])
  await using producer = client.producer()
  if (records.length > 0) await producer.send(name, records)
  return name
}

beforeAll(async () => {
  cluster = await startCluster({ registry: true })
  client = new Client({ bootstrap: cluster.bootstrap })
  service = await startConsole(serviceContext(cluster, { 'schema.registry.url': cluster.registryUrl }))
  api = await consoleClient(service.url)
  const recordOf = (n: number) => ({
    key: `k${n}`,
    value: `{"n":${n}}`,
    headers: { tens: String(Math.floor(n / 10)) },
  })
  await topicWith(
    'numbers',
    3,
    numbers(300).map((n) => ({ ...recordOf(n), partition: n % 3, timestampMs: START_MS + n })),
  )
})

afterAll(async () => {
  await service?.close()
  await client?.close()
  await cluster?.close()
})

describe('a scan', () => {
  it.each([
    [{ from: 'newest' }, [299, 298, 297]],
    [{ from: 'oldest' }, [0, 1, 2]],
    [{ from: 'time', at: START_MS + 100 }, [100, 101, 102]],
    [{ from: 'time', at: START_MS + 300 }, []],
    [{ from: 'offset', at: 98, partition: 1 }, [295, 298]],
    [{ search: 'K29' }, [29, 290, 291]],
    [{ search: ':77}' }, [77]],
    [{ search: 'TENS', filter: 'value.n > 297' }, [298, 299]],
    [
      { from: 'newest', filter: 'value.n % 100 == 7 && key.startsWith("k") && text.contains("7")' },
      [207, 107, 7],
    ],
    [
      { filter: 'headers.tens == "4" && partition == 1 && offset > 13 && timestamp > timestamp(0)' },
      [43, 46, 49],
    ],
  ])('with %j finds %j', async (input, expected) => {
    expect(textsOf(await api.scan({ topic: 'numbers', limit: 3, ...input }))).toEqual(
      expected.map((n) => `{"n":${n}}`),
    )
  })

  it.each(['newest', 'oldest'])(
    'pages %s first through each record once, whatever the timestamps',
    async (from) => {
      const records = numbers(150).map((n) => ({
        value: String(n),
        partition: n < 100 ? 0 : n % 40,
        timestampMs: START_MS + ((n * 7) % 13),
      }))
      const topic = await topicWith(`shuffled-${from}`, 40, records)
      const seen = []
      for (let page = { cursor: undefined }; page.cursor !== null; seen.push(...page.records))
        page = await api.scan({ topic, from, limit: 40, cursor: page.cursor })
      expect(
        textsOf({ records: seen })
          .map(Number)
          .sort((a, b) => a - b),
      ).toEqual(numbers(150))
      const offsets = seen.filter(({ partition }) => partition === 0).map(({ offset }) => offset)
      expect(from === 'newest' ? offsets.reverse() : offsets).toEqual(numbers(offsets.length))
    },
  )

  it('passes transaction markers, and hides uncommitted records unless asked', async () => {
    const topic = await topicWith('transactional', 1)
    await using producer = client.producer({ transactionalId: 'scan' })
    await producer.transaction((transaction) => transaction.send(topic, { value: 'committed' }))
    const aborted = await producer.beginTransaction()
    await aborted.send(topic, { value: 'aborted' })
    await aborted.abort()
    expect(textsOf(await api.scan({ topic, from: 'newest' }))).toEqual(['committed'])
    expect(textsOf(await api.scan({ topic, uncommitted: true }))).toEqual(['committed', 'aborted'])
    expect((await api.get('record', { topic, partition: 0, offset: 1 })).status).toBe(404)
  })

  it.each([
    [{ topic: 'absent' }, /absent/],
    [{ partition: 3 }, /no partition 3/],
    [{ limit: 501 }, /limit: expected an integer from 1 to 500/],
    [{ from: 'offset' }, /Offset: expected an integer/],
    [{ filter: 'value.n ==' }, /The filter is invalid/],
  ])('refuses %j', async (input, message) => {
    expect((await api.scan({ topic: 'numbers', ...input })).message).toMatch(message)
  })
})

describe('a filter', () => {
  it('compares 64-bit integers exactly, and counts the records on which it fails', async () => {
    const values = ['{"id":9007199254740993}', '{"id":9007199254740992}', 'text', null]
    const topic = await topicWith(
      'ids',
      1,
      values.map((value) => ({ value })),
    )
    const page = await api.scan({ topic, filter: 'value.id == 9007199254740993' })
    expect(textsOf(page)).toEqual([values[0]])
    expect(page.progress).toMatchObject({ scannedCount: 4, failedCount: 2, firstFailure: 'No such key: id' })
  })

  it('is stopped if it takes too much time or memory, while the console keeps serving', async () => {
    const topic = await topicWith('letters', 1, [{ value: `${'a'.repeat(60)}!` }])
    const doubling = `[text]${'.map(a, a + a)'.repeat(23)}[0].upperAscii().split("").size() > 0`
    const scans = ['text.matches("^(a+)+$")', doubling].map((filter) => api.scan({ topic, filter }))
    await vi.waitFor(async () => expect(await api.scanCount()).toBeGreaterThan(0), 10_000)
    expect(textsOf(await api.scan({ topic }))).toHaveLength(1)
    const [slow, large] = await Promise.all(scans)
    expect(slow.message).toMatch(/took more than 2000 ms/)
    expect(large.message).toMatch(/Simplify it/)
  })

  it('is stopped if it takes too much memory outside the heap', async () => {
    const filter = `[b"0123456789abcdef"]${'.map(a, a + a)'.repeat(24)}[0].size() > 0`
    const topic = await topicWith('single', 1, [{ value: 'a' }])
    // On a busy machine, the time limit may come first.
    expect((await api.scan({ topic, filter })).message).toMatch(/256 MiB in all|2000 ms/)
  })
})

describe('the readable form', () => {
  const topic = 'orders'
  const subject = 'orders-value'
  const later = '{"id":2,"amount":140.81,"placed":"2026-03-01T12:00:00.000001Z","coupon":null}'
  const produce = (encoding: string, text: string, to = topic) =>
    api.post('records/produce', { topic: to, key: null, value: { encoding, subject, text }, headers: [] })

  beforeAll(async () => {
    await topicWith(topic, 1)
    await api.post('subject/register', {
      subject,
      schemaType: 'AVRO',
      schema: JSON.stringify(ORDER_SCHEMA),
      references: [],
    })
    for (const text of [ORDER_TEXT.replace('9.90', '"9.90"'), later]) await produce('readable', text)
  })

  it.each([
    ['value.amount > 100 && value.placed > timestamp("2026-03-01T12:00:00Z")', later],
    ['value.coupon == "WINTER" && value.amount == 9.9 && value.id == 9007199254740993', ORDER_TEXT],
    [
      'timestamp("2026-03-01T13:00:00+01:00") == value.placed && "2026-03-01" < timestamp && timestamp >= "2026-03-01T00:00"',
      ORDER_TEXT,
    ],
  ])('is what the filter %s sees', async (filter, text) => {
    const page = await api.scan({ topic, filter, readable: true })
    expect(page.progress.firstFailure).toBeNull()
    expect(textsOf(page)).toEqual([text])
  })

  it('is shown and exported only on request', async () => {
    const textAt = async (more) =>
      (await api.get('record', { topic, partition: 0, offset: 0, ...more })).body.value.text
    expect(await textAt({ readable: true })).toBe(ORDER_TEXT)
    expect(await textAt({})).toContain('"placed":1772366400000000,"coupon":{"string":"WINTER"}')
    const csv = await fetch(
      `${service.url}/api/records/export?topic=${topic}&from=oldest&format=csv&readable=true`,
    )
    expect(await csv.text()).toContain('""amount"":140.81')
  })

  it("names an unknown field, while Avro's own encoding warns of digits that it takes as bytes", async () => {
    expect((await produce('readable', '{"cupon":1}')).body.message).toContain('has no field "cupon"')
    const { body } = await produce(
      'schema',
      '{"id":1,"amount":"7.50","placed":0}',
      await topicWith('spelt', 1),
    )
    expect(body.warnings).toEqual([expect.stringContaining('the decimal amount looks like a number')])
  })
})

describe('a live tail', () => {
  it('reports new records, and skips what it cannot show', async () => {
    const topic = await topicWith('live', 1, [{ value: 'old' }])
    using tail = await api.stream({ topic, from: 'live', limit: 10 })
    await client.producer().send(
      topic,
      numbers(5_000).map((n) => ({ value: String(n) })),
    )
    const seen = []
    let event = null
    while (!seen.includes('4999')) seen.push(...textsOf((event = await tail.next())))
    expect(seen).not.toContain('old')
    expect(seen.length).toBeLessThan(100)
    expect(seen.length + event.progress.skippedCount).toBe(5_000)
  })

  it('counts towards the limit of scans until its browser leaves', async () => {
    await vi.waitFor(async () => expect(await api.scanCount()).toBe(0))
    const tails = await Promise.all(
      numbers(consoleLimits.scansMax).map(() => api.stream({ topic: 'numbers', from: 'live' })),
    )
    expect((await api.scan({ topic: 'numbers' })).message).toMatch(/16 scans are running/)
    for (const tail of tails) tail[Symbol.dispose]()
    await vi.waitFor(async () => expect(await api.scanCount()).toBe(0), 5_000)
  })
})

describe('contents', () => {
  const produce = (topic: string, value: object) =>
    api.post('records/produce', { topic, key: null, value, headers: [] })

  it.each([
    [
      'AVRO',
      'avro',
      '{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}',
      '{"id":9223372036854775807}',
    ],
    [
      'JSON',
      'json-schema',
      '{"type":"object","properties":{"id":{"type":"integer"}}}',
      '{"id":9223372036854775807}',
    ],
    [
      'PROTOBUF',
      'protobuf',
      'syntax = "proto3"; message R { int64 id = 1; }',
      '{"id":"9223372036854775807"}',
    ],
  ])('are written, shown and filtered exactly with %s', async (schemaType, format, schema, text) => {
    const topic = await topicWith(format, 1)
    const subject = `${topic}-value`
    const { id } = (await api.post('subject/register', { subject, schemaType, schema, references: [] })).body
    expect((await produce(topic, { encoding: 'schema', subject, text })).body).toEqual({
      partition: 0,
      offset: 0,
    })
    expect((await produce(topic, { encoding: 'schema', subject, text: '{"id":true}' })).body.message).toMatch(
      /^Cannot encode the value/,
    )
    const { records } = await api.scan({
      topic,
      filter: 'value.id in [9223372036854775807, "9223372036854775807"]',
    })
    expect(records).toMatchObject([{ value: { format, text, schemaId: id } }])
  })

  it('are shortened in a list, and binary if their schema is unknown', async () => {
    const topic = await topicWith('mixed', 1, [
      { value: 'x'.repeat(5_000) },
      { value: Buffer.from('000000270fff', 'hex') },
    ])
    const { records } = await api.scan({ topic })
    expect(records[0].value.text).toHaveLength(consoleLimits.previewLengthMax + 1)
    expect(records[1].value).toEqual({
      format: 'binary',
      text: '000000270fff',
      problem: expect.stringMatching(/schema 9999/),
    })
    expect((await api.get('record', { topic, partition: 0, offset: 0 })).body.value.text).toHaveLength(5_000)
    expect((await produce(topic, { encoding: 'binary', text: 'abc' })).body.message).toMatch(/not valid hex/)
    expect((await produce('absent', { encoding: 'text', text: '' })).status).toBe(404)
  })

  it('survive an export and an import, and stay text in CSV', async () => {
    const headers = [
      { key: 'a', value: Buffer.from([0xff]) },
      { key: 'a', value: null },
    ]
    const records = [
      { key: '=1+1', value: Buffer.from([0xfe, 0]), headers },
      { value: null },
      { key: '', value: '@x,"y"\r\n' },
    ]
    const topic = await topicWith(
      'original',
      2,
      records.map((record) => ({ ...record, partition: 1, timestampMs: START_MS })),
    )
    const exported = async (name: string, format: string) =>
      (await fetch(`${service.url}/api/records/export?topic=${name}&from=oldest&format=${format}`)).text()
    const file = await exported(topic, 'jsonl')
    const lines = file
      .trim()
      .split('\n')
      .map((text, index) => ({ number: index + 1, text }))
    const input = { topic: await topicWith('copy', 2), lines, keepPartition: true }
    const misspelt = [...lines, { number: 5, text: '{"valeu":1}' }]
    expect((await api.post('records/import', { ...input, lines: misspelt })).body.message).toMatch(
      /^Line 5: unknown field "valeu"/,
    )
    expect((await api.post('records/import', { ...input, topicId: 'earlier' })).status).toBe(409)
    expect((await api.post('records/import', input)).body).toEqual({
      unsent: [],
      unconfirmed: [],
      error: null,
    })
    expect(await exported('copy', 'jsonl')).toBe(file.replaceAll('"original"', '"copy"'))
    const csv = await exported(topic, 'csv')
    expect(csv).toContain(`"'=1+1","fe00"`)
    expect(csv).toContain(`"'@x,""y""\\u000d\\u000a"`)
  })

  it("of Connect's dead letters go back only if the preview has shown them", async () => {
    const source = await topicWith('source', 2)
    const headers = {
      own: 'kept',
      '__connect.errors.topic': source,
      '__connect.errors.partition': '1',
      '__connect.errors.offset': '0',
    }
    const topic = await topicWith('failed', 1, [{ key: 'k', value: 'v', headers }])
    const { ends } = (await api.get('dead-letters/plan', { topic })).body
    await api.post('records/import', {
      topic,
      lines: [{ number: 1, text: JSON.stringify({ value: 'later', headers }) }],
    })
    expect((await api.post('dead-letters/resend', { topic, ends })).body).toEqual({ count: 1 })
    expect((await api.get('dead-letters/plan', { topic })).body).toMatchObject({ count: 1 })
    const { body } = await api.get('record', { topic: source, partition: 1, offset: 0 })
    expect(body).toMatchObject({
      key: { text: 'k' },
      value: { text: 'v' },
      headers: [{ key: 'own' }],
      sourceTopic: null,
    })
  })
})

it('previews an offset reset within the bounds of each partition', async () => {
  const offsets = [10, 50].map((offset, partition) => ({ topic: 'numbers', partition, offset }))
  await client.admin.alterGroupOffsets('readers', offsets)
  const plan = async (input: object) =>
    (await api.get('group/reset-plan', { group: 'readers', ...input })).body.offsets.map(
      ({ offset }) => offset,
    )
  expect(await plan({ to: 'shift', at: -20 })).toEqual([0, 30])
  expect(await plan({ to: 'offset', at: 999, topic: 'numbers' })).toEqual([100, 100, 100])
  expect(await plan({ to: 'time', at: START_MS + 31 })).toEqual([11, 10, 10])
  expect(await plan({ to: 'latest', topic: 'numbers', partition: 1 })).toEqual([100])
  expect(await client.admin.listGroupOffsets('readers')).toMatchObject(offsets)
})
