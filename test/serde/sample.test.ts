/** A schema's sample value can be encoded as it is. */
import { expect, it } from 'vitest'
import { loadParser } from '../../src/serde/formats.ts'

const NOW_MS = Date.UTC(2026, 2, 15, 8, 30)
const record = (name: string, fields: object) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})

const AVRO = record('Order', {
  id: { type: 'string', logicalType: 'uuid' },
  amount: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
  placed: { type: 'long', logicalType: 'timestamp-millis' },
  due: { type: 'int', logicalType: 'date' },
  coupon: ['null', 'string'],
  state: { type: 'enum', name: 'State', symbols: ['NEW', 'PAID'] },
  hash: { type: 'fixed', name: 'Hash', size: 3 },
  counts: { type: 'map', values: 'int' },
  parent: ['null', 'Order'],
  parts: { type: 'array', items: 'Order' },
})
const PROTOBUF = `syntax = "proto3";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
message Order {
  repeated int64 ids = 1; enum State { NEW = 0; }
  google.protobuf.Timestamp placed = 2;
  google.protobuf.StringValue coupon = 3;
  oneof payment { string card = 4; string account = 5; }
  map<int32, State> states = 6;
  Order parent = 7;
}`
const JSON_SCHEMA = {
  type: 'object',
  required: ['count'],
  properties: {
    count: { type: 'integer', exclusiveMinimum: 0 },
    placed: { type: 'string', format: 'date-time' },
    state: { enum: ['NEW', 'PAID'] },
    tags: { oneOf: [{ type: 'null' }, { type: 'array', items: { type: 'string' } }] },
    parent: { $ref: '#' },
    children: { type: 'array', items: { $ref: '#' } },
  },
}

const codecOf = async (type, schema) =>
  (await loadParser(type))(typeof schema === 'string' ? schema : JSON.stringify(schema), []).codec()

it.each([
  [
    'AVRO',
    AVRO,
    {
      id: '00000000-0000-4000-8000-000000000000',
      amount: 0,
      placed: expect.stringMatching(/^2026-03-15T08:30:00(\.000)?Z$/),
      due: '2026-03-15',
      coupon: 'text',
      state: 'NEW',
      hash: 'AAAA',
      counts: { key: 0 },
      parent: null,
      parts: [],
    },
  ],
  [
    'PROTOBUF',
    PROTOBUF,
    { ids: [0], placed: '2026-03-15T08:30:00Z', coupon: 'text', card: 'text', states: { 0: 'NEW' } },
  ],
  [
    'JSON',
    JSON_SCHEMA,
    { count: 1, placed: '2026-03-15T08:30:00Z', state: 'NEW', tags: ['text'], children: [] },
  ],
])('of %s has every field that does not recur', async (type, schema, expected) => {
  const codec = await codecOf(type, schema)
  const sample = codec.sample(NOW_MS)
  expect(JSON.parse(sample)).toEqual(expected)
  expect(codec.encodeReadable(sample).length).toBeGreaterThan(0)
})

it('is refused if its size would be exponential', async () => {
  let schema = record('R0', { a: 'int' })
  for (let level = 1; level <= 20; level++) schema = record(`R${level}`, { a: schema, b: `R${level - 1}` })
  const codec = await codecOf('AVRO', schema)
  expect(() => codec.sample(NOW_MS)).toThrow('too large for a sample')
})
