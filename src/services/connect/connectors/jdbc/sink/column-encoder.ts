/** Converts the values of a field for the column that the table has, exactly or not at all. */

import { javaFloat } from '../../../../../common/java-number.ts'
import { type TimeZone, UTC } from '../../../../common/java/time-zone.ts'
import { type Data, DataError, logicalTypeOf, type Schema, schemas, toPrimitive } from '../../../api/index.ts'
import { type DeclaredType, isTemporal } from '../database/declared-type.ts'
import type { SqlValue, TableColumn } from '../database/dialect.ts'
import { type Conversion, type DialectName, debeziumConversion, isMysqlVector } from './debezium-columns.ts'
import { roundingCheckOf } from './rounding.ts'
import { arrayText, toSqlValue } from './sql-values.ts'

export interface ColumnEncoder {
  /** The schema of what is sent, which differs from the field's if the column needs a conversion. */
  readonly schema: Schema
  encode(value: Data): SqlValue
}

export interface EncoderOptions {
  /** For messages. */
  readonly table: string
  /** That of `db.timezone`. */
  readonly zone: TimeZone
  readonly dialect: DialectName
  readonly allowsRounding: boolean
}

function conversionOf(schema: Schema, { kind }: DeclaredType): Conversion {
  const logical = logicalTypeOf(schema)
  if (kind === 'number' || kind === 'float32' || kind === 'float64') {
    if (logical !== null && logical.kind !== 'decimal')
      return { schema: schemas.int64(), convert: (value) => toPrimitive(schema, value) }
    if (schema.type === 'float32' && kind === 'float32')
      return { schema, convert: (value) => (typeof value === 'number' ? Math.fround(value) : value) }
    // The float 0.1 is 0.10000000149011612 as a double.
    if (schema.type === 'float32' && kind === 'number')
      return { schema, convert: (value) => (typeof value === 'number' ? Number(javaFloat(value)) : value) }
  }
  return { schema, convert: (value) => value }
}

export function columnEncoder(
  field: Schema,
  column: Pick<TableColumn, 'name' | 'type' | 'declaration'>,
  options: EncoderOptions,
): ColumnEncoder {
  if (field.type === 'array' && !isMysqlVector(field, options.dialect)) {
    const items = columnEncoder(field.items, column, options)
    const encode = (value: Data): SqlValue =>
      Array.isArray(value)
        ? arrayText(value.map(items.encode))
        : toSqlValue(field, value, options.zone, options.dialect)
    return { schema: field, encode }
  }

  const { type, declaration } = column
  const place = `column ${column.name} of table ${options.table}`
  const { schema, convert } = debeziumConversion(field, column, options.dialect) ?? conversionOf(field, type)
  // MySQL would read 10:11:12 as a day in 2010.
  if (logicalTypeOf(schema)?.kind === 'time' && /^(date|datetime|instant)$/.test(type.kind))
    throw new Error(`Cannot write a time of day to ${place}, which is ${declaration}; make it a TIME`)
  // MySQL would read 20101 days as 2002-01-01.
  if (logicalTypeOf(schema) === null && schema.type.startsWith('int') && isTemporal(type))
    throw new Error(
      `Cannot write a number without a unit to ${place}, which is ${declaration}; use the TimestampConverter transform, or a converter that keeps the field's type`,
    )

  const zone = type.kind === 'instant' ? UTC : options.zone
  const isRounded = options.allowsRounding ? () => false : roundingCheckOf(type)
  // Any text can be in a string. A finer number or time shows that the column is too narrow for the schema.
  const RoundingError = schema.type === 'string' ? DataError : Error
  const send = (value: Data): SqlValue => {
    try {
      return toSqlValue(schema, convert(value), zone, options.dialect)
    } catch (error) {
      throw error instanceof DataError ? new DataError(`Cannot write to ${place}: ${error.message}`) : error
    }
  }
  const encode = (value: Data): SqlValue => {
    const encoded = value === null ? null : send(value)
    if (!isRounded(encoded)) return encoded
    const advice = 'widen the column, or set rounding.allowed=true'
    throw new RoundingError(`Cannot write to ${place}: ${declaration} would round the value; ${advice}`)
  }
  return { schema, encode }
}
