/** Debezium's types that both databases use. They read the text in which both print values. */

import { DAY_MS, epochDayOf } from '../../../../common/java/time-zone.ts'
import {
  type Data,
  DataError,
  Decimal,
  fromPrimitive,
  type PrimitiveType,
  type Schema,
  schemas,
} from '../../../api/index.ts'
import type { CommonConfig } from './config.ts'

export interface ColumnType<Raw = string> {
  /** Not optional, and without a default. The table adds both. */
  readonly schema: Schema
  /** Never receives null. Throws a DataError, which must not quote the value, if the schema cannot hold the value. */
  decode(raw: Raw): Data
  /** Stands for a value that the log omits because it has not changed. */
  readonly placeholder?: Data | undefined
  /** For a required column that a delete lacks, if that is not the schema's empty value. */
  readonly zero?: Data | undefined
}

/** `time.precision.mode`. */
export type TimePrecision = 'adaptive' | 'adaptive_time_microseconds' | 'connect'

const DATETIME = /^(\d{4,})-(\d\d)-(\d\d)(?: (\d\d):(\d\d):(\d\d)(?:\.(\d{1,6}))?)?(?:\+00)?( BC)?$/
const TIME = /^(-?)(\d+):(\d\d):(\d\d)(?:\.(\d{1,6}))?$/
const SPECIAL_DECIMALS = new Map([
  ['NaN', 'NAN'],
  ['Infinity', 'POSITIVE_INFINITY'],
  ['-Infinity', 'NEGATIVE_INFINITY'],
])
const INT64_MAX = 2n ** 63n - 1n
const VARIABLE_SCALE_DECIMAL = schemas.struct(
  [
    { name: 'scale', schema: schemas.int32() },
    { name: 'value', schema: schemas.bytes() },
  ],
  { name: 'io.debezium.data.VariableScaleDecimal', version: 1, doc: 'Variable scaled decimal' },
)

/** `name` follows `io.debezium.`, as in `data.Json`. */
export function debeziumSchema(
  type: PrimitiveType,
  name: string,
  parameters?: Record<string, string>,
): Schema {
  return { type, name: `io.debezium.${name}`, version: 1, ...(parameters && { parameters }) }
}

/** A string, with a name such as `data.Json` or without. */
export function textType(name?: string, parameters?: Record<string, string>): ColumnType {
  const schema = name === undefined ? schemas.string() : debeziumSchema('string', name, parameters)
  return { schema, decode: (text) => text }
}

/** A type whose `read` returns what stores the value, such as a count of days. */
export function storedType<Raw>(schema: Schema, read: (raw: Raw) => Data): ColumnType<Raw> {
  return { schema, decode: (raw) => fromPrimitive(schema, read(raw)) }
}

export function binaryType(mode: CommonConfig['binary.handling.mode']): ColumnType<Buffer> {
  if (mode === 'bytes') return { schema: schemas.bytes(), decode: (bytes) => bytes }
  if (mode !== 'base64-url-safe') return { schema: schemas.string(), decode: (bytes) => bytes.toString(mode) }
  // Node's base64url omits the padding that Java writes.
  const decode = (bytes: Buffer): string => bytes.toString('base64').replaceAll('+', '-').replaceAll('/', '_')
  return { schema: schemas.string(), decode }
}

function parseDecimal(text: string): Decimal {
  if (!/\d/.test(text))
    throw new DataError('a decimal cannot hold NaN or an infinity; set decimal.handling.mode=string')
  return Decimal.from(text)
}

/** Without `size`, each value has its own scale. */
export function decimalType(
  mode: CommonConfig['decimal.handling.mode'],
  size: { readonly scale: number; readonly precision?: number } | null,
): ColumnType {
  if (mode === 'double') return { schema: schemas.float64(), decode: Number }
  if (mode === 'string') {
    const decode = (text: string): string =>
      SPECIAL_DECIMALS.get(text) ?? (size === null ? text : String(parseDecimal(text).withScale(size.scale)))
    return { schema: schemas.string(), decode, zero: decode('0') }
  }
  if (size !== null) {
    const { scale, ...precision } = size
    return { schema: schemas.decimal(scale, precision), decode: parseDecimal }
  }
  const decode = (text: string): Data => {
    const decimal = parseDecimal(text.includes('.') ? text.replace(/\.?0+$/, '') : text)
    return { scale: decimal.scale, value: decimal.toBytes() }
  }
  return { schema: VARIABLE_SCALE_DECIMAL, decode, zero: decode('0') }
}

const fractionMicros = (fraction = ''): number => Number(fraction.padEnd(6, '0'))

/** Reads `2026-01-02 03:04:05.678`, or its date alone, as UTC. */
function parseDatetime(text: string): { day: number; micros: number } {
  const [, year, month, date, hours = 0, minutes = 0, seconds = 0, fraction, era] = DATETIME.exec(text) ?? []
  const day = epochDayOf(era ? 1 - Number(year) : Number(year), Number(month), Number(date))
  if (Number.isNaN(day)) throw new DataError('it is not a day of the calendar within 270,000 years of 1970')
  const whole = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)
  return { day, micros: whole * 1e6 + fractionMicros(fraction) }
}

/** Reads a time of day, or a duration that may be negative, as microseconds. */
export function parseMicros(text: string): bigint {
  const [, sign, hours, minutes, seconds, fraction] = TIME.exec(text) ?? []
  if (hours === undefined) throw new DataError('it is not a time')
  const whole = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)
  const micros = BigInt(whole) * 1_000_000n + BigInt(fractionMicros(fraction))
  return sign === '-' ? -micros : micros
}

/** Drops digits only with `time.precision.mode=connect`, which is the request to do so. */
function toMillis(micros: bigint): bigint {
  return micros / 1000n - (micros % 1000n < 0n ? 1n : 0n)
}

export function checkInt64(value: bigint): bigint {
  if (value > INT64_MAX || value < -INT64_MAX - 1n) throw new DataError('it does not fit in 64 bits')
  return value
}

export function dateType(precision: TimePrecision): ColumnType {
  const schema = precision === 'connect' ? schemas.date() : debeziumSchema('int32', 'time.Date')
  return storedType(schema, (text) => parseDatetime(text).day)
}

/** `digits` is the column's number of decimal places. */
export function timeType(precision: TimePrecision, digits: number): ColumnType {
  if (precision === 'adaptive_time_microseconds' || (precision === 'adaptive' && digits > 3))
    return storedType(schemas.time('micros'), parseMicros)
  const schema = precision === 'connect' ? schemas.time() : debeziumSchema('int32', 'time.Time')
  return storedType(schema, (text) => Number(toMillis(parseMicros(text))))
}

/** A timestamp without a zone, read as UTC. */
export function timestampType(precision: TimePrecision, digits: number): ColumnType {
  const read = (text: string): bigint => {
    const { day, micros } = parseDatetime(text)
    return BigInt(day) * 86_400_000_000n + BigInt(micros)
  }
  if (precision !== 'connect' && digits > 3)
    return storedType(schemas.timestamp('micros'), (text) => checkInt64(read(text)))
  const schema = precision === 'connect' ? schemas.timestamp() : debeziumSchema('int64', 'time.Timestamp')
  return storedType(schema, (text) => toMillis(read(text)))
}

/** Reads UTC text. The result has at least `digits` decimal places, and no other trailing zeros. */
export function zonedTimestampType(digits: number): ColumnType {
  return storedType(debeziumSchema('string', 'time.ZonedTimestamp'), (text) => {
    const { day, micros } = parseDatetime(text)
    const iso = new Date(day * DAY_MS + Math.floor(micros / 1000)).toISOString()
    const fraction = String(micros % 1e6)
      .padStart(6, '0')
      .replace(/0+$/, '')
      .padEnd(digits, '0')
    // Java pads a year to four digits, and JavaScript pads a signed one to six.
    return `${iso.slice(0, -5).replace(/^([+-])0{1,2}/, '$1')}${fraction && '.'}${fraction}Z`
  })
}
