/**
 * The type of the table column that stores a Connect value, by Iceberg's names.
 *
 * When that type changes, the Iceberg sink starts a new column, and the rows must be sent again to fill it. So the sink and a
 * capture's verification both take it from here.
 */
import { connectTypeOf, VARIABLE_DECIMAL, ZONED_TIMESTAMP } from '../../api/debezium.ts'
import { logicalTypeOf, type Schema } from '../../api/index.ts'
import { portableDecimal } from '../../api/logical-types.ts'

export const PRECISION_MAX = 38

const TYPES = {
  int8: 'int',
  int16: 'int',
  int32: 'int',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  boolean: 'boolean',
  string: 'string',
  bytes: 'binary',
  date: 'date',
  time: 'time',
  timestamp: 'timestamptz',
} as const

/**
 * Null for an array, a map or a struct. `isCaptured` is set for a column of a captured table. Its declared precision is the
 * database's, and it has a zone only as a `ZonedTimestamp`. Elsewhere, the other timestamp schemas also stand for instants.
 */
export function storedTypeOf(schema: Schema, isCaptured: boolean): string | null {
  // A column has one scale, so only text holds every value.
  if (schema.name === VARIABLE_DECIMAL) return 'string'
  if (schema.name === ZONED_TIMESTAMP) return 'timestamptz'

  const logical = logicalTypeOf(connectTypeOf(schema) ?? schema)
  if (logical?.kind === 'decimal') {
    const { precision, scale } = portableDecimal(logical, PRECISION_MAX)
    const needsText = (isCaptured ? precision : scale) > PRECISION_MAX
    return needsText ? 'string' : `decimal(${Math.min(precision, PRECISION_MAX)}, ${scale})`
  }
  if (logical !== null) return isCaptured && logical.kind === 'timestamp' ? 'timestamp' : TYPES[logical.kind]
  const { type } = schema
  return type === 'array' || type === 'map' || type === 'struct' ? null : TYPES[type]
}
