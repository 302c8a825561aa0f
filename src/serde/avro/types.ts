/** A parsed Avro schema. Named types are shared, so a recursive schema is a cyclic graph. */
import type { Json, JsonObject } from '../json.ts'

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

interface Annotated {
  /** The attributes that Avro does not define, and those of a logical type. */
  readonly properties: JsonObject
}

interface Named extends Annotated {
  readonly fullName: string
  /** Stands for the name in a datum. */
  readonly key: string
  readonly doc: string | undefined
  /** Full names. */
  readonly aliases: readonly string[]
}

export interface Field extends Annotated {
  readonly name: string
  /** Stands for the name in a datum. */
  readonly key: string
  readonly type: AvroType
  readonly doc: string | undefined
  readonly default: Json | undefined
  readonly order: string
  readonly aliases: readonly string[]
}

export interface PrimitiveType extends Annotated {
  readonly kind: (typeof PRIMITIVES)[number]
}

export interface RecordType extends Named {
  readonly kind: 'record'
  readonly isError: boolean
  readonly fields: Map<string, Field>
}

export interface EnumType extends Named {
  readonly kind: 'enum'
  readonly symbols: ReadonlySet<string>
  readonly default: string | undefined
}

export interface FixedType extends Named {
  readonly kind: 'fixed'
  readonly size: number
}

export interface ArrayType extends Annotated {
  readonly kind: 'array'
  readonly items: AvroType
}

export interface MapType extends Annotated {
  readonly kind: 'map'
  readonly values: AvroType
}

export interface UnionType {
  readonly kind: 'union'
  /** By `nameOf`, in their order. */
  readonly branches: ReadonlyMap<string, AvroType>
  /** By `keyOf`. */
  readonly byKey: ReadonlyMap<string, AvroType>
}

export type NamedType = RecordType | EnumType | FixedType
export type AvroType = PrimitiveType | NamedType | ArrayType | MapType | UnionType

export function isNamed(type: AvroType): type is NamedType {
  return 'fullName' in type
}

/** The name that identifies a branch of a union. */
export function nameOf(type: AvroType): string {
  return isNamed(type) ? type.fullName : type.kind
}

export function keyOf(type: AvroType): string {
  return isNamed(type) ? type.key : type.kind
}

export function simpleName(fullName: string): string {
  return fullName.slice(fullName.lastIndexOf('.') + 1)
}

/** Empty for the null namespace. */
export function namespaceOf(fullName: string): string {
  return fullName.slice(0, Math.max(0, fullName.lastIndexOf('.')))
}
