/** Prepares the rows of Debezium's change events for indexing. */
import {
  connectTypeOf,
  isKeyChange,
  lostValueError,
  Placeholder,
  readVariableDecimal,
  VARIABLE_DECIMAL,
  ZONED_TIMESTAMP,
} from '../../api/debezium.ts'
import {
  type Data,
  fromPrimitive,
  getField,
  isStruct,
  type Schema,
  type SinkRecord,
  type Struct,
  type StructSchema,
  schemas,
} from '../../api/index.ts'
import { perSchema } from '../../converters/values.ts'
import type { ElasticsearchConfig } from './config.ts'

/** Only a mapping is made from a decimal's or a zoned timestamp's new schema, so their scale and unit do not matter. */
const toConnectSchema: (schema: Schema) => Schema = perSchema((schema: Schema): Schema => {
  if (schema.name === VARIABLE_DECIMAL) return schemas.decimal(0)
  if (schema.name === ZONED_TIMESTAMP) return schemas.timestamp('micros')
  if (schema.type === 'array') return { ...schema, items: toConnectSchema(schema.items) }
  if (schema.type !== 'struct') return connectTypeOf(schema) ?? schema
  const fields = schema.fields.map((field) => ({ ...field, schema: toConnectSchema(field.schema) }))
  return { ...schema, fields }
})

/** A zoned timestamp is in ISO 8601 already. */
function toConnectValue(schema: Schema, value: Data): Data {
  if (value === null) return null
  if (schema.name === VARIABLE_DECIMAL) return readVariableDecimal(value)
  if (schema.type === 'array' && Array.isArray(value))
    return value.map((item) => toConnectValue(schema.items, item))
  if (schema.type === 'struct' && isStruct(value))
    return Object.fromEntries(
      schema.fields.map((field) => [field.name, toConnectValue(field.schema, getField(value, field.name))]),
    )
  const meant = connectTypeOf(schema)
  return meant === undefined ? value : fromPrimitive(meant, value)
}

export class ChangeEvents {
  readonly #config: ElasticsearchConfig
  readonly #placeholder: Placeholder

  constructor(config: ElasticsearchConfig) {
    this.#config = config
    this.#placeholder = new Placeholder(config['unavailable.value.placeholder'])
  }

  withConnectTypes(record: SinkRecord): SinkRecord {
    const { value, valueSchema } = record
    if (valueSchema === null || !this.#config['debezium.types.enabled']) return record
    return { ...record, value: toConnectValue(valueSchema, value), valueSchema: toConnectSchema(valueSchema) }
  }

  /** For a record that is written over the document of its key. */
  withoutUnchanged(record: SinkRecord): SinkRecord {
    const unchanged = this.#placeholder.fieldsIn(record.value)
    if (unchanged[0] === undefined) return record
    if (isKeyChange(record)) throw lostValueError(unchanged[0])
    // An update takes no external version, so it cannot be mixed with writes that have one.
    if (this.#config['write.method'] !== 'upsert')
      throw new Error(
        `The event lacks the unchanged value of field ${unchanged[0]}, which a new document would lose; set write.method=upsert`,
      )

    const schema = record.valueSchema as StructSchema | null
    const members = Object.entries(record.value as Struct).filter(([name]) => !unchanged.includes(name))
    const fields = schema?.fields.filter(({ name }) => !unchanged.includes(name)) ?? []
    return { ...record, value: Object.fromEntries(members), valueSchema: schema && { ...schema, fields } }
  }
}
