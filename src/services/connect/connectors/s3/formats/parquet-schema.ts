/** Maps Connect's schemas to Parquet's, and its values to what the Parquet writer takes. */

import type { SchemaElement } from 'hyparquet-writer'
import { connectTypeOf, readVariableDecimal, VARIABLE_DECIMAL } from '../../../api/debezium.ts'
import {
  type Data,
  DataError,
  Decimal,
  fromPrimitive,
  getField,
  isStruct,
  type LogicalType,
  logicalTypeOf,
  type Schema,
  type StructSchema,
  Timestamp,
  toPrimitive,
} from '../../../api/index.ts'
import { isTimeOfDay, portableDecimal, rescale } from '../../../api/logical-types.ts'
import {
  checkInt64,
  checkSmallInteger,
  entriesOf,
  inField,
  mismatch,
  resolveNull,
} from '../../../converters/values.ts'

type Type = Omit<SchemaElement, 'name'>

/** The most that Spark, Athena and DuckDB read as a decimal. */
const DEFAULT_PRECISION = 38
/** Arrow refuses a whole file for one wider decimal, so such a column is written as text. */
const PRECISION_MAX = 76

const PRIMITIVES = {
  int8: { type: 'INT32', converted_type: 'INT_8' },
  int16: { type: 'INT32', converted_type: 'INT_16' },
  int32: { type: 'INT32' },
  int64: { type: 'INT64' },
  float32: { type: 'FLOAT' },
  float64: { type: 'DOUBLE' },
  boolean: { type: 'BOOLEAN' },
  string: { type: 'BYTE_ARRAY', converted_type: 'UTF8' },
  bytes: { type: 'BYTE_ARRAY' },
} as const satisfies Record<string, Type>

/**
 * Never INT32 or INT64, whose scale parquet-avro drops: a MapReduce job would read 9.90 as 990. Never BYTE_ARRAY, for
 * which the writer stores zero as no bytes. Arrow and Java refuse that.
 */
function decimalType({ precision, scale }: { precision: number; scale: number }): Type {
  if (precision > PRECISION_MAX) return PRIMITIVES.string
  const annotation = { converted_type: 'DECIMAL', precision, scale } as const
  const largest = new Decimal(10n ** BigInt(precision) - 1n)
  return { type: 'FIXED_LEN_BYTE_ARRAY', type_length: largest.toBytes().length, ...annotation }
}

function logicalType(logical: LogicalType): Type {
  if (logical.kind === 'decimal') return decimalType(portableDecimal(logical, DEFAULT_PRECISION))
  if (logical.kind === 'date') return { type: 'INT32', converted_type: 'DATE' }
  const unit = ({ millis: 'MILLIS', micros: 'MICROS', nanos: 'NANOS' } as const)[logical.unit]
  const type = logical.kind === 'time' ? 'TIME' : 'TIMESTAMP'
  return {
    type: type === 'TIME' && unit === 'MILLIS' ? 'INT32' : 'INT64',
    logical_type: { type, isAdjustedToUTC: true, unit },
    ...(unit !== 'NANOS' && { converted_type: `${type}_${unit}` }),
  }
}

/** The schema's tree in pre-order, as Parquet stores it. */
export function elementsOf(name: string, schema: Schema): SchemaElement[] {
  const head = { name, repetition_type: schema.optional ? 'OPTIONAL' : 'REQUIRED' } as const
  // A column has one scale, so only text holds every value.
  if (schema.name === VARIABLE_DECIMAL) return [{ ...head, ...PRIMITIVES.string }]
  const logical = logicalTypeOf(connectTypeOf(schema) ?? schema)
  if (logical !== null) return [{ ...head, ...logicalType(logical) }]
  switch (schema.type) {
    case 'struct':
      if (schema.fields.length === 0)
        throw new DataError(`Parquet cannot store ${name}, a struct without fields`)
      return [
        { ...head, num_children: schema.fields.length },
        ...schema.fields.flatMap((field) => elementsOf(field.name, field.schema)),
      ]
    case 'array':
      return [
        { ...head, converted_type: 'LIST', num_children: 1 },
        { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
        ...elementsOf('element', schema.items),
      ]
    case 'map':
      return [
        { ...head, converted_type: 'MAP', num_children: 1 },
        { name: 'key_value', repetition_type: 'REPEATED', num_children: 2 },
        ...elementsOf('key', { ...schema.keys, optional: false }),
        ...elementsOf('value', schema.values),
      ]
    default:
      return [{ ...head, ...PRIMITIVES[schema.type] }]
  }
}

/** The values of a struct's fields, in order. */
export function toRow(schema: StructSchema, value: Data): unknown[] {
  if (!isStruct(value)) throw mismatch(schema, value)
  return schema.fields.map((field) => {
    try {
      return toParquet(field.schema, getField(value, field.name))
    } catch (error) {
      throw inField(error, field.name)
    }
  })
}

function toParquet(schema: Schema, given: Data): unknown {
  const present = given ?? resolveNull(schema, false)
  if (present === null) return null
  if (schema.name === VARIABLE_DECIMAL) return String(readVariableDecimal(present))
  const meant = connectTypeOf(schema)
  if (meant !== undefined) return toParquet(meant, fromPrimitive(meant, present))

  const logical = logicalTypeOf(schema)
  if (logical?.kind === 'decimal' && present instanceof Decimal) {
    const { precision, scale } = portableDecimal(logical, DEFAULT_PRECISION)
    const decimal = rescale(present, scale)
    if (decimal.precision > precision) throw new DataError(`The decimal has more than ${precision} digits`)
    return precision > PRECISION_MAX ? String(decimal) : decimal.unscaled
  }
  if (logical?.kind === 'time' && present instanceof Timestamp && !isTimeOfDay(present))
    throw new DataError(
      'A Parquet time must be at least 00:00 and before 24:00; convert it with the Cast transform',
    )

  const value = toPrimitive(schema, present)
  switch (schema.type) {
    case 'struct':
      return Object.fromEntries(toRow(schema, value).map((item, index) => [schema.fields[index]?.name, item]))
    case 'array':
      if (Array.isArray(value)) return value.map((item) => toParquet(schema.items, item))
      break
    case 'map': {
      const keys = { ...schema.keys, optional: false }
      return new Map(
        entriesOf(schema, value).map(([name, item]) => [
          toParquet(keys, name),
          toParquet(schema.values, item),
        ]),
      )
    }
    case 'int64':
      return checkInt64(schema, value)
    case 'int8':
    case 'int16':
    case 'int32':
      return checkSmallInteger(schema, schema.type, value)
    case 'bytes':
      if (Buffer.isBuffer(value)) return value
      break
    default:
      if (typeof value === (schema.type.startsWith('float') ? 'number' : schema.type)) return value
  }
  throw mismatch(schema, value)
}
