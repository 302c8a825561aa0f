/**
 * Connect's data model.
 *
 * | Schema | Value |
 * |---|---|
 * | int8, int16, int32, float32, float64 | number |
 * | int64 | bigint |
 * | bytes | Buffer |
 * | array, map, struct | array, Map, plain object |
 * | decimal | Decimal |
 * | date, time, timestamp | Timestamp. A date is at midnight UTC, and a time is on 1970-01-01. |
 *
 * Without a schema, a JSON object is a plain object. A JSON number that a double would change is a bigint or a Decimal.
 */
import type { Decimal, Timestamp } from '../../../serde/values.ts'

export type Data =
  | null
  | boolean
  | number
  | bigint
  | string
  | Buffer
  | Decimal
  | Timestamp
  | readonly Data[]
  | ReadonlyMap<Data, Data>
  | Struct

export interface Struct {
  readonly [field: string]: Data
}

export type PrimitiveType =
  'int8' | 'int16' | 'int32' | 'int64' | 'float32' | 'float64' | 'boolean' | 'string' | 'bytes'

export interface SchemaOptions {
  readonly optional?: boolean | undefined
  readonly name?: string | undefined
  readonly version?: number | undefined
  readonly doc?: string | undefined
  readonly defaultValue?: Data | undefined
  readonly parameters?: Readonly<Record<string, string>> | undefined
}

export interface Field {
  readonly name: string
  readonly schema: Schema
}

export interface StructSchema extends SchemaOptions {
  readonly type: 'struct'
  readonly fields: readonly Field[]
}

/** Converters and transforms cache by identity, so reuse one object for all records of a shape. */
export type Schema =
  | (SchemaOptions & { readonly type: PrimitiveType })
  | (SchemaOptions & { readonly type: 'array'; readonly items: Schema })
  | (SchemaOptions & { readonly type: 'map'; readonly keys: Schema; readonly values: Schema })
  | StructSchema

export interface SchemaAndValue {
  readonly schema: Schema | null
  readonly value: Data
  /** Bytes follow the value that are no part of it. */
  readonly hasSuffix?: boolean
}

export type TimeUnit = 'millis' | 'micros' | 'nanos'

/** Kafka's own types end at milliseconds. The finer ones have Debezium's names, which many Java sinks know. */
export const LOGICAL_NAMES = {
  decimal: 'org.apache.kafka.connect.data.Decimal',
  date: 'org.apache.kafka.connect.data.Date',
  time: {
    millis: 'org.apache.kafka.connect.data.Time',
    micros: 'io.debezium.time.MicroTime',
    nanos: 'io.debezium.time.NanoTime',
  },
  timestamp: {
    millis: 'org.apache.kafka.connect.data.Timestamp',
    micros: 'io.debezium.time.MicroTimestamp',
    nanos: 'io.debezium.time.NanoTimestamp',
  },
} as const

export const PRECISION_PARAMETER = 'connect.decimal.precision'

const primitive =
  (type: PrimitiveType) =>
  (options: SchemaOptions = {}): Schema => ({ ...options, type })

export const schemas = {
  int8: primitive('int8'),
  int16: primitive('int16'),
  int32: primitive('int32'),
  int64: primitive('int64'),
  float32: primitive('float32'),
  float64: primitive('float64'),
  boolean: primitive('boolean'),
  string: primitive('string'),
  bytes: primitive('bytes'),
  array: (items: Schema, options: SchemaOptions = {}): Schema => ({ ...options, type: 'array', items }),
  map: (keys: Schema, values: Schema, options: SchemaOptions = {}): Schema => ({
    ...options,
    type: 'map',
    keys,
    values,
  }),
  struct: (fields: readonly Field[], options: SchemaOptions = {}): StructSchema => ({
    ...options,
    type: 'struct',
    fields,
  }),
  decimal: (
    scale: number,
    { precision, ...options }: SchemaOptions & { precision?: number } = {},
  ): Schema => ({
    version: 1,
    ...options,
    type: 'bytes',
    name: LOGICAL_NAMES.decimal,
    parameters: {
      scale: String(scale),
      ...(precision !== undefined && { [PRECISION_PARAMETER]: String(precision) }),
      ...options.parameters,
    },
  }),
  date: (options: SchemaOptions = {}): Schema => ({
    version: 1,
    ...options,
    type: 'int32',
    name: LOGICAL_NAMES.date,
  }),
  time: (unit: TimeUnit = 'millis', options: SchemaOptions = {}): Schema => ({
    version: 1,
    ...options,
    type: unit === 'millis' ? 'int32' : 'int64',
    name: LOGICAL_NAMES.time[unit],
  }),
  timestamp: (unit: TimeUnit = 'millis', options: SchemaOptions = {}): Schema => ({
    version: 1,
    ...options,
    type: 'int64',
    name: LOGICAL_NAMES.timestamp[unit],
  }),
}

/** True for a struct, and for a JSON object without a schema. */
export function isStruct(value: unknown): value is Struct {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** Null for a missing field, also if it is called `constructor`. */
export function getField(struct: Struct, name: string): Data {
  return Object.hasOwn(struct, name) ? (struct[name] ?? null) : null
}

/** An assignment to `__proto__` would replace the prototype instead. */
export function setField<T>(struct: Record<string, T>, name: string, value: T): void {
  if (name !== '__proto__') struct[name] = value
  else Object.defineProperty(struct, name, { value, enumerable: true, writable: true, configurable: true })
}
