/** The readable form: what it prints, what else it reads, and what it refuses. */
import { describe, expect, it } from 'vitest'
import { Decimal, loadParser, Timestamp } from '../../src/serde/index.ts'
import { IS_FULL } from '../support/counts.ts'
import { generateSchema } from './generated/schemas.ts'
import { avro, field, jsonSchema, proto3, record } from './support.ts'

const decimal = (precision, scale) => ({ type: 'bytes', logicalType: 'decimal', precision, scale })
const int = (logicalType) => ({ type: 'int', logicalType })
const long = (logicalType) => ({ type: 'long', logicalType })
const map = (values) => ({ type: 'map', values })
const COLOUR = { type: 'enum', name: 'Colour', symbols: ['GRÜN', 'ROT'] }
const CARD = record('shop.Card', { last: 'int' })
const reprinted = (codec, text: string) => codec.decodeReadable(codec.encodeReadable(text))

/** The value is printed as `text`, and `text` is encoded to the value's bytes. */
function expectNotation(codec, value, text: string): void {
  expect(codec.decodeReadable(codec.encode(value))).toBe(text)
  expect(codec.encodeReadable(text)).toEqual(codec.encode(value))
}

describe('Avro', () => {
  const codecOf = (type) => avro(JSON.stringify(type)).codec()

  it.each([
    [decimal(10, 2), '9.9', '9.90'],
    [decimal(38, 18), '-12345678901234567890.123456789012345678', '-12345678901234567890.123456789012345678'],
    ['long', -(2n ** 63n), '-9223372036854775808'],
    ['float', 0.1, '0.1'],
    ['double', -0, '-0.0'],
    ['double', Number.NEGATIVE_INFINITY, '"-Infinity"'],
    ['bytes', Buffer.of(0xff, 0xfe), '"//4="'],
    [COLOUR, 'GRÜN', '"GRÜN"'],
    [long('timestamp-millis'), 1_798_299_336_429, '"2026-12-26T15:35:36.429Z"'],
    [long('timestamp-nanos'), -1, '"1969-12-31T23:59:59.999999999Z"'],
    [long('timestamp-millis'), 2n ** 63n - 1n, '9223372036854775807'],
    [long('local-timestamp-micros'), 1, '"1970-01-01T00:00:00.000001"'],
    [int('date'), -1, '"1969-12-31"'],
    [int('date'), 2_932_897, '"+010000-01-01"'],
    [int('time-millis'), 86_399_999, '"23:59:59.999"'],
    [long('time-micros'), 86_400_000_000, '86400000000'],
    [['null', 'string'], 'WINTER', '"WINTER"'],
    [['null', CARD], { last: 1 }, '{"last":1}'],
    [['null', map(map('int'))], { map: {} }, '{"map":{}}'],
    [['null', 'double'], Number.NaN, '"NaN"'],
    [['string', 'double'], 'NaN', '"NaN"'],
    [['string', 'double'], Number.NaN, '{"double":"NaN"}'],
    [['string', 'long', 'double'], 'a', '"a"'],
    [['string', 'long', 'double'], 1n, '{"long":1}'],
    [['string', COLOUR], { Colour: 'ROT' }, '{"Colour":"ROT"}'],
    [[CARD, map('int')], { 'shop.Card': { last: 1 } }, '{"shop.Card":{"last":1}}'],
    [['int', 'long', map('int')], { int: 1 }, '{"map":{"int":1}}'],
  ])('writes a value of %j: case %#', (type, value, text) => expectNotation(codecOf(type), value, text))

  it.each([
    [decimal(10, 2), '"9.90"', '9.90'],
    [decimal(10, 2), '"5"', '5.00'],
    [decimal(10, 2), '1.2500e1', '12.50'],
    [['null', decimal(10, 2)], '"7.50"', '7.50'],
    ['long', '"9007199254740993"', '9007199254740993'],
    ['int', '2.0e1', '20'],
    ['bytes', '"__4"', '"//4="'],
    [long('timestamp-millis'), '"2026-01-02 03:04+01:00"', '"2026-01-02T02:04:00.000Z"'],
    [['null', long('timestamp-micros')], '1', '"1970-01-01T00:00:00.000001Z"'],
    [long('timestamp-millis'), '"2026-01-02T03:04:05-0130"', '"2026-01-02T04:34:05.000Z"'],
    [long('timestamp-millis'), '"2026-01-02 03:04:05.5+01"', '"2026-01-02T02:04:05.500Z"'],
    [int('time-millis'), '"09:30"', '"09:30:00.000"'],
    [['null', 'string'], '{"string":"a"}', '"a"'],
    [[CARD, map('int')], '{"Card":{"last":1}}', '{"shop.Card":{"last":1}}'],
    [record('R', { coupon: field(['null', 'string'], { default: null }) }), '{}', '{"coupon":null}'],
  ])('reads a value of %j from %s', (type, given, printed) => {
    expect(reprinted(codecOf(type), given)).toBe(printed)
  })

  it.each([
    [decimal(10, 2), '9.999', 'more than 2 decimal places'],
    [decimal(3, 1), '1000.0', 'more than 3 digits'],
    [decimal(10, 2), '"9,90"', 'is not a decimal number'],
    [decimal(10, 2), 'true', 'expected a decimal number such as 9.90, but found a boolean'],
    ['int', '1.5', 'found a fraction'],
    ['int', '"1.000"', 'expected an integer, but found a string'],
    ['int', '2147483648', 'expected a 32-bit integer'],
    ['long', '9223372036854775808', 'does not fit in 64 bits'],
    ['float', '1e39', 'beyond the range of a float'],
    ['double', '1e-400', 'beyond the range of a double'],
    ['double', '"1"', 'expected a number'],
    ['string', '1', 'expected a string, but found a number'],
    ['string', '"\\ud800"', 'half of a surrogate pair'],
    ['bytes', '"9.90"', 'expected bytes in base64'],
    [COLOUR, '"GRUN"', 'expected one of the symbols GRÜN, ROT, but found "GRUN"'],
    [long('timestamp-millis'), '"2026-01-02T03:04:05"', 'expected a time with an offset'],
    [long('timestamp-millis'), '"2026-01-02T03:04:05.0001Z"', 'more precise than its type'],
    [long('local-timestamp-millis'), '"2026-01-02T03:04:05Z"', 'expected a time without an offset'],
    [int('date'), '"2026-02-30"', 'expected a date'],
    [int('date'), '"01/02/2026"', 'expected a date'],
    [['int', 'double'], '1', 'may be of type int or double; name one, as in {"int": …}'],
    [['null', 'int'], 'true', 'expected one of null, int, but found a boolean'],
    [[CARD, map('int')], '{"last":1}', 'whose only key names one of shop.Card, map'],
    [record('R', { by: ['null', CARD] }), '{"by":{"lats":1}}', 'at by: shop.Card has no field "lats"'],
    [CARD, '{"last":1,"last":2}', 'the key "last" appears twice'],
    [CARD, '{"last":1,}', 'the text is not valid JSON'],
    [CARD, '{}', 'the field last is missing'],
    [CARD, ' ', 'the text is empty'],
    [map('int'), '{"__proto__":1}', '__proto__ is not supported'],
  ])('refuses a value of %j in %s', (type, text, reason) => {
    expect(() => codecOf(type).encodeReadable(text)).toThrow(reason)
  })

  it("prints a decimal that exceeds its precision, in this form and in Avro's", () => {
    const payload = codecOf(decimal(5, 1)).encode('1000.0')
    const codec = codecOf(decimal(3, 1))
    expect(codec.decodeReadable(payload)).toBe('1000.0')
    expect(codec.toJson(codec.decode(payload))).toBe('"\'\\u0010"')
  })

  it('uses a schema with an enum or a union that has no values', () => {
    const codec = codecOf(record('R', { a: ['null', { ...COLOUR, symbols: [] }], b: map([]) }))
    expectNotation(codec, { a: null, b: {} }, '{"a":null,"b":{}}')
    expect(() => codec.decode(Buffer.of(2, 0, 0))).toThrow('the enum has no symbols')
  })
})

describe('Protobuf', () => {
  const IMPORTS = ['any', 'duration', 'struct', 'timestamp', 'wrappers']
    .map((name) => `import "google/protobuf/${name}.proto";`)
    .join('')
  const codecOf = (type: string) =>
    proto3(`${IMPORTS} import "confluent/type/decimal.proto";
      message M { ${type.replace('pb.', 'google.protobuf.')} my_field = 1; }
      message Card { sint64 last = 1; } enum Kind { NEW = 0; }`).codec()

  it.each([
    ['uint64', 2n ** 64n - 1n, '18446744073709551615'],
    ['float', 0.1, '0.1'],
    ['repeated double', [Number.NaN, -0], '["NaN",-0.0]'],
    ['map<int64, bytes>', { '-1': Buffer.of(0xff) }, '{"-1":"/w=="}'],
    ['repeated Kind', ['NEW', 7], '["NEW",7]'],
    ['confluent.type.Decimal', '9.90', '9.90'],
    ['confluent.type.Decimal', new Decimal(5n, -2), '5e2'],
    ['pb.Timestamp', new Timestamp(1n), '"1970-01-01T00:00:00.000000001Z"'],
    ['pb.Timestamp', new Timestamp(10n ** 27n + 1n), '{"seconds":1000000000000000000,"nanos":1}'],
    ['pb.Duration', { seconds: 0, nanos: -500_000_000 }, '"-0.5s"'],
    ['pb.Duration', { seconds: 1, nanos: -1 }, '{"seconds":1,"nanos":-1}'],
    ['pb.Int64Value', { value: 0 }, '0'],
    ['pb.Value', { null_value: 'NULL_VALUE' }, 'null'],
    ['pb.Struct', { fields: { a: { list_value: { values: [{ bool_value: true }] } } } }, '{"a":[true]}'],
    ['pb.Any', { type_url: 'x/Card', value: Buffer.of(8, 1) }, '{"@type":"x/Card","last":-1}'],
    [
      'pb.Any',
      { type_url: 'x/google.protobuf.Duration', value: Buffer.of(8, 1) },
      '{"@type":"x/google.protobuf.Duration","value":"1s"}',
    ],
    ['pb.Any', { type_url: 'x/Card', value: Buffer.of(16, 1) }, '{"type_url":"x/Card","value":"EAE="}'],
    ['pb.Any', { type_url: 'x/Card', value: Buffer.of(8) }, '{"type_url":"x/Card","value":"CA=="}'],
    ['pb.Any', { type_url: 'x/Other', value: Buffer.of(8, 1) }, '{"type_url":"x/Other","value":"CAE="}'],
  ])('writes a value of %s: case %#', (type, value, text) => {
    expectNotation(codecOf(type), { my_field: value }, `{"my_field":${text}}`)
  })

  it.each([
    ['int64', '{"myField":"5"}', '{"my_field":5}'],
    ['int32', '{}', '{"my_field":0}'],
    ['optional int32', '{"my_field":null}', '{}'],
    ['confluent.type.Decimal', '{"my_field":"9.90"}', '{"my_field":9.90}'],
  ])('reads a value of %s from %s', (type, given, printed) => {
    expect(reprinted(codecOf(type), given)).toBe(printed)
  })

  it.each([
    ['repeated Card', '{"my_field":[{"lats":null}]}', 'at my_field[0]: Card has no field "lats"'],
    ['int32', '{"my_field":1,"myField":1}', 'my_field appears twice'],
    ['uint32', '{"my_field":-1}', 'does not fit in uint32'],
    ['bool', '{"my_field":1}', 'expected a boolean, but found a number'],
    ['Kind', '{"my_field":"new"}', 'expected one of NEW, but found "new"'],
    ['pb.Timestamp', '{"my_field":1798290000}', 'expected a time such as'],
    ['pb.Duration', '{"my_field":"1h"}', 'expected a duration in seconds'],
    ['pb.Any', '{"my_field":{"@type":"x/Other"}}', 'the schema has no message "x/Other"'],
    ['pb.Any', '{"my_field":{"@type":"x/google.protobuf.Value","valeu":1}}', 'has no field "valeu"'],
  ])('refuses a value of %s in %s', (type, text, reason) => {
    expect(() => codecOf(type).encodeReadable(text)).toThrow(reason)
  })

  it('does not print a Value that would be read back as another', () => {
    const codec = codecOf('pb.Value')
    expect(() => codec.decodeReadable(codec.encode({ my_field: { number_value: Number.NaN } }))).toThrow(
      'not finite',
    )
  })
})

describe('JSON Schema', () => {
  const listing = (...names: string[]) => ({
    properties: Object.fromEntries(names.map((name) => [name, true])),
  })

  it('keeps the digits and the order of the keys, and validates', () => {
    const codec = jsonSchema({ additionalProperties: { type: 'number' } }).codec()
    expect(reprinted(codec, '{ "b": 9.90, "1": 1e2 }')).toBe('{"b":9.90,"1":1e2}')
    expect(() => codec.encodeReadable('{"b":"9.90"}')).toThrow('must be number')
    expect(() => codec.decodeReadable(Buffer.from('{"b":'))).toThrow('Cannot decode the JSON payload')
  })

  it.each([
    [{ ...listing('a'), required: ['a'] }, '{"x":1}', 'JSON: the schema has no property "x"'],
    [
      { items: { $ref: '#/$defs/A' }, $defs: { A: listing('a') } },
      '[{"a":1},{"x":1}]',
      'at [1]: the schema has no',
    ],
    [{ oneOf: [{ type: 'null' }, listing('a')] }, '{"x":1}', 'no property "x"'],
    [{ additionalProperties: listing('a') }, '{"k":{"x":1}}', 'at k: the schema has no property "x"'],
    [{ ...listing('a'), additionalProperties: false }, '{"x":1}', 'such as "x"'],
  ])('names an unknown property of %j', (schema, text, reason) => {
    expect(() => jsonSchema(schema).codec().encodeReadable(text)).toThrow(reason)
  })

  it.each([
    { type: 'object' },
    { ...listing('a'), additionalProperties: true },
    { ...listing('a'), patternProperties: { '^x': true } },
    { ...listing('a'), required: ['x'] },
    { allOf: [listing('a'), listing('x')] },
    { anyOf: [listing('a'), { type: 'object' }] },
  ])('takes a further property of %j', (schema) => {
    expect(reprinted(jsonSchema(schema).codec(), '{"a":1,"x":{"y":1}}')).toBe('{"a":1,"x":{"y":1}}')
  })
})

it.each(['AVRO', 'PROTOBUF', 'JSON'])(
  'reads what it prints, for generated %s schemas',
  async (type) => {
    const parse = await loadParser(type)
    const firstSeed = Number(process.env.PROPERTY_SEED ?? 0)
    for (let seed = firstSeed; seed < firstSeed + (IS_FULL ? 1_000 : 40); seed++) {
      const { schema, dependencies, sample } = generateSchema(type, seed, {
        referenceCount: seed % 4,
        shuffled: true,
      })
      const codec = parse(schema, dependencies).codec()
      for (let count = 0; count < 8; count++) {
        const payload = type === 'JSON' ? Buffer.from(sample()) : codec.encode(codec.fromJson(sample()))
        const text = codec.decodeReadable(payload)
        expect(codec.encodeReadable(text).toString('hex'), `seed ${seed}: ${text}`).toBe(
          payload.toString('hex'),
        )
      }
    }
  },
  120_000,
)

it("keeps to the precision and the scale that a Protobuf decimal's field declares", async () => {
  const meta = '{params: [{key: "precision", value: "6"}, {key: "scale", value: "2"}]}'
  const text = `syntax = "proto3"; import "confluent/type/decimal.proto";
    message Fee { confluent.type.Decimal amount = 1 [(confluent.field_meta) = ${meta}]; }`
  const codec = (await loadParser('PROTOBUF'))(text, []).codec()
  expect(codec.decodeReadable(codec.encodeReadable('{"amount":9999.90}'))).toBe('{"amount":9999.90}')
  expect(() => codec.encodeReadable('{"amount":9.999}')).toThrow(/at amount: .*places/)
  expect(() => codec.encodeReadable('{"amount":10000}')).toThrow('more than 6 digits')
})
