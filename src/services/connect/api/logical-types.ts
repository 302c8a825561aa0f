/** Decimals, dates, times and timestamps, and the primitives that store them. */
import { Decimal, Timestamp } from '../../../serde/values.ts'
import { DataError } from './errors.ts'
import { type Data, LOGICAL_NAMES, PRECISION_PARAMETER, type Schema, type TimeUnit } from './schema.ts'

export type LogicalType =
  | { readonly kind: 'decimal'; readonly scale: number; readonly precision: number | null }
  | { readonly kind: 'date'; readonly unit: 'days' }
  | { readonly kind: 'time' | 'timestamp'; readonly unit: TimeUnit }

export const NANOS_PER = { days: 86_400_000_000_000n, millis: 1_000_000n, micros: 1_000n, nanos: 1n } as const

const TEMPORAL = new Map<string, LogicalType>([[LOGICAL_NAMES.date, { kind: 'date', unit: 'days' }]])
for (const kind of ['time', 'timestamp'] as const)
  for (const unit of ['millis', 'micros', 'nanos'] as const)
    TEMPORAL.set(LOGICAL_NAMES[kind][unit], { kind, unit })

/** Recognizes a decimal or a temporal type by the schema's name. Null for any other schema. */
export function logicalTypeOf(schema: Schema | null | undefined): LogicalType | null {
  if (schema?.name === undefined) return null
  if (schema.name !== LOGICAL_NAMES.decimal) return TEMPORAL.get(schema.name) ?? null
  const scale = Number(schema.parameters?.scale)
  if (!Number.isInteger(scale)) throw new DataError('A Decimal schema needs an integer parameter "scale"')
  const precision = schema.parameters?.[PRECISION_PARAMETER]
  return { kind: 'decimal', scale, precision: precision === undefined ? null : Number(precision) }
}

/** MySQL's TIME also holds durations, which some formats cannot. */
export function isTimeOfDay({ epochNanos }: Timestamp): boolean {
  return epochNanos >= 0n && epochNanos < NANOS_PER.days
}

/** Like `withScale`, whose error quotes the value. */
export function rescale(value: Decimal, scale: number): Decimal {
  if (value.scale === scale) return value
  if (value.scale > scale && value.unscaled % 10n ** BigInt(value.scale - scale) !== 0n)
    throw new DataError(`The number has more than ${scale} decimal places`)
  return value.withScale(scale)
}

/** Avro and Parquet need a scale between 0 and the precision. The result holds the same numbers. */
export function portableDecimal(
  logical: LogicalType & { kind: 'decimal' },
  defaultPrecision: number,
): { precision: number; scale: number } {
  const scale = Math.max(logical.scale, 0)
  const precision = logical.precision === null ? defaultPrecision : logical.precision + scale - logical.scale
  return { precision: Math.max(precision, scale), scale }
}

/** The bytes or the count of units that store a logical value. Throws instead of rounding. Other values pass. */
export function toPrimitive(schema: Schema, value: Data): Data {
  const logical = logicalTypeOf(schema)
  if (logical === null || value === null) return value
  if (logical.kind === 'decimal') {
    if (!(value instanceof Decimal)) throw new DataError('A Decimal schema needs a Decimal value')
    return rescale(value, logical.scale).toBytes()
  }
  if (!(value instanceof Timestamp)) throw new DataError(`A ${logical.kind} schema needs a Timestamp value`)
  const unit = NANOS_PER[logical.unit]
  if (value.epochNanos % unit !== 0n)
    throw new DataError(`A ${logical.kind} is finer than its schema, which stores ${logical.unit}`)
  const count = value.epochNanos / unit
  return schema.type === 'int32' ? Number(count) : count
}

/** The reverse of `toPrimitive`. */
export function fromPrimitive(schema: Schema, value: Data): Data {
  const logical = logicalTypeOf(schema)
  if (logical === null || value === null) return value
  if (logical.kind === 'decimal' && Buffer.isBuffer(value)) return Decimal.fromBytes(value, logical.scale)
  if (logical.kind !== 'decimal' && (typeof value === 'bigint' || Number.isInteger(value)))
    return new Timestamp(BigInt(value as number | bigint) * NANOS_PER[logical.unit])
  throw new DataError(`A ${logical.kind} cannot be stored as ${schema.type}`)
}
