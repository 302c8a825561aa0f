/** Parsing JSON Schema, and its codec. */
import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError, SerdeError, Timestamp } from '../../src/serde/index.ts'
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
    [{ $ref: 1 }, '"$ref" must be a string'],
    [{ $ref: '#missing' }, 'cannot resolve'],
    [{ $ref: '#/title/0', title: 'a' }, 'cannot resolve'],
    [{ properties: [] }, '"properties" must be an object'],
    [{ $defs: { 'a/~': { allOf: [true, 1] } } }, 'at #/$defs/a~1~0/allOf/1: a schema must be'],
    [{ $ref: '#/x/y', x: { y: { enum: 1 } } }, 'at #/x/y: "enum" must be an array'],
    [{ anyOf: {} }, '"anyOf" must be an array'],
    [{ type: [] }, '"type" must be'],
    [{ required: [1] }, '"required" must list'],
    [{ dependentRequired: { a: {} } }, '"dependentRequired" must list'],
    [{ uniqueItems: 1 }, '"uniqueItems" must be true or false'],
    [{ minimum: '1' }, '"minimum" must be a number'],
    [{ maxItems: 1.5 }, '"maxItems" must be a non-negative integer'],
    [{ maxItems: '1' }, '"maxItems" must be a non-negative integer'],
    [{ pattern: 1 }, '"pattern" must be a string'],
    [{ patternProperties: { '[': true } }, 'not a regular expression'],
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
    [{ maximum: 1, exclusiveMaximum: false }, {}, 1, 2],
    [{ exclusiveMaximum: true, minimum: 0, minLength: 0 }, {}, 0, -1],
    [{ $ref: '#/allOf/0', allOf: [integer] }, {}, 1, 'a'],
    [{ $ref: '#/x/100%', x: { '100%': integer } }, {}, 1, 'a'],
    [{ $ref: '#/x/~01', x: { '~1': integer } }, {}, 1, 'a'],
    [{ $ref: '#n', definitions: { a: { id: '#n', ...integer } } }, {}, 1, 'a'],
    [{ $dynamicRef: '#n', $defs: { a: { $dynamicAnchor: 'n', ...integer } } }, {}, 1, 'a'],
    [
      { $ref: 'n.json#n' },
      { 'n.json': { $id: 'urn:other', $defs: { a: { $anchor: 'n', ...integer } } } },
      1,
      'a',
    ],
    [{ $ref: 'd/a.json' }, { 'd/n.json': integer, 'd/a.json': { $ref: 'n.json' } }, 1, 'a'],
    [{ items: { $ref: 'http://json-schema.org/draft-07/schema#' }, maxItems: 1 }, {}, [1], [1, 2]],
    [{ enum: [1, 2], const: 2 }, {}, 2, 1],
    [{ enum: [{ a: [1] }, null] }, {}, { a: [1] }, { a: [2] }],
    [{ dependencies: { a: { required: ['b'] } } }, {}, { b: 1 }, { a: 1 }],
    [{ uniqueItems: false, format: 'hostname', minItems: 2 }, {}, ['!', '!'], []],
    [
      { patternProperties: { '^a': integer, '^b': true }, additionalProperties: false },
      {},
      { a: 1, b: '' },
      { c: 1 },
    ],
    [
      { patternProperties: { '^a': integer, '^(?=b)': false }, additionalProperties: false },
      {},
      { b: 1, c: 1 },
      { a: '' },
    ],
    [{ properties: { '(?=a)': integer } }, {}, {}, { '(?=a)': '' }],
    [{ pattern: '^\\Q(\\E(?i:b)(?P<n>c)$' }, {}, '(Bc', 'bc'],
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

  it.each([
    [{ enum: [1], const: 2 }, 2, 'it boolean schema is false'],
    [{ uniqueItems: true }, [1, 1], 'it must not have duplicate items'],
    [{ multipleOf: 0.5 }, 0.7, 'it must be a multiple of 0.5'],
    [{ unevaluatedProperties: false }, { a: 1 }, 'it must NOT have unevaluated properties, such as "a"'],
    [{ oneOf: [{ items: integer }, integer] }, ['a'], '"/0" must be integer'],
    [{ oneOf: [integer, { type: 'null' }] }, 'a', 'it must match exactly one schema in oneOf'],
  ])('explains a failure of %j', (schema, value, reason) => {
    expect(() => jsonSchema(schema).codec().encode(value)).toThrow(
      new SerdeError(`Cannot encode the value as JSON: ${reason}`),
    )
  })

  it('gives each value a budget that grows with its size', () => {
    const codec = jsonSchema({ items: { pattern: '^a{500}' } }).codec()
    const value = times(250, () => 'a'.repeat(1000))
    for (let round = 0; round < 6; round++) expect(codec.encode(value)).toHaveLength(250 * 1003 + 1)
    const heavy = jsonSchema({ allOf: times(10, () => ({ pattern: '^a{1000}' })) }).codec()
    expect(() => heavy.encode('a'.repeat(20_000))).toThrow('too many steps')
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

  it('writes bytes in base64 and timestamps in ISO 8601, and leaves out undefined', () => {
    const value = { raw: Uint8Array.of(1, 2), at: new Timestamp(1n), gone: undefined, on: true, none: null }
    expect(codec.toJson(value)).toBe(
      '{"raw":"AQI=","at":"1970-01-01T00:00:00.000000001Z","on":true,"none":null}',
    )
  })

  it('reads a number as a double if that loses nothing, and decodes without validating', () => {
    expect(codec.fromJson('[1.50,1e3,-0,1e400]')).toStrictEqual([1.5, 1000, -0, Decimal.from('1e400')])
    const parsed = jsonSchema({ title: 'T', type: 'string' })
    expect(parsed.codec().decode(Buffer.from('1'))).toBe(1)
    expect([parsed.recordName, parsed.formatted('resolved')]).toEqual(['T', parsed.canonical])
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
