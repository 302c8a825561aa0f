/** The JSON of Kafka Connect's JsonConverter, in which each record has its schema: `{"schema":…,"payload":…}`. */
import { isJsonObject, type Json, type JsonObject, printJson } from '../../../serde/json.ts'
import { Decimal } from '../../../serde/values.ts'
import { readJson } from '../types/json-readers.ts'
import { objectWriter } from '../types/json-writers.ts'
import {
  BIGINT,
  BYTES,
  type Field,
  INTEGER,
  type Row,
  type SqlType,
  STRING,
  structType,
} from '../types/sql-types.ts'
import { CONNECT_PREFIX, MEANINGS } from './connect-types.ts'
import { mapShape, type Shape } from './shape.ts'

const ENVELOPE_START = /^\s*\{\s*"(schema|payload)"\s*:/
const PAYLOAD = ',"payload":'
const SCHEMAS_MAX = 100
const STORED_TYPES: ReadonlyMap<unknown, SqlType> = new Map([
  ['bytes', BYTES],
  ['int32', INTEGER],
  ['int64', BIGINT],
])

function decimalMeaning({ parameters }: JsonObject): Shape {
  const scale = Number(isJsonObject(parameters) ? printJson(parameters.scale ?? null).replaceAll('"', '') : 0)
  return {
    kind: 'leaf',
    type: { kind: 'DECIMAL', precision: 64, scale },
    decode: (bytes: Buffer) => Decimal.fromBytes(bytes, scale),
  }
}

/** It is exact only in its nesting and in the values that have a meaning. The others are read by the types of their columns. */
function shapeOf(schema: Json | undefined): Shape {
  if (!isJsonObject(schema)) return { kind: 'leaf', type: STRING }
  const meaning =
    schema.name === `${CONNECT_PREFIX}Decimal` ? decimalMeaning(schema) : MEANINGS.get(schema.name)
  if (schema.type === 'array') return { kind: 'array', item: shapeOf(schema.items) }
  if (schema.type === 'map') return mapShape(shapeOf(schema.keys), shapeOf(schema.values))
  if (schema.type !== 'struct')
    return { kind: 'leaf', type: STORED_TYPES.get(schema.type) ?? STRING, meaning }
  const fields = Array.isArray(schema.fields) ? schema.fields.filter(isJsonObject) : []
  return {
    kind: 'struct',
    meaning,
    fields: () => fields.map((field) => ({ name: String(field.field), shape: shapeOf(field) })),
  }
}

function isEnvelope(json: Json): json is { schema: Json; payload: Json } {
  if (!isJsonObject(json) || Object.keys(json).sort().join() !== 'payload,schema') return false
  return json.schema === null || (isJsonObject(json.schema) && typeof json.schema.type === 'string')
}

function parseIfValid(text: string): Json | undefined {
  try {
    return readJson(text)
  } catch {
    // The caller parses the whole record instead, which reports the error.
    return undefined
  }
}

/** The schema in an envelope, as text. Null for any other bytes. */
export function envelopeSchemaOf(bytes: Buffer | null): string | null {
  const text = bytes?.toString() ?? ''
  const json = ENVELOPE_START.test(text) ? parseIfValid(text) : undefined
  return json !== undefined && isEnvelope(json) ? printJson(json.schema) : null
}

/** `open` returns the reader of one schema's payloads. `readPlain` receives a record that is no envelope. */
export function envelopeReader(
  open: (shape: Shape) => (payload: Json) => Row | null,
  readPlain: (text: string) => Row | null,
): (text: string) => Row | null {
  const readers = new Map<string, ReturnType<typeof open>>()
  /** The start of the last envelope. Most records repeat it, and it is often ten times as long as their payload. */
  let last: { readonly prefix: string; readonly read: ReturnType<typeof open> } | null = null
  return (text) => {
    if (!ENVELOPE_START.test(text)) return readPlain(text)
    if (last !== null && text.endsWith('}') && text.slice(0, last.prefix.length) === last.prefix) {
      const payload = parseIfValid(text.slice(last.prefix.length, -1))
      if (payload !== undefined) return last.read(payload)
    }

    const json = readJson(text)
    if (!isEnvelope(json)) return readPlain(text)
    const schemaText = printJson(json.schema)
    if (readers.size >= SCHEMAS_MAX) readers.clear()
    const read = readers.get(schemaText) ?? open(shapeOf(json.schema))
    readers.set(schemaText, read)
    last = { prefix: `{"schema":${schemaText}${PAYLOAD}`, read }
    return read(json.payload)
  }
}

const PRIMITIVE_SCHEMAS: Readonly<Record<string, object>> = {
  BOOLEAN: { type: 'boolean' },
  INTEGER: { type: 'int32' },
  BIGINT: { type: 'int64' },
  DOUBLE: { type: 'double' },
  STRING: { type: 'string' },
  BYTES: { type: 'bytes' },
  DATE: { type: 'int32', name: `${CONNECT_PREFIX}Date`, version: 1 },
  TIME: { type: 'int32', name: `${CONNECT_PREFIX}Time`, version: 1 },
  TIMESTAMP: { type: 'int64', name: `${CONNECT_PREFIX}Timestamp`, version: 1 },
}

function schemaOf(type: SqlType): object {
  const optional = (inner: SqlType): object => ({ ...schemaOf(inner), optional: true })
  switch (type.kind) {
    case 'DECIMAL':
      return {
        type: 'bytes',
        name: `${CONNECT_PREFIX}Decimal`,
        version: 1,
        parameters: { scale: String(type.scale), 'connect.decimal.precision': String(type.precision) },
      }
    case 'ARRAY':
      return { type: 'array', items: optional(type.item) }
    case 'MAP':
      return { type: 'map', keys: optional(type.key), values: optional(type.value) }
    case 'STRUCT':
      return {
        type: 'struct',
        fields: type.fields.map((field) => ({ ...optional(field.type), field: field.name })),
      }
    default:
      return PRIMITIVE_SCHEMAS[type.kind] as object
  }
}

/** Decimals are numbers, which every JsonConverter reads, whatever its `decimal.format`. */
export function envelopeWriter(fields: readonly Field[]): (row: Row) => string {
  const prefix = `{"schema":${JSON.stringify({ ...schemaOf(structType(fields)), optional: false })}${PAYLOAD}`
  const write = objectWriter(fields, 'numbers')
  return (row) => `${prefix}${write(row)}}`
}
