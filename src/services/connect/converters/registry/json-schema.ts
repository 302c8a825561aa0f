/** Maps between Connect's schemas and JSON Schema, with the `connect.*` keywords of Confluent's converter. */
import { type Data, DataError, isStruct, logicalTypeOf, type Schema, type Struct } from '../../api/index.ts'
import { parseExactJson, printExactJson } from '../exact-json.ts'
import { readValue, writeValue } from '../json-data.ts'
import { decodeUtf8 } from '../simple.ts'
import { type Format, registryConverter } from './converter.ts'
import { allOptional, outlineOf, readOpenValue } from './open-json-schema.ts'

const OPTIONS = { isDecimalNumeric: true, replacesNull: false }
const JSON_TYPES = {
  int8: 'integer',
  int16: 'integer',
  int32: 'integer',
  int64: 'integer',
  float32: 'number',
  float64: 'number',
  boolean: 'boolean',
  string: 'string',
  bytes: 'string',
} as const
const PLAIN_TYPES = new Map<Data | undefined, keyof typeof JSON_TYPES>([
  ['integer', 'int64'],
  ['number', 'float64'],
  ['boolean', 'boolean'],
  ['string', 'string'],
])

function shapeOf(schema: Schema): object {
  if (schema.type === 'array') return { type: 'array', items: jsonSchemaOf(schema.items) }
  if (schema.type === 'map') {
    if (schema.keys.type !== 'string') throw new DataError('JSON Schema supports only maps with string keys')
    return { type: 'object', 'connect.type': 'map', additionalProperties: jsonSchemaOf(schema.values) }
  }
  if (schema.type === 'struct') {
    const properties = schema.fields.map((field, index) => [
      field.name,
      { ...jsonSchemaOf(field.schema), 'connect.index': index },
    ])
    return { type: 'object', properties: Object.fromEntries(properties) }
  }
  const type = logicalTypeOf(schema)?.kind === 'decimal' ? 'number' : JSON_TYPES[schema.type]
  return { type, 'connect.type': type === schema.type ? undefined : schema.type }
}

function jsonSchemaOf(schema: Schema): object {
  const own = {
    ...shapeOf(schema),
    title: schema.name,
    description: schema.doc,
    'connect.version': schema.version,
    'connect.parameters': schema.parameters,
  }
  return schema.optional ? { oneOf: [{ type: 'null' }, own] } : own
}

function connectShapeOf(json: Struct): Schema | null {
  const type = Array.isArray(json.type) ? json.type.filter((one) => one !== 'null').join() : json.type
  if (type === 'array') {
    const items = connectSchemaOf(json.items)
    return items && { type, items }
  }
  if (type !== 'object') {
    const declared = String(json['connect.type'])
    const primitive = Object.hasOwn(JSON_TYPES, declared)
      ? (declared as keyof typeof JSON_TYPES)
      : PLAIN_TYPES.get(type)
    return primitive === undefined ? null : { type: primitive }
  }
  if (!isStruct(json.properties)) {
    const values = connectSchemaOf(json.additionalProperties)
    return values && { type: 'map', keys: { type: 'string' }, values }
  }
  const indexOf = (property: Data): number => Number((property as Struct)?.['connect.index'] ?? 0)
  const fields: { name: string; schema: Schema }[] = []
  for (const [name, property] of Object.entries(json.properties).sort(
    ([, a], [, b]) => indexOf(a) - indexOf(b),
  )) {
    const schema = connectSchemaOf(property)
    if (schema === null) return null
    const isRequired =
      Object.hasOwn(property as Struct, 'connect.index') ||
      (Array.isArray(json.required) && json.required.includes(name))
    fields.push({ name, schema: isRequired ? schema : { ...schema, optional: true } })
  }
  return { type: 'struct', fields }
}

/** Null if Connect's model cannot express it, as with references or unions. Such records are read without a schema. */
function connectSchemaOf(json: Data | undefined): Schema | null {
  if (!isStruct(json) || json.allOf !== undefined || json.$ref !== undefined) return null
  const branches = json.oneOf ?? json.anyOf
  if (Array.isArray(branches)) {
    const others = branches.filter((branch) => branch?.type !== 'null')
    const only = others.length === 1 ? connectSchemaOf(others[0]) : null
    return only && { ...only, optional: only.optional || branches.length > 1 }
  }
  const shape = connectShapeOf(json)
  const { title, 'connect.version': version, 'connect.parameters': parameters } = json
  return (
    shape && {
      ...shape,
      optional: Array.isArray(json.type) && json.type.includes('null'),
      ...(typeof title === 'string' && { name: title }),
      ...(typeof version === 'number' && { version }),
      ...(isStruct(parameters) && { parameters: parameters as Record<string, string> }),
    }
  )
}

export function jsonSchemaWriter(schema: Schema): ReturnType<Format['writer']> {
  return {
    text: printExactJson(jsonSchemaOf({ ...schema, optional: false })),
    toValue: (data) => parseExactJson(writeValue(schema, data, OPTIONS)),
  }
}

export const jsonSchemaConverter = registryConverter('io.confluent.connect.json.JsonSchemaConverter', {
  schemaType: 'JSON',
  writer: jsonSchemaWriter,
  reader(writer, keepsUnmapped) {
    const declared = parseExactJson(writer.canonical)
    const mapped = connectSchemaOf(keepsUnmapped ? outlineOf(declared) : declared)
    const schema = mapped && keepsUnmapped ? allOptional(mapped) : mapped
    const read = keepsUnmapped ? readOpenValue : readValue
    return (payload) => {
      const json = parseExactJson(decodeUtf8(payload))
      return { schema, value: schema === null ? json : read(schema, json, OPTIONS) }
    }
  },
})
