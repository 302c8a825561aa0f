/** The text of generated declarations. typescript-types.process.test.ts compiles such text against decoded values. */
import { expect, it } from 'vitest'
import { typescriptTypes } from '../../src/serde/index.ts'
import { avro, field, jsonSchema, proto3, protobuf, record } from './support.ts'

it('declares Avro types', () => {
  const schema = record(
    'shop.Order',
    {
      id: field('long', { doc: ' Ends a comment: */\n and\0goes on ' }),
      price: ['null', { type: 'bytes', logicalType: 'decimal', precision: 4 }],
      at: { type: 'long', logicalType: 'timestamp-millis' },
      raw: { type: 'array', items: { type: 'array', items: { type: 'fixed', name: 'F', size: 1 } } },
      kinds: { type: 'map', values: { type: 'enum', name: 'decimal', symbols: ['A', 'B'], doc: 'A kind.' } },
      never: { type: 'enum', name: 'other.decimal', symbols: [] },
      either: { type: 'array', items: ['null', 'Order', record('Empty', {})] },
      plain: ['int', 'string', 'boolean'],
    },
    { doc: 'An order.' },
  )
  expect(typescriptTypes(avro(schema), '1st order')).toMatchInlineSnapshot(`
    "import type { Decimal, Timestamp } from 'sluice/serde'

    /** An order. */
    export type Type1stOrder = {
      /** Ends a comment: * / and goes on */
      id: bigint
      price: null | Decimal
      at: Timestamp
      raw: Buffer[][]
      kinds: { [key: string]: Decimal2 }
      never: Decimal3
      either: (null | {
        'shop.Order': Type1stOrder
      } | {
        'shop.Empty': Empty
      })[]
      plain: number | string | boolean
    }

    /** A kind. */
    export type Decimal2 = 'A' | 'B'

    export type Decimal3 = never

    export type Empty = { [key: string]: never }

    /** An order. */
    export type Type1stOrderInput = {
      /** Ends a comment: * / and goes on */
      id: bigint | number
      price: null | Decimal | string | number | bigint
      at: Timestamp | Date | string | bigint | number
      raw: readonly (readonly Uint8Array[])[]
      kinds: { [key: string]: Decimal2Input }
      never: Decimal3Input
      either: readonly (null | {
        'shop.Order': Type1stOrderInput
      } | {
        Order: Type1stOrderInput
      } | {
        'shop.Empty': EmptyInput
      } | {
        Empty: EmptyInput
      })[]
      plain: number | string | boolean
    }

    /** A kind. */
    export type Decimal2Input = 'A' | 'B'

    export type Decimal3Input = never

    export type EmptyInput = { [key: string]: never }
    "
  `)
  expect(typescriptTypes(avro('"string"'), '')).toBe(
    'export type Type = string\n\nexport type TypeInput = string\n',
  )
})

it('declares Protobuf messages', () => {
  const parsed = proto3(`import "google/protobuf/timestamp.proto"; import "confluent/type/decimal.proto";
    message First { First next = 1; repeated Kind kinds = 2; map<int32, bytes> raw = 3; optional string note = 4;
      google.protobuf.Timestamp at = 5; confluent.type.Decimal price = 6; bool on = 7; fixed64 big = 8; float x = 9; }
    message Buffer { message Unused {} } enum Kind { A = 0; }`)
  expect(typescriptTypes(parsed, 'Event')).toMatchInlineSnapshot(`
    "import type { Decimal, Timestamp } from 'sluice/serde'

    export type Event = {
      next?: Event
      kinds: Kind[]
      raw: { [key: string]: Buffer }
      note?: string
      at?: Timestamp
      price?: Decimal
      on: boolean
      big: bigint
      x: number
    }

    export type Buffer2 = { [key: string]: never }

    export type Kind = 'A' | number

    export type EventInput = {
      next?: EventInput | null | undefined
      kinds?: readonly KindInput[] | null | undefined
      raw?: { [key: string]: Uint8Array } | null | undefined
      note?: string | null | undefined
      at?: Timestamp | Date | string | null | undefined
      price?: Decimal | string | number | bigint | null | undefined
      on?: boolean | null | undefined
      big?: bigint | number | null | undefined
      x?: number | null | undefined
    }

    export type Buffer2Input = { [key: string]: never }

    export type KindInput = 'A' | number
    "
  `)
  expect(typescriptTypes(protobuf('message M { required E e = 1; } enum E { A = 1; }'), 'M')).toBe(
    "export type M = {\n  e: E\n}\n\nexport type E = 'A'\n\nexport type MInput = {\n  e: EInput\n}\n\nexport type EInput = 'A' | 1\n",
  )
})

const string = { type: 'string' }

it.each([
  [true, 'unknown'],
  [false, 'never'],
  [{ type: ['string', 'null', 'boolean'] }, 'string | null | boolean'],
  [{ type: 'integer', minimum: 0 }, 'number | bigint'],
  [{ type: 'integer', exclusiveMinimum: 0, maximum: Number.MAX_SAFE_INTEGER }, 'number'],
  [{ type: 'integer', minimum: -(2 ** 53), exclusiveMaximum: 0 }, 'number | bigint'],
  [{ type: 'number', minimum: 0, maximum: 1 }, 'number | Decimal'],
  [{ enum: ['a b', "it's", -1.5, true, null] }, `'a b' | "it's" | -1.5 | true | null`],
  [{ enum: [2 ** 53, [1], {}] }, 'number | bigint | unknown[] | { [key: string]: unknown }'],
  ['{"const": 1.0}', 'number | bigint'],
  [{ items: { type: ['string', 'null'] } }, '(string | null)[]'],
  [{ prefixItems: [string, string], minItems: 1 }, '[string, (string)?, ...unknown[]]'],
  [{ prefixItems: [string], items: false }, '[(string)?]'],
  [{ prefixItems: [string], items: string, minItems: 1 }, '[string, ...string[]]'],
  [{ type: 'object', additionalProperties: false }, '{ [key: string]: never }'],
  [{ type: 'object', additionalProperties: string }, '{ [key: string]: string }'],
  [
    { type: 'object', patternProperties: { a: string }, additionalProperties: false },
    '{ [key: string]: string }',
  ],
  [{ type: 'object', patternProperties: { a: string } }, '{ [key: string]: unknown }'],
  [
    { properties: { a: string }, additionalProperties: string },
    '{\n  a?: string\n  [key: string]: unknown\n}',
  ],
  [
    { ...string, allOf: [{}], anyOf: [{ const: 'a' }, { const: 'b' }], oneOf: [string] },
    "string & ('a' | 'b') & string",
  ],
])('declares the JSON Schema %j', (schema, type) => {
  expect(typescriptTypes(jsonSchema(schema), 'T').split(/\n?export type T(?:Input)? = /)[1]).toBe(`${type}\n`)
})

it('names the targets of references', () => {
  const schema = {
    description: 'The root.',
    properties: {
      self: { $ref: '#', description: 'A cycle.' },
      'by-title': { $ref: '#/$defs/a' },
      byKey: { $ref: '#/$defs/line-item' },
      byFile: { $ref: 'dir/money.schema.json' },
    },
    required: ['byKey', 'undeclared'],
    additionalProperties: false,
    $defs: {
      a: { ...string, title: 'the title', description: 'Titled.' },
      'line-item': { type: 'object', additionalProperties: { properties: { a: string } } },
    },
  }
  expect(
    typescriptTypes(jsonSchema(schema, { 'dir/money.schema.json': string }), 'Root'),
  ).toMatchInlineSnapshot(`
    "/** The root. */
    export type Root = {
      /** A cycle. */
      self?: Root
      'by-title'?: TheTitle
      byKey: LineItem
      byFile?: Money
      undeclared: unknown
    }

    /** Titled. */
    export type TheTitle = string

    export type LineItem = {
      [key: string]: {
        a?: string
        [key: string]: unknown
      }
    }

    export type Money = string

    /** The root. */
    export type RootInput = {
      /** A cycle. */
      self?: RootInput | undefined
      'by-title'?: TheTitleInput | undefined
      byKey: LineItemInput
      byFile?: MoneyInput | undefined
      undeclared: unknown
    }

    /** Titled. */
    export type TheTitleInput = string

    export type LineItemInput = {
      [key: string]: {
        a?: string | undefined
        [key: string]: unknown
      }
    }

    export type MoneyInput = string
    "
  `)
})
