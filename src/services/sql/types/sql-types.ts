/** SQL's types, and how each is represented. Types are plain data, because stored plans hold them. */
import type { Decimal } from '../../../serde/values.ts'
import { SqlError } from '../errors.ts'
import { DECIMAL_PRECISION_MAX } from '../limits.ts'

export const PRIMITIVES = [
  'BOOLEAN',
  'INTEGER',
  'BIGINT',
  'DOUBLE',
  'STRING',
  'BYTES',
  'DATE',
  'TIME',
  'TIMESTAMP',
] as const
/** `NULL` is the type of that literal, and `UNIT` that of the first argument of TIMESTAMPADD. No column has them. */
export type PrimitiveKind = (typeof PRIMITIVES)[number] | 'NULL' | 'UNIT'

export interface Field {
  readonly name: string
  readonly type: SqlType
}

export interface DecimalType {
  readonly kind: 'DECIMAL'
  readonly precision: number
  readonly scale: number
}

export type SqlType =
  | { readonly kind: PrimitiveKind }
  | DecimalType
  | { readonly kind: 'ARRAY'; readonly item: SqlType }
  | { readonly kind: 'MAP'; readonly key: SqlType; readonly value: SqlType }
  | { readonly kind: 'STRUCT'; readonly fields: readonly Field[] }

export type TypeOf<Kind extends SqlType['kind']> = Extract<SqlType, { kind: Kind }>

/** BIGINT is a bigint. A DATE is days since 1970, a TIME milliseconds since midnight, and a TIMESTAMP milliseconds since 1970. */
export type SqlValue =
  null | boolean | number | bigint | string | Buffer | Decimal | SqlValue[] | SqlMap | Struct
export type SqlMap = Map<SqlValue, SqlValue>
export interface Struct {
  [field: string]: SqlValue
}

/** One value per column. */
export type Row = SqlValue[]

export const NULL: SqlType = { kind: 'NULL' }
export const BOOLEAN: SqlType = { kind: 'BOOLEAN' }
export const INTEGER: SqlType = { kind: 'INTEGER' }
export const BIGINT: SqlType = { kind: 'BIGINT' }
export const DOUBLE: SqlType = { kind: 'DOUBLE' }
export const STRING: SqlType = { kind: 'STRING' }
export const BYTES: SqlType = { kind: 'BYTES' }
export const DATE: SqlType = { kind: 'DATE' }
export const TIME: SqlType = { kind: 'TIME' }
export const TIMESTAMP: SqlType = { kind: 'TIMESTAMP' }

export function decimalType(precision: number, scale: number): DecimalType {
  if (precision < 1 || precision > DECIMAL_PRECISION_MAX || scale < 0 || scale > precision)
    throw new SqlError(
      `DECIMAL(${precision}, ${scale}) is invalid: the precision is 1 to ${DECIMAL_PRECISION_MAX}, and the scale 0 to the precision`,
    )
  return { kind: 'DECIMAL', precision, scale }
}

export function arrayType(item: SqlType): SqlType {
  return { kind: 'ARRAY', item }
}

export function mapType(key: SqlType, value: SqlType): SqlType {
  return { kind: 'MAP', key, value }
}

export function structType(fields: readonly Field[]): TypeOf<'STRUCT'> {
  const names = new Set<string>()
  for (const { name } of fields) {
    // Structs are objects, which cannot hold this property by assignment.
    if (name === '__proto__') throw new SqlError('The field name __proto__ is not supported')
    if (names.has(name)) throw new SqlError(`Duplicate field name ${quoteName(name)}`)
    names.add(name)
  }
  return { kind: 'STRUCT', fields: fields.map(({ name, type }) => ({ name, type })) }
}

export function quoteName(name: string): string {
  return `\`${name.replaceAll('`', '``')}\``
}

export function printType(type: SqlType): string {
  switch (type.kind) {
    case 'DECIMAL':
      return `DECIMAL(${type.precision}, ${type.scale})`
    case 'ARRAY':
      return `ARRAY<${printType(type.item)}>`
    case 'MAP':
      return `MAP<${printType(type.key)}, ${printType(type.value)}>`
    case 'STRUCT':
      return `STRUCT<${type.fields.map(printField).join(', ')}>`
    default:
      return type.kind
  }
}

export function printField({ name, type }: Field): string {
  return `${quoteName(name)} ${printType(type)}`
}

export function sameType(a: SqlType, b: SqlType): boolean {
  return a === b || (a.kind === b.kind && printType(a) === printType(b))
}

/** The type itself, and all types inside it. */
export function* typesIn(type: SqlType): Generator<SqlType> {
  yield type
  if (type.kind === 'ARRAY') yield* typesIn(type.item)
  if (type.kind === 'MAP') for (const part of [type.key, type.value]) yield* typesIn(part)
  if (type.kind === 'STRUCT') for (const field of type.fields) yield* typesIn(field.type)
}

/** Each converts implicitly to those after it. */
const NUMBERS: readonly string[] = ['INTEGER', 'BIGINT', 'DECIMAL', 'DOUBLE']

export function isNumeric({ kind }: SqlType): boolean {
  return NUMBERS.includes(kind)
}

export function isTemporal({ kind }: SqlType): boolean {
  return kind === 'DATE' || kind === 'TIME' || kind === 'TIMESTAMP'
}

export function isNested({ kind }: SqlType): boolean {
  return kind === 'ARRAY' || kind === 'MAP' || kind === 'STRUCT'
}

/** How many steps widen one kind of number to another. Negative if it does not widen. */
export function wideningSteps(from: string, to: string): number {
  return NUMBERS.includes(from) && NUMBERS.includes(to) ? NUMBERS.indexOf(to) - NUMBERS.indexOf(from) : -1
}

/** The DECIMAL that holds every value of an INTEGER, BIGINT or DECIMAL. */
export function asDecimalType(type: SqlType): DecimalType {
  return type.kind === 'DECIMAL' ? type : decimalType(type.kind === 'INTEGER' ? 10 : 19, 0)
}

/** The numeric type that holds the values of both. */
export function widerNumber(a: SqlType, b: SqlType): SqlType {
  const wider = wideningSteps(a.kind, b.kind) > 0 ? b : a
  if (wider.kind !== 'DECIMAL') return wider
  const left = asDecimalType(a)
  const right = asDecimalType(b)
  const scale = Math.max(left.scale, right.scale)
  return decimalType(Math.max(left.precision - left.scale, right.precision - right.scale) + scale, scale)
}
