/** Values and schemas in the JSON of Kafka's JsonConverter. */

import {
  type Data,
  DataError,
  Decimal,
  fromPrimitive,
  getField,
  isStruct,
  logicalTypeOf,
  type Schema,
  type Struct,
  type StructSchema,
  setField,
  toPrimitive,
} from '../api/index.ts'
import { rescale } from '../api/logical-types.ts'
import { floatText } from '../api/text.ts'
import { printExactJson } from './exact-json.ts'
import { checkInt64, checkSmallInteger, entriesOf, inField, mismatch, resolveNull } from './values.ts'

export interface JsonOptions {
  readonly isDecimalNumeric: boolean
  readonly replacesNull: boolean
}

const FOR_DEFAULTS: JsonOptions = { isDecimalNumeric: false, replacesNull: true }
const TYPE_NAMES: Readonly<Record<string, string>> = { float32: 'float', float64: 'double' }
const PRIMITIVES = [
  'int8',
  'int16',
  'int32',
  'int64',
  'float32',
  'float64',
  'boolean',
  'string',
  'bytes',
] as const

export function writeValue(schema: Schema, given: Data, options: JsonOptions): string {
  const logical = given ?? resolveNull(schema, options.replacesNull)
  if (logical === null) return 'null'
  if (options.isDecimalNumeric && logical instanceof Decimal) return String(logical)
  const value = toPrimitive(schema, logical)
  switch (schema.type) {
    case 'string':
    case 'boolean':
      if (typeof value !== schema.type) break
      return JSON.stringify(value)
    case 'int64':
      return String(checkInt64(schema, value))
    case 'float32':
    case 'float64':
      if (typeof value !== 'number') break
      return Number.isFinite(value) ? floatText(value, schema.type) : `"${value}"`
    case 'bytes':
      if (!Buffer.isBuffer(value)) break
      return `"${value.toString('base64')}"`
    case 'array':
      if (!Array.isArray(value)) break
      return `[${value.map((item) => writeValue(schema.items, item, options)).join(',')}]`
    case 'map': {
      const pairs = entriesOf(schema, value).map(([name, item]) => [
        writeValue(schema.keys, name, options),
        writeValue(schema.values, item, options),
      ])
      return schema.keys.type === 'string'
        ? `{${pairs.map((pair) => pair.join(':')).join(',')}}`
        : `[${pairs.map((pair) => `[${pair.join(',')}]`).join(',')}]`
    }
    case 'struct': {
      if (!isStruct(value)) break
      let text = ''
      for (const { name, schema: own } of schema.fields)
        try {
          text += `${text && ','}${JSON.stringify(name)}:${writeValue(own, getField(value, name), options)}`
        } catch (error) {
          throw inField(error, name)
        }
      return `{${text}}`
    }
    default:
      return String(checkSmallInteger(schema, schema.type, value))
  }
  throw mismatch(schema, value)
}

/** Fields often repeat their last value, as most of a change event's `source` does. A longer text is not worth retaining. */
const REMEMBERED_LENGTH_MAX = 256

/** Returns a faster `writeValue` for the many values of one schema. Its results start with `prefix`. */
export function writerOf(schema: Schema, options: JsonOptions, prefix = ''): (value: Data) => string {
  if (schema.type === 'struct') return structWriterOf(schema, options, prefix)
  let lastValue: Data | undefined
  let lastText = ''
  return (value) => {
    if (Object.is(value, lastValue)) return lastText
    const text = prefix + writeValue(schema, value, options)
    // An object may change.
    if ((value === null || typeof value !== 'object') && text.length <= REMEMBERED_LENGTH_MAX) {
      lastValue = value
      lastText = text
    }
    return text
  }
}

function structWriterOf(schema: StructSchema, options: JsonOptions, prefix: string): (value: Data) => string {
  const opening = `${prefix}{`
  let fields: { name: string; write: (value: Data) => string }[] | undefined
  return (value) => {
    if (!isStruct(value)) return prefix + writeValue(schema, value, options)
    fields ??= schema.fields.map(({ name, schema: own }, index) => ({
      name,
      write: writerOf(own, options, `${index === 0 ? '' : ','}${JSON.stringify(name)}:`),
    }))

    let text = opening
    for (const { name, write } of fields)
      try {
        text += write(getField(value, name))
      } catch (error) {
        throw inField(error, name)
      }
    return `${text}}`
  }
}

const isNumeric = (json: Data): json is number | bigint | Decimal =>
  typeof json === 'number' || typeof json === 'bigint' || json instanceof Decimal

export function readValue(schema: Schema, json: Data, options: JsonOptions): Data {
  if (json === null) return resolveNull(schema, options.replacesNull)
  if (schema.type === 'bytes' && isNumeric(json) && logicalTypeOf(schema) !== null) return Decimal.from(json)
  return fromPrimitive(schema, readPrimitive(schema, json, options))
}

function readPrimitive(schema: Schema, json: Data, options: JsonOptions): Data {
  switch (schema.type) {
    case 'string':
    case 'boolean':
      if (typeof json !== schema.type) break
      return json
    case 'int64':
      return checkInt64(schema, json instanceof Decimal ? rescale(json, 0).unscaled : json)
    case 'float32':
    case 'float64':
      if (!isNumeric(json) && !['NaN', 'Infinity', '-Infinity'].includes(json as string)) break
      return schema.type === 'float32' ? Math.fround(Number(String(json))) : Number(String(json))
    case 'bytes':
      if (typeof json !== 'string' || !/^[A-Za-z0-9+/]*={0,2}$/.test(json)) break
      return Buffer.from(json, 'base64')
    case 'array':
      if (!Array.isArray(json)) break
      return json.map((item) => readValue(schema.items, item, options))
    case 'map': {
      const pairs: Data[] = Array.isArray(json) ? json : isStruct(json) ? Object.entries(json) : [null]
      if (!pairs.every((pair): pair is [Data, Data] => Array.isArray(pair) && pair.length === 2)) break
      return new Map(
        pairs.map(([name, item]) => [
          readValue(schema.keys, name, options),
          readValue(schema.values, item, options),
        ]),
      )
    }
    case 'struct': {
      if (!isStruct(json)) break
      const struct: Record<string, Data> = {}
      for (const { name, schema: own } of schema.fields)
        try {
          const isGiven = Object.hasOwn(json, name)
          setField(
            struct,
            name,
            isGiven ? readValue(own, getField(json, name), options) : resolveNull(own, true),
          )
        } catch (error) {
          throw inField(error, name)
        }
      return struct
    }
    default:
      return checkSmallInteger(schema, schema.type, json instanceof Decimal ? json.toNumber() : json)
  }
  throw mismatch(schema, json)
}

export function writeSchema(schema: Schema, options: JsonOptions, field?: string): string {
  const { type, optional = false, name, version, doc, parameters, defaultValue } = schema
  let text = `{"type":"${TYPE_NAMES[type] ?? type}"`
  if (type === 'array') text += `,"items":${writeSchema(schema.items, options)}`
  if (type === 'map')
    text += `,"keys":${writeSchema(schema.keys, options)},"values":${writeSchema(schema.values, options)}`
  if (type === 'struct')
    text += `,"fields":[${schema.fields.map((one) => writeSchema(one.schema, options, one.name)).join(',')}]`
  text += `,${printExactJson({ optional, name, version, doc, parameters }).slice(1, -1)}`
  if (defaultValue != null) text += `,"default":${writeValue(schema, defaultValue, options)}`
  return `${text}${field === undefined ? '' : `,"field":${JSON.stringify(field)}`}}`
}

function readShape(json: Struct): Schema {
  const { type, fields } = json
  if (type === 'array') return { type, items: readSchema(json.items) }
  if (type === 'map') return { type, keys: readSchema(json.keys), values: readSchema(json.values) }
  if (type === 'struct') {
    if (!Array.isArray(fields) || !fields.every((one) => typeof one?.field === 'string'))
      throw new DataError('A struct schema needs "fields", each with a name in "field"')
    return { type, fields: fields.map((one) => ({ name: one.field, schema: readSchema(one) })) }
  }
  const primitive = PRIMITIVES.find((one) => (TYPE_NAMES[one] ?? one) === type)
  if (primitive === undefined) throw new DataError('A schema has a missing or unknown "type"')
  return { type: primitive }
}

export function readSchema(json: Data | undefined): Schema {
  if (!isStruct(json)) throw new DataError('A schema must be a JSON object')
  const { name, version, doc, parameters } = json
  const schema: Schema = {
    ...readShape(json),
    optional: json.optional === true,
    ...(typeof name === 'string' && { name }),
    ...(typeof version === 'number' && { version }),
    ...(typeof doc === 'string' && { doc }),
    ...(isStruct(parameters) && {
      parameters: Object.fromEntries(Object.entries(parameters).map(([one, text]) => [one, String(text)])),
    }),
  }
  return json.default == null
    ? schema
    : { ...schema, defaultValue: readValue(schema, json.default, FOR_DEFAULTS) }
}
