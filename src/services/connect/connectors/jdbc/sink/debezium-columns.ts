/** The columns that the sink creates for Debezium's logical types, and the values that it sends to them. */

import {
  connectTypeOf,
  readVariableDecimal,
  VARIABLE_DECIMAL,
  ZONED_TIMESTAMP,
} from '../../../api/debezium.ts'
import {
  type Data,
  DataError,
  fromPrimitive,
  isStruct,
  type Schema,
  type Struct,
  schemas,
  Timestamp,
} from '../../../api/index.ts'
import { LOGICAL_NAMES } from '../../../api/schema.ts'
import { parseExactJson } from '../../../converters/exact-json.ts'
import type { Database } from '../database/database.ts'
import { isTemporal } from '../database/declared-type.ts'
import type { TableColumn } from '../database/dialect.ts'

/** A field's values as the column takes them. */
export interface Conversion {
  readonly schema: Schema
  convert(value: Data): Data
}

export type DialectName = Database['url']['dialect']

const BITS = 'io.debezium.data.Bits'
const DURATION = 'io.debezium.time.MicroDuration'
const GEOMETRY = 'io.debezium.data.geometry.Geometry'
const VECTOR = 'io.debezium.data.FloatVector'
const MYSQL_BITS_MAX = 64
const POINT = 'io.debezium.data.geometry.Point'

/** Spelled as the catalogs print them. MySQL's JSON is absent because it rounds numbers. */
const COLUMN_TYPES = new Map<string, Partial<Record<DialectName, string>>>([
  ['io.debezium.time.Date', { postgresql: 'date', mysql: 'date' }],
  ['io.debezium.time.Time', { postgresql: 'time without time zone', mysql: 'time(3)' }],
  ['io.debezium.time.Timestamp', { postgresql: 'timestamp without time zone', mysql: 'datetime(3)' }],
  [ZONED_TIMESTAMP, { postgresql: 'timestamp with time zone', mysql: 'datetime(6)' }],
  ['io.debezium.time.ZonedTime', { postgresql: 'time with time zone' }],
  [DURATION, { postgresql: 'interval' }],
  [VARIABLE_DECIMAL, { postgresql: 'numeric', mysql: 'decimal(65,30)' }],
  ['io.debezium.data.Json', { postgresql: 'json' }],
  ['io.debezium.data.Uuid', { postgresql: 'uuid' }],
  ['io.debezium.data.Tsvector', { postgresql: 'tsvector' }],
  [BITS, { postgresql: 'bit varying' }],
  [POINT, { postgresql: 'point', mysql: 'geometry' }],
  [GEOMETRY, { mysql: 'geometry' }],
])

export function isMysqlVector(schema: Schema, dialect: DialectName): boolean {
  return schema.name === VECTOR && dialect === 'mysql'
}

/** Undefined if the schema's primitive type decides. */
export function debeziumColumnType(schema: Schema, dialect: DialectName): string | undefined {
  // The schema does not have the number of dimensions, so the column takes the most.
  if (isMysqlVector(schema, dialect)) return 'vector(16383)'
  const bitCount = schema.name === BITS ? Number(schema.parameters?.length) : Number.NaN
  if (dialect === 'mysql' && bitCount <= MYSQL_BITS_MAX) return `bit(${bitCount})`
  if (schema.type !== 'array') return COLUMN_TYPES.get(schema.name ?? '')?.[dialect]
  const items = dialect === 'postgresql' ? debeziumColumnType(schema.items, dialect) : undefined
  return items && `${items}[]`
}

/** Debezium sends `infinity` as a count near the end of an int64, where no database has a date. */
const INFINITE_COUNT = 9_200_000_000_000_000_000n

function infinityOf(count: bigint): string | undefined {
  if (count >= INFINITE_COUNT) return 'infinity'
  return count <= -INFINITE_COUNT ? '-infinity' : undefined
}

/** Debezium also sends `infinity`, which PostgreSQL reads itself. */
function parseZoned(value: Data): Data {
  try {
    // Java pads a signed year to four digits, and JavaScript expects six.
    return Timestamp.from((value as string).replace(/(?<=^[+-])\d+/, (year) => year.padStart(6, '0')))
  } catch {
    return value
  }
}

function temporalConversion(schema: Schema): Conversion | undefined {
  if (schema.name === ZONED_TIMESTAMP) return { schema: schemas.timestamp('nanos'), convert: parseZoned }
  if (schema.name === LOGICAL_NAMES.timestamp.micros)
    return {
      schema,
      convert: (value) => (value instanceof Timestamp && infinityOf(value.epochNanos / 1000n)) || value,
    }

  const meant = connectTypeOf(schema)
  if (meant === undefined) return undefined
  return {
    schema: meant,
    convert: (value) => (typeof value === 'bigint' && infinityOf(value)) || fromPrimitive(meant, value),
  }
}

/** Debezium's bytes are little-endian. PostgreSQL takes digits, and MySQL big-endian bytes. */
function bitsConversion(schema: Schema, dialect: DialectName): Conversion {
  const bigEndian = (value: Data): Buffer => Buffer.from(value as Buffer).reverse()
  if (dialect === 'mysql') return { schema, convert: bigEndian }

  // A `bit varying` without a limit has the length 2^31 - 1.
  const length = Number(schema.parameters?.length ?? 0)
  const width = length < 2 ** 31 - 1 ? length : 0
  const digits = (value: Data): string => BigInt(`0x0${bigEndian(value).toString('hex')}`).toString(2)
  return { schema: schemas.string(), convert: (value) => digits(value).padStart(width, '0') }
}

/** MySQL stores a geometry as its SRID, followed by its well-known binary form. */
function mysqlPoint({ x, y, srid }: Struct): Buffer {
  const bytes = Buffer.alloc(25)
  bytes.writeUInt32LE(Number(srid ?? 0))
  bytes.write('0101000000', 4, 'hex')
  bytes.writeDoubleLE(Number(x), 9)
  bytes.writeDoubleLE(Number(y), 17)
  return bytes
}

function mysqlGeometry({ wkb, srid }: Struct): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), wkb as Buffer])
  bytes.writeUInt32LE(Number(srid ?? 0))
  return bytes
}

function mysqlVector(items: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * items.length)
  for (const [index, item] of items.entries()) bytes.writeFloatLE(item, 4 * index)
  return bytes
}

/** Debezium sends an hstore as a JSON object. */
function hstoreText(json: Data): string {
  const pairs = parseExactJson(String(json))
  if (!isStruct(pairs) || Object.values(pairs).some((value) => value !== null && typeof value !== 'string'))
    throw new DataError('an hstore needs a JSON object of strings')
  const quote = (text: Data): string =>
    text === null ? 'NULL' : `"${String(text).replace(/["\\]/g, '\\$&')}"`
  return Object.entries(pairs)
    .map((pair) => pair.map(quote).join('=>'))
    .join()
}

/** Undefined if the column takes the value as it is. */
export function debeziumConversion(
  schema: Schema,
  { type, declaration }: Pick<TableColumn, 'type' | 'declaration'>,
  dialect: DialectName,
): Conversion | undefined {
  if (isTemporal(type)) return temporalConversion(schema)
  if (schema.name === VARIABLE_DECIMAL) return { schema: schemas.decimal(30), convert: readVariableDecimal }
  if (schema.name === DURATION && declaration.startsWith('interval'))
    return { schema: schemas.string(), convert: (value) => `${value} microseconds` }
  if (schema.name === BITS && declaration.startsWith('bit')) return bitsConversion(schema, dialect)
  if (schema.name === 'io.debezium.data.Json' && /\bhstore\b/.test(declaration))
    return { schema, convert: hstoreText }
  if (isMysqlVector(schema, dialect))
    return { schema: schemas.bytes(), convert: (value) => mysqlVector(value as number[]) }
  if (schema.name === GEOMETRY)
    return { schema: schemas.bytes(), convert: (value) => mysqlGeometry(value as Struct) }
  if (schema.name !== POINT) return undefined

  if (dialect === 'mysql') return { schema: schemas.bytes(), convert: (value) => mysqlPoint(value as Struct) }
  return { schema: schemas.string(), convert: (value) => `(${(value as Struct).x},${(value as Struct).y})` }
}
