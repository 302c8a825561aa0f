/** What the transforms with a `$Key` and a `$Value` variant share. */
import {
  type ConfigDefinition,
  type ConnectRecord,
  type Data,
  DataError,
  defineTransform,
  getField,
  isStruct,
  key,
  type Schema,
  type SchemaAndValue,
  type Struct,
  type StructSchema,
  type TransformContext,
  type TransformPlugin,
} from '../api/index.ts'
import { perSchema } from '../converters/values.ts'

export const PACKAGE = 'org.apache.kafka.connect.transforms'

export type Operation = (operand: SchemaAndValue, record: ConnectRecord) => SchemaAndValue

export const replacesNull = key.boolean({ doc: "A field's default replaces null.", default: false })
export const syntaxVersion = key.choice(['V1', 'V2'], {
  doc: 'With V2, dots select nested fields, and backticks quote a name.',
  default: 'V1',
})

export const PARTS = [
  { part: 'key', suffix: '$Key' },
  { part: 'value', suffix: '$Value' },
] as const

export function partOf(record: ConnectRecord, part: 'key' | 'value'): SchemaAndValue {
  return {
    schema: (part === 'key' ? record.keySchema : record.valueSchema) ?? null,
    value: record[part] ?? null,
  }
}

export function keyAndValue<Config>(
  name: string,
  config: ConfigDefinition<Config>,
  create: (config: Config, context?: TransformContext) => Operation,
): TransformPlugin[] {
  return PARTS.map(({ part, suffix }) =>
    defineTransform({
      name: `${PACKAGE}.${name}${suffix}`,
      config,
      create(parsed, context) {
        const operate = create(parsed, context)
        return (record) => {
          const { schema, value } = operate(partOf(record, part), record)
          return part === 'key'
            ? { ...record, key: value, keySchema: schema }
            : { ...record, value, valueSchema: schema }
        }
      },
    }),
  )
}

/** The fields of a struct, or of a map without a schema. */
export function requireStruct({ schema, value }: SchemaAndValue): Struct {
  if ((schema === null || schema.type === 'struct') && isStruct(value)) return value
  if (schema === null && value instanceof Map) return Object.fromEntries(value)
  throw new DataError(
    `Expected a struct or a JSON object, but found ${value === null ? 'null' : (schema?.type ?? typeof value)}`,
  )
}

export function fieldSchema(schema: Schema, name: string): Schema {
  const field = schema.type === 'struct' ? schema.fields.find((one) => one.name === name) : undefined
  if (field === undefined) throw new DataError(`Unknown field: ${name}`)
  return field.schema
}

const declaredNamesOf = perSchema(({ fields }: StructSchema) => new Set(fields.map(({ name }) => name)))

/** The fields in order, with defaults in place of nulls if `usesDefaults`. Those that a converter has kept unmapped come last, without a schema. */
export function fieldsOf(operand: SchemaAndValue, usesDefaults: boolean): [string, Data, Schema | null][] {
  const struct = requireStruct(operand)
  if (operand.schema === null) return Object.entries(struct).map(([name, value]) => [name, value, null])
  const entries = (operand.schema as StructSchema).fields.map(
    ({ name, schema }): [string, Data, Schema | null] => [
      name,
      getField(struct, name) ?? (usesDefaults ? (schema.defaultValue ?? null) : null),
      schema,
    ],
  )
  const declared = declaredNamesOf(operand.schema as StructSchema)
  for (const name of Object.keys(struct))
    if (!declared.has(name)) entries.push([name, getField(struct, name), null])
  return entries
}

/** As in Kafka, a derived struct keeps the name, version, doc and parameters, but is required and has no default. */
export function withFields(
  { name, version, doc, parameters }: Schema,
  fields: StructSchema['fields'],
): StructSchema {
  const duplicate = fields.find(
    (field, index) => fields.findIndex((other) => other.name === field.name) !== index,
  )
  if (duplicate !== undefined) throw new DataError(`The result would have the field ${duplicate.name} twice`)
  return { type: 'struct', name, version, doc, parameters, fields }
}

/** Splits `a:b` items. */
export function pairsOf(items: readonly string[]): [string, string][] {
  return items.map((item) => item.split(':') as [string, string])
}
