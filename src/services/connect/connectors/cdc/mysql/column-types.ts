/** Debezium's type and default for each type of MySQL and MariaDB. */

import { type Data, DataError, type Schema, schemas } from '../../../api/index.ts'
import {
  binaryType,
  type ColumnType,
  dateType,
  debeziumSchema,
  decimalType,
  storedType,
  textType,
  timestampType,
  timeType,
  zonedTimestampType,
} from '../common/column-types.ts'
import { type Column, fieldsOf } from '../common/table.ts'
import type { Cell } from './binlog/rows.ts'
import { type ColumnDefinition, NOW } from './catalog.ts'
import type { MysqlConfig } from './config.ts'

export interface TypeOptions {
  readonly config: MysqlConfig
  readonly readsZeroDatesAsNull: boolean
  /** Debezium's snapshot drops the trailing zeros of a TIMESTAMP, and its stream keeps them. */
  readonly trimsTimestamps: boolean
}

const EPOCH = '1970-01-01 00:00:00'
const ZERO_DATE = /^(\d{4}-00|\d{4}-\d\d-00)/
const INT64_LIMIT = 2n ** 63n
const SRID_BYTES = 4

/** Signed and unsigned. */
const INTEGERS = new Map<string, [Schema, Schema]>([
  ['tinyint', [schemas.int8(), schemas.int16()]],
  ['smallint', [schemas.int16(), schemas.int32()]],
  ['mediumint', [schemas.int32(), schemas.int32()]],
  ['int', [schemas.int32(), schemas.int64()]],
])

const SRID = schemas.int32({ optional: true })
const POINT = schemas.struct(
  fieldsOf({
    x: schemas.float64(),
    y: schemas.float64(),
    wkb: schemas.bytes({ optional: true }),
    srid: SRID,
  }),
  { name: 'io.debezium.data.geometry.Point', version: 1, doc: 'Geometry (POINT)' },
)
const GEOMETRY = schemas.struct(
  fieldsOf({
    wkb: schemas.bytes(),
    srid: SRID,
    extensions: schemas.map(schemas.string(), schemas.string(), { optional: true }),
  }),
  { name: 'io.debezium.data.geometry.Geometry', version: 2, doc: 'Geometry' },
)
const VECTOR = schemas.array(schemas.float32(), { name: 'io.debezium.data.FloatVector', version: 1 })

function fromText({ schema, decode }: ColumnType): ColumnType<Cell> {
  return {
    schema,
    decode(cell) {
      if (typeof cell === 'string') return decode(cell)
      throw new DataError('its bytes are not valid in its character set. Correct the value')
    },
  }
}

function fromBytes(schema: Schema, decode: (bytes: Buffer) => Data): ColumnType<Cell> {
  return { schema, decode: (cell) => decode(typeof cell === 'object' ? cell : Buffer.from(String(cell))) }
}

function bigintType({ isUnsigned }: ColumnDefinition, config: MysqlConfig): ColumnType<Cell> {
  if (isUnsigned && config['bigint.unsigned.handling.mode'] === 'precise')
    return fromText(decimalType('precise', { scale: 0, precision: 20 }))
  return storedType(schemas.int64(), (cell) => {
    const value = BigInt(String(cell))
    if (value < INT64_LIMIT) return value
    throw new DataError('it does not fit in an int64. Set bigint.unsigned.handling.mode=precise')
  })
}

function bitType({ size }: ColumnDefinition): ColumnType<Cell> {
  if (size === 1) return fromBytes(schemas.boolean(), (bytes) => bytes[0] === 1)
  const schema = debeziumSchema('bytes', 'data.Bits', { length: String(size) })
  return fromBytes(schema, (bytes) => Buffer.from(bytes).reverse())
}

/** MySQL allows 0 for the month or the day. */
function calendarType(type: ColumnType, column: ColumnDefinition, options: TypeOptions): ColumnType<Cell> {
  const decode = (text: string): Data => {
    if (!ZERO_DATE.test(text)) return type.decode(text)
    if (options.readsZeroDatesAsNull) return column.isNullable ? null : type.decode(EPOCH)
    throw new DataError(
      'it is a zero date. With database.zeroDateTimeBehavior=CONVERT_TO_NULL it becomes null, or 1970-01-01 if NOT NULL',
    )
  }
  return fromText({ schema: type.schema, decode })
}

/** A geometry is its SRID, followed by its well-known binary form. */
function spatialType(isPoint: boolean): ColumnType<Cell> {
  return fromBytes(isPoint ? POINT : GEOMETRY, (bytes) => {
    const wkb = bytes.subarray(SRID_BYTES)
    const srid = bytes.readInt32LE(0) || null
    if (!isPoint) return { wkb, srid, extensions: null }
    return { x: wkb.readDoubleLE(5), y: wkb.readDoubleLE(13), wkb, srid }
  })
}

/** Null for a type that events omit, as Debezium's do. */
function typeOf(column: ColumnDefinition, options: TypeOptions): ColumnType<Cell> | null {
  const { type, size, scale } = column
  const { config } = options
  const precision = config['time.precision.mode']
  const integer = INTEGERS.get(type)?.[Number(column.isUnsigned)]
  if (integer)
    return { schema: integer, decode: integer.type === 'int64' ? (cell) => BigInt(Number(cell)) : Number }

  switch (type) {
    case 'bigint':
      return bigintType(column, config)
    case 'float':
      return { schema: schemas.float32(), decode: (cell) => Math.fround(Number(cell)) }
    case 'double':
      return { schema: schemas.float64(), decode: Number }
    case 'decimal':
      return fromText(decimalType(config['decimal.handling.mode'], { precision: size, scale }))
    case 'bit':
      return bitType(column)
    case 'year':
      return storedType(debeziumSchema('int32', 'time.Year'), Number)
    case 'time':
      return fromText(timeType(precision, scale))
    case 'date':
      return calendarType(dateType(precision), column, options)
    case 'datetime':
      return calendarType(timestampType(precision, scale), column, options)
    case 'timestamp':
      return calendarType(zonedTimestampType(options.trimsTimestamps ? 0 : scale), column, options)
    case 'text':
      return fromText(textType())
    case 'json':
      return fromText(textType('data.Json'))
    case 'uuid':
      return fromText(textType('data.Uuid'))
    case 'enum':
    case 'set': {
      const allowed = column.members.map((member) => member.replaceAll(',', '\\,')).join()
      return fromText(textType(type === 'enum' ? 'data.Enum' : 'data.EnumSet', { allowed }))
    }
    case 'binary': {
      const { schema, decode } = binaryType(config['binary.handling.mode'])
      return fromBytes(schema, decode)
    }
    case 'point':
    case 'geometry':
      return spatialType(type === 'point')
    case 'vector':
      return fromBytes(VECTOR, (bytes) =>
        Array.from({ length: bytes.length / 4 }, (_, index) => bytes.readFloatLE(4 * index)),
      )
    default:
      return null
  }
}

/** The cell that a default stands for. In Debezium, the epoch stands for the current time and for a zero date. */
function defaultCellOf({ type, size, isNullable, defaultText }: ColumnDefinition): Cell | null {
  if (defaultText === null) return null
  if (defaultText === NOW) return isNullable && type === 'timestamp' ? null : EPOCH
  if (/^(date|timestamp)/.test(type) && ZERO_DATE.test(defaultText)) return isNullable ? null : EPOCH
  if (type === 'binary' && /^0x/.test(defaultText)) return Buffer.from(defaultText.slice(2), 'hex')
  if (type !== 'bit') return defaultText

  const hex = BigInt(`0b${defaultText.slice(2, -1)}`).toString(16)
  return Buffer.from(hex.padStart(2 * Math.ceil(size / 8), '0'), 'hex')
}

function defaultValueOf(column: ColumnDefinition, options: TypeOptions): Data | undefined {
  const cell = defaultCellOf(column)
  const type = typeOf(column, { ...options, trimsTimestamps: cell === EPOCH })
  try {
    return cell === null ? undefined : type?.decode(cell)
  } catch (error) {
    // The schema then has no default. A row that holds this value is refused.
    if (error instanceof DataError) return undefined
    throw error
  }
}

export function columnOf(column: ColumnDefinition, options: TypeOptions): Column<Cell> {
  const type = typeOf(column, options)
  const defaultValue = defaultValueOf(column, options)
  return { name: column.name, type, isOptional: column.isNullable, defaultValue }
}
