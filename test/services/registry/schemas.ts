/** Request bodies for registry tests. */

/** An Avro record with `int` fields. A name that ends in `?` has a default. */
export function avro(...names: string[]) {
  const fields = names.map((name) => ({
    name: name.replace('?', ''),
    type: 'int',
    ...(name.endsWith('?') && { default: 0 }),
  }))
  return { schema: JSON.stringify({ type: 'record', name: 'R', fields }) }
}

export const jsonSchema = (schema: object) => ({ schemaType: 'JSON', schema: JSON.stringify(schema) })

export const protobuf = (text: string) => ({ schemaType: 'PROTOBUF', schema: `syntax = "proto3";\n${text}` })
