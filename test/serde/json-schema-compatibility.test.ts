/** Each row is a rule, an old schema, a new one that breaks the rule, and a new one that does not. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { BACKWARD, brokenRules, explained, jsonSchema, times } from './support.ts'

const [string, integer, number, boolean] = ['string', 'integer', 'number', 'boolean'].map((type) => ({
  type,
}))
const open = (properties, more = {}) => ({ type: 'object', properties, ...more })
const closed = (properties, more = {}) => open(properties, { additionalProperties: false, ...more })
const partial = (properties) => open(properties, { additionalProperties: integer })
const tuple = (items, additionalItems) => ({ type: 'array', items, additionalItems })
const condition = (when, consequence) =>
  Object.fromEntries([
    ['if', when],
    ['then', consequence],
  ])

const BOUNDS = [
  ['MAX_LENGTH', 'maxLength'],
  ['MIN_LENGTH', 'minLength'],
  ['MAX_ITEMS', 'maxItems'],
  ['MIN_ITEMS', 'minItems'],
  ['MAX_PROPERTIES', 'maxProperties'],
  ['MIN_PROPERTIES', 'minProperties'],
  ['MAXIMUM', 'maximum'],
  ['MINIMUM', 'minimum'],
  ['EXCLUSIVE_MAXIMUM', 'exclusiveMaximum'],
  ['EXCLUSIVE_MINIMUM', 'exclusiveMinimum'],
].flatMap(([name, keyword]) => {
  const [change, stricter, looser] = name.includes('MAX') ? ['DECREASED', 4, 6] : ['INCREASED', 6, 4]
  return [
    [`${name}_ADDED`, {}, { [keyword]: 5 }, { title: keyword }],
    [`${name}_${change}`, { [keyword]: 5 }, { [keyword]: stricter }, { [keyword]: looser }],
  ]
})

const ROWS = [
  ...BOUNDS,
  [
    'MAXIMUM_DECREASED',
    '{"maximum":9007199254740993}',
    '{"maximum":9007199254740992}',
    '{"maximum":9007199254740993.0}',
  ],
  ['MAXIMUM_DECREASED', { ...integer, exclusiveMaximum: 10 }, { maximum: 8 }, { maximum: 9 }],
  ['TYPE_CHANGED', string, integer, { type: ['string', 'null'] }],
  ['TYPE_NARROWED', number, integer, {}],
  ['ENUM_ADDED', string, { enum: ['a'] }, { type: ['string'] }],
  ['ENUM_ARRAY_NARROWED', boolean, { enum: [true] }, { enum: [true, false] }],
  ['ENUM_ARRAY_NARROWED', { enum: [1, 2] }, { const: 1 }, { ...integer, minimum: 1 }],
  ['ENUM_ARRAY_CHANGED', { enum: [1, 2] }, { enum: [1, 3] }, '{"enum":[3,2.0,1]}'],
  ['PATTERN_ADDED', { enum: ['ab'] }, { pattern: '^b' }, { pattern: '^a' }],
  ['PATTERN_CHANGED', { pattern: '(?=a)' }, { pattern: 'b' }, {}],
  ['MULTIPLE_OF_ADDED', integer, { multipleOf: 2 }, { multipleOf: 0.5 }],
  ['MULTIPLE_OF_EXPANDED', { multipleOf: 0.1 }, { multipleOf: 0.3 }, { multipleOf: 0.01 }],
  ['MULTIPLE_OF_CHANGED', { multipleOf: 6 }, { multipleOf: 4 }, { multipleOf: 3 }],
  [
    'PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL',
    open({}),
    open({ a: string }),
    open({ a: { description: 'any' } }),
  ],
  [
    'PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    partial({}),
    partial({ a: string }),
    partial({ a: number }),
  ],
  [
    'PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    { patternProperties: { '^a': integer } },
    { properties: { ab: string } },
    { properties: { ab: number } },
  ],
  ['PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL', closed({ a: string }), closed({}), open({})],
  [
    'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL',
    closed({ a: string, b: false }),
    closed({ b: false }),
    closed({ a: string, c: integer }),
  ],
  [
    'PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    partial({ a: string, b: integer }),
    partial({ b: integer }),
    partial({ a: string }),
  ],
  [
    'REQUIRED_ATTRIBUTE_ADDED',
    open({ a: string }),
    open({ a: string }, { required: ['a'] }),
    open({ a: { ...string, default: '' } }, { required: ['a'] }),
  ],
  [
    'REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL',
    closed({}),
    closed({ a: string }, { required: ['a'] }),
    closed({ a: string }),
  ],
  ['ADDITIONAL_PROPERTIES_REMOVED', partial({}), closed({}), open({})],
  [
    'ADDITIONAL_PROPERTIES_NARROWED,TYPE_NARROWED',
    { additionalProperties: number },
    { additionalProperties: integer },
    {},
  ],
  [
    'PATTERN_PROPERTY_ADDED',
    partial({}),
    { patternProperties: { a: string } },
    { patternProperties: { a: number } },
  ],
  ['PATTERN_PROPERTY_REMOVED', closed({}, { patternProperties: { a: integer } }), closed({}), partial({})],
  ['PROPERTY_NAMES_NARROWED', ...[5, 4, 6].map((maxLength) => ({ propertyNames: { maxLength } }))],
  [
    'UNEVALUATED_PROPERTIES_NARROWED',
    { unevaluatedProperties: number },
    { unevaluatedProperties: false },
    {},
  ],
  [
    'DEPENDENCY_ARRAY_ADDED',
    { required: ['c'] },
    { dependencies: { a: ['b'] } },
    { dependencies: { a: ['c'] } },
  ],
  [
    'DEPENDENCY_ARRAY_EXTENDED',
    { dependencies: { a: ['b'] } },
    { dependentRequired: { a: ['b', 'c'] } },
    { dependencies: { a: [] } },
  ],
  ['DEPENDENCY_ARRAY_CHANGED', { dependencies: { a: ['b'] } }, { dependencies: { a: ['c'] } }, {}],
  [
    'DEPENDENCY_SCHEMA_ADDED',
    { dependencies: { a: { minProperties: 3 } } },
    { dependencies: { b: { minProperties: 3 } } },
    { dependentSchemas: { a: { minProperties: 2 } } },
  ],
  ['TYPE_CHANGED', { items: integer }, { items: string }, { items: number }],
  ['UNIQUE_ITEMS_ADDED', { uniqueItems: false }, { uniqueItems: true }, {}],
  ['ITEM_ADDED_TO_OPEN_CONTENT_MODEL', tuple([string]), tuple([string, string]), tuple([string, {}])],
  [
    'ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    tuple([string], integer),
    tuple([string, string]),
    { prefixItems: [string, number] },
  ],
  [
    'ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL',
    tuple([string, string], false),
    tuple([string], false),
    tuple([string, string, number], false),
  ],
  [
    'ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    tuple([string, integer], false),
    tuple([string], string),
    tuple([string], number),
  ],
  ['ADDITIONAL_ITEMS_REMOVED', tuple([string], integer), tuple([string], false), tuple([string])],
  [
    'ADDITIONAL_ITEMS_NARROWED,TYPE_NARROWED',
    tuple([string], number),
    tuple([string], integer),
    tuple([string], true),
  ],
  [
    'UNEVALUATED_ITEMS_NARROWED',
    { unevaluatedItems: integer },
    { unevaluatedItems: false },
    { unevaluatedItems: number },
  ],
  ['CONTAINS_NARROWED', { contains: integer }, { contains: integer, minContains: 2 }, { contains: number }],
  ['NOT_TYPE_EXTENDED', { not: { minLength: 5 } }, { not: { minLength: 4 } }, { not: { minLength: 6 } }],
  [
    'CONDITION_ADDED,MIN_LENGTH_ADDED',
    { maxLength: 3 },
    condition(string, { minLength: 1 }),
    condition(string, { maxLength: 4 }),
  ],
  [
    'CONDITION_NARROWED,MIN_LENGTH_INCREASED',
    ...[5, 6, 4].map((minLength) => condition(string, { minLength })),
  ],
  [
    'SUM_TYPE_NARROWED',
    { oneOf: [string, integer, boolean] },
    { oneOf: [string, integer] },
    { oneOf: [boolean, { type: 'null' }, number, string] },
  ],
  [
    'COMBINED_TYPE_SUBSCHEMAS_CHANGED',
    { type: ['string', 'integer'] },
    { anyOf: [string, boolean] },
    { anyOf: [string, number] },
  ],
  [
    'COMBINED_TYPE_SUBSCHEMAS_CHANGED,TYPE_CHANGED',
    ...[integer, string, number].map((a) => ({ oneOf: [{ type: 'null' }, closed({ a })] })),
  ],
  ['COMBINED_TYPE_CHANGED', { anyOf: [integer, number] }, { oneOf: [integer, number] }, number],
  [
    'MIN_LENGTH_ADDED',
    { allOf: [string, { maxLength: 5 }] },
    { allOf: [string, { minLength: 1 }] },
    { ...string, maxLength: 5 },
  ],
  [
    'TYPE_CHANGED',
    open({ a: integer }),
    ...[string, number].map((target) => open({ a: { $ref: '#/$defs/a' } }, { $defs: { a: target } })),
  ],
  ['TYPE_CHANGED', ...[integer, string, number].map((value) => closed({ next: { $ref: '#' }, value }))],
  ['MINIMUM_INCREASED', { ...integer, exclusiveMinimum: 0 }, { minimum: 2 }, { minimum: 1 }],
  ['MAXIMUM_DECREASED', { ...number, exclusiveMaximum: 10 }, { maximum: 9 }, { maximum: 10 }],
  ['MAXIMUM_DECREASED', { ...integer, exclusiveMaximum: 9.5 }, { maximum: 8.5 }, { maximum: 9.5 }],
  ['EXCLUSIVE_MAXIMUM_DECREASED', { maximum: 5 }, { exclusiveMaximum: 5 }, { exclusiveMaximum: 5.5 }],
  ['EXCLUSIVE_MINIMUM_ADDED', { enum: [1, 'a'] }, { exclusiveMinimum: 1 }, { exclusiveMinimum: 0.5 }],
  ['MAX_LENGTH_ADDED', { enum: ['😀😀', 100] }, { maxLength: 1 }, { maxLength: 2 }],
  ['MAX_LENGTH_ADDED', string, { maxLength: 0 }, { minLength: 0, maxItems: 0, maximum: 0, required: ['a'] }],
  ['MIN_ITEMS_ADDED', { const: [1, 2] }, { minItems: 3 }, { minItems: 2 }],
  ['MAX_PROPERTIES_ADDED', { const: { a: 1 } }, { maxProperties: 0 }, { maxProperties: 1 }],
  ['MULTIPLE_OF_ADDED', { enum: [4, 6] }, { multipleOf: 4 }, { multipleOf: 2 }],
  ['MULTIPLE_OF_ADDED', number, { multipleOf: 1 }, {}],
  ['TYPE_NARROWED', { enum: [1e30, 1e-30] }, integer, number],
  ['TYPE_CHANGED', '{"enum":[1e30,100.0,0.0]}', string, integer],
  [
    'ENUM_ARRAY_NARROWED',
    { type: ['null', 'boolean'] },
    { enum: [true, false] },
    { enum: [true, false, null] },
  ],
  ['ENUM_ARRAY_CHANGED', { allOf: [{ enum: [1, 2, 3] }, { enum: [2, 4] }] }, { const: 4 }, { const: 2 }],
  ['ENUM_ARRAY_CHANGED', { ...string, enum: ['a', 1] }, { const: 1 }, { const: 'a' }],
  ['NOT_TYPE_EXTENDED', integer, { not: number }, { not: string }],
  ['REQUIRED_ATTRIBUTE_ADDED', { enum: [{ a: 1 }, 2] }, { required: ['b'] }, { required: ['a'] }],
  [
    'REQUIRED_ATTRIBUTE_ADDED',
    closed({ a: string }),
    ...[{}, { default: '' }].map((a) =>
      open({ a: { $ref: '#/$defs/a' } }, { required: ['a'], $defs: { a } }),
    ),
  ],
  [
    'TYPE_CHANGED',
    closed({ a: integer }),
    ...[{ a: string }, { a: number, b: string }].map((patternProperties) =>
      open({ a: true }, { patternProperties }),
    ),
  ],
  ['TYPE_CHANGED', ...[integer, string, number].map((a) => ({ patternProperties: { a } }))],
  [
    'PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    closed({ a: integer }),
    closed({}, { patternProperties: { '(?=b)': string }, additionalProperties: true }),
    closed({}, { patternProperties: { a: number, b: string } }),
  ],
  [
    'PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL',
    closed({}, { patternProperties: { '(?=b)': integer } }),
    open({ a: integer }),
    open({ a: true }),
  ],
  [
    'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL',
    closed({ a: string }),
    { allOf: [open({ b: string })], unevaluatedProperties: false },
    { anyOf: [{ allOf: [open({ a: string })] }], unevaluatedProperties: false },
  ],
  [
    'TYPE_NARROWED',
    { allOf: [open({ a: {} })], unevaluatedProperties: false },
    open({ a: string }),
    open({ b: string }),
  ],
  [
    'DEPENDENCY_ARRAY_ADDED',
    open({ b: false }),
    { dependencies: { a: ['c'] } },
    { dependencies: { b: ['c'] } },
  ],
  [
    'DEPENDENCY_SCHEMA_ADDED',
    open({ b: false }),
    { dependencies: { a: string } },
    { dependencies: { b: string } },
  ],
  [
    'MIN_PROPERTIES_INCREASED',
    ...[3, 4, 2].map((minProperties) => ({ dependentSchemas: { a: { minProperties } } })),
  ],
  ['TYPE_CHANGED', ...[integer, string, number].map((item) => tuple([item]))],
  [
    'ITEM_ADDED_TO_OPEN_CONTENT_MODEL',
    { type: 'array', maxItems: 1 },
    tuple([string]),
    { ...tuple([true, string], false), uniqueItems: true },
  ],
  [
    'ADDITIONAL_ITEMS_REMOVED',
    { type: 'array', maxItems: 2 },
    tuple([true], false),
    tuple([true, true], false),
  ],
  ['UNIQUE_ITEMS_ADDED', { maxItems: 2 }, { uniqueItems: true }, { uniqueItems: false }],
  [
    'ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
    { unevaluatedItems: integer },
    { prefixItems: [string] },
    { prefixItems: [number] },
  ],
  [
    'CONTAINS_NARROWED',
    { contains: integer, maxContains: 2 },
    ...[1, 2].map((maxContains) => ({ contains: integer, maxContains })),
  ],
  [
    'CONTAINS_NARROWED',
    { contains: integer, maxContains: 2 },
    { contains: number, maxContains: 2 },
    { contains: number, minContains: 0 },
  ],
  ['CONTAINS_NARROWED', { contains: integer }, { contains: integer, maxContains: 9 }, { contains: {} }],
  [
    'CONDITION_ADDED,MIN_LENGTH_ADDED',
    condition({ maxLength: 3 }, { minLength: 1 }),
    ...[4, 3].map((maxLength) => condition({ maxLength }, { minLength: 1 })),
  ],
  [
    'COMBINED_TYPE_CHANGED',
    { anyOf: [integer, string] },
    { oneOf: [{ ...integer, title: 'a' }, { type: ['integer', 'string'] }] },
    { oneOf: [integer, string] },
  ],
  [
    'COMBINED_TYPE_SUBSCHEMAS_CHANGED',
    { oneOf: [string, integer] },
    { oneOf: [string, boolean] },
    { anyOf: [{}, integer] },
  ],
  [
    'COMBINED_TYPE_SUBSCHEMAS_CHANGED,ENUM_ARRAY_CHANGED',
    { enum: [1, 2] },
    { anyOf: [{ const: 1 }, { const: 3 }] },
    { anyOf: [{ const: 2 }, { const: 1 }] },
  ],
]

it('explains each rule in both directions', async () => {
  const lines = ROWS.flatMap(([, previous, refused]) => explained(jsonSchema(previous), jsonSchema(refused)))
  await expect(`${[...new Set(lines)].join('\n')}\n`).toMatchFileSnapshot('snapshots/json-schema-rules.txt')
})

it('forgets what passed only because a recursion was assumed to', () => {
  const cycle = (leaf) =>
    jsonSchema({
      ...closed({ first: { anyOf: [{ $ref: '#/$defs/a' }, {}] }, second: { $ref: '#/$defs/b' } }),
      $defs: { a: closed({ b: { $ref: '#/$defs/b' }, leaf }), b: closed({ a: { $ref: '#/$defs/a' } }) },
    })
  expect(brokenRules(cycle(integer), cycle(string))).toEqual(['TYPE_CHANGED'])
})

it.each(ROWS)('%s', (rules, previous, refused, accepted) => {
  expect(brokenRules(jsonSchema(previous), jsonSchema(refused)).join()).toBe(rules)
  expect(brokenRules(jsonSchema(previous), jsonSchema(accepted))).toEqual([])
  for (const schema of [previous, refused, accepted])
    expect(brokenRules(jsonSchema(schema), jsonSchema(schema))).toEqual([])
})

it('names both remedies for an open object, and lets LENIENT add optional properties only', () => {
  const [before, lenient] = [jsonSchema(open({ a: string })), { ...BACKWARD, policy: 'LENIENT' }]
  expect(jsonSchema(open({ b: string })).incompatibilities(before, BACKWARD)).toMatchObject([
    { path: '#/properties/b', remedy: expect.stringMatching(/"additionalProperties": false.*LENIENT/) },
  ])
  expect(brokenRules(before, jsonSchema(open({ b: string })), lenient)).toEqual([])
  expect(brokenRules(before, jsonSchema(open({ b: string }, { required: ['b'] })), lenient)).toEqual([
    'REQUIRED_ATTRIBUTE_ADDED',
  ])
  expect(brokenRules(before, jsonSchema(open({ a: integer })), lenient)).toEqual(['TYPE_CHANGED'])
})

it('follows references into other schemas', () => {
  const [before, after] = [string, integer].map((a) =>
    jsonSchema({ $ref: 'b.json' }, { 'b.json': open({ a }) }),
  )
  expect(after.incompatibilities(before, BACKWARD)).toMatchObject([{ path: 'b.json#/properties/a/type' }])
})

it('compares a long list of event types', () => {
  const events = (count) =>
    jsonSchema({
      oneOf: times(count, (index) => open({ kind: { const: count - index } }, { required: ['kind'] })),
    })
  expect(brokenRules(events(1000), events(1001))).toEqual([])
  expect(brokenRules(events(1001), events(1000))).toContain('SUM_TYPE_NARROWED')
})

it('decides on exponential schemas, or gives up', () => {
  const next = (index) => ({ $ref: `#/$defs/${index + 1}` })
  const doubling = (leaf) =>
    jsonSchema({
      $ref: '#/$defs/0',
      $defs: { ...times(100, (index) => open({ a: next(index), b: next(index) })), 100: leaf },
    })
  expect(brokenRules(doubling(integer), doubling(string))).toEqual(['TYPE_CHANGED'])
  const product = {
    allOf: times(40, (index) => ({ anyOf: [{ required: [`a${index}`] }, { required: [`b${index}`] }] })),
  }
  expect(brokenRules(jsonSchema(product), jsonSchema(product))).toEqual([])
  expect(brokenRules(jsonSchema(product), jsonSchema(string))).toEqual(['SCHEMA_TOO_COMPLEX'])
  const chain = (leaf) =>
    jsonSchema({
      $ref: '#/$defs/0',
      $defs: { ...times(5000, (index) => ({ items: next(index) })), 5000: leaf },
    })
  expect(brokenRules(chain(string), chain(true))).toEqual(['SCHEMA_TOO_COMPLEX'])
  expect(brokenRules(chain(true), chain(true))).toEqual([])
})

it('applies unevaluatedItems to an item that a tuple loses, unless a subschema declares it', () => {
  const booleansAfter = (prefixItems, more = {}) =>
    jsonSchema({ prefixItems, unevaluatedItems: boolean, ...more })
  const before = booleansAfter([boolean, integer])
  expect(brokenRules(before, booleansAfter([boolean]))).toEqual([
    'ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
  ])
  expect(
    brokenRules(before, booleansAfter([boolean], { allOf: [{ prefixItems: [true, integer] }] })),
  ).toEqual([])
  expect(brokenRules(booleansAfter([boolean, boolean]), booleansAfter([boolean]))).toEqual([])
})

// Defaults and `oneOf` are left out: there the rules follow Confluent's, which are more lenient than validation.
it('never calls a schema compatible that refuses a value of the old one', async () => {
  const name = fc.constantFrom('a', 'b')
  const scalar = fc.constantFrom(null, true, 0, 1, 2.5, '', 'a', 'bb')
  const { schema } = fc.letrec((tie) => {
    const child = fc.oneof(
      { maxDepth: 2 },
      fc.constantFrom(true, false, string, integer, number),
      tie('schema'),
    )
    const keywords = {
      ...Object.fromEntries(
        ['minimum', 'exclusiveMaximum', 'minLength', 'maxItems', 'minProperties'].map((keyword) => [
          keyword,
          fc.nat(2),
        ]),
      ),
      ...Object.fromEntries(
        ['additionalProperties', 'items', 'not', 'contains', 'if', 'else'].map((keyword) => [keyword, child]),
      ),
      ...Object.fromEntries(
        ['anyOf', 'allOf', 'prefixItems'].map((keyword) => [
          keyword,
          fc.array(child, { minLength: 1, maxLength: 2 }),
        ]),
      ),
      ...Object.fromEntries(
        ['properties', 'patternProperties', 'dependentSchemas'].map((keyword) => [
          keyword,
          fc.dictionary(name, child),
        ]),
      ),
      type: fc.constantFrom('object', 'array', 'string', 'integer', 'number'),
      enum: fc.array(scalar, { maxLength: 3 }),
      required: fc.array(name, { maxLength: 2 }),
    }
    const entry = fc.oneof(
      ...Object.entries(keywords).map(([keyword, value]) => fc.tuple(fc.constant(keyword), value)),
    )
    return { schema: fc.array(entry, { maxLength: 3 }).map(Object.fromEntries) }
  })
  const values = await fc.sample(
    fc.oneof(
      scalar,
      fc.array(scalar, { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', 'b', 'ab', 'c'), scalar),
    ),
    { numRuns: 40, seed: 1 },
  )
  const accepts = (parsed, value) => {
    try {
      return parsed.codec().encode(value).length > 0
    } catch {
      return false
    }
  }
  const schemas = (await fc.sample(schema, { numRuns: 100, seed: 1 })).map((source) => jsonSchema(source))
  const accepted = new Map(
    schemas.map((parsed) => [parsed, values.filter((value) => accepts(parsed, value))]),
  )
  const pairs = schemas.flatMap((writer) =>
    schemas
      .filter((reader) => reader.incompatibilities(writer, BACKWARD).length === 0)
      .map((reader) => [writer, reader]),
  )
  const wrong = pairs.filter(([writer, reader]) =>
    accepted.get(writer).some((value) => !accepted.get(reader).includes(value)),
  )
  expect(wrong.map((pair) => pair.map(({ canonical }) => canonical))).toEqual([])
  expect(pairs.filter(([writer, reader]) => writer === reader)).toHaveLength(schemas.length)
})
