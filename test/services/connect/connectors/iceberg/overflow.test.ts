/** With an overflow column, no valid record halts a table, and no value is lost. */
import { describe, expect, it } from 'vitest'
import { schemas, Timestamp } from '../../../../../src/services/connect/api/index.ts'
import { descendantsOf } from '../../../../../src/services/connect/connectors/iceberg/format/metadata.ts'
import { parseExactJson } from '../../../../../src/services/connect/converters/exact-json.ts'
import { rebuild, sampleDocuments, TABLE_DEFAULTS, withoutNulls } from './documents.ts'
import { struct } from './extremes.ts'
import { FakeLake, upTo } from './fake-lake.ts'

async function start(configs = {}) {
  const lake = new FakeLake()
  const sink = await lake.start({ ...TABLE_DEFAULTS, ...configs })
  const columns = () =>
    descendantsOf(lake.table.schemas.at(-1)).filter(({ name }) => !/^_(kafka|overflow)/.test(name))
  return {
    lake,
    sink,
    /** Each in a commit of its own. */
    async send(...texts: string[]) {
      for (const text of texts) await sink.commit([parseExactJson(text)])
    },
    types: () =>
      Object.fromEntries(
        columns().flatMap(({ name, type }) => (typeof type === 'string' ? [[name, type]] : [])),
      ),
    async rows() {
      expect(sink.halts).toEqual([])
      return (await lake.rows()).sort((a, b) => Number(a._kafka.offset - b._kafka.offset))
    },
  }
}

it.each(upTo(20))('rebuilds arbitrary documents from their rows, with seed %i', async (seed) => {
  const { sink, rows } = await start()
  const documents = await sampleDocuments(seed, 40)
  for (let first = 0; first < documents.length; first += 8)
    await sink.commit(documents.slice(first, first + 8).map((one) => parseExactJson(JSON.stringify(one))))
  expect((await rows()).map(rebuild)).toEqual(documents.map(withoutNulls))
})

it.each([
  ['a fraction after a whole number', '{"a":10}', '{"a":9.5}', undefined],
  ['a fraction after a large integer', '{"a":9007199254740993}', '{"a":9.5}', undefined],
  ['a large integer after a small one', '{"a":1}', '{"a":1152921504606846976}', '{"/a":1152921504606846976}'],
  ['a text after a large integer', '{"a":9007199254740993}', '{"a":"1"}', '{"/a":"1"}'],
  [
    'a long fraction after a text',
    '{"a":"b"}',
    '{"a":0.10000000000000000001}',
    '{"/a":0.10000000000000000001}',
  ],
  ['a mixed list', '{"a":["x"]}', '{"a":["y",1]}', '{"/a/1":1}'],
  ['a name in another case', '{"userId":1}', '{"userID":2}', '{"/userID":2}'],
  [
    'an object beside a dotted name',
    '{"http.status":1}',
    '{"http":{"status":2,"path":"/"}}',
    '{"/http/status":2}',
  ],
  ['a text after an object', '{"a":{"b":1}}', '{"a":"c"}', '{"/a":"c"}'],
  ['an empty object in an item', '{"a":[{"b":1}]}', '{"a":[{"b":2,"c":{}}]}', '{"/a/0/c":{}}'],
  ['keys that are ids', '{"a":{"b":1}}', '{"a":{"17":2,"sku-4711":3}}', '{"/a/17":2,"/a/sku-4711":3}'],
  ['a value that is no object', '{"a":1}', '[1]', '{"":[1]}'],
])('stores %s', async (_, first, second, overflow) => {
  const { send, rows } = await start()
  await send(first, second)
  expect((await rows()).map(({ _overflow }) => _overflow ?? undefined)).toEqual([undefined, overflow])
})

it('gives an object with ever new keys only so many columns, and the next field its own', async () => {
  const { sink, types, rows } = await start()
  const keys = upTo(2_100).map(
    (index) => `k${index.toString(26).replace(/\d/g, (digit) => 'qrstuvwxyz'[digit])}`,
  )
  const documents = [
    { stock: Object.fromEntries(keys.map((key) => [key, 1])) },
    { stock: { other: 2 }, next: 3 },
  ]
  for (const document of documents) await sink.commit([document])
  expect([Object.keys(types()).length, types().next]).toEqual([200, 'double'])
  expect((await rows()).map(rebuild)).toEqual(documents)
})

it('keeps room for shallow fields, and names the limits and the most frequent fields', async () => {
  const { sink, types, rows } = await start()
  const objectOf = (count, value) => Object.fromEntries(upTo(count).map((index) => [`k${index}`, value]))
  const documents = [
    objectOf(6, { head: objectOf(210, 1), merged: true }),
    { number: 1, issue: { title: 'a', user: { login: 'b' } }, commits: [{ id: 'c' }] },
    { issue: { user: { login: 'd' } } },
  ]
  for (const document of documents) await sink.commit([document])
  expect(types()).toMatchObject({
    'k0.merged': 'boolean',
    'k5.merged': 'boolean',
    number: 'double',
    'issue.title': 'string',
    'commits.element.id': 'string',
  })
  expect((await rows()).map(rebuild)).toEqual(documents)
  expect(sink.warnings.get('overflow')).toMatch(
    /_overflow: 2 in "issue.user", .* limit of 200 fields in one column, and of 1000 fields for deeply nested ones\./,
  )
})

it('adds the new fields of a whole poll in one change of the schema', async () => {
  const { lake, sink, types, rows } = await start()
  const documents = [{ a: 1 }, { b: 'x' }, { c: { d: true } }, { b: 2, c: { e: 'y' } }]
  await sink.commit(documents)
  expect({ types: types(), schemas: lake.table.schemas.length }).toEqual({
    types: { a: 'double', b: 'string', 'c.d': 'boolean', 'c.e': 'string' },
    schemas: 2,
  })
  expect((await rows()).map(rebuild)).toEqual(documents)
})

it('stores a list with many misfits once, and not each of them with its path', async () => {
  const { sink, rows } = await start()
  const documents = [['x'], ...[1_000, 1_001].map((count) => Array(count).fill(1))].map((a) => ({ a }))
  for (const document of documents) await sink.commit([document])
  const stored = await rows()
  expect(stored.map(({ _overflow }) => Object.keys(JSON.parse(_overflow ?? '{}')).length)).toEqual([
    0, 1_000, 1,
  ])
  expect(stored.map(rebuild)).toEqual(documents)
})

it('counts the values by field in the status, and fills a column that is added for one', async () => {
  const { lake, sink, send, rows } = await start()
  await send('{"a":1}')
  expect(sink.warnings.has('overflow')).toBe(false)
  await send('{"a":"x","m":{"1":5}}', '{"a":"y"}', '7', ...upTo(12).map((index) => `{"n${index}":[]}`))
  expect(sink.warnings.get('overflow')).toMatch(
    /are in _overflow: 2 in "a", 1 in "m", 1 in the whole value, .* 5 in others\. To give/,
  )

  const { fields } = lake.table.schemas.at(-1)
  const type = {
    type: 'map',
    'key-id': 91,
    key: 'string',
    'value-id': 92,
    'value-required': false,
    value: 'long',
  }
  const schema = {
    type: 'struct',
    'schema-id': 9,
    fields: [...fields, { id: 90, name: 'm', required: false, type }],
  }
  lake.update(
    { action: 'add-schema', schema, 'last-column-id': 92 },
    { action: 'set-current-schema', 'schema-id': -1 },
  )
  await sink.commit()
  await send('{"m":{"1":5,"2":"six"}}')
  expect((await rows()).at(-1)).toMatchObject({ m: { 1: 5n }, _overflow: '{"/m/2":"six"}' })
  expect(sink.warnings.get('overflow')).toContain('6 in others')
  expect(sink.warnings.get('overflow')).not.toContain('limit')
})

it.each(['"y"', '[]'])('does not show %s in a column that the owner has dropped', async (value) => {
  const { lake, sink, send } = await start()
  await send('{"a":1,"ssn":"x"}')
  const fields = lake.table.schemas[0].fields.filter(({ name }) => name !== 'ssn')
  const change = {
    action: 'add-schema',
    schema: { type: 'struct', 'schema-id': 1, fields },
    'last-column-id': lake.table['last-column-id'],
  }
  lake.update(change, { action: 'set-current-schema', 'schema-id': -1 })
  await sink.commit()
  await send('{"a":2}', `{"a":3,"ssn":${value}}`)
  expect(sink.halts).toEqual([expect.stringContaining('was dropped or renamed')])
})

it.each(['{"user":[{"ssn":"y"}]}', '[{"user":{"ssn":"y"}}]'])(
  'does not show a dropped column inside %s',
  async (text) => {
    const { lake, sink, send } = await start()
    await send('{"user":{"n":1,"ssn":"x"}}')
    const [user, ...others] = lake.table.schemas[0].fields
    const fields = [{ ...user, type: { type: 'struct', fields: user.type.fields.slice(0, 1) } }, ...others]
    lake.update(
      {
        action: 'add-schema',
        schema: { type: 'struct', 'schema-id': 1, fields },
        'last-column-id': lake.table['last-column-id'],
      },
      { action: 'set-current-schema', 'schema-id': -1 },
    )
    await sink.commit()
    await send('{"user":[{"n":2}]}', text)
    expect(sink.halts).toEqual([expect.stringContaining('"user.ssn" was dropped or renamed')])
  },
)

it('keeps the columns of a declared type, and the nanoseconds of a time', async () => {
  const { sink, types, rows } = await start()
  const at = new Timestamp(-1n)
  await sink.commit([{ n: 1, at }], {
    schema: struct({ n: schemas.int32(), at: schemas.timestamp('nanos') }),
  })
  await sink.commit([{ n: 'one', more: 2 }], { schema: struct({ n: schemas.string() }) })
  expect(types()).toEqual({ n: 'int', at: 'timestamptz' })
  expect(await rows()).toMatchObject([
    { at: expect.any(Date), _overflow: '{"/at":"1969-12-31T23:59:59.999999999Z"}' },
    { _overflow: '{"/more":2,"/n":"one"}' },
  ])
})

describe('a partition', () => {
  it.each([
    ['2026-03-01T10:00:00.000Z', 'timestamptz', undefined],
    ['2026-03-01T12:00:00+02:00', 'timestamptz', '{"/at/time":"2026-03-01T12:00:00+02:00"}'],
    ['2026-03-01T10:00:00.123456789Z', 'timestamptz', '{"/at/time":"2026-03-01T10:00:00.123456789Z"}'],
    ['2026-03-01T10:00:00', 'timestamp', undefined],
    ['2026-03-01 10:00:00', 'timestamp', undefined],
    ['2026-03-01T10:00:00.000+0000', 'timestamptz', '{"/at/time":"2026-03-01T10:00:00.000+0000"}'],
    ['2026-03-01', 'date', undefined],
  ])('can be by the day of the text %s', async (time, type, overflow) => {
    const { lake, sink, types, rows } = await start({
      'iceberg.tables.default-partition-by': 'day(at.time),id',
    })
    await sink.commit([
      { at: { time, zone: 'a' }, id: 1 },
      { at: { time: 'yesterday' }, id: 1 },
    ])
    expect(types()).toEqual({ 'at.time': type, 'at.zone': 'string', id: 'long' })
    expect(
      lake
        .files()
        .map(({ partition }) => Object.values(partition)[0])
        .sort(),
    ).toEqual([20_513, null])
    expect((await rows()).map(({ _overflow }) => _overflow ?? undefined)).toEqual([
      overflow,
      '{"/at/time":"yesterday"}',
    ])
  })

  it('can be by a large id, and keeps the zone of a time in a column without one', async () => {
    const { send, types, rows } = await start({ 'iceberg.tables.default-partition-by': 'id,day(at)' })
    await send('{"id":1234567890123456789,"at":"2026-03-01T10:00:00"}', '{"at":"2026-03-01T10:00:00Z"}')
    expect(types()).toEqual({ id: 'long', at: 'timestamp' })
    expect((await rows())[1]._overflow).toBe('{"/at":"2026-03-01T10:00:00Z"}')
  })

  it.each(['', '_overflow'])(
    'never has the name of another column, with the overflow column %j',
    async (column) => {
      const configs = {
        'iceberg.tables.default-partition-by': 'day(created)',
        'iceberg.tables.overflow-column': column,
      }
      const { lake, sink, types } = await start(configs)
      await sink.commit([{ created: '2026-03-01', created_day: 'Sunday' }])
      await sink.commit([{ created_day_: 'x' }])
      expect(lake.table['partition-specs'][0].fields).toMatchObject([{ name: 'created_day_' }])
      expect([Object.keys(types()), sink.halts.length]).toEqual([['created', 'created_day'], column ? 0 : 1])
    },
  )
})
