/** Turns Connect's values into the parameters of a statement. */

import { type TimeZone, UTC } from '../../../../common/java/time-zone.ts'
import { type Data, DataError, Decimal, logicalTypeOf, type Schema, Timestamp } from '../../../api/index.ts'
import type { SqlValue } from '../database/dialect.ts'
import { formatDatetime, formatPostgresDatetime, formatTime } from '../database/temporal.ts'
import type { DialectName } from './debezium-columns.ts'

/** PostgreSQL's text form of an array. */
export function arrayText(items: readonly SqlValue[]): string {
  const texts = items.map((item) => {
    if (item === null) return 'NULL'
    const text = Buffer.isBuffer(item) ? `\\x${item.toString('hex')}` : String(item)
    return `"${text.replace(/["\\]/g, '\\$&')}"`
  })
  return `{${texts.join(',')}}`
}

/** `zone` is that of the column. */
export function toSqlValue(schema: Schema, value: Data, zone: TimeZone, dialect: DialectName): SqlValue {
  if (typeof value === 'string' && !value.isWellFormed())
    throw new DataError('the text has half of a surrogate pair, which UTF-8 cannot hold')
  if (typeof value === 'bigint' || value instanceof Decimal) return String(value)
  // The drivers drop its sign.
  if (Object.is(value, -0)) return '-0'
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value
  if (value instanceof Timestamp) {
    const kind = logicalTypeOf(schema)?.kind
    if (kind === 'time') return formatTime(value)
    const format = dialect === 'postgresql' ? formatPostgresDatetime : formatDatetime
    return kind === 'date' ? format(value, UTC).replace(/ [\d:.]+/, '') : format(value, zone)
  }
  if (schema.type === 'array' && Array.isArray(value))
    return arrayText(value.map((item) => toSqlValue(schema.items, item, zone, dialect)))
  throw new DataError(`the value does not match its schema, ${schema.type}`)
}
