/** Debezium's type for each of PostgreSQL's. Snapshot and stream both deliver text. */

import { floorModulo } from '../../../../common/java/time-zone.ts'
import { nameUuid } from '../../../api/debezium.ts'
import { type Data, DataError, Decimal, type Schema, schemas, toPrimitive } from '../../../api/index.ts'
import {
  binaryType,
  type ColumnType,
  checkInt64,
  dateType,
  debeziumSchema,
  decimalType,
  parseMicros,
  storedType,
  textType,
  timestampType,
  timeType,
  zonedTimestampType,
} from '../common/column-types.ts'
import { fieldsOf } from '../common/table.ts'
import type { CatalogType } from './catalog.ts'
import type { PostgresConfig } from './config.ts'

/** The type modifier is -1 if the column has none. */
type Builder = (config: PostgresConfig, modifier: number) => ColumnType

const PLAIN_TEXT =
  /^(text|varchar|bpchar|char|name|citext|inet|cidr|macaddr8?|(int[48]|num|date|ts|tstz)range)$/
const INTERVAL = /^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$/
const ARRAY_ITEM = /"((?:[^"\\]|\\.)*)"|[^,]+/gs
const HSTORE_PAIR = /"((?:[^"\\]|\\.)*)"=>(?:"((?:[^"\\]|\\.)*)"|NULL)/gs
/** A numeric's modifier starts with the size of a length header. */
const MODIFIER_BASE = 4
/** Debezium's month has 30.4375 days. */
const MONTH_SECONDS = 2_629_800n
const POINT = schemas.struct(
  fieldsOf({
    x: schemas.float64(),
    y: schemas.float64(),
    wkb: schemas.bytes({ optional: true }),
    srid: schemas.int32({ optional: true }),
  }),
  { name: 'io.debezium.data.geometry.Point', version: 1, doc: 'Geometry (POINT)' },
)

const BOOLEAN: ColumnType = { schema: schemas.boolean(), decode: (text) => text[0] === 't' || text === '1' }

const digitsOf = (modifier: number): number => (modifier < 0 ? 6 : modifier)
const unquote = (text: string): string => text.replace(/\\(.)/gs, '$1')

function viaText<Raw>(type: ColumnType<Raw>, parse: (text: string) => Raw): ColumnType {
  return { ...type, decode: (text) => type.decode(parse(text)) }
}

/** `positive` and `negative` store the two infinities. */
function withInfinities({ schema, decode }: ColumnType, positive: Data, negative: Data): ColumnType {
  const infinite = storedType<string>(schema, (text) => (text[0] === '-' ? negative : positive))
  return { schema, decode: (text) => (text.endsWith('y') ? infinite.decode(text) : decode(text)) }
}

function localTimestampType(config: PostgresConfig, modifier: number): ColumnType {
  const type = timestampType(config['time.precision.mode'], digitsOf(modifier))
  // In milliseconds, Debezium has the constants of PostgreSQL's JDBC driver.
  return type.schema.name === schemas.timestamp('micros').name
    ? withInfinities(type, 2n ** 63n - 1n, -(2n ** 63n))
    : withInfinities(type, 9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n)
}

function numericType({ 'decimal.handling.mode': mode }: PostgresConfig, modifier: number): ColumnType {
  if (modifier < 0) return decimalType(mode, null)
  const size = modifier - MODIFIER_BASE
  // The scale is a signed 11-bit number.
  return decimalType(mode, { precision: size >> 16, scale: (size << 21) >> 21 })
}

/** The session prints every currency as dollars, so the digits are the stored count of the smallest unit. */
function moneyType({
  'decimal.handling.mode': mode,
  'money.fraction.digits': scale,
}: PostgresConfig): ColumnType {
  return viaText(decimalType(mode, { scale }), (text) =>
    String(new Decimal(BigInt(text.replace(/[^\d-]/g, '')), scale)),
  )
}

function bitsType(_: PostgresConfig, modifier: number): ColumnType {
  if (modifier === 1) return BOOLEAN
  const length = String(modifier < 0 ? 2 ** 31 - 1 : modifier)
  return storedType(debeziumSchema('bytes', 'data.Bits', { length }), (text) => {
    // Little-endian, and without zero bytes at the end.
    const hex = BigInt(`0b0${text}`).toString(16).replace(/^0$/, '')
    return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex').reverse()
  })
}

function parseInterval(text: string): string[] {
  const parts = INTERVAL.exec(text)
  if (parts === null) throw new DataError('an interval in an event cannot be infinite')
  return parts.slice(1).map((part) => part ?? '0')
}

function intervalType(config: PostgresConfig): ColumnType {
  if (config['interval.handling.mode'] === 'string') {
    const decode = (text: string): string => {
      const [years, months, days, hours, minutes, seconds] = parseInterval(text)
      return `P${years}Y${months}M${days}DT${hours}H${minutes}M${seconds}S`
    }
    return { schema: debeziumSchema('string', 'time.Interval'), decode, zero: decode('PT0S') }
  }
  return storedType(debeziumSchema('int64', 'time.MicroDuration'), (text) => {
    const parts = parseInterval(text)
    const whole = [12n * MONTH_SECONDS, MONTH_SECONDS, 86_400n, 3600n, 60n]
      .map((seconds, index) => seconds * BigInt(parts[index] ?? 0))
      .reduce((sum, seconds) => sum + seconds)
    return checkInt64(whole * 1_000_000n + Decimal.from(parts[5] ?? 0).withScale(6).unscaled)
  })
}

function toUtcTime(text: string): string {
  const [, time = '', sign, hours, minutes = 0, seconds = 0] =
    /^(.*)([+-])(\d+)(?::(\d+))?(?::(\d+))?$/.exec(text) ?? []
  const offsetSeconds =
    (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)) * (sign === '-' ? -1 : 1)
  const micros = floorModulo(Number(parseMicros(time)) - offsetSeconds * 1e6, 86_400e6)
  const fraction = /\.\d+/.exec(time) ?? ''
  return `${new Date(Math.floor(micros / 1000)).toISOString().slice(11, 19)}${fraction}Z`
}

function parsePoint(text: string): Data {
  const [x = 0, y = 0] = text.slice(1, -1).split(',').map(Number)
  // Well-known binary: little-endian, and of the type Point.
  const wkb = Buffer.concat([Buffer.of(1, 1, 0, 0, 0), Buffer.alloc(16)])
  wkb.writeDoubleLE(x, 5)
  wkb.writeDoubleLE(y, 13)
  return { x, y, wkb, srid: null }
}

function hstoreType(config: PostgresConfig): ColumnType {
  const parse = (text: string): [string, string | null][] =>
    [...text.matchAll(HSTORE_PAIR)].map(([, key = '', value]) => [
      unquote(key),
      value === undefined ? null : unquote(value),
    ])
  if (config['hstore.handling.mode'] === 'map') {
    const schema = schemas.map(schemas.string(), schemas.string({ optional: true }))
    return { schema, decode: (text) => new Map(parse(text)) }
  }
  const print = (pair: (string | null)[]): string => pair.map((one) => JSON.stringify(one)).join(':')
  const placeholder = config['unavailable.value.placeholder']
  return {
    ...textType('data.Json'),
    placeholder: `{${print([placeholder, placeholder])}}`,
    decode: (text) => `{${parse(text).map(print).join()}}`,
  }
}

function arrayType(item: ColumnType, hasNulls: boolean): ColumnType {
  const decode = (text: string): Data => {
    // Bounds may precede the brace.
    const inner = text.slice(text.indexOf('{') + 1, -1)
    if (inner[0] === '{') throw new DataError('it has several dimensions; add it to column.exclude.list')
    return [...inner.matchAll(ARRAY_ITEM)].map(([bare, quoted]) => {
      if (quoted !== undefined) return item.decode(unquote(quoted))
      if (bare !== 'NULL') return item.decode(bare)
      if (hasNulls) return null
      throw new DataError('an array of enums in an event cannot hold NULL; add it to column.exclude.list')
    })
  }
  return { schema: schemas.array({ ...item.schema, optional: hasNulls }), decode }
}

const BUILDERS = new Map<string, Builder>(
  Object.entries<Builder>({
    bool: () => BOOLEAN,
    int2: () => ({ schema: schemas.int16(), decode: Number }),
    int4: () => ({ schema: schemas.int32(), decode: Number }),
    int8: () => ({ schema: schemas.int64(), decode: BigInt }),
    oid: () => ({ schema: schemas.int64(), decode: BigInt }),
    float4: () => ({ schema: schemas.float32(), decode: (text) => Math.fround(Number(text)) }),
    float8: () => ({ schema: schemas.float64(), decode: Number }),
    numeric: numericType,
    money: moneyType,
    bit: bitsType,
    varbit: bitsType,
    bytea: (config) =>
      viaText(binaryType(config['binary.handling.mode']), (text) => Buffer.from(text.slice(2), 'hex')),
    date: (config) => dateType(config['time.precision.mode']),
    time: (config, modifier) => timeType(config['time.precision.mode'], digitsOf(modifier)),
    timetz: () => storedType(debeziumSchema('string', 'time.ZonedTime'), toUtcTime),
    timestamp: localTimestampType,
    timestamptz: (_, modifier) =>
      withInfinities(zonedTimestampType(digitsOf(modifier)), 'infinity', '-infinity'),
    interval: intervalType,
    json: () => textType('data.Json'),
    jsonb: () => textType('data.Json'),
    xml: () => textType('data.Xml'),
    uuid: () => textType('data.Uuid'),
    tsvector: () => textType('data.Tsvector'),
    ltree: () => textType('data.Ltree'),
    hstore: hstoreType,
    point: () => ({ schema: POINT, decode: parsePoint }),
  }),
)

function knownTypeOf(config: PostgresConfig, type: CatalogType, modifier: number): ColumnType | null {
  if (type.labels !== null) return textType('data.Enum', { allowed: type.labels.join() })
  if (type.base !== null) return knownTypeOf(config, type.base, type.baseModifier)
  if (type.item !== null) {
    const item = knownTypeOf(config, type.item, modifier)
    return item && arrayType(item, type.item.labels === null)
  }
  return PLAIN_TEXT.test(type.name) ? textType() : (BUILDERS.get(type.name)?.(config, modifier) ?? null)
}

/** Only large values are omitted, so types of a fixed size need no placeholder. */
function placeholderOf(schema: Schema, text: string): Data | undefined {
  if (schema.name === 'io.debezium.data.Uuid') return nameUuid(Buffer.from(text))
  if (schema.type === 'string') return text
  if (schema.type === 'bytes') return schema.parameters?.scale === undefined ? Buffer.from(text) : undefined
  if (schema.type === 'map') return new Map([[text, text]])
  if (schema.type !== 'array') return undefined

  const { type, name } = schema.items
  if (name === undefined && /^(int|float)/.test(type))
    return Array.from(Buffer.from(text), (byte) => (type === 'int64' ? BigInt(byte) : byte))
  const item = placeholderOf(schema.items, text)
  return item === undefined ? undefined : [item]
}

/** Null if events omit the column. */
export function columnTypeOf(config: PostgresConfig, type: CatalogType, modifier: number): ColumnType | null {
  const unknown = config['include.unknown.datatypes']
    ? viaText(binaryType(config['binary.handling.mode']), (text) => Buffer.from(text))
    : null
  const found = knownTypeOf(config, type, modifier) ?? unknown
  return (
    found && { placeholder: placeholderOf(found.schema, config['unavailable.value.placeholder']), ...found }
  )
}

/** Debezium gives a schema one of these defaults if the column's default is a function. */
const FUNCTION_DEFAULTS: readonly (readonly [RegExp, string])[] = [
  [/^(int[248]|float[48]|numeric|bool)$/, '0'],
  [/^(text|varchar|bpchar)$/, ''],
  [/^jsonb?$/, '{}'],
  [/^uuid$/, '00000000-0000-0000-0000-000000000000'],
  [/^(date|timestamp|timestamptz)$/, '1970-01-01'],
  [/^time$/, '00:00:00'],
  [/^interval$/, 'PT0S'],
]

function defaultTextOf(type: CatalogType, expression: string): string | undefined {
  const [, quoted, bare] = /^(?:'((?:[^']|'')*)'|(-?[\d.]+|true|false))(?:::[^']+)?$/s.exec(expression) ?? []
  if (quoted !== undefined || bare !== undefined) return quoted?.replaceAll("''", "'") ?? bare
  if (!/^\(?[\w.]+\(|^(CURRENT_|LOCALTIME)/.test(expression)) return undefined
  return FUNCTION_DEFAULTS.find(([names]) => names.test((type.base ?? type).name))?.[1]
}

/** The schema's default for a column's default expression, or null. */
export function defaultOf(
  { schema, decode }: ColumnType,
  type: CatalogType,
  expression: string | null,
): Data {
  const text = expression === null ? undefined : defaultTextOf(type, expression)
  if (text === undefined || schema.type === 'array' || schema.type === 'struct' || type.name === 'bytea')
    return null
  try {
    const value = decode(text)
    toPrimitive(schema, value)
    return value
  } catch {
    // The schema cannot hold this default, such as NaN. A row that has the value reports it.
    return null
  }
}
