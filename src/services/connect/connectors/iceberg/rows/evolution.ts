/** Derives columns from a record, and extends a table's schema to hold them, as far as Iceberg allows. */
import { isDeepStrictEqual } from 'node:util'
import { excerpt } from '../../../../../common/errors.ts'
import {
  type Data,
  DataError,
  type Decimal,
  getField,
  isStruct,
  type Schema,
  type StructSchema,
  Timestamp,
} from '../../../api/index.ts'
import { perSchema } from '../../../converters/values.ts'
import { PRECISION_MAX, storedTypeOf } from '../../common/stored-type.ts'
import type { NewSchema } from '../catalog/catalog.ts'
import {
  childrenOf,
  currentLayout,
  descendantsOf,
  type Field,
  type Metadata,
  nestedType,
  type Primitive,
  type StructType,
  type Type,
} from '../format/metadata.ts'
import { Admission, FIELDS_MAX, type Growth, INFERRED_FIELDS_MAX, UNASSIGNED_ID } from './admission.ts'
import { INFERRED_DECIMAL, isNumeric, toDouble } from './conversion.ts'
import { mayNameColumn } from './overflow.ts'
import { FORMER_PREFIX, isPromotion, ROW_COLUMNS, withFormerTypes } from './retyping.ts'

/** The metadata keeps every schema, and each commit loads it. JSON with ever new keys would make that quadratic. */
const HISTORY_FIELDS_MAX = 100_000

/** Empty if the type is unknown. */
export function fieldOf(name: string, type: Type | null, required = false): Field[] {
  return type === null ? [] : [{ id: UNASSIGNED_ID, name, required, type }]
}

/** Null if children are missing. Parquet has no struct without fields. */
function nest(kind: 'struct' | 'list' | 'map', children: readonly Field[]): Type | null {
  return children.length < (kind === 'map' ? 2 : 1) ? null : nestedType(kind, children)
}

/** `role` says whether the schema is that of a change event, or of a captured row or a part of one. */
export function declaredType(schema: Schema, forcesOptional: boolean, role?: 'event' | 'row'): Type | null {
  const primitive = storedTypeOf(schema, role === 'row')
  if (primitive !== null) return primitive

  const child = (name: string, own: Schema): Field[] => {
    const isInRow = role === 'row' || (role === 'event' && ROW_COLUMNS.includes(name))
    const type = declaredType(own, forcesOptional, isInRow ? 'row' : undefined)
    return fieldOf(name, type, !own.optional && !forcesOptional)
  }
  if (schema.type === 'array') return nest('list', child('element', schema.items))
  if (schema.type === 'map')
    return nest('map', [...child('key', schema.keys), ...child('value', schema.values)])
  return nest(
    'struct',
    (schema as StructSchema).fields.flatMap((field) => child(field.name, field.schema)),
  )
}

/** With an overflow column, a whole number gets a type that can later take a fraction. */
function numberType(numbers: readonly (number | bigint | Decimal)[], hasOverflow: boolean): Primitive {
  const areDoubles = numbers.every((one) => toDouble(one) !== undefined)
  if (hasOverflow)
    return areDoubles && numbers.every((one) => typeof one !== 'bigint') ? 'double' : INFERRED_DECIMAL
  const isLong = (one: unknown): boolean =>
    typeof one === 'bigint'
      ? BigInt.asIntN(64, one) === one
      : Number.isInteger(one) && Math.abs(one as number) < 2 ** 63
  if (numbers.every(isLong)) return 'long'
  if (numbers.every((one) => typeof one === 'bigint' || isLong(one))) return `decimal(${PRECISION_MAX}, 0)`
  return areDoubles ? 'double' : INFERRED_DECIMAL
}

/**
 * The type of the `values` that one record without a schema has in one place. `peers` are those of other records. They only choose
 * among the numeric types, because a price of 10 looks like an integer, and a column cannot change from long to double.
 */
export function inferredType(
  values: readonly Data[],
  peers: readonly Data[],
  hasOverflow = false,
): Type | null {
  const first = values.find((value) => value !== null) ?? null
  if (isNumeric(first)) return numberType([...values, ...peers].filter(isNumeric), hasOverflow)
  if (typeof first === 'string' || typeof first === 'boolean') return typeof first
  if (Buffer.isBuffer(first)) return 'binary'
  if (first instanceof Timestamp) return 'timestamptz'

  const child = (name: string, select: (parent: Data) => readonly Data[]): Field[] =>
    fieldOf(name, inferredType(values.flatMap(select), peers.flatMap(select), hasOverflow))
  if (Array.isArray(first))
    return nest(
      'list',
      child('element', (parent) => (Array.isArray(parent) ? parent : [])),
    )
  const keys = [...new Set(values.filter(isStruct).flatMap(Object.keys))]
  const names = hasOverflow ? keys.filter(mayNameColumn).slice(0, INFERRED_FIELDS_MAX.inTable) : keys
  checkFieldCount(names.length)
  return nest(
    'struct',
    names.flatMap((name) =>
      child(name, (parent) => (isStruct(parent) && name in parent ? [getField(parent, name)] : [])),
    ),
  )
}

/** Only a declared type changes an existing column: that of JSON says too little. The conversion refuses what still does not fit. */
function union(current: Type, wanted: Type, isDeclared: boolean): Type {
  if (typeof current === 'string')
    return isDeclared && typeof wanted === 'string' && isPromotion(current, wanted) ? wanted : current
  if (typeof wanted === 'string' || wanted.type !== current.type) return current

  const unmatched = new Map(childrenOf(wanted).map((field) => [field.name, field]))
  const kept = childrenOf(current).map((field, index) => {
    const match = unmatched.get(field.name)
    unmatched.delete(field.name)
    // Iceberg allows no change of a map's key.
    if (current.type === 'map' && index === 0) return field
    const required = field.required && (!isDeclared || match?.required === true)
    return { ...field, required, type: match ? union(field.type, match.type, isDeclared) : field.type }
  })
  // The existing rows have no value for a new column.
  const added = [...unmatched.values()].map((field) => ({ ...field, required: false }))
  return nestedType(current.type, [...kept, ...added])
}

function checkFieldCount(count: number): void {
  if (count > FIELDS_MAX) throw new DataError(`The table would have more than ${FIELDS_MAX} fields`)
}

function assignIds(
  root: StructType,
  admission: Admission,
  lastId: number,
  identifiers: readonly number[],
): { fields: readonly Field[]; lastColumnId: number } {
  let lastColumnId = lastId
  const visit = (parent: Type, path: readonly string[]): Field[] =>
    childrenOf(parent).flatMap((field) => {
      const own = [...path, field.name]
      const isNew = field.id === UNASSIGNED_ID
      if (isNew && !admission.admits(own)) return []

      const id = isNew ? ++lastColumnId : field.id
      const type =
        typeof field.type === 'string'
          ? field.type
          : (isNew ? nest : nestedType)(field.type.type, visit(field.type, own))
      const isIdentifying = (one: Field): boolean =>
        identifiers.includes(one.id) || childrenOf(one.type).some(isIdentifying)
      return type === null ? [] : { ...field, id, type, required: field.required || isIdentifying(field) }
    })
  const fields = visit(root, [])
  return { fields, lastColumnId }
}

export function firstSchema(wanted: StructType, growth: Growth = { isDeclared: true }): NewSchema {
  if (wanted.fields.length === 0)
    throw new DataError('The record has no field from which to create the table')
  const { fields, lastColumnId } = assignIds(wanted, new Admission(wanted, growth, []), 0, [])
  return { schema: { type: 'struct', 'schema-id': 0, fields }, lastColumnId }
}

/** A field is the same one whether its parent comes alone or in a list, and whatever its type. */
const plainName = (name: string): string => name.replace(/\.element(?=\.|$)/g, '').replace(FORMER_PREFIX, '')

const schemaHistoryOf = perSchema((metadata: Metadata) => {
  const names = metadata.schemas.flatMap((schema) => descendantsOf(schema).map(({ name }) => name))
  const formerNames = new Set(names.map(plainName))
  for (const { name } of descendantsOf(currentLayout(metadata).schema)) formerNames.delete(plainName(name))
  return { fieldCount: names.length, formerNames }
})

export const hasFormerNames = (metadata: Metadata): boolean => schemaHistoryOf(metadata).formerNames.size > 0

/** The sink never removes a name, so the table's owner did that, perhaps to hide its values. They must not overflow either. */
export function checkFormerNames(metadata: Metadata, names: Iterable<string>): void {
  const { formerNames } = schemaHistoryOf(metadata)
  if (formerNames.size === 0) return
  const former = [...names].find((name) => formerNames.has(plainName(name)))
  if (former !== undefined)
    throw new Error(
      `The table's column ${excerpt(former)} was dropped or renamed, but the records still have it. Do the same with the ReplaceField transform, or add the column again`,
    )
}

/** Null if nothing changes. The table's identifier fields stay required. */
export function evolvedSchema(metadata: Metadata, wanted: StructType, growth: Growth): NewSchema | null {
  const { schema } = currentLayout(metadata)
  const partitionFields = metadata['partition-specs'].flatMap((spec) => spec.fields)
  const identifiers = schema['identifier-field-ids'] ?? []
  const fixedIds = [...identifiers, ...partitionFields.map((field) => field['source-id'])]
  const current = growth.changesTypes ? withFormerTypes(schema, wanted, fixedIds) : schema
  const merged = union(current, wanted, growth.isDeclared) as StructType
  const partitionNames = partitionFields.map(({ name }) => name)
  const { fields, lastColumnId } = assignIds(
    merged,
    new Admission(merged, growth, partitionNames),
    metadata['last-column-id'],
    identifiers,
  )
  if (isDeepStrictEqual(fields, schema.fields)) return null
  checkFormerNames(
    metadata,
    descendantsOf({ type: 'struct', fields }).map(({ name }) => name),
  )
  if (schemaHistoryOf(metadata).fieldCount > HISTORY_FIELDS_MAX) {
    growth.onLimit?.(`${HISTORY_FIELDS_MAX} fields in all its schemas`)
    if (growth.ownColumns?.every((own) => schema.fields.some(({ name }) => name === own))) return null
    throw new DataError(
      `The table's schemas have more than ${HISTORY_FIELDS_MAX} fields in all, so the sink adds no other. Use a map column for keys that vary`,
    )
  }
  const id = Math.max(...metadata.schemas.map((one) => one['schema-id'])) + 1
  return { schema: { ...schema, 'schema-id': id, fields }, lastColumnId }
}
