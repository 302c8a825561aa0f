/** The compatibility rules for arrays and tuples. */
import { type Comparison, equivalent, relax } from './comparison.ts'
import { inPlaceSchemas } from './conjunction.ts'
import { isFalse, type SchemaNode } from './node.ts'

export function compareArrays(comparison: Comparison): void {
  const { reader, writer, roles, report } = comparison
  const writtenLength = writer.nodes.reduce(
    (length, node) => Math.max(length, node.prefixItems?.length ?? 0),
    0,
  )
  const lengthMax = writer.nodes.reduce((length, node) => Math.min(length, node.maxItems ?? length), Infinity)
  const tupleLength = Math.max(writtenLength, reader.prefixItems?.length ?? 0)
  for (let index = 0; index < Math.min(tupleLength, lengthMax); index++)
    comparePosition(comparison, index, index < writtenLength)
  if (tupleLength < lengthMax) compareRest(comparison, tupleLength > 0)
  if (reader.uniqueItems && lengthMax > 1 && !writer.nodes.some((node) => node.uniqueItems))
    report(
      'UNIQUE_ITEMS_ADDED',
      'uniqueItems',
      `Only ${roles.reader} requires the items to be unique`,
      relax(comparison, 'uniqueItems'),
    )
  if (reader.contains && !writer.nodes.some((node) => impliesContains(comparison, node)))
    report(
      'CONTAINS_NARROWED',
      'contains',
      `"contains" is stricter in ${roles.reader} than in ${roles.writer}`,
      relax(comparison, 'contains'),
    )
}

function restOf(node: SchemaNode): SchemaNode | undefined {
  return node.items ?? node.unevaluatedItems
}

/** The reader's `unevaluatedItems`, unless a subschema that applies to the same array declares the item. */
function unevaluatedAt({ reader, budget }: Comparison, index: number): SchemaNode | undefined {
  if (!reader.unevaluatedItems) return undefined
  const isDeclared = inPlaceSchemas(reader, budget).some((node) => node.prefixItems?.[index] ?? node.items)
  return isDeclared ? undefined : reader.unevaluatedItems
}

function comparePosition(comparison: Comparison, index: number, isWrittenTuple: boolean): void {
  const { reader, writer, roles, check, report, include } = comparison
  const own = reader.prefixItems?.[index]
  const schema = own ?? reader.items ?? unevaluatedAt(comparison, index)
  const written = writer.nodes.map(
    (node) => node.prefixItems?.[index] ?? (isWrittenTuple ? node.items : restOf(node)),
  )
  const found = check(schema, written)
  if (!schema || found.length === 0) return
  if (own && isWrittenTuple) include(found)
  else if (own)
    report(
      written.every((other) => check(other, []).length === 0)
        ? 'ITEM_ADDED_TO_OPEN_CONTENT_MODEL'
        : 'ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
      own,
      `Item ${index} is declared only in ${roles.reader}, and refuses values that ${roles.writer} allows there`,
      'Let the item accept those values, or close tuples with "additionalItems": false from their first version',
    )
  else
    report(
      isFalse(schema)
        ? 'ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL'
        : 'ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
      `items/${index}`,
      `Item ${index} is declared only in ${roles.writer}, and ${roles.reader} refuses its values`,
      'Have the item in both schemas',
    )
}

function compareRest(comparison: Comparison, isTuple: boolean): void {
  const {
    reader: { items },
    writer,
    roles,
    check,
    report,
    include,
  } = comparison
  const found = check(items, writer.nodes.map(restOf))
  if (!items || found.length === 0) return
  if (isTuple)
    report(
      isFalse(items) ? 'ADDITIONAL_ITEMS_REMOVED' : 'ADDITIONAL_ITEMS_NARROWED',
      items,
      `Items after the tuple that are valid in ${roles.writer} are refused by ${roles.reader}`,
      relax(comparison, 'additionalItems'),
    )
  if (!isTuple || !isFalse(items)) include(found)
}

function impliesContains(comparison: Comparison, written: SchemaNode): boolean {
  const { reader, check } = comparison
  if (!written.contains || (written.minContains ?? 1) < (reader.minContains ?? 1)) return false
  if (reader.maxContains === undefined) return check(reader.contains, [written.contains]).length === 0
  return (
    (written.maxContains ?? Infinity) <= reader.maxContains &&
    equivalent(comparison, reader.contains, written.contains)
  )
}
