/** Every converter returns exactly the values that it was given, and the registry converters map schemas as Confluent's do. */
import avsc from 'avsc'
import protobuf from 'protobufjs'
import { describe, expect, it } from 'vitest'
import { Decimal, logicalTypeOf, schemas, Timestamp } from '../../../src/services/connect/api/index.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'
import { open, registry } from './converters-support.ts'
import { struct } from './values.ts'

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

let topics = 0
const FORMATS = { Avro: 'AVRO', Protobuf: 'PROTOBUF', JsonSchema: 'JSON' }
const optional = { optional: true }

/** Returns the schema that is registered, and what a reader gets back. */
async function roundTrip(name, own, data) {
  const topic = `t${topics++}`
  const converter = await open(name)
  const bytes = await converter.serialize(topic, own, data)
  const { body } = await registry.call(`GET /subjects/${topic}-value/versions/1`)
  return { text: body.schema, ...(await converter.deserialize(topic, bytes)) }
}

/** Reads a record that another producer has written with its own schema. */
async function readForeign(name, text, payload) {
  const { body } = await registry.call(`POST /subjects/t${topics++}/versions`, {
    schemaType: FORMATS[name],
    schema: text,
  })
  const header = Buffer.alloc(5)
  header.writeInt32BE(body.id, 1)
  return await (await open(name)).deserialize('t', Buffer.concat([header, payload]))
}

/** Such as `struct/Name?<a:int32=5>`. */
function describeSchema(own) {
  if (own === null) return null
  const members =
    own.fields?.map((field) => `${field.name}:${describeSchema(field.schema)}`) ??
    [own.items, own.keys, own.values].filter(Boolean).map(describeSchema)
  const logical = logicalTypeOf(own)
  const type = logical
    ? Object.values(logical)
        .filter((part) => part !== null)
        .join('-')
    : own.type + (own.name ? `/${own.name}` : '')
  return `${type}${own.optional ? '?' : ''}${members.length > 0 ? `<${members}>` : ''}${own.defaultValue === undefined ? '' : `=${own.defaultValue}`}`
}

describe('the registry converters', () => {
  const named = struct({ n: schemas.int32() }, { name: 'shop.Named' })
  const STRATEGY = 'io.confluent.kafka.serializers.subject.'
  const subjects = async () => (await registry.call('GET /subjects')).body

  it.each([
    [true, {}, 'k-key'],
    [true, { 'key.subject.name.strategy': `${STRATEGY}RecordNameStrategy` }, 'shop.Named'],
    [false, { 'value.subject.name.strategy': `${STRATEGY}TopicRecordNameStrategy` }, 'k-shop.Named'],
  ])('for a key (%s) with %j register under %s', async (isKey, configs, subject) => {
    expect(await subjects()).not.toContain(subject)
    await (await open('Avro', configs, isKey)).serialize('k', named, { n: 1 })
    expect(await subjects()).toContain(subject)
  })

  it('use the latest version only if they may not register', async () => {
    const wide = struct({ n: schemas.int32(), more: schemas.int32(optional) }, { name: 'shop.Named' })
    const idOf = async (own, configs) =>
      (await (await open('Avro', configs)).serialize('latest', own, { n: 1 })).readInt32BE(1)
    const first = await idOf(named)
    await expect(idOf(wide, { 'auto.register.schemas': 'false' })).rejects.toMatchObject({
      blame: 'setup',
      cause: { name: 'RegistryError', errorCode: 40403 },
    })
    expect(await idOf(wide, { 'auto.register.schemas': 'false', 'use.latest.version': 'true' })).toBe(first)
    expect(await idOf(wide, { 'use.latest.version': 'true' })).not.toBe(first)
  })

  it('pass tombstones, and refuse a record without a schema or of another format', async () => {
    const avro = await open('Avro', { 'value.subject.name.strategy': `${STRATEGY}RecordNameStrategy` })
    expect([avro.serialize('t', named, null), avro.deserialize('t', null)]).toEqual([
      null,
      { schema: null, value: null },
    ])
    expect(() => avro.serialize('t', null, 1)).toThrow('AVRO needs a schema')
    await expect(avro.serialize('t', schemas.int32(), 1)).rejects.toThrow('needs a named struct')
    const bytes = await (await open('JsonSchema')).serialize('other', named, { n: 1 })
    await expect(avro.deserialize('t', bytes)).rejects.toThrow('is of type JSON, not AVRO')
    await expect(open('Avro', { 'schema.registry.url': '' })).rejects.toThrow('must not be empty')
  })

  it.each([
    [
      'Avro',
      struct({ a: schemas.array(schemas.int8()) }),
      { a: 1 },
      'Field "a": Expected array, but found a value of type number',
    ],
    [
      'Avro',
      struct({ a: schemas.map(schemas.string(), named) }),
      { a: [] },
      'Expected map, but found a value of type array',
    ],
    ['Avro', struct({ a: named }), { a: 'x' }, 'Expected shop.Named, but found a value of type string'],
    ['Avro', schemas.timestamp(), new Timestamp(1n), 'is finer than its schema'],
    ['Avro', schemas.date(), 5, 'needs a Timestamp value'],
    ['Avro', schemas.decimal(1), 5, 'needs a Decimal value'],
    ['Protobuf', schemas.int32(), 1, 'needs a struct'],
    ['Protobuf', struct({ 'a-b': schemas.int32() }), {}, 'not a valid name'],
    ['Protobuf', struct({ a: schemas.array(schemas.array(named)) }), {}, 'no nested lists or maps'],
    [
      'Protobuf',
      struct({ a: schemas.array(schemas.map(schemas.string(), named)) }),
      {},
      'no nested lists or maps',
    ],
    ['Protobuf', struct({ a: schemas.map(schemas.string(optional), named) }), {}, 'map keys must be strings'],
    ['JsonSchema', schemas.map(schemas.int32(), named), new Map(), 'only maps with string keys'],
  ])('%s refuses what it cannot write: $3', async (name, own, data, message) => {
    await expect(roundTrip(name, own, data)).rejects.toThrow(message)
  })
})

describe('Avro', () => {
  const logical = (name) => `"connect.version":1,"connect.name":"org.apache.kafka.connect.data.${name}"`
  const point = struct({ x: schemas.int32() }, { name: 'P' })

  it.each([
    [schemas.string(optional), 'a', '"string"', 'string'],
    [schemas.int16(), 1, '{"type":"int","connect.type":"int16"}', 'int16'],
    [
      schemas.date(),
      new Timestamp(0n),
      `{"type":"int",${logical('Date')},"logicalType":"date"}`,
      'date-days',
    ],
    [
      schemas.time(),
      new Timestamp(0n),
      `{"type":"int",${logical('Time')},"logicalType":"time-millis"}`,
      'time-millis',
    ],
    [
      schemas.decimal(2),
      Decimal.from('1.50'),
      `{"type":"bytes","scale":2,"precision":64,"connect.parameters":{"scale":"2"},${logical('Decimal')},"logicalType":"decimal"}`,
      'decimal-2',
    ],
    [
      schemas.map(schemas.int32(), schemas.boolean(optional)),
      new Map([[1, null]]),
      '{"type":"array","items":{"type":"record","name":"ConnectDefault","namespace":"io.confluent.connect.avro","fields":[{"name":"key","type":"int"},{"name":"value","type":["null","boolean"],"default":null}],"connect.internal.type":"MapEntry"}}',
      'map<int32,boolean?>',
    ],
    [
      struct({ a: point, b: schemas.array(point), c: struct({}) }),
      { a: { x: 1 }, b: [{ x: 2 }], c: {} },
      /"items":"[\w.]*P".*"name":"ConnectDefault2"/,
      'struct<a:struct/P<x:int32>,b:array<struct/P<x:int32>>,c:struct>',
    ],
    [
      struct(
        {
          a: schemas.int64({ ...optional, defaultValue: 2n ** 60n }),
          b: schemas.bytes({ ...optional, defaultValue: Buffer.of(1) }),
          c: schemas.array(schemas.int32(), { defaultValue: [] }),
        },
        { name: 'D' },
      ),
      { a: null, b: null, c: [] },
      /"type":\["long","null"\],"default":1152921504606846976\},\{"name":"b","type":\["null","bytes"\],"default":null\},\{"name":"c","type":\{"type":"array","items":"int"\}\}/,
      'struct/D<a:int64?=1152921504606846976,b:bytes?,c:array<int32>>',
    ],
  ])('writes and reads back $3', async (own, data, text, described) => {
    const result = await roundTrip('Avro', own, data)
    if (text instanceof RegExp) expect(result.text).toMatch(text)
    else expect(JSON.parse(result.text)).toEqual(JSON.parse(text))
    expect([describeSchema(result.schema), result.value]).toEqual([described, data])
  })

  it.each(['Avro', 'JsonSchema'])("%s keeps a schema's name, version and parameters", async (name) => {
    const options = {
      name: 'Code',
      version: 3,
      parameters: { a: 'b' },
      ...(name === 'Avro' && { doc: 'Text.' }),
    }
    expect((await roundTrip(name, schemas.string(options), 'x')).schema).toEqual({
      type: 'string',
      optional: false,
      ...options,
    })
    expect((await roundTrip(name, schemas.string(), 'x')).schema).toEqual({ type: 'string', optional: false })
  })

  const record = (name, fields) => ({
    type: 'record',
    name,
    fields: Object.entries(fields).map(([own, [type, preset]]) => ({ name: own, type, default: preset })),
  })
  const UNION = 'struct/io.confluent.connect.avro.Union'
  it.each([
    [{ type: 'enum', name: 'E', symbols: ['A'] }, 'A', 'string', 'A'],
    [{ type: 'fixed', name: 'F', size: 1 }, Buffer.of(1), 'bytes', Buffer.of(1)],
    ['null', null, 'string?', null],
    [{ type: 'long', logicalType: 'local-timestamp-micros' }, 5, 'timestamp-micros', new Timestamp(5_000n)],
    [
      { type: 'fixed', name: 'D', size: 2, logicalType: 'decimal', precision: 4 },
      Buffer.of(0, 7),
      'decimal-0-4',
      Decimal.from('7'),
    ],
    [['int'], 1, 'int32', 1],
    [['null', 'int', 'string'], 'a', `${UNION}?<int:int32?,string:string?>`, { int: null, string: 'a' }],
    [
      ['bytes', { type: 'array', items: 'int' }],
      [1],
      `${UNION}<bytes:bytes?,array:array?<int32>>`,
      { bytes: null, array: [1] },
    ],
    [
      ['bytes', 'boolean'],
      Buffer.of(1),
      `${UNION}<bytes:bytes?,boolean:boolean?>`,
      { bytes: Buffer.of(1), boolean: null },
    ],
    [
      ['string', { type: 'long', logicalType: 'timestamp-millis' }],
      1,
      `${UNION}<string:string?,long:timestamp-millis?>`,
      { string: null, long: new Timestamp(1_000_000n) },
    ],
    [
      ['string', { type: 'bytes', logicalType: 'decimal', precision: 2 }],
      Buffer.of(1),
      `${UNION}<string:string?,bytes:decimal-0-2?>`,
      { string: null, bytes: Decimal.from('1') },
    ],
    [
      [record('a.X', { n: ['int'] }), record('a.Y', { n: ['int'] })],
      { 'a.Y': { n: 1 } },
      `${UNION}<X:struct/a.X?<n:int32>,Y:struct/a.Y?<n:int32>>`,
      { X: null, Y: { n: 1 } },
    ],
    [{ type: 'map', values: ['null', 'int'] }, { a: null }, 'map<string,int32?>', new Map([['a', null]])],
    [
      {
        type: 'array',
        items: record('io.confluent.connect.avro.MapEntry', { key: ['int'], value: ['int'] }),
      },
      [{ key: 1, value: 2 }],
      'map<int32,int32>',
      new Map([[1, 2]]),
    ],
    [
      { type: 'array', items: record('Pair', { key: ['int'], value: ['int'] }) },
      [],
      'array<struct/Pair<key:int32,value:int32>>',
      [],
    ],
    [
      record('R', {
        d: [{ type: 'int', logicalType: 'date' }, 1],
        f: ['double', 1e21],
        b: ['bytes', 'a'],
        l: [{ type: 'array', items: 'int' }, []],
      }),
      { d: 0, f: 0, b: Buffer.of(), l: [] },
      'struct/R<d:date-days=1970-01-02T00:00:00.000Z,f:float64=1e+21,b:bytes,l:array<int32>>',
      { d: new Timestamp(0n), f: 0, b: Buffer.of(), l: [] },
    ],
  ])("reads another producer's %j", async (type, data, described, expected) => {
    const read = await readForeign('Avro', JSON.stringify(type), avsc.Type.forSchema(type).toBuffer(data))
    expect([describeSchema(read.schema), read.value]).toEqual([described, expected])
  })

  it('refuses a recursive type', async () => {
    await expect(
      readForeign('Avro', JSON.stringify(record('L', { next: [['null', 'L']] })), Buffer.of(0)),
    ).rejects.toThrow('L is recursive')
  })
})

describe('Protobuf', () => {
  it('declares each field with what its type cannot express', async () => {
    const own = struct({
      a: schemas.int16(optional),
      b: schemas.array(schemas.decimal(1)),
      c: schemas.map(schemas.string(), struct({ d: schemas.date() })),
      e: schemas.time(),
    })
    const data = {
      a: null,
      b: [Decimal.from('0.5')],
      c: new Map([['k', { d: Timestamp.from('0050-12-31T00:00:00Z') }]]),
      e: new Timestamp(3_723_004_000_000n),
    }
    const { text, schema: read, value: decoded } = await roundTrip('Protobuf', own, data)
    const declarations = text
      .replace(/\(confluent.field_meta\) =|params:|key:|value:|[{}",]/g, '')
      .replace(/\s+/g, ' ')
      .split(/; ?/)
    expect(declarations).toEqual([
      'syntax = proto3',
      ...['confluent/meta', 'confluent/type/decimal', 'google/type/date', 'google/type/timeofday'].map(
        (path) => `import ${path}.proto`,
      ),
      'message ConnectDefault1 optional int32 a = 1 [ connect.type int16 ]',
      'repeated confluent.type.Decimal b = 2 [ scale 1 ]',
      'map<string cMessage> c = 3',
      'google.type.TimeOfDay e = 4 [ connect.unit millis ]',
      'message cMessage google.type.Date d = 1',
      '',
    ])
    expect([describeSchema(read), decoded]).toEqual([
      'struct/ConnectDefault1<a:int16?,b:array<decimal-1>,c:map<string,struct/ConnectDefault1.cMessage<d:date-days?>>,e:time-millis?>',
      data,
    ])
    expect(
      (await roundTrip('Protobuf', struct({ n: schemas.int32() }, { name: 'a.b.N' }), { n: 1 })).text,
    ).toMatch(/^syntax = "proto3";\s+package a.b;\s+message N \{\s+int32 n = 1;/)
  })

  it("reads another producer's second message, with unsigned types and an enum", async () => {
    const text =
      'syntax = "proto3"; message A { A next = 1; } message B { uint64 a = 1; fixed64 b = 2; uint32 c = 3; sint32 d = 4; E e = 5; double f = 6; enum E { X = 0; Y = 1; } }'
    const payload = protobuf
      .parse(text)
      .root.lookupType('B')
      .encode({ a: 1, b: 2, c: 3, d: -4, e: 1 })
      .finish()
    const read = await readForeign('Protobuf', text, Buffer.concat([Buffer.of(2, 2), payload]))
    expect([describeSchema(read.schema), read.value]).toEqual([
      'struct/B<a:decimal-0-20,b:decimal-0-20,c:int64,d:int32,e:string,f:float64>',
      { a: Decimal.from('1'), b: Decimal.from('2'), c: 3n, d: -4, e: 'Y', f: 0 },
    ])
    await expect(readForeign('Protobuf', text, Buffer.of(0))).rejects.toThrow('A is recursive')
  })
})

describe('JSON Schema', () => {
  it('declares the types that JSON lacks, and the order of the fields', async () => {
    const own = struct({ b: schemas.string(optional), a: schemas.int8() })
    const { text, schema: read } = await roundTrip('JsonSchema', own, { a: 1, b: null })
    expect(JSON.parse(text)).toEqual({
      type: 'object',
      properties: {
        b: { oneOf: [{ type: 'null' }, { type: 'string' }], 'connect.index': 0 },
        a: { type: 'integer', 'connect.type': 'int8', 'connect.index': 1 },
      },
    })
    expect(describeSchema(read)).toBe('struct<b:string?,a:int8>')
  })

  const number = { type: 'number' }
  it.each([
    [
      { type: 'object', properties: { a: { type: 'integer' }, b: number }, required: ['a'] },
      '{"a":1,"c":2}',
      'struct<a:int64,b:float64?>',
      { a: 1n, b: null },
    ],
    [{ type: ['null', 'string'] }, 'null', 'string?', null],
    [{ type: ['boolean'] }, 'true', 'boolean', true],
    [{ anyOf: [number] }, '1', 'float64', 1],
    [{ anyOf: [{ type: ['number', 'null'] }] }, '1', 'float64?', 1],
    [{ type: 'object', additionalProperties: number }, '{"a":1}', 'map<string,float64>', new Map([['a', 1]])],
    [{ type: 'object' }, '{"a":1}', null, { a: 1 }],
    [{ type: 'array' }, '[1]', null, [1]],
    [{ oneOf: [number, { type: 'string' }] }, '1', null, 1],
    [{ ...number, allOf: [number] }, '1', null, 1],
    [
      {
        type: 'object',
        properties: { a: { ...number, $ref: '#/definitions/n' } },
        definitions: { n: number },
      },
      '{"a":1}',
      null,
      { a: 1 },
    ],
  ])("reads another producer's %j", async (json, text, described, expected) => {
    const read = await readForeign('JsonSchema', JSON.stringify(json), Buffer.from(text))
    expect([describeSchema(read.schema), read.value]).toEqual([described, expected])
  })
})

describe("Kafka's converters, where Java's have no counterpart", () => {
  it('read each envelope by its own schema, also after one that starts alike', async () => {
    const json = await open('Json')
    const read = (text) => json.deserialize('t', Buffer.from(text))
    const envelope = (type, rest) => `{"schema":{"type":"${type}"},"payload":${rest}`
    const first = read(envelope('int64', '1}'))
    expect(read(envelope('int64', '2}')).schema).toBe(first.schema)
    expect(() => read(envelope('int64', '22'))).toThrow('Not valid JSON')
    expect(() => read(envelope('int64', '2,"more":3}'))).toThrow('exactly the fields')
    expect(read(envelope('int32', '2}')).value).toBe(2)
    expect(read(envelope('int64', '3} ')).schema).toBe(first.schema)
    expect(() => json.deserialize('t', Buffer.of(255))).toThrow('Not valid UTF-8')
  })

  it('print the values that JSON lacks', async () => {
    const json = await open('Json', { 'schemas.enable': 'false' })
    const data = [
      Number.NaN,
      Buffer.of(1),
      new Timestamp(0n),
      new Map([[1, 2n]]),
      new Map([['a', -0]]),
      { a: undefined, b: null },
    ]
    expect(json.serialize('t', null, data)).toBe(
      '["NaN","AQ==","1970-01-01T00:00:00.000Z",[[1,2]],{"a":0},{"b":null}]',
    )
    expect(json.deserialize('t', Buffer.from('[-0,1e400,18446744073709551616]')).value).toEqual([
      -0,
      Decimal.from('1e400'),
      2n ** 64n,
    ])
    expect(() => json.deserialize('t', Buffer.from('{"secret"}'))).toThrow(/^Not valid JSON at position \d+$/)
  })

  it.each([
    [schemas.boolean(), 'true'],
    [schemas.float64(), 1n],
    [schemas.bytes(), 'a'],
    [schemas.array(schemas.int8()), 'a'],
    [schemas.map(schemas.string(), schemas.int8()), 'a'],
    [struct({}), []],
    [schemas.int64(), 2 ** 53],
    [schemas.int32(), 0.5],
  ])('refuse to write a value that is no $type', async (own, data) => {
    const json = await open('Json')
    expect(() => json.serialize('t', own, data)).toThrow(`Expected ${own.type}, but found`)
  })

  it('read a header as a string if it is UTF-8, and write a collection as JSON', async () => {
    const plugin = await new Plugins().load('converter', 'SimpleHeader')
    const headers = plugin.create({})
    expect(
      [null, Buffer.from('1'), Buffer.of(255)].map((bytes) => headers.deserialize('t', bytes).value),
    ).toEqual([null, '1', Buffer.of(255)])
    expect([new Map([['a', 'b']]), Buffer.of(1)].map((data) => headers.serialize('t', null, data))).toEqual([
      '{"a":"b"}',
      'AQ==',
    ])
  })
})

it.each(['1970-01-02T01:30:00Z', '1970-01-02T00:00:00Z', '1969-12-31T23:00:00Z'])(
  'refuses the duration until %s as a Protobuf time of day',
  async (text) => {
    const converter = await open('ProtobufConverter')
    const write = async () =>
      converter.serialize('durations', struct({ t: schemas.time() }), { t: Timestamp.from(text) })
    await expect(write()).rejects.toMatchObject({
      name: 'DataError',
      message: expect.stringContaining('before 24:00'),
    })
  },
)
