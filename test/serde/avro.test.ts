/** Avro. test/interop/serde compares the verdicts and the printed text with Java's. */
import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError, SerdeError, Timestamp } from '../../src/serde/index.ts'
import { avro, BACKWARD, brokenRules, field, jsonSchema, record, times } from './support.ts'

const decimal = (precision, scale) => ({ type: 'bytes', logicalType: 'decimal', precision, scale })
const timestamp = (unit) => ({ type: 'long', logicalType: `timestamp-${unit}` })
const enumOf = (symbols, more = {}) => ({ type: 'enum', name: 'E', symbols, ...more })

describe('parsing', () => {
  it("prints Java's text", () => {
    const text = `\uFEFF{\r\n "fields": [{"x": 1e3, "default": 9007199254740993, "type": {"type": "long"}, "name": "id"}],\r "doc": "d", "name": "a.B", "type": "record" }`
    expect(avro(text).canonical).toBe(
      '{"type":"record","name":"B","namespace":"a","doc":"d","fields":[{"name":"id","type":"long","default":9007199254740993,"x":1000.0}]}',
    )
  })

  it('sorts properties and aliases when it normalizes', () => {
    const [left, right] = [
      { b: 1, a: 2, aliases: ['Y', 'X'] },
      { a: 2, b: 1, aliases: ['X', 'Y'] },
    ].map((more) => avro(record('R', {}, more)))
    expect(left.canonical).not.toBe(right.canonical)
    expect(left.normalized()).toBe(right.normalized())
  })

  it('keeps a reference as a name, and inlines it in the format "resolved"', () => {
    const parsed = avro(record('a.Order', { total: 'a.Money' }), {
      'a.Money': record('a.Money', { cents: 'long' }),
    })
    expect(JSON.parse(parsed.canonical).fields[0].type).toBe('Money')
    expect(
      avro(parsed.formatted('resolved'))
        .codec()
        .encode({ total: { cents: 1n } }),
    ).toEqual(Buffer.of(2))
  })

  it.each([
    ['{\n"type": }', 'line 2'],
    [record('R', { a: 'Missing' }), 'R.a: unknown type "Missing"'],
    [record('R', { 'a-b': 'int' }), '"a-b" must consist of'],
    [record('R', { a: ['int', 'int'] }), 'has "int" twice'],
    [record('R', { a: ['int', ['long']] }), 'cannot contain a union'],
    [record('R', { a: record('R', {}) }), 'defined twice'],
    [record('R', { a: field('int', { default: 2 ** 31 }) }), 'R.a: Cannot use the default'],
    [enumOf(['A', 'A']), 'appears twice'],
    [enumOf(['A'], { default: 'B' }), 'not one of the symbols'],
    [{ type: 'fixed', name: 'F', size: -1 }, '"size"'],
    [{ type: 'array' }, 'needs "items"'],
    [' ', 'empty'],
    ['['.repeat(100_000), 'levels deep'],
    [`"${'a'.repeat(2 ** 20)}"`, 'the limit is 1048576'],
  ])('refuses case %#', (schema, message) => {
    expect(() => avro(schema)).toThrow(InvalidSchemaError)
    expect(() => avro(schema)).toThrow(message)
  })

  it('accepts a name before its definition, and an equal definition twice', () => {
    expect(avro(record('R', { a: 'E', b: enumOf(['A']), c: enumOf(['A']) })).canonical).toBe(
      avro(record('R', { a: enumOf(['A']), b: 'E', c: 'E' })).canonical,
    )
    expect(() => avro(times(5000, (index) => record(`R${index}`, { next: `R${index + 1}` })))).toThrow(
      'levels deep',
    )
  })

  it('tolerates an invalid default in a schema that is registered already', () => {
    const codec = avro(
      record('R', { 'a-b': field('int', { default: null }) }),
      {},
      { registered: true },
    ).codec()
    expect(codec.decode(Buffer.of(4))).toEqual({ 'a-b': 2 })
  })

  it('gives up on a default that takes exponential time to check', () => {
    const deep = times(60, () => null).reduce((next) => ({ next }), 0)
    const schema = record('A', {
      next: [record('B', { next: ['A', 'B'] }), 'A'],
      value: field('A', { default: deep }),
    })
    expect(() => avro(schema)).toThrow('too many steps')
  })
})

describe('compatibility', () => {
  it.each([
    [
      'READER_FIELD_MISSING_DEFAULT_VALUE',
      record('R', {}),
      record('R', { a: 'int' }),
      record('R', { a: field('int', { default: 0 }) }),
    ],
    ['TYPE_MISMATCH', '"long"', '"int"', '"double"'],
    ['NAME_MISMATCH', record('R', {}), record('S', {}), record('S', {}, { aliases: ['R'] })],
    ['MISSING_ENUM_SYMBOLS', enumOf(['A', 'B']), enumOf(['A']), enumOf(['A'], { default: 'A' })],
    ['MISSING_UNION_BRANCH', ['null', 'int'], ['null', 'string'], ['long', 'null']],
    ['FIXED_SIZE_MISMATCH', ...[2, 3, 2].map((size) => ({ type: 'fixed', name: 'F', size }))],
    [
      'AMBIGUOUS_FIELD_ALIAS',
      record('R', { a: 'int', b: 'int' }),
      ...['a', 'c'].map((name) => record('R', { [name]: field('int', { aliases: ['b'] }) })),
    ],
  ])('%s', (rule, previous, refused, accepted) => {
    expect(brokenRules(avro(previous), avro(refused))).toEqual([rule])
    expect(brokenRules(avro(previous), avro(accepted))).toEqual([])
  })

  it('names the field and says which schema is new', () => {
    const [before, after] = [avro(record('a.R', {})), avro(record('a.R', { id: 'int' }))]
    expect(after.incompatibilities(before, BACKWARD)).toMatchObject([
      { path: 'a.R.id', description: expect.stringContaining('no default in the new schema') },
    ])
    expect(after.incompatibilities(before, { ...BACKWARD, proposed: 'writer' })[0].remedy).toContain(
      'Keep the field',
    )
    expect(brokenRules(jsonSchema({}), after)).toEqual(['SCHEMA_TYPE_CHANGED'])
  })

  it('warns of a changed scale or unit', () => {
    const [before, after] = [
      [2, 'micros'],
      [3, 'millis'],
    ].map(([scale, unit]) => avro(record('R', { price: decimal(9, scale), at: timestamp(unit) })))
    expect(brokenRules(before, after)).toEqual([])
    expect(after.warnings(before, BACKWARD)).toEqual([
      expect.stringContaining('R.price'),
      expect.stringContaining('R.at'),
    ])
  })

  it('compares each pair of types once, and bounds the rest', () => {
    const doubling = (leaf) =>
      avro(
        times(60, (index) => index).reduce(
          (inner, index) => record(`R${index + 1}`, { a: inner, b: `R${index}` }),
          record('R0', { x: leaf }),
        ),
      )
    expect(doubling('int').incompatibilities(doubling('long'), BACKWARD)).toHaveLength(1)
    const wide = (prefix) =>
      avro(times(2000, (index) => record(`${prefix}${index}.R`, { [`${prefix}${index}`]: 'int' })))
    expect(brokenRules(wide('a'), wide('b'))).toEqual(['SCHEMA_TOO_COMPLEX'])
  })
})

describe('the codec', () => {
  it.each([
    ['"long"', -(2n ** 63n), 'ffffffffffffffffff01', '-9223372036854775808'],
    ['"long"', 9007199254740993n, '8280808080808020', '9007199254740993'],
    ['"string"', 'é', '04c3a9', '"é"'],
    ['"double"', Number.NEGATIVE_INFINITY, '000000000000f0ff', '"-Infinity"'],
    ['"bytes"', Buffer.of(0, 255), '00ff', '"\\u0000ÿ"'],
    [['null', 'bytes'], Buffer.of(65), '020241', '{"bytes":"A"}'],
    [['null', 'long'], null, '00', 'null'],
    [['int', 'double'], { double: 0 }, '020000000000000000', '{"double":0}'],
    [[record('a.A', {}), record('a.B', { x: 'int' })], { 'a.B': { x: 1 } }, '0202', '{"a.B":{"x":1}}'],
    [{ type: 'map', values: enumOf(['A', 'B']) }, { k: 'B' }, '02026b0200', '{"k":"B"}'],
    [['null', decimal(9, 2)], Decimal.from('-1.29'), '0204ff7f', '{"bytes":"ÿ\x7f"}'],
    [{ ...decimal(4, 1), type: 'fixed', name: 'F', size: 2 }, Decimal.from('6.5'), '0041', '"\\u0000A"'],
    [timestamp('nanos'), Timestamp.from('1969-12-31T23:59:59.999999999Z'), '01', '-1'],
    [['null', timestamp('micros')], Timestamp.from('1970-01-01T00:00:00.000002Z'), '0204', '{"long":2}'],
    [
      record('my-db.Row', { constructor: 'int', größe: 'int' }),
      { constructor: 1, größe: 2 },
      '0204',
      '{"constructor":1,"größe":2}',
    ],
  ])('converts %j', (schema, value, hex, json) => {
    const codec = avro(schema).codec()
    expect(codec.encode(value).toString('hex')).toBe(hex)
    expect(codec.decode(Buffer.from(hex, 'hex'))).toStrictEqual(value)
    expect(codec.toJson(value)).toBe(json)
    expect(codec.fromJson(json)).toStrictEqual(value)
  })

  it('accepts convenient forms and fills in defaults', () => {
    const codec = avro(
      record('R', {
        n: ['null', 'long'],
        price: decimal(9, 2),
        at: timestamp('micros'),
        tag: field(['string', 'null'], { default: null }),
      }),
    ).codec()
    expect(codec.decode(codec.encode({ n: 1, price: 0.1, at: new Date(1) }))).toEqual({
      n: 1n,
      price: Decimal.from('0.10'),
      at: new Timestamp(1_000_000n),
      tag: null,
    })
  })

  it.each([
    [
      record('R', { lines: { type: 'array', items: record('L', { n: 'int' }) } }),
      { lines: [{ n: 1 }, { n: '2' }] },
      'at lines[1].n: expected a 32-bit integer, but found a string',
    ],
    [record('R', { a: 'int' }), {}, 'the field a is missing'],
    ['"long"', 2 ** 53, 'a bigint or a safe integer'],
    ['"long"', 2n ** 63n, '64 bits'],
    [decimal(9, 2), '0.001', 'more than 2 decimal places'],
    [decimal(3, 2), '10', 'more than 3 digits'],
    [timestamp('millis'), '2026-01-01T00:00:00.0001Z', 'more precise'],
    [['int', 'double'], 1, 'only key names one of int, double'],
  ])('refuses to round or guess: case %#', (schema, value, message) => {
    expect(() => avro(schema).codec().encode(value)).toThrow(message)
  })

  it('resolves a writer to a reader', () => {
    const writer = avro(
      record('R', { old: 'int', gone: 'string', kind: enumOf(['A', 'B']), price: decimal(9, 2) }),
    )
    const reader = avro(
      record('R', {
        renamed: field(['null', 'long'], { aliases: ['old'] }),
        kind: enumOf(['A'], { default: 'A' }),
        price: decimal(9, 4),
        tags: field({ type: 'array', items: 'int' }, { default: [1] }),
      }),
    )
    const payload = writer.codec().encode({ old: 7, gone: 'x', kind: 'B', price: '1.25' })
    expect(reader.resolver(writer)(payload)).toEqual({
      renamed: 7n,
      kind: 'A',
      price: Decimal.from('1.25'),
      tags: [1],
    })
    expect(() => avro(record('R', { other: 'int' })).resolver(writer)(payload)).toThrow('other is missing')
  })

  it.each([
    [{ type: 'array', items: 'null' }, 'feffffffff0f00', 'take no bytes'],
    [{ type: 'array', items: 'int' }, 'feffffffff0f00', 'truncated'],
    [{ type: 'map', values: 'null' }, 'feffffffff0f', 'truncated'],
    ['"string"', 'feffffff0f', 'truncated'],
    ['"string"', '01', 'negative'],
    ['"long"', 'ff'.repeat(20), '10 bytes'],
    [['null'], '02', 'no branch 1'],
    [enumOf(['A']), '02', 'Cannot decode'],
    [record('R', { next: ['null', 'R'] }), '02'.repeat(100_000), 'levels deep'],
    [record('R', { next: 'R' }), '', 'levels deep'],
  ])('refuses corrupt payload %#', (schema, hex, message) => {
    const decode = () => avro(schema).codec().decode(Buffer.from(hex, 'hex'))
    expect(decode).toThrow(SerdeError)
    expect(decode).toThrow(message)
  })
})
