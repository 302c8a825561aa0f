/** Turns CREATE STREAM and CREATE TABLE into a source, with columns from the registry where none are declared. */

import { excerpt } from '../../../common/errors.ts'
import { SqlError } from '../errors.ts'
import { asksForNulls } from '../execution/failures.ts'
import { type Format, type Side, schemaTypeOf, wrappingsOf } from '../formats/format.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import { typeOfSchema } from '../formats/serializers.ts'
import type { ColumnDefinition, CreateSource } from '../syntax/ast.ts'
import { BYTES, type Field, printType, quoteName, sameType } from '../types/sql-types.ts'
import { checkSource, timestampOf } from './checks.ts'
import type { Config } from './config.ts'
import { propertyOf } from './config.ts'
import { columnsOf, HEADERS_TYPE, type Source, type SourceColumn } from './source.ts'
import { formatNamed, SOURCE_PROPERTIES, WithClause } from './with-clause.ts'

function declaredColumn(
  { name, type, constraint, headerKey }: ColumnDefinition,
  { sourceKind }: CreateSource,
): SourceColumn {
  if (constraint === null) return { name, type, role: 'value' }
  if (constraint === 'HEADER' || constraint === 'HEADERS') {
    const expected = constraint === 'HEADER' ? BYTES : HEADERS_TYPE
    if (!sameType(type, expected))
      throw new SqlError(`The ${constraint} column ${quoteName(name)} must be ${printType(expected)}`)
    return { name, type, role: 'headers', headerKey }
  }
  const expected = sourceKind === 'TABLE' ? 'PRIMARY KEY' : 'KEY'
  if (constraint !== expected)
    throw new SqlError(
      `Column ${quoteName(name)}: the key of a ${sourceKind.toLowerCase()} is declared with ${expected}`,
    )
  return { name, type, role: 'key' }
}

function checkDistinctHeaders(columns: readonly SourceColumn[]): void {
  const keys = columns.flatMap(({ headerKey }) => headerKey ?? [])
  const repeated = keys.find((key, index) => keys.indexOf(key) !== index)
  if (repeated !== undefined) throw new SqlError(`Two columns have the header ${excerpt(repeated)}`)
}

/** The columns that a registered schema describes. Null if the subject has no schema. */
export async function inferColumns(
  side: Side,
  format: Format,
  topic: string,
  schemas: SchemaStore,
): Promise<Field[] | null> {
  const { schemaId } = format
  const schema = await (schemaId === undefined
    ? schemas.latest(`${topic}-${side}`)
    : schemas.byId(schemaId, `${topic}-${side}`))
  if (schema === null && schemaId !== undefined)
    throw new SqlError(`The registry has no schema with the id ${schemaId}`)
  if (schema === null) return null
  const type = typeOfSchema(schema, format)
  if (format.isUnwrapped) return [{ name: side === 'key' ? 'ROWKEY' : 'ROWVAL', type }]
  if (type.kind !== 'STRUCT')
    throw new SqlError(
      `The schema of ${topic}-${side} is ${printType(type)}, and not a record. Set WRAP_SINGLE_VALUE=false.`,
    )
  return [...type.fields]
}

export async function declaredSource(
  statement: CreateSource,
  text: string,
  config: Config,
  schemas: SchemaStore,
): Promise<Source> {
  const clause = new WithClause(statement.properties, SOURCE_PROPERTIES)
  const topic = clause.text('KAFKA_TOPIC')
  if (topic === undefined) throw new SqlError("The WITH clause needs KAFKA_TOPIC='…'")
  const declared = { columns: statement.columns.map((column) => declaredColumn(column, statement)) }

  checkDistinctHeaders(declared.columns)

  const resolve = async (side: Side): Promise<{ format: Format; columns: SourceColumn[] }> => {
    const preset = propertyOf(config, `ksql.persistence.default.format.${side}`)
    const name = clause.formatName(side) ?? (preset === null ? undefined : formatNamed(preset))
    if (name === undefined) throw new SqlError("The WITH clause needs a VALUE_FORMAT, such as 'JSON'")
    const columns = columnsOf(declared, side)
    const infers = columns.length === 0 && schemaTypeOf({ name }) !== null
    const count = infers ? 1 : columns.length
    const isUnwrapped =
      side === 'key'
        ? count === 1 && wrappingsOf(name).unwrapped
        : clause.isValueUnwrapped(
            name,
            count,
            infers ? undefined : config.get('ksql.persistence.wrap.single.values'),
          )

    const format = { ...clause.format(side, name), isUnwrapped }
    if (!infers && format.schemaId !== undefined)
      throw new SqlError(`Declare ${side} columns or set ${side.toUpperCase()}_SCHEMA_ID, but not both`)
    const fields = infers ? await inferColumns(side, format, topic, schemas) : columns
    if (fields === null)
      throw new SqlError(
        `The registry has no subject ${topic}-${side} to infer the ${side} columns from. Declare them${side === 'key' ? ", or set KEY_FORMAT='NONE'" : ''}.`,
      )
    return { format, columns: fields.map((field) => ({ ...field, role: side })) }
  }

  const key = await resolve('key')
  const value = await resolve('value')
  if (key.columns.length + value.columns.length === 0)
    throw new SqlError(
      `Declare the columns: the format ${value.format.name} has no schema to infer them from`,
    )

  const window = clause.window()
  if (window !== null && key.columns.length === 0)
    throw new SqlError('WINDOW_TYPE needs a key column, because a window is part of the key')

  const others =
    columnsOf(declared, 'value').length > 0
      ? declared.columns.filter(({ role }) => role !== 'key')
      : [...value.columns, ...columnsOf(declared, 'headers')]
  const columns = [...key.columns, ...others]
  const exactSides = (['key', 'value'] as const).filter(
    (side) => ({ key, value })[side].format.name === 'PROTOBUF' && columnsOf(declared, side).length === 0,
  )
  return checkSource({
    name: statement.name,
    kind: statement.sourceKind,
    topic,
    columns,
    keyFormat: key.format,
    valueFormat: value.format,
    window,
    timestamp: timestampOf(clause, columns),
    isReadOnly: statement.isReadOnly,
    isDerived: false,
    usesRecordSchemas: true,
    ...(exactSides.length > 0 && !asksForNulls(config) && { exactSides }),
    statement: text,
  })
}
