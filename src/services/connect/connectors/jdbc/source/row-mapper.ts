/** Turns the rows of a result into structs. */

import { UTC } from '../../../../common/java/time-zone.ts'
import {
  type Data,
  DataError,
  Decimal,
  type Schema,
  type SchemaOptions,
  type Struct,
  type StructSchema,
  schemas,
  setField,
  Timestamp,
  toPrimitive,
} from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import type { ColumnType, ResultColumn, SqlValue, TableColumn } from '../database/dialect.ts'
import { DatetimeParser, formatDatetime, parseTime, ZERO_DATE } from '../database/temporal.ts'
import type { SourceConfig } from './config.ts'

/** A column's schema, and how to read a value that is not NULL. */
type Mapping = readonly [Schema, (value: SqlValue) => Data]

const toBigInt = (value: SqlValue): bigint => BigInt(value as string | number)

/** PostgreSQL allows NaN in a NUMERIC of any precision. */
function refusingNan([schema, read]: Mapping): Mapping {
  const readNumber = (value: SqlValue): Data => {
    if (value === 'NaN') throw new DataError('it is NaN, which only a float can hold')
    return read(value)
  }
  return [schema, schema.type === 'float64' ? read : readNumber]
}

function truncate(value: Timestamp, unitNanos: number): Timestamp {
  return new Timestamp(value.epochNanos - BigInt(value.nanos % unitNanos))
}

function mapDecimal(
  { precision, scale }: ColumnType & { kind: 'decimal' },
  mapping: SourceConfig['numeric.mapping'],
  options: SchemaOptions,
): Mapping {
  const digits = precision - scale
  if (mapping !== 'none' && scale <= 0 && digits < 19) {
    if (digits > 9) return [schemas.int64(options), toBigInt]
    return [{ ...options, type: digits > 4 ? 'int32' : digits > 2 ? 'int16' : 'int8' }, Number]
  }
  if (scale > 0 && (mapping === 'best_fit_eager_double' || (mapping === 'best_fit' && precision < 19)))
    return [schemas.float64(options), Number]
  return [schemas.decimal(scale, { ...options, precision }), (value) => Decimal.from(value as string)]
}

function mapTimestamp(
  read: (value: SqlValue) => Timestamp,
  fractionDigits: number,
  granularity: SourceConfig['timestamp.granularity'],
  options: SchemaOptions,
): Mapping {
  if (granularity === 'exact')
    return [schemas.timestamp(fractionDigits > 3 ? 'micros' : 'millis', options), read]
  if (granularity === 'connect_logical')
    return [schemas.timestamp('millis', options), (value) => truncate(read(value), 1e6)]
  const isMicros = granularity.startsWith('micros')
  const count = (value: SqlValue): bigint => read(value).epochNanos / (isMicros ? 1000n : 1n)
  if (granularity.endsWith('long')) return [schemas.int64(options), count]
  if (!granularity.includes('iso')) return [schemas.string(options), (value) => String(count(value))]
  const suffix = isMicros ? '' : '000'
  return [schemas.string(options), (value) => formatDatetime(read(value), UTC).replace(' ', 'T') + suffix]
}

function mapColumn(type: ColumnType, isNullable: boolean, database: Database, config: SourceConfig): Mapping {
  const options = { optional: isNullable }
  const granularity = config['timestamp.granularity']
  switch (type.kind) {
    case 'int64':
      return [schemas.int64(options), toBigInt]
    case 'boolean':
      return [schemas.boolean(options), (value) => (Buffer.isBuffer(value) ? value[0] === 1 : value)]
    case 'string':
      return [schemas.string(options), String]
    case 'bytes':
      return [schemas.bytes(options), (value) => value]
    case 'decimal':
      // Confluent's source maps only NUMERIC, and MySQL reports every such column as DECIMAL.
      return refusingNan(
        mapDecimal(type, database.url.dialect === 'mysql' ? 'none' : config['numeric.mapping'], options),
      )
    case 'date': {
      const parser = new DatetimeParser(UTC)
      return [schemas.date(options), (value) => parser.parse(value as string)]
    }
    case 'time':
      return type.fractionDigits > 3 && granularity !== 'connect_logical'
        ? [schemas.time('micros', options), (value) => parseTime(value as string)]
        : [schemas.time('millis', options), (value) => truncate(parseTime(value as string), 1e6)]
    case 'datetime':
    case 'instant': {
      const parser = new DatetimeParser(type.kind === 'instant' ? UTC : database.zone)
      return mapTimestamp((value) => parser.parse(value as string), type.fractionDigits, granularity, options)
    }
    default:
      return [{ ...options, type: type.kind }, Number]
  }
}

/** Undefined if the text is not exactly a value of the schema, such as a zero date. */
function defaultOf([schema, read]: Mapping, type: ColumnType, text: string): Data | undefined {
  if (type.kind === 'bytes') return undefined
  if (type.kind === 'boolean') return text === 'true'
  try {
    const value = read(text)
    const stored = toPrimitive(schema, value)
    if (typeof stored !== 'number') return value
    return (schema.type.startsWith('int') ? Number.isInteger(stored) : Number.isFinite(stored))
      ? value
      : undefined
  } catch {
    // Rows do not depend on the default, and a row that has this value reports the error.
    return undefined
  }
}

/** A value that no value of its column's schema stands for. */
export class UnreadableValueError extends DataError {
  readonly column: string

  constructor(column: string, cause: DataError) {
    super(cause.message)
    this.column = column
  }
}

export interface RowMapper {
  readonly schema: StructSchema
  /** Throws an `UnreadableValueError`. */
  toStruct(row: readonly SqlValue[]): Struct
}

/** `table` is null for a query. `required` has the columns that cannot be NULL. */
export function rowMapper(
  table: string | null,
  columns: readonly ResultColumn[],
  required: readonly Pick<TableColumn, 'name' | 'defaultText'>[],
  database: Database,
  config: SourceConfig,
): RowMapper {
  if (new Set(columns.map(({ name }) => name)).size < columns.length)
    throw new Error('Two columns of the query have the same name; rename one with AS')
  const fields = columns.map(({ name, type }) => {
    const nullsZeroDate = database.url.readsZeroDatesAsNull && /^(date|datetime|instant)$/.test(type.kind)
    const declared = nullsZeroDate ? undefined : required.find((column) => column.name === name)
    const mapping = mapColumn(type, declared === undefined, database, config)
    // An optional field gets no default, because converters would write that in place of NULL.
    const text = config['column.defaults.enabled'] ? declared?.defaultText : null
    const defaultValue = text == null ? undefined : defaultOf(mapping, type, text)
    const [schema, read] = mapping
    return {
      name,
      schema: defaultValue === undefined ? schema : { ...schema, defaultValue },
      read,
      nullsZeroDate,
    }
  })
  return {
    schema: schemas.struct(
      fields.map(({ name, schema }) => ({ name, schema })),
      table === null ? {} : { name: table },
    ),
    toStruct(row) {
      const struct: Record<string, Data> = {}
      for (const [index, { name, schema, read, nullsZeroDate }] of fields.entries()) {
        const value = row[index] ?? null
        // A converter would write the default in its place.
        if (value === null && !schema.optional)
          throw new Error(`Column ${name} began to allow NULL during the pass`)
        try {
          const isNull = value === null || (nullsZeroDate && String(value).startsWith(ZERO_DATE))
          setField(struct, name, isNull ? null : read(value))
        } catch (error) {
          throw error instanceof DataError ? new UnreadableValueError(name, error) : error
        }
      }
      return struct
    },
  }
}
