/** Turns values into JSON documents, and schemas into the mappings that fit them. */
import {
  type Data,
  DataError,
  Decimal,
  getField,
  logicalTypeOf,
  type Schema,
  type Struct,
  Timestamp,
} from '../../api/index.ts'
import { NANOS_PER } from '../../api/logical-types.ts'
import { floatText } from '../../api/text.ts'

const FIELD_TYPES = {
  int8: 'byte',
  int16: 'short',
  int32: 'integer',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  boolean: 'boolean',
  bytes: 'binary',
} as const

/** What dynamic mapping gives a string. */
const TEXT_MAPPING = { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: 256 } } }

/** A count of milliseconds is what Confluent's sink writes. Anything finer needs ISO 8601 to be read as a date. */
function temporalJson(schema: Schema | null, value: Timestamp): string {
  const logical = logicalTypeOf(schema)
  if (logical?.kind === 'time' || (logical?.kind === 'timestamp' && logical.unit === 'millis'))
    return String(value.epochNanos / NANOS_PER[logical.unit])
  if (Number.isNaN(value.toDate().getTime()))
    throw new DataError('The year of a date or timestamp is out of range')
  return `"${logical?.kind === 'date' ? String(value).split('T')[0] : value}"`
}

/** Numbers keep all of their digits. A float has a fraction, so that dynamic mapping does not take it for an integer. */
export function toJson(schema: Schema | null, value: Data, compactsMaps: boolean): string {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new DataError(`JSON has no ${value}`)
  if (typeof value === 'number' && (schema?.type === 'float32' || schema?.type === 'float64'))
    return floatText(value, schema.type)
  if (typeof value === 'bigint' || value instanceof Decimal) return String(value)
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (value instanceof Timestamp) return temporalJson(schema, value)
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`
  const print = (itemSchema: Schema | null, item: Data): string => toJson(itemSchema, item, compactsMaps)
  if (Array.isArray(value))
    return `[${value.map((item) => print(schema?.type === 'array' ? schema.items : null, item)).join(',')}]`
  if (schema?.type === 'struct') {
    const members = schema.fields.map(
      (field) =>
        `${JSON.stringify(field.name)}:${print(field.schema, getField(value as Struct, field.name))}`,
    )
    return `{${members.join(',')}}`
  }
  const { keys = null, values = null } = schema?.type === 'map' ? schema : {}
  const entries: [Data, Data][] = value instanceof Map ? [...value] : Object.entries(value)
  if (keys === null || (compactsMaps && keys.type === 'string'))
    return `{${entries.map(([name, item]) => `${JSON.stringify(String(name))}:${print(values, item)}`).join(',')}}`
  return `[${entries.map(([name, item]) => `{"key":${print(keys, name)},"value":${print(values, item)}}`).join(',')}]`
}

export function mappingOf(schema: Schema, compactsMaps: boolean): object {
  const kind = logicalTypeOf(schema)?.kind
  if (kind !== undefined) return { type: kind === 'decimal' ? 'double' : kind === 'time' ? 'long' : 'date' }
  switch (schema.type) {
    case 'string':
      return TEXT_MAPPING
    case 'array':
      return mappingOf(schema.items, compactsMaps)
    case 'map':
      if (compactsMaps && schema.keys.type === 'string') return { properties: {} }
      return {
        properties: {
          key: mappingOf(schema.keys, compactsMaps),
          value: mappingOf(schema.values, compactsMaps),
        },
      }
    case 'struct':
      return {
        properties: Object.fromEntries(
          schema.fields.map((field) => [field.name, mappingOf(field.schema, compactsMaps)]),
        ),
      }
    default:
      return { type: FIELD_TYPES[schema.type] }
  }
}
