/** Parsing JSON Schema, and its codec. */
import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError } from '../../src/serde/index.ts'
import { jsonSchema, times } from './support.ts'

const DRAFT_2020 = 'https://json-schema.org/draft/2020-12/schema'

describe('parsing', () => {
  it('keeps the order of keys and the digits of numbers', () => {
    const parsed = jsonSchema(
      '\uFEFF{ "title": "a \\u0062",\r\n "properties": { "z": true, "200": { "maximum": 9223372036854775807 } } }',
    )
    expect(parsed.canonical).toBe(
      '{"title":"a b","properties":{"z":true,"200":{"maximum":9223372036854775807}}}',
    )
    expect(parsed.normalized()).toBe(
      '{"properties":{"200":{"maximum":9223372036854775807},"z":true},"title":"a b"}',
    )
  })

  it.each([
    [{ $ref: 'https://example.invalid/a.json' }, 'URLs and files are never read'],
    [{ $ref: 'file:///a.json' }, 'URLs and files are never read'],
    [{ $ref: '#/constructor' }, 'cannot resolve'],
    [{ properties: { a: { type: 'text' } } }, 'at #/properties/a: "type" must be'],
    [{ required: true }, '"required"'],
    [{ minLength: -1 }, '"minLength"'],
    [{ multipleOf: 0 }, '"multipleOf"'],
    [{ oneOf: [] }, '"oneOf"'],
    [{ pattern: '(' }, 'not a regular expression'],
    ['{"maximum": 1e999999999}', 'scale'],
    ['[]', 'must be an object'],
  ])('refuses %j', (schema, message) => {
    expect(() => jsonSchema(schema)).toThrow(InvalidSchemaError)
    expect(() => jsonSchema(schema)).toThrow(message)
  })
})

describe('validation', () => {
  const integer = { type: 'integer' }
  it.each([
    [{ $ref: '#/definitions/a~1b', definitions: { 'a/b': integer } }, {}, 1, 'a'],
    [{ $ref: '#/components/a%20b', components: { 'a b': integer } }, {}, 1, 'a'],
    [{ $ref: '#n', $defs: { a: { $anchor: 'n', ...integer } } }, {}, 1, 'a'],
    [{ $ref: 'n.json' }, { 'n.json': integer }, 1, 'a'],
    [
      { $id: 'https://example.invalid/s/a.json', $ref: 'n.json#/$defs/n' },
      { 'n.json': { $defs: { n: integer } } },
      1,
      'a',
    ],
    [
      { $id: 'https://example.invalid/s/a.json', $ref: 'n' },
      { other: { $id: 'https://example.invalid/s/n', $ref: '#/$defs/n', $defs: { n: integer } } },
      1,
      'a',
    ],
    [{ $id: 'urn:example:a', items: { $ref: '#' }, type: 'array' }, {}, [[[]]], [[1]]],
    [{ $ref: '#/$defs/n', $defs: { n: integer }, minimum: 5 }, {}, 1, 'a'],
    [{ $schema: DRAFT_2020, $ref: '#/$defs/n', $defs: { n: integer }, minimum: 5 }, {}, 5, 1],
    [{ minimum: 1, exclusiveMinimum: true }, {}, 2, 1],
    [{ items: [integer], additionalItems: false }, {}, [1], [1, 2]],
    [{ dependencies: { a: ['b'] } }, {}, { a: 1, b: 1 }, { a: 1 }],
    [{ allOf: [{ properties: { a: true } }], unevaluatedProperties: false }, {}, { a: 1 }, { b: 1 }],
    [{ required: ['constructor'] }, {}, { constructor: 1 }, {}],
    [{ multipleOf: 0.01 }, {}, 0.07, 0.075],
    [
      { uniqueItems: true },
      {},
      [{ a: 1 }, { a: 2 }],
      [
        { a: 1, b: 2 },
        { b: 2, a: 1 },
      ],
    ],
    [{ format: 'date-time' }, {}, new Date(0), 'yesterday'],
    [{ pattern: '(?i)^A+$' }, {}, 'aa', 'b'],
    [{ pattern: '^(a+)+$' }, {}, 'aa', `${'a'.repeat(5000)}!`],
    [{ type: 'string', pattern: '^(?=.*\\d)' }, {}, 'lookahead is not enforced', 1],
  ])('applies %j', (schema, dependencies, valid, invalid) => {
    const codec = jsonSchema(schema, dependencies).codec()
    expect(codec.encode(valid).toString()).toBe(JSON.stringify(valid))
    expect(() => codec.encode(invalid)).toThrow(/Cannot encode the value as JSON: .* must/)
  })

  it('names the property', () => {
    const codec = jsonSchema({ properties: { a: { additionalProperties: false } } }).codec()
    expect(() => codec.encode({ a: { b: 1 } })).toThrow(
      '"/a" must NOT have additional properties, such as "b"',
    )
  })

  it('gives up on exponential and endless references', () => {
    const twice = (index) => ({ allOf: times(2, () => ({ $ref: `#/$defs/${index + 1}` })) })
    const doubling = jsonSchema({ $ref: '#/$defs/0', $defs: { ...times(60, twice), 60: true } })
    expect(() => doubling.codec().encode(1)).toThrow('too many steps')
    expect(() => jsonSchema({ $ref: '#' }).codec().encode(1)).toThrow('Cannot encode')
  })
})

describe('the codec', () => {
  const codec = jsonSchema({}).codec()

  it('rounds no number', () => {
    const text = '[1,0.1,9007199254740993,0.12345678901234567890123]'
    const value = [1, 0.1, 9007199254740993n, Decimal.from('0.12345678901234567890123')]
    expect(codec.decode(Buffer.from(text))).toStrictEqual(value)
    expect(codec.encode(value).toString()).toBe(text)
  })

  it('keeps __proto__ as data', () => {
    expect(codec.toJson(codec.fromJson('{"__proto__":{"a":1}}'))).toBe('{"__proto__":{"a":1}}')
  })

  it.each([
    Buffer.from('['.repeat(100_000)),
    Buffer.from('9'.repeat(100_000)),
    Buffer.of(0x22, 0xff, 0x22),
    Buffer.of(),
  ])('refuses corrupt payload %#', (payload) =>
    expect(() => codec.decode(payload)).toThrow('Cannot decode the JSON payload'),
  )

  it.each([
    [{ a: [Number.NaN] }, 'at a[0]: JSON has no NaN'],
    [new Map(), 'found a Map'],
    [undefined, 'found undefined'],
  ])('refuses value %#', (value, message) => expect(() => codec.encode(value)).toThrow(message))
})
