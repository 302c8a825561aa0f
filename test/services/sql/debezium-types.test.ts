/** The columns that SQL infers for Debezium's logical types. */
import { expect, it } from 'vitest'
import { avroShape } from '../../../src/services/sql/formats/avro.ts'
import { jsonSchemaShape } from '../../../src/services/sql/formats/json-schema.ts'
import { inferType, readerOf } from '../../../src/services/sql/formats/shape.ts'

it.each([
  ['Date', 'int', 18_263, 'DATE'],
  ['Time', 'int', 3_723_004, 'TIME'],
  ['Timestamp', 'long', 1_577_934_245_123n, 'TIMESTAMP'],
])("infers Debezium's %s, and still reads it into a column of integers", (name, type, count, kind) => {
  const title = `io.debezium.time.${name}`
  const avro = avroShape({ formatted: () => JSON.stringify({ type, 'connect.name': title }) })
  const json = jsonSchemaShape(JSON.stringify({ type: 'integer', title }), [])
  expect([avro, json].map((shape) => inferType(shape, false).kind)).toEqual([kind, kind])
  expect([kind, 'BIGINT'].map((column) => readerOf(avro, { kind: column })(count))).toEqual([
    Number(count),
    BigInt(count),
  ])
})
