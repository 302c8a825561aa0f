/** An order that references a money schema, in each format. */

export const SHOP = {
  AVRO: {
    name: 'shop.Money',
    money: '{"type":"record","name":"Money","namespace":"shop","fields":[{"name":"cents","type":"int"}]}',
    order:
      '{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"note","type":"string"},{"name":"total","type":"shop.Money"}]}',
  },
  JSON: {
    name: 'money.json',
    money: '{"$id":"money.json","type":"object","properties":{"cents":{"type":"integer"}}}',
    order:
      '{"title":"shop.Order","type":"object","properties":{"note":{"type":"string"},"total":{"$ref":"money.json"}}}',
  },
  PROTOBUF: {
    name: 'money.proto',
    money: 'syntax = "proto3";\npackage shop;\nmessage Money { int32 cents = 1; }',
    order:
      'syntax = "proto3";\npackage shop;\nimport "money.proto";\nmessage Order { string note = 1; Money total = 2; }',
  },
} as const

export const ORDER = { note: 'héllo', total: { cents: -1250 } }

/** Registers the money schema, and returns the options of a serializer for orders. */
export async function orderOptions(registry, schemaType: keyof typeof SHOP) {
  const { name, money, order } = SHOP[schemaType]
  const subject = `money/${schemaType}`
  const { version } = await registry.register(subject, { schemaType, schema: money })
  return { schema: order, references: [{ name, subject, version }] }
}

export const ORDER_SCHEMA = {
  type: 'record',
  name: 'shop.Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 } },
    { name: 'placed', type: { type: 'long', logicalType: 'timestamp-micros' } },
    { name: 'coupon', type: ['null', 'string'], default: null },
  ],
}

/** An `ORDER_SCHEMA` in the readable form. */
export const ORDER_TEXT =
  '{"id":9007199254740993,"amount":9.90,"placed":"2026-03-01T12:00:00.000Z","coupon":"WINTER"}'
