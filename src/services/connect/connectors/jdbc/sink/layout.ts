/**
 * Maps the fields of a record to the columns of a table.
 *
 * A config or table that does not suit a schema would refuse all its records, so that is never a DataError.
 */

import {
  type Data,
  DataError,
  getField,
  type Schema,
  type SinkRecord,
  type Struct,
  type StructSchema,
  schemas,
} from '../../../api/index.ts'
import { refuseWindowedKey } from '../../../api/windowed-keys.ts'
import type { Database } from '../database/database.ts'
import type { TableId } from '../database/dialect.ts'
import type { RowRecord } from './change-events.ts'
import type { SinkConfig } from './config.ts'

export interface Column {
  readonly name: string
  readonly schema: Schema
  read(record: SinkRecord): Data
}

/** Records with the same layout can share a statement. */
export interface Layout {
  readonly table: TableId
  readonly operation: SinkConfig['insert.mode'] | 'delete'
  readonly keys: readonly Column[]
  readonly others: readonly Column[]
  /** The records lack these columns' values, so they can only update a row that exists. */
  readonly unchanged?: readonly string[]
}

const KAFKA_COLUMNS = ['__connect_topic', '__connect_partition', '__connect_offset']
const SCHEMA_ADVICE =
  "use Avro, Protobuf, JSON Schema, or the JSON converter with schemas.enable=true, for which SQL has FORMAT='JSON_CONNECT'"

/** Selects all fields if `names` is empty. */
function fieldColumns(schema: StructSchema, part: 'key' | 'value', names: readonly string[] = []): Column[] {
  return (names.length > 0 ? names : schema.fields.map((field) => field.name)).map((name) => {
    const field = schema.fields.find((one) => one.name === name)
    if (field === undefined) throw new Error(`The ${part} has no field ${name}, which pk.fields names`)
    return { ...field, read: (record) => getField(record[part] as Struct, name) }
  })
}

function keyColumns(first: SinkRecord, config: SinkConfig): Column[] {
  const { key, keySchema, valueSchema } = first
  const names = config['pk.fields']
  switch (config['pk.mode']) {
    case 'none':
      return []
    case 'kafka': {
      const [topic = '', partition = '', offset = ''] = names.length > 0 ? names : KAFKA_COLUMNS
      return [
        // `TopicKeys` has the last word on this value.
        { name: topic, schema: schemas.string(), read: (record) => record.original.topic },
        { name: partition, schema: schemas.int32(), read: (record) => record.partition },
        { name: offset, schema: schemas.int64(), read: (record) => BigInt(record.offset) },
      ]
    }
    case 'record_value':
      return fieldColumns(valueSchema as StructSchema, 'value', names)
    case 'record_key':
      if (key === null) throw new DataError('The key is null, but pk.mode is record_key')
      refuseWindowedKey(first, 'pk.mode=record_value')
      if (keySchema === null) throw new DataError(`The key has no schema; ${SCHEMA_ADVICE}`)
      if (keySchema.type === 'struct') return fieldColumns(keySchema, 'key', names)
      if (names.length !== 1) throw new Error('The key is a single value, so pk.fields must name one column')
      return [{ name: names[0] as string, schema: keySchema, read: (record) => record.key }]
  }
}

function tableOf(topic: string, config: SinkConfig, database: Database): TableId {
  const label = database.fold(config['table.name.format'].replaceAll(`\${topic}`, topic))
  const parts = label.split('.').map((part) => part.replace(/^(["`])(.*)\1$/, '$2'))
  if (parts.length === 3 && parts[0] === database.url.database) parts.shift()
  if (parts.length > 2 || parts.includes(''))
    throw new Error(`${label} is neither TABLE nor SCHEMA.TABLE; set table.name.format`)
  return { schema: parts.at(-2) ?? null, name: parts.at(-1) as string }
}

export function layoutOf(record: RowRecord, config: SinkConfig, database: Database): Layout {
  const { value, valueSchema } = record
  const table = tableOf(record.topic, config, database)
  const fold = (column: Column): Column => ({ ...column, name: database.fold(column.name) })
  if (value === null) {
    if (!config['delete.enabled'])
      throw new DataError('The record is a tombstone; set delete.enabled=true or filter it')
    return { table, operation: 'delete', keys: keyColumns(record, config).map(fold), others: [] }
  }
  if (valueSchema?.type !== 'struct')
    throw new DataError(`The value is not a struct with a schema; ${SCHEMA_ADVICE}`)
  const keys = keyColumns(record, config)
  const wanted = config['fields.whitelist']
  const others = fieldColumns(valueSchema, 'value')
    .filter(({ name }) => wanted.length === 0 || wanted.includes(name))
    .filter(
      ({ name }) => !keys.some((column) => database.columnKey(column.name) === database.columnKey(name)),
    )
  const operation = config['insert.mode']
  if (others.length === 0 && (keys.length === 0 || operation === 'update'))
    throw new Error('The value has no field to write')
  if (new Set(others.map(({ name }) => database.columnKey(name))).size < others.length)
    throw new Error('Two fields differ only in case, and so name the same column')

  const { unchanged } = record
  if (unchanged === undefined) return { table, operation, keys: keys.map(fold), others: others.map(fold) }
  // An upsert without a NOT NULL column fails even if the row exists.
  const changed = others.filter(({ name }) => !unchanged.includes(name))
  return { table, operation: 'update', keys: keys.map(fold), others: changed.map(fold), unchanged }
}

export function hasSameLayout(a: RowRecord, b: RowRecord): boolean {
  return (
    a.topic === b.topic &&
    a.original.topic === b.original.topic &&
    a.topicId === b.topicId &&
    a.isFromEnvelope === b.isFromEnvelope &&
    a.unchanged?.join() === b.unchanged?.join() &&
    a.keySchema === b.keySchema &&
    a.hasKeySuffix === b.hasKeySuffix &&
    a.valueSchema === b.valueSchema &&
    (a.key === null) === (b.key === null) &&
    (a.value === null) === (b.value === null)
  )
}
