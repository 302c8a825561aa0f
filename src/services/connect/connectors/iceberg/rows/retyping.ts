/**
 * Follows a captured column to a type that Iceberg cannot promote its column to.
 *
 * Each type of the column has a field of its own. That of the current type has the column's name, and the others `_formerN_NAME`.
 * Only names change, so no stored value is lost.
 */
import {
  childrenOf,
  decimalOf,
  type Field,
  type Primitive,
  type StructType,
  type Type,
} from '../format/metadata.ts'

export const ROW_COLUMNS = ['before', 'after']
export const FORMER_PREFIX = /(?<=^|\.)_former\d+_/

export function isPromotion(from: Primitive, to: Primitive): boolean {
  const narrow = decimalOf(from)
  const wide = decimalOf(to)
  if (narrow && wide) return wide.scale === narrow.scale && wide.precision > narrow.precision
  return (from === 'int' && to === 'long') || (from === 'float' && to === 'double')
}

/** One column can hold the values of both. */
function areCompatible(one: Type, other: Type): boolean {
  if (typeof one === 'string' && typeof other === 'string')
    return one === other || isPromotion(one, other) || isPromotion(other, one)
  if (typeof one === 'string' || typeof other === 'string' || one.type !== other.type) return false
  return childrenOf(one).every(({ name, type }) =>
    childrenOf(other).every((match) => match.name !== name || areCompatible(type, match.type)),
  )
}

const columnNameOf = ({ name }: Field): string => name.replace(FORMER_PREFIX, '')

function renameRow(fields: readonly Field[], wanted: readonly Field[], fixedIds: readonly number[]): Field[] {
  const names = new Map<Field, string>()
  for (const { name, type } of wanted) {
    // A table cannot have two names that differ only in case, so such a rename counts as another type.
    const isVersion = (own: string): boolean =>
      own === name ||
      (own.toLowerCase() === name.toLowerCase() && wanted.every((other) => other.name !== own))
    const versions = fields.filter((field) => isVersion(columnNameOf(field)))
    const fits = (field: Field): boolean => columnNameOf(field) === name && areCompatible(field.type, type)
    const current = versions.find((field) => !FORMER_PREFIX.test(field.name))
    if (current === undefined || fits(current) || fixedIds.includes(current.id)) continue

    // Rows that had this type before may not have been sent since, so their field returns.
    const earlier = versions.find(fits)
    const prefix = earlier?.name.slice(0, -name.length) ?? `_former${versions.length}_`
    names.set(current, prefix + current.name)
    if (earlier) names.set(earlier, name)
  }
  return fields.map((field) => ({ ...field, name: names.get(field) ?? field.name }))
}

/** Renames the fields of `before` and `after` that cannot take the `wanted` types, except for those with `fixedIds`. */
export function withFormerTypes(
  schema: StructType,
  wanted: StructType,
  fixedIds: readonly number[],
): StructType {
  const fields = schema.fields.map((column): Field => {
    const { name, type } = column
    const row = ROW_COLUMNS.includes(name) ? wanted.fields.find((field) => field.name === name) : undefined
    if (row === undefined || typeof type === 'string' || type.type !== 'struct') return column
    return { ...column, type: { ...type, fields: renameRow(type.fields, childrenOf(row.type), fixedIds) } }
  })
  return { ...schema, fields }
}
