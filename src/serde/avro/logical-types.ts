/** Maps Avro's types, with their logical types, to the kinds of value in the data model. */
import { type Json, JsonNumber } from '../json.ts'
import { DECIMAL_DIGITS_MAX } from '../limits.ts'
import type { AvroType, UnionType } from './types.ts'

export type LogicalType =
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  | { readonly kind: 'timestamp'; readonly nanosPerUnit: bigint }

const TIMESTAMPS = new Map<Json | undefined, LogicalType>([
  ['timestamp-millis', { kind: 'timestamp', nanosPerUnit: 1_000_000n }],
  ['timestamp-micros', { kind: 'timestamp', nanosPerUnit: 1000n }],
  ['timestamp-nanos', { kind: 'timestamp', nanosPerUnit: 1n }],
])

/** The specification says to ignore an invalid logical type. All others keep their underlying type's values. */
export function logicalTypeOf(type: AvroType): LogicalType | undefined {
  if (type.kind === 'long') return TIMESTAMPS.get(type.properties.logicalType)
  if ((type.kind !== 'bytes' && type.kind !== 'fixed') || type.properties.logicalType !== 'decimal')
    return undefined
  const precision = integer(type.properties.precision)
  const scale = type.properties.scale === undefined ? 0 : integer(type.properties.scale)
  const isValid = precision > 0 && scale >= 0 && scale <= Math.min(precision, DECIMAL_DIGITS_MAX)
  if (!isValid || (type.kind === 'fixed' && type.size * 2 > DECIMAL_DIGITS_MAX)) return undefined
  return { kind: 'decimal', precision, scale }
}

function integer(json: Json | undefined): number {
  return json instanceof JsonNumber && json.isInteger ? Number(json.text) : Number.NaN
}

export function describeLogicalType(type: AvroType): string | undefined {
  const logical = logicalTypeOf(type)
  if (logical?.kind === 'decimal') return `a decimal of scale ${logical.scale}`
  const name = type.kind === 'union' ? undefined : type.properties.logicalType
  return typeof name === 'string' ? name : undefined
}

const VALUE_KINDS = {
  null: 'null',
  boolean: 'boolean',
  int: 'number',
  float: 'number',
  double: 'number',
  long: 'bigint',
  string: 'string',
  enum: 'string',
  bytes: 'bytes',
  fixed: 'bytes',
  array: 'array',
  map: 'object',
  record: 'object',
  union: 'union',
} as const

export type ValueKind = (typeof VALUE_KINDS)[AvroType['kind']] | LogicalType['kind']

export function valueKindOf(type: AvroType): ValueKind {
  return logicalTypeOf(type)?.kind ?? VALUE_KINDS[type.kind]
}

const branchesByUnion = new WeakMap<UnionType, ReadonlyMap<ValueKind, AvroType> | null>()

/**
 * Null if two branches have the same kind of value, such as two records. The values of such a union are wrapped
 * as `{ [branch name]: value }`.
 */
export function branchesByKind(union: UnionType): ReadonlyMap<ValueKind, AvroType> | null {
  let byKind = branchesByUnion.get(union)
  if (byKind === undefined) {
    byKind = new Map([...union.branches.values()].map((branch) => [valueKindOf(branch), branch]))
    if (byKind.size < union.branches.size) byKind = null
    branchesByUnion.set(union, byKind)
  }
  return byKind
}

/** The places in a schema whose `decimal` is ignored, so that applications receive bytes. */
export function ignoredDecimals(type: AvroType, path: string, seen = new Set<AvroType>()): string[] {
  if (seen.has(type)) return []
  seen.add(type)
  if (type.kind === 'union')
    return [...type.branches.values()].flatMap((branch) => ignoredDecimals(branch, path, seen))
  if (type.kind === 'array') return ignoredDecimals(type.items, path, seen)
  if (type.kind === 'map') return ignoredDecimals(type.values, path, seen)
  if (type.kind === 'record')
    return [...type.fields.values()].flatMap((field) => {
      const fieldPath = `${type.fullName}.${field.name}`
      const isMisplaced = field.properties.logicalType === 'decimal'
      return isMisplaced ? [fieldPath] : ignoredDecimals(field.type, fieldPath, seen)
    })
  return type.properties.logicalType === 'decimal' && !logicalTypeOf(type) ? [path] : []
}
