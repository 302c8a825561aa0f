/**
 * The schema language: one constructor per type of Kafka's message format.
 *
 * A field declares its versions (`since` and `until`, inclusive), nullability, tag (KIP-482), default, and
 * whether an older version may drop it (`ignorable`). TypeScript infers both the decoded value and the
 * encoder input from the schema.
 */

/** A tagged field that the schema does not know, preserved as received. */
export interface UnknownTaggedField {
  readonly tag: number
  readonly data: Buffer
}

export function hasTag(fields: readonly UnknownTaggedField[] | undefined, wanted: number): boolean {
  return fields?.some(({ tag }) => tag === wanted) === true
}

export interface FieldOptions<T> {
  /** The first version with this field. Defaults to the message's first version. */
  readonly since?: number
  /** The last version with this field. Defaults to the message's last version. */
  readonly until?: number
  /** Null is allowed in every version that has the field. */
  readonly nullable?: true
  /** Null is allowed from this version on. */
  readonly nullableSince?: number
  /** Null is allowed up to this version. */
  readonly nullableUntil?: number
  /** Sent as a tagged field, and only when it differs from its default. */
  readonly tag?: number
  /** The value of an absent field. Defaults to zero, empty or false. */
  readonly default?: T | null
  /** A version without this field drops its value instead of failing to encode. */
  readonly ignorable?: true
  /**
   * `false` keeps the non-compact length in flexible versions, as for the client id in the request header.
   */
  readonly flexible?: false
}

export type ScalarKind =
  | 'bool'
  | 'int8'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'uint16'
  | 'uint32'
  | 'float64'
  | 'string'
  | 'uuid'
  | 'bytes'
  | 'records'

/** A field's type and options. */
export interface Field<V = unknown, I = unknown, Optional extends boolean = boolean> {
  readonly kind: ScalarKind | 'array' | 'struct'
  readonly options: FieldOptions<unknown>
  /** The element type of an array. */
  readonly element?: Field
  /** The fields of a struct, in wire order. */
  readonly fields?: Fields
  /** Exists only for type inference. */
  readonly types?: { readonly value: V; readonly input: I; readonly optional: Optional }
}

export type Fields = { readonly [name: string]: Field }

/** Keeps the types of the struct's fields, so that an array element has a type of its own. */
export interface StructField<F extends Fields, V = unknown, I = unknown, Optional extends boolean = boolean>
  extends Field<V, I, Optional> {
  readonly kind: 'struct'
  readonly fields: F
}

type Versioned = { since: number } | { until: number } | { tag: number }
type NullableOption = { nullable: true } | { nullableSince: number } | { nullableUntil: number }
type OrNull<T, O> = O extends NullableOption ? T | null : T
type IsOptional<O> = O extends Versioned | { default: unknown } ? true : false
type TypedField<V, I, O> = Field<OrNull<V, O>, OrNull<I, O>, IsOptional<O>>

type ValueOf<F> = F extends Field<infer V, unknown, boolean> ? V : never
type InputOf<F> = F extends Field<unknown, infer I, boolean> ? I : never
type RequiredNames<F extends Fields> = {
  [K in keyof F]: F[K] extends Field<unknown, unknown, false> ? K : never
}[keyof F]
type OptionalNames<F extends Fields> = Exclude<keyof F, RequiredNames<F>>
type Flat<T> = { [K in keyof T]: T[K] }

/** A decoded struct. Fields that the version lacks have their default. */
export type StructValue<F extends Fields> = Flat<
  { readonly [K in keyof F]: ValueOf<F[K]> } & {
    readonly _unknownTaggedFields?: readonly UnknownTaggedField[] | undefined
  }
>

/** The encoder input. Fields with a version range, a tag or a default are optional. */
export type StructInput<F extends Fields> = Flat<
  { readonly [K in RequiredNames<F>]: InputOf<F[K]> } & {
    readonly [K in OptionalNames<F>]?: InputOf<F[K]> | undefined
  } & { readonly _unknownTaggedFields?: readonly UnknownTaggedField[] | undefined }
>

/** The decoded value of a message or struct. */
export type Value<S> = S extends { readonly fields: infer F extends Fields } ? StructValue<F> : never

/** The encoder input of a message or struct. Every `Value<S>` is assignable to it. */
export type Input<S> = S extends { readonly fields: infer F extends Fields } ? StructInput<F> : never

function scalar<V, I = V>(kind: ScalarKind) {
  return <const O extends FieldOptions<V> = Record<never, never>>(options?: O): TypedField<V, I, O> => ({
    kind,
    options: options ?? {},
  })
}

export const bool = scalar<boolean>('bool')
export const int8 = scalar<number>('int8')
export const int16 = scalar<number>('int16')
export const int32 = scalar<number>('int32')
/** Always a bigint, so that offsets and ids are exact. */
export const int64 = scalar<bigint>('int64')
export const uint16 = scalar<number>('uint16')
export const uint32 = scalar<number>('uint32')
export const float64 = scalar<number>('float64')
export const string = scalar<string>('string')
/** 22 characters of base64url without padding. */
export const uuid = scalar<string>('uuid')
/** Decoded as a copy. */
export const bytes = scalar<Buffer>('bytes')
/** Decoded as a view of the received buffer, and encoded without a copy. */
/** Records that are not in memory. The writer encodes their length, and returns the object among its chunks. */
export interface RecordsRegion {
  readonly position: number
  readonly length: number
}
export type RecordsInput = Buffer | readonly (Buffer | RecordsRegion)[]
export const records = scalar<Buffer, RecordsInput>('records')

/** An array of a type without options, or of a struct. */
export function array<V, I, const O extends FieldOptions<readonly V[]> = Record<never, never>>(
  element: Field<V, I, boolean>,
  options?: O,
): TypedField<readonly V[], readonly I[], O> {
  return { kind: 'array', element, options: options ?? {} }
}

/** A struct, used as an array element or, with options, as a field. */
export function struct<
  const F extends Fields,
  const O extends FieldOptions<StructInput<F>> = Record<never, never>,
>(
  fields: F,
  options?: O,
): StructField<F, OrNull<StructValue<F>, O>, OrNull<StructInput<F>, O>, IsOptional<O>> {
  return { kind: 'struct', fields, options: options ?? {} }
}
