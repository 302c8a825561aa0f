/** Compiles the generated types together with values that the codecs decoded. */
import { expect, it } from 'vitest'
import { Decimal, Timestamp, typescriptTypes } from '../../src/serde/index.ts'
import { checkTypes } from '../support/compiler.ts'
import { ORDER_SCHEMA } from './shop-schemas.ts'
import { avro, field, fixture, jsonSchema, protobuf, record } from './support.ts'

const CASES = [
  {
    parsed: avro(
      record('a.Order', {
        id: field('long', { doc: '*/ not code' }),
        price: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
        at: ['null', { type: 'long', logicalType: 'timestamp-micros' }],
        parent: ['null', 'Order'],
        day: field(record('Date', {}), { default: {} }),
        either: { type: 'array', items: [record('b.Buffer', { raw: 'bytes' }), record('c.Buffer', {})] },
        kinds: { type: 'map', values: { type: 'enum', name: 'class', symbols: ['A'] } },
      }),
    ),
    value: {
      id: 1,
      price: 1,
      at: new Date(0),
      parent: null,
      either: [{ 'b.Buffer': { raw: Buffer.of(1) } }],
      kinds: { k: 'A' },
    },
    wrong: { id: 1 },
  },
  {
    parsed: jsonSchema({
      type: 'object',
      required: ['id'],
      properties: {
        id: { type: 'integer' },
        "it's": { enum: ['a"b', 1, null] },
        next: { oneOf: [{ type: 'null' }, { $ref: '#' }] },
        pair: { type: 'array', items: [{ type: 'string' }, { $ref: '#/$defs/1st' }], additionalItems: false },
        both: {
          allOf: [{ properties: { a: { type: 'boolean' } } }, { type: 'object', additionalProperties: true }],
        },
      },
      $defs: { '1st': { type: 'number' } },
    }),
    value: {
      id: 2n ** 60n,
      "it's": 'a"b',
      next: { id: 1 },
      pair: ['a', Decimal.from('0.1234567890123456789012')],
      both: { a: true },
      extra: 1,
    },
    wrong: { pair: [1] },
  },
  {
    parsed: protobuf(fixture('proto3.proto').replace(/(message Rule \{[\s\S]*?\n\})([\s\S]*)/, '$2$1')),
    value: {
      order_id: 1,
      lines: [{ unit: 'KILO' }],
      by_sku: { a: {} },
      placed_at: new Date(0),
      card: 'x',
      status: 9,
    },
    wrong: { card: 1 },
  },
]

function literal(value): string {
  if (typeof value === 'bigint') return `${value}n`
  if (value instanceof Decimal || value instanceof Timestamp)
    return `${value.constructor.name}.from('${value}')`
  if (value instanceof Date) return 'new Date()'
  if (Buffer.isBuffer(value)) return 'Buffer.of()'
  if (Array.isArray(value)) return `[${value.map(literal)}]`
  if (value === null || typeof value !== 'object') return JSON.stringify(value)
  return `{${Object.entries(value).map(([key, item]) => `${JSON.stringify(key)}: ${literal(item)}`)}}`
}

/** Returns the errors of each file. */
function compile(files: Record<string, string>): Record<string, string> {
  const { stdout } = checkTypes(files, { noUnusedLocals: false })
  const errors = Object.groupBy(stdout.split(/^(?=\S)/m), (error) => error.split('.mts(')[0])
  return Object.fromEntries(Object.entries(errors).map(([name, texts]) => [name, texts.join('')]))
}

it('accepts what the codecs decode and encode, and refuses other values', () => {
  const files = {}
  for (const [index, { parsed, value, wrong }] of CASES.entries()) {
    const decoded = parsed.codec().decode(parsed.codec().encode(value))
    const header = `import { Decimal, Timestamp } from 'sluice/serde'
      import type { MyValue, MyValueInput } from './types-${index}.mjs'\n`
    files[`types-${index}`] = typescriptTypes(parsed, 'my-value')
    files[`right-${index}`] = `${header}export const value: MyValue = ${literal(decoded)}
      export const inputs: MyValueInput[] = [value, ${literal(value)}]`
    files[`wrong-${index}`] = `${header}export const value: MyValue = ${literal({ ...decoded, ...wrong })}`
  }
  const errors = compile(files)
  expect(Object.keys(errors), Object.values(errors).join('')).toEqual(['wrong-0', 'wrong-1', 'wrong-2'])
})

it('lets a producer send the input type, gives a consumer the decoded type, and names the wrong field', () => {
  const header = `import { type Client, defineTopic, serializers, type Topic, type Transaction } from 'sluice/client'
    import { avroSerializer, type RegistryClient } from 'sluice/serde'
    import type { Order, OrderInput } from './order.mjs'
    declare const client: Client, registry: RegistryClient, transaction: Transaction
    const orders = defineTopic('orders', { key: serializers.string, value: avroSerializer<Order, OrderInput>(registry) })
    const value = { id: 1, amount: '12.50', placed: new Date() }\n`
  const errors = compile({
    order: typescriptTypes(avro(ORDER_SCHEMA), 'Order'),
    right: `${header}const { offset } = await client.producer().send(orders, { key: 'k', value })
      const [first] = await transaction.send(orders, [{ value }])
      for await (const record of client.consumer({ topics: [orders] })) record.value?.amount.unscaled
      const narrow: Topic<string, Order> = orders
      const any: Topic<unknown, unknown> = orders
      const resend = <K, V>(topic: Topic<K, V>, value: V) => client.producer().send<K, V>(topic, { value })`,
    one: `${header}client.producer().send(orders, { key: 'k', value: { ...value, amount: true } })`,
    many: `${header}transaction.send(orders, [{ key: 'k', value: { ...value, cupon: 'X' } }])`,
    plain: `${header}client.producer().send('orders', { key: 'k', value: 5 })`,
  })
  expect(errors).toEqual({
    one: expect.stringMatching(/Type '(true|boolean)' is not assignable to type '.*Decimal/),
    many: expect.stringContaining("'cupon' does not exist in type 'OrderInput'"),
    plain: expect.stringContaining("Type 'number' is not assignable to type 'Bytes"),
  })
})
