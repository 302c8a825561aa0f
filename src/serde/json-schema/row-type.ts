/** The types that a JSON Schema gives to the cells of a row. */
import { type CellType, commonKind, type RowType } from '../readable/cell-type.ts'
import { typeOfValue } from './conjunction.ts'
import type { JsonType, SchemaNode } from './node.ts'

const KINDS = {
  boolean: 'boolean',
  integer: 'integer',
  number: 'float',
  string: 'string',
  array: 'json',
  object: 'json',
} as const

/** The node, and those that it refers to or combines. The validator decides which of them a value must match. */
function partsOf(root: SchemaNode): SchemaNode[] {
  const parts = new Set([root])
  for (const { ref, allOf = [], anyOf = [], oneOf = [] } of parts)
    for (const part of [...(ref ? [ref] : []), ...allOf, ...anyOf, ...oneOf]) parts.add(part)
  return [...parts]
}

function typesOf({ types, values }: SchemaNode): readonly JsonType[] {
  return types ?? Array.from(values?.values() ?? [], typeOfValue)
}

function cellTypeOf(parts: readonly SchemaNode[]): CellType {
  const types = parts.flatMap(typesOf)
  const kinds = types.filter((type) => type !== 'null').map((type) => KINDS[type])
  const kind = kinds.length === 0 ? 'string' : commonKind(kinds)
  const isFormatted = kind === 'string' && parts.some(({ format, values }) => format ?? values)
  return { kind: isFormatted ? 'formatted' : kind, isNullable: types.includes('null') }
}

export function jsonRowType(root: SchemaNode): RowType {
  const parts = partsOf(root)
  const properties = parts.flatMap((part) => [...(part.properties ?? [])])
  const fields = new Map<string, CellType>()
  for (const [name, declarations] of Map.groupBy(properties, ([name]) => name))
    fields.set(name, cellTypeOf(declarations.flatMap(([, node]) => partsOf(node))))

  const isObject = fields.size > 0 || parts.flatMap(typesOf).includes('object')
  return { ...cellTypeOf(parts), fields: isObject ? fields : null }
}
