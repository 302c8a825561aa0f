/** Avro. `npm run interop -- serde` compares the verdicts and the printed text with Java's. */

import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError, SerdeError, Timestamp } from '../../src/serde/index.ts'
import { avro, BACKWARD, brokenRules, explained, field, jsonSchema, record, times } from './support.ts'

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

  it.each([
    ['{"type":"string"}', '"string"'],
    ['{"x":-0,"y":1e999,"type":"int"}', '{"type":"int","x":0,"y":"Infinity"}'],
    [
      '{"items":{"values":"int","type":"map"},"type":"array"}',
      '{"type":"array","items":{"type":"map","values":"int"}}',
    ],
    ['{"fields":[],"name":"E","type":"error"}', '{"type":"error","name":"E","fields":[]}'],
    [
      '{"default":"A","x":1,"symbols":["A"],"aliases":["F","b.G",".H","F"],"name":"a.E","type":"enum"}',
      '{"type":"enum","name":"E","namespace":"a","symbols":["A"],"default":"A","x":1,"aliases":["F","b.G",".H"]}',
    ],
    [
      '{"size":2,"aliases":["G"],"name":"F","type":"fixed"}',
      '{"type":"fixed","name":"F","size":2,"aliases":["G"]}',
    ],
    [
      JSON.stringify(
        record('R', {
          a: field('float', { aliases: ['c', 'b', 'c'], order: 'IGNORE', default: '15', doc: 'd' }),
        }),
      ),
      '{"type":"record","name":"R","fields":[{"name":"a","type":"float","doc":"d","default":15.0,"order":"ignore","aliases":["c","b"]}]}',
    ],
    [
      JSON.stringify(record('a.R', { x: record('S', {}, { namespace: '' }), y: '.S', z: { type: 'R' } })),
      '{"type":"record","name":"R","namespace":"a","fields":[{"name":"x","type":{"type":"record","name":"S","namespace":"","fields":[]}},{"name":"y","type":"S"},{"name":"z","type":"R"}]}',
    ],
  ])('prints %s', (text, printed) => expect(avro(text).canonical).toBe(printed))

  it('accepts any string as the default of an enum, fixed or bytes, as Java does', () => {
    const types = [enumOf(['A']), { type: 'fixed', name: 'F', size: 9 }, 'bytes']
    for (const type of types)
      expect(avro(record('R', { a: field(type, { default: 'Ā' }) })).recordName).toBe('R')
  })

  it('finds a later definition in an array, a map or a union', () => {
    const later = {
      type: 'array',
      items: { type: 'map', values: ['null', enumOf(['A'], { namespace: 'b' })] },
    }
    expect(
      avro(record('a.R', { a: 'b.E', later }))
        .codec()
        .encode({ a: 'A', later: [] }),
    ).toEqual(Buffer.of(0, 0))
  })

  it('takes a name from the null namespace, unless that would close a cycle past a later definition', () => {
    const inner = (fields) => record('a.Inner', { e: 'E', ...fields })
    const typeOfField = (schema) => JSON.parse(avro(schema).canonical).fields.at(-1).type.fields[0].type
    expect(typeOfField(record('R', { first: enumOf(['A']), inner: inner({ own: enumOf(['B']) }) }))).toBe('E')
    expect(typeOfField(record('E', { inner: inner({}) }))).toBe('E')
    expect(typeOfField(record('E', { inner: inner({ own: enumOf(['B']) }) }))).toEqual(enumOf(['B']))
  })

  it('does not check the names and defaults of a reference, and names the one that is invalid', () => {
    const lax = record('Lax', { 'a-b': field('int', { default: null }) })
    expect(avro(record('R', { a: 'Lax' }), { Lax: lax }).formatted('other')).toBe(
      '{"type":"record","name":"R","fields":[{"name":"a","type":"Lax"}]}',
    )
    expect(() => avro('"int"', { Bad: '"Missing"' })).toThrow('In the reference "Bad": Invalid Avro schema')
  })

  it('refuses to inline references that nest too deeply', () => {
    const references = Object.fromEntries(
      times(301, (index) => [`R${index}`, record(`R${index}`, index === 0 ? {} : { a: `R${index - 1}` })]),
    )
    expect(() => avro('"R300"', references).formatted('RESOLVED')).toThrow('Cannot print the Avro schema')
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
    [{ type: 'map' }, 'needs "values"'],
    ['1', 'expected a type name, an object or a union'],
    [{ type: { type: 'int' } }, '"type" must be the name of a type'],
    [{ type: 'record', name: 'R' }, 'needs an array "fields"'],
    [{ type: 'record', fields: [] }, 'the "record" needs a "name"'],
    ...[1, { type: 'int' }].map((item) => [
      { ...record('R', {}), fields: [item] },
      'an object with a "name"',
    ]),
    [{ ...record('R', {}), fields: [{ name: 'a' }] }, 'R.a: the field needs a "type"'],
    [
      { ...record('R', {}), fields: times(2, () => ({ name: 'a', type: 'int' })) },
      'two fields are named "a"',
    ],
    ...['up', 1].map((order) => [record('R', { a: field('int', { order }) }), '"order" must be one of']),
    ...['a', [1]].map((aliases) => [record('R', {}, { aliases }), '"aliases" must be an array of strings']),
    [record('int', {}), 'cannot be named "int"'],
    [record('1a', {}), '"1a" must consist of'],
    [enumOf(undefined), 'needs an array "symbols"'],
    [enumOf(['a b']), '"a b" must consist of'],
    ...['1', 1.5].map((size) => [{ type: 'fixed', name: 'F', size }, '"size"']),
    ...['', ' ', 'x'].map((text) => [
      record('R', { a: field('double', { default: text }) }),
      'of type double',
    ]),
    [record('R', { a: field('int', { default: '1' }) }), 'of type int'],
    [record('R', { a: field(enumOf(['A']), { default: 1 }) }), 'one of the symbols A'],
    [record('R', { a: field(['null', 'int'], { default: 'a' }) }), 'expected one of null, int'],
    [record('a.R', { inner: record('b.S', {}), other: 'S' }), 'unknown type "S"'],
    ['{"a":1}\n  x', 'at line 2, column 3'],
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
    ['TYPE_MISMATCH', ...['long', 'int', 'float'].map((items) => ({ type: 'array', items }))],
    ['TYPE_MISMATCH', ...['string', 'int', 'bytes'].map((values) => ({ type: 'map', values }))],
    ['TYPE_MISMATCH', ['null', 'int'], '"int"', ['null', 'double']],
    ['TYPE_MISMATCH', record('a.E', {}), enumOf(['A']), record('b.E', {})],
    [
      'MISSING_UNION_BRANCH',
      record('a.R', {}),
      [record('b.R', { n: 'int' })],
      [record('a.R', { n: 'int' }), record('b.R', {})],
    ],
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

  it('explains each rule in both directions', () => {
    const fixed = (size) => ({ type: 'fixed', name: 'F', size })
    const writer = avro(
      record('Old', {
        list: { type: 'array', items: { type: 'map', values: 'long' } },
        e: enumOf(['A', 'B']),
        f: fixed(1),
        u: 'int',
        v: record('V', {}),
        x: 'int',
        y: 'int',
      }),
    )
    const reader = avro(
      record('New', {
        list: { type: 'array', items: { type: 'map', values: 'int' } },
        e: enumOf(['A']),
        f: fixed(2),
        u: ['null'],
        v: [record('V', { n: 'int' })],
        x: field('int', { aliases: ['y'] }),
      }),
    )
    expect(explained(writer, reader)).toMatchInlineSnapshot(`
      [
        "NAME_MISMATCH New: The record is named New in the new schema and Old in the old schema. Keep the name, or add the alias Old | Keep the name",
        "TYPE_MISMATCH New.list[]{}: The type int in the new schema cannot read the long of the old schema. Keep the type, and add a new field with a default for the other type",
        "MISSING_ENUM_SYMBOLS E: The enum in the new schema has no default and lacks the symbols B of the old schema. Keep the symbols, or give the enum a default | Register a version that gives the enum a default before adding symbols",
        "FIXED_SIZE_MISMATCH F: The size is 2 in the new schema and 1 in the old schema. Keep the size, and add a new field for the other size",
        "MISSING_UNION_BRANCH New.u: The union in the new schema has no branch that can read the int of the old schema. Have int in the union of both schemas",
        "MISSING_UNION_BRANCH New.v: The union in the new schema has no branch that can read the V of the old schema. Make the two versions of V compatible",
        "READER_FIELD_MISSING_DEFAULT_VALUE V.n: The field n has no default in the new schema and is missing from the old schema. Give the field a default, or an alias with its former name | Keep the field. It can be removed after a version in which it has a default",
        "AMBIGUOUS_FIELD_ALIAS New.x: The field x of the new schema matches both x and y of the old schema. Remove the alias y",
      ]
    `)
  })

  it('warns only where both schemas have a logical type and they differ', () => {
    const warnings = (before, after) => avro(after).warnings(avro(before), BACKWARD)
    expect(warnings(decimal(9, 2), decimal(12, 2))).toEqual([])
    expect(warnings('"long"', timestamp('millis'))).toEqual([])
    expect(warnings(timestamp('millis'), '"long"')).toEqual([])
    expect(avro('"int"').warnings(jsonSchema({}), BACKWARD)).toEqual([])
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

  it('compares recursive records', () => {
    const list = (value) => avro(record('R', { next: ['null', 'R'], value }))
    expect(brokenRules(list('int'), list('long'))).toEqual([])
    expect(brokenRules(list('long'), list('int'))).toEqual(['TYPE_MISMATCH'])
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

it('skips comments, but not their marks in a string', () => {
  const doc = 'a "quote", // and /* these */'
  const plain = JSON.stringify({ type: 'enum', name: 'Size', doc, symbols: ['S'] })
  const commented = `// "Sizes\n${plain.replace('"symbols"', '/* more\n "later */ "symbols"')} // end`
  expect(avro(commented).canonical).toBe(plain)
  expect(avro('"Size"', { Size: commented }).recordName).toBe('Size')
  expect(() => avro('/* a\n b */ ?')).toThrow('at line 2, column 7')
  expect(() => avro('"int" /* open')).toThrow('not valid JSON')
})
