/** How the key or the value of a stream or table is serialized. */
import type { Serializer } from '../../../client/index.ts'
import type { SchemaType } from '../../../serde/schema.ts'
import { SqlError } from '../errors.ts'
import {
  type Field,
  printField,
  type Row,
  type SqlType,
  type SqlValue,
  type Struct,
  structType,
  typesIn,
} from '../types/sql-types.ts'

export const FORMAT_NAMES = [
  'KAFKA',
  'NONE',
  'DELIMITED',
  'JSON',
  'JSON_SR',
  'JSON_CONNECT',
  'AVRO',
  'PROTOBUF',
  'PROTOBUF_NOSR',
] as const
export type FormatName = (typeof FORMAT_NAMES)[number]
export type Side = 'key' | 'value'

export interface Format {
  readonly name: FormatName
  /** A single column is written as itself, and not as the field of a record. */
  readonly isUnwrapped: boolean
  readonly delimiter?: string | undefined
  /** The full name of the Avro record or the Protobuf message. */
  readonly schemaName?: string | undefined
  /** Records are written with this registered schema. */
  readonly schemaId?: number | undefined
  /** How Protobuf tells null from zero. */
  readonly nullable?: 'OPTIONAL' | 'WRAPPER' | undefined
}

/** The columns of a key or a value, and how to read them. */
export interface RowLayout {
  readonly format: Format
  readonly fields: readonly Field[]
  readonly side?: Side
  /** Reads JSON in the units of its schema, which is in its envelope or in the registry. */
  readonly usesJsonSchemas?: boolean | undefined
  /** No user has chosen the columns' types, so a time that is finer than its column is refused. */
  readonly isExact?: boolean | undefined
  /** The column that holds event time. See `eventTimeField`. */
  readonly timeColumn?: string | undefined
}

/** A row that is null is a tombstone, or the absence of a key. */
export type RowSerializer = Serializer<Row | null>

export function schemaTypeOf({ name }: Pick<Format, 'name'>): SchemaType | null {
  return name === 'JSON_SR' ? 'JSON' : name === 'AVRO' || name === 'PROTOBUF' ? name : null
}

/** Whether a field of a record finds its column by name, and not by position or number. */
export function matchesByName({ name, isUnwrapped }: Format): boolean {
  return !isUnwrapped && (name === 'AVRO' || name.startsWith('JSON'))
}

/** Whether a format can write a single column as the field of a record (wrapped), and as itself (unwrapped). */
export function wrappingsOf(name: FormatName): { readonly wrapped: boolean; readonly unwrapped: boolean } {
  return {
    wrapped: !['KAFKA', 'NONE', 'DELIMITED'].includes(name),
    unwrapped: name !== 'NONE' && name !== 'JSON_CONNECT' && !name.startsWith('PROTOBUF'),
  }
}

/** The one value that a record holds for its columns, and the conversions between it and a row. */
export function wrappingOf(
  format: Format,
  fields: readonly Field[],
): { type: SqlType; toRow(value: SqlValue): Row | null; fromRow(row: Row): SqlValue } {
  const [first] = fields
  if (format.isUnwrapped && first !== undefined)
    return {
      type: first.type,
      toRow: (value) => (value === null ? null : [value]),
      fromRow: ([value = null]) => value,
    }
  return {
    type: structType(fields),
    toRow: (struct) => (struct === null ? null : fields.map(({ name }) => (struct as Struct)[name] ?? null)),
    fromRow: (row) => Object.fromEntries(fields.map(({ name }, index) => [name, row[index] ?? null])),
  }
}

export function refuseTypes(
  format: Format,
  fields: readonly Field[],
  what: string,
  isRefused: (type: SqlType) => boolean,
): void {
  const field = fields.find(({ type }) => [...typesIn(type)].some(isRefused))
  if (field !== undefined)
    throw new SqlError(
      `The format ${format.name} does not support ${what}, as in column ${printField(field)}`,
    )
}
