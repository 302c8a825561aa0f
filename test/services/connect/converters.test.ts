/** Every converter returns exactly the values that it was given. */
import { afterAll, expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import {
  Decimal,
  logicalTypeOf,
  parseConfig,
  schemas,
  Timestamp,
} from '../../../src/services/connect/api/index.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'

const cluster = await startCluster({ registry: true })
afterAll(() => cluster.close())

async function open(name, own = {}) {
  const plugin = await new Plugins().load('converter', name)
  const properties = { 'schema.registry.url': cluster.registryUrl, ...own }
  return plugin.create(parseConfig(plugin.config, properties), { isKey: false, properties })
}

const columns = {
  id: [schemas.int64(), 9_223_372_036_854_775_807n],
  tiny: [schemas.int8(), -128],
  ratio: [schemas.float32(), Math.fround(0.1)],
  price: [schemas.decimal(4, { precision: 30 }), Decimal.from('-12345678901234567890.1200')],
  at: [schemas.timestamp('micros', { optional: true }), Timestamp.from('1969-12-31T23:59:59.999999Z')],
  day: [schemas.date(), Timestamp.from('1900-02-28T00:00:00Z')],
  time: [schemas.time('micros'), Timestamp.from('1970-01-01T23:59:59.000001Z')],
  text: [schemas.string(), 'a "🙂"\n'],
  missing: [schemas.int32({ optional: true }), null],
  blob: [schemas.bytes(), Buffer.of(0, 255)],
  tags: [schemas.array(schemas.string()), ['a', 'b']],
  counts: [schemas.map(schemas.string(), schemas.int64()), new Map([['a', 1n]])],
  inner: [schemas.struct([{ name: 'ok', schema: schemas.boolean() }], { optional: true }), { ok: true }],
}
const schema = schemas.struct(
  Object.entries(columns).map(([name, [own]]) => ({ name, schema: own })),
  { name: 'shop.Row' },
)
const value = Object.fromEntries(Object.entries(columns).map(([name, [, own]]) => [name, own]))
const typesOf = ({ fields }) =>
  fields.map((field) => [field.name, field.schema.type, logicalTypeOf(field.schema)])

it.each(['Json', 'Avro', 'Protobuf', 'JsonSchema'])('%s keeps values and types', async (name) => {
  const bytes = Buffer.from(await (await open(name)).serialize(name, schema, value))
  const reader = await open(name)
  // The second read takes the cached path.
  for (const read of [await reader.deserialize(name, bytes), await reader.deserialize(name, bytes)]) {
    expect(read.value).toEqual(value)
    expect(typesOf(read.schema)).toEqual(typesOf(schema))
  }
  await expect(async () => reader.serialize(name, schema, { ...value, id: null })).rejects.toThrow(
    /"id".*null/,
  )
})

it('keeps the numbers of plain JSON, and limits its nesting', async () => {
  const json = await open('Json', { 'schemas.enable': 'false' })
  const text = '{"a":9007199254740993,"b":1.0,"c":0.12345678901234567890,"d":"1.0","__proto__":[1.5]}'
  expect(json.serialize('t', null, json.deserialize('t', Buffer.from(text)).value)).toBe(text)
  expect(() => json.deserialize('t', Buffer.from('['.repeat(201) + ']'.repeat(201)))).toThrow(
    /nested more than 200/,
  )
})
