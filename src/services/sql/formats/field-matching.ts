/** How the fields of a record's schema fit the columns, beyond matching by name. Every format with a schema uses it. */
import { excerpt } from '../../../common/errors.ts'
import { isNested, quoteName, type Row, type SqlValue, TIMESTAMP } from '../types/sql-types.ts'
import type { RowLayout } from './format.ts'
import { fieldFor, meaningFor, readerOf, type Shape, type ShapeField } from './shape.ts'

const NAMES_SHOWN = 5

const unmatched = new WeakMap<Row, string>()

const listed = (names: readonly string[]): string =>
  names.slice(0, NAMES_SHOWN).join(', ') + (names.length > NAMES_SHOWN ? ', …' : '')

/** The row stays, as in ksqlDB, because a query may only count it. */
export function noteIfUnmatched(
  row: Row,
  { format, fields }: RowLayout,
  namesOf: () => readonly string[],
): void {
  if (format.isUnwrapped || row.some((value) => value !== null)) return
  const names = namesOf()
  if (names.length === 0 || names.some((name) => fieldFor(fields, name) !== undefined)) return
  const own = listed(names.map((name) => excerpt(name)))
  const columns = listed(fields.map(({ name }) => quoteName(name)))
  unmatched.set(row, `none of its fields (${own}) matches a column (${columns}), so all are null`)
}

/** Why a value that a serializer has returned is all null, if it matched no column. */
export function mismatchOf(row: Row): string | undefined {
  return unmatched.get(row)
}

/**
 * The field of the event time, if the schema gives it a unit. A BIGINT column keeps the stored count, so the serializer appends the
 * time in milliseconds to the row.
 */
export function eventTimeField(
  { timeColumn, format }: RowLayout,
  shape: Shape,
): { readonly name: string; readonly shape: Shape; read(stored: unknown): SqlValue } | undefined {
  if (timeColumn === undefined || format.isUnwrapped || shape.kind !== 'struct') return undefined
  const field = fieldFor(shape.fields(), timeColumn)
  if (field === undefined || meaningFor(field.shape, TIMESTAMP) === undefined) return undefined
  return { ...field, read: readerOf(field.shape, TIMESTAMP) }
}

/** The only field of a key that is declared as one plain column, as the key `{"id":7}` of a captured row can be. */
export function soleKeyField({ side, format, fields }: RowLayout, shape: Shape): ShapeField | undefined {
  const isPlainKey = side === 'key' && format.isUnwrapped && fields.every(({ type }) => !isNested(type))
  const own = isPlainKey && shape.kind === 'struct' && shape.meaning === undefined ? shape.fields() : []
  return own.length === 1 ? own[0] : undefined
}
