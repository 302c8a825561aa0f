/** Each limit in docs/build/serde.md: the last input that passes, and the first that does not. */
import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError } from '../../src/serde/index.ts'
import { checkDepth, compactJson, parseJsonExactly } from '../../src/serde/json.ts'
import { resolveReferences } from '../../src/serde/registry/references.ts'
import { quote } from '../../src/serde/schema-text.ts'
import { WorkBudget } from '../../src/serde/work-budget.ts'
import { avro, BACKWARD, jsonSchema, proto3, protobuf, record, times } from './support.ts'

const MIB = 2 ** 20
const nest = (levels, wrap, leaf) => times(levels, () => null).reduce((inner) => wrap(inner), leaf)
const padded = (sizeBytes) => '"int"'.padEnd(sizeBytes)
const named = (count, make) => Object.fromEntries(times(count, (index) => [`n${index}`, make(index)]))
const arrays = (levels) => nest(levels, (items) => ({ type: 'array', items }), 'int')
const maps = (levels) => nest(levels, (values) => ({ type: 'map', values }), 'int')
const list = avro(record('R', { next: ['null', 'R'] })).codec()
const chain = (levels) => nest(levels, (next) => ({ next }), null)
const message = proto3('message M { M next = 1; repeated M all = 2; }').codec()
const json = jsonSchema({}).codec()
const brackets = (levels) => `${'['.repeat(levels)}${']'.repeat(levels)}`

it.each([
  ['the bytes of a schema', MIB, (n) => avro(padded(n)), 'the limit is 1048576'],
  [
    'the references of a schema',
    1000,
    (n) =>
      avro(
        '"int"',
        named(n, () => '"int"'),
      ),
    'more than 1000 direct and indirect references',
  ],
  [
    'the bytes of all references',
    5,
    (n) => avro('"int"', { ...named(7, () => padded(MIB)), big: padded(MIB - 5), last: padded(n) }),
    'more than 8388608 bytes in all',
  ],
  ['the nesting of a JSON Schema', 200, (n) => jsonSchema(nest(n, (not) => ({ not }), true)), '200 levels'],
  ['the nesting of Avro types', 199, (n) => avro(arrays(n)), '200 levels'],
  ['an Avro name', 1024, (n) => avro(record('R', {}, { namespace: 'a'.repeat(n - 2) })), 'longer than 1024'],
  ['an Avro field name', 1024, (n) => avro(record('R', { ['a'.repeat(n)]: 'int' })), 'longer than 1024'],
  ['a fixed size', 2 ** 31 - 1, (size) => avro({ type: 'fixed', name: 'F', size }), '32-bit'],
  ['a pattern', 1024, (n) => jsonSchema({ pattern: 'a'.repeat(n) }), 'longer than 1024'],
  ['a $id', 1024, (n) => jsonSchema({ $id: 'urn:'.padEnd(n, 'a') }), 'at most 1024'],
  [
    'a resolved $id',
    1024,
    (n) => jsonSchema({ $id: 'a'.repeat(n - 'schema:///'.length) }),
    'longer than 1024',
  ],
  ['nested messages', 31, (n) => proto3(nest(n, (inner) => `message M { ${inner} }`, '')), '31 levels'],
  ['the parts of a package', 31, (n) => proto3(`package ${times(n, () => 'a').join('.')};`), '31 parts'],
  ['a Protobuf name', 1024, (n) => proto3(`package p; message ${'M'.repeat(n - 2)} {}`), 'longer than 1024'],
  ['the options of an element', 100, (n) => proto3('option (a) = 1;'.repeat(n)), 'more than 100 options'],
  ['the parts of an option', 31, (n) => proto3(`option (a)${'.b'.repeat(n - 1)} = 1;`), 'too many parts'],
  [
    'the nesting of an option',
    31,
    (n) => proto3(`option (a) = ${'{'.repeat(n)}${'}'.repeat(n)};`),
    'nested too deeply',
  ],
  [
    'the ranges that share options',
    16,
    (n) => protobuf(`message M { extensions ${times(n, (index) => index + 1)} [(a) = 1]; }`),
    'too many ranges',
  ],
  ['a field number', 2 ** 29 - 1, (n) => proto3(`message M { bool a = ${n}; }`), 'from 1 to 536870911'],
  ['a field number below the reserved', 18_999, (n) => proto3(`message M { bool a = ${n}; }`), 'reserved'],
  [
    'a field number above the reserved',
    0,
    (n) => proto3(`message M { bool a = ${20_000 - n}; }`),
    'reserved',
  ],
  ['an enum number', 2 ** 31 - 1, (n) => protobuf(`enum E { A = ${n}; }`), 'does not fit in 32 bits'],
])('limits %s', (_, limit, parse, refusal) => {
  expect(parse(limit).canonical).not.toBe('')
  expect(() => parse(limit + 1)).toThrow(InvalidSchemaError)
  expect(() => parse(limit + 1)).toThrow(refusal)
})

it.each([
  ['Avro records to encode', (n) => list.encode(chain(n))],
  ['Avro records to decode', (n) => list.decode(Buffer.from(`${'02'.repeat(n - 1)}00`, 'hex'))],
  [
    'Avro arrays to decode',
    (n) =>
      avro(arrays(n))
        .codec()
        .decode(Buffer.from(`${'02'.repeat(n + 1)}${'00'.repeat(n)}`, 'hex')),
  ],
  [
    'Avro arrays from JSON',
    (n) =>
      avro(arrays(n))
        .codec()
        .fromJson(`${'['.repeat(n)}1${']'.repeat(n)}`),
  ],
  [
    'Avro maps to encode',
    (n) =>
      avro(maps(n))
        .codec()
        .encode(nest(n, (a) => ({ a }), 1)),
  ],
  [
    'Avro unions from JSON',
    (n) => list.fromJson(nest(n - 1, (inner) => `{"next":{"R":${inner}}}`, '{"next":null}')),
  ],
  ['JSON to encode', (n) => json.encode(chain(n))],
  ['JSON to decode', (n) => json.decode(Buffer.from(brackets(n)))],
  ['objects that convert themselves', (n) => json.encode(nest(n, (inner) => ({ toJSON: () => inner }), 1))],
  ['Protobuf messages to encode', (n) => message.encode(chain(n + 1))],
  ['Protobuf lists to encode', (n) => message.encode(nest(Math.ceil(n / 2), (one) => ({ all: [one] }), {}))],
])('nests %s 100 levels deep', (_, convert) => {
  expect(convert(100)).toBeDefined()
  expect(() => convert(101)).toThrow('more than 100 levels deep')
})

it('decodes 100,000 values that take no bytes, and many more that do', () => {
  const nulls = avro({ type: 'array', items: 'null' }).codec()
  const roundTrip = (codec, items) => codec.decode(codec.encode(items)).length
  // The array counts as a value, and the three bytes of its length pay for 48 more.
  expect(roundTrip(nulls, Array(100_047).fill(null))).toBe(100_047)
  expect(() => roundTrip(nulls, Array(100_048).fill(null))).toThrow('take no bytes')
  expect(roundTrip(avro(arrays(1)).codec(), Array(200_000).fill(0))).toBe(200_000)
})

it('validates with 10,000 subschemas', () => {
  const refusalOf = (count) => () => {
    // `false` costs the validator no code.
    const schema = { type: 'string', not: { anyOf: times(count - 3, () => true).concat(true) } }
    jsonSchema(schema).codec().encode(1)
  }
  expect(refusalOf(10_000)).toThrow('must be string')
  expect(refusalOf(10_001)).toThrow('too complex to validate with: it has more than 10000 subschemas')
})

it('limits the digits and the scale of a decimal to 1,000', () => {
  expect(Decimal.from('9'.repeat(1000)).precision).toBe(1000)
  expect(() => Decimal.from('9'.repeat(1001))).toThrow('more than 1000 digits')
  expect(Decimal.fromBytes(Buffer.alloc(500), 0).unscaled).toBe(0n)
  expect(() => Decimal.fromBytes(Buffer.alloc(501), 0)).toThrow('more than 1000 digits')
  expect([new Decimal(1n, 1000).scale, new Decimal(1n, -1000).scale]).toEqual([1000, -1000])
  for (const scale of [1001, -1001, 0.5]) expect(() => new Decimal(1n, scale)).toThrow('within ±1000')
  expect(json.fromJson('9'.repeat(1000))).toBe(10n ** 1000n - 1n)
  expect(() => json.fromJson('9'.repeat(1001))).toThrow('more than 1000 digits')
})

it('reports 100 incompatibilities', () => {
  const fields = (count) =>
    avro(
      record(
        'R',
        named(count, () => 'int'),
      ),
    )
  const counts = [99, 100, 101].map((count) => fields(count).incompatibilities(fields(0), BACKWARD).length)
  expect(counts).toEqual([99, 100, 100])
})

it('follows references 50 levels deep, 1,000 in all, and each name once', async () => {
  const reference = (name) => ({ name, subject: name, version: 1 })
  const deep = (levels) =>
    resolveReferences([reference('1')], undefined, async (name) => ({
      schema: name,
      references: Number(name) < levels ? [reference(String(Number(name) + 1)), reference('1')] : [],
    }))
  expect((await deep(50)).map(({ name }) => Number(name))).toEqual(times(50, (index) => 50 - index))
  await expect(deep(51)).rejects.toThrow('more than 50 levels deep')

  const wide = (count) =>
    resolveReferences(times(count, String).map(reference), undefined, async () => ({ references: [] }))
  expect(await wide(1000)).toHaveLength(1000)
  await expect(wide(1001)).rejects.toThrow('more than 1000 in all')
})

it('quotes 200 characters', () => {
  expect(quote('a'.repeat(200))).toBe(`"${'a'.repeat(200)}"`)
  expect(quote('a'.repeat(201))).toBe(`"${'a'.repeat(200)}…"`)
})

describe('a work budget', () => {
  it('allows exactly its steps, and counts a level as one', () => {
    const budget = new WorkBudget(3)
    budget.spend(2)
    expect(budget.descend(() => 'done')).toBe('done')
    expect(() => budget.spend()).toThrow('too many steps')
  })

  it('allows 300 levels, again after a failure', () => {
    const budget = new WorkBudget()
    const descend = (levels) => (levels === 0 ? 'bottom' : budget.descend(() => descend(levels - 1)))
    expect(() => descend(301)).toThrow('more than 300 levels deep')
    expect(descend(300)).toBe('bottom')
  })
})

describe('JSON text', () => {
  it('counts only the brackets that nest', () => {
    for (const text of ['[[1],[2],{"a":1},{}]', '["[[[{{{"]', '["\\"[[[", "\\\\", [1]]'])
      expect(() => checkDepth(text, 2)).not.toThrow()
    for (const text of ['[[[1]]]', '{"a":{"b":{}}}', '["\\\\",[{}]]', '["]]]",[[1]]]'])
      expect(() => checkDepth(text, 2)).toThrow('more than 2 levels deep')
  })

  it('hands over exactly the numbers that a double would change', () => {
    const parse = (text) => parseJsonExactly(text, 5, (digits) => `inexact ${digits}`)
    for (const text of ['1', '-1.5', '9007199254740991', '1e+21', '0.1'])
      expect(parse(text)).toBe(Number(text))
    for (const text of ['1.10', '1.0', '9007199254740992', '-9007199254740993', '1e3', '-0', '1E+21'])
      expect(parse(`{"a":[2, ${text}]}`)).toEqual({ a: [2, `inexact ${text}`] })
    expect(parse('{"a": 1.0, "a": " 1.0"}')).toEqual({ a: ' 1.0' })
  })

  it('removes only the white space between tokens', () => {
    expect(compactJson('{ "a b" :\n[ 1.0 , "\\" \\u0041" ] }')).toBe('{"a b":[1.0,"\\" A"]}')
  })
})
