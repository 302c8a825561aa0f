/** Converts Connect's data to the values that the Avro and Protobuf codecs encode. */
import { type Data, getField, isStruct, type Schema, setField } from '../../api/index.ts'
import { entriesOf, inField, mismatch, resolveNull } from '../values.ts'

/** `toLeaf` converts what is not an array, map or struct. A map whose keys are not strings becomes a list of entries. */
export function toValue(
  schema: Schema,
  given: Data,
  toLeaf: (schema: Schema, data: Data) => unknown,
): unknown {
  const data = given ?? resolveNull(schema, false)
  if (data === null) return null
  if (schema.type === 'array') {
    if (!Array.isArray(data)) throw mismatch(schema, data)
    return data.map((item) => toValue(schema.items, item, toLeaf))
  }
  if (schema.type === 'map') {
    const entries = entriesOf(schema, data).map(([key, value]) => [
      toValue(schema.keys, key, toLeaf),
      toValue(schema.values, value, toLeaf),
    ])
    return hasStringKeys(schema)
      ? Object.fromEntries(entries)
      : entries.map(([key, value]) => ({ key, value }))
  }
  if (schema.type !== 'struct') return toLeaf(schema, data)
  if (!isStruct(data)) throw mismatch(schema, data)
  const record: Record<string, unknown> = {}
  for (const field of schema.fields)
    try {
      setField(record, field.name, toValue(field.schema, getField(data, field.name), toLeaf))
    } catch (error) {
      throw inField(error, field.name)
    }
  return record
}

export function hasStringKeys({ keys }: { readonly keys: Schema }): boolean {
  return keys.type === 'string' && !keys.optional
}
