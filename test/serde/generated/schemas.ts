/** Seeded schemas in all three formats, with values at the extremes of their types. */
import { avroFile } from './avro.ts'
import { jsonSchemaFile } from './json-schema.ts'
import { protobufFile } from './protobuf.ts'
import { chooser } from './random.ts'

const GENERATORS = { AVRO: avroFile, JSON: jsonSchemaFile, PROTOBUF: protobufFile }

/**
 * `referenceCount` more files form a random graph without cycles, in which files share imports. A file lists its imports
 * with the latest file first, or with `shuffled` in any order.
 *
 * `dependencies` has each `{ name, schema, imports }` after those that it imports, as a parser takes them and as they
 * can be registered. `sample()` returns another value in the format's own JSON encoding.
 */
export function generateSchema(
  schemaType: string,
  seed: number,
  { referenceCount = 0, shuffled = false } = {},
) {
  const random = chooser(seed)
  const files = []
  for (let index = 0; index <= referenceCount; index++) {
    const isRoot = index === referenceCount
    const isUnused = ({ name }) => !files.some(({ imports }) => imports.includes(name))
    const chosen = files.filter((file) => (isRoot && isUnused(file)) || random.chance(0.5))
    const imported = shuffled ? random.shuffled(chosen) : chosen.reverse()
    files.push({
      ...GENERATORS[schemaType](random, index, imported),
      imports: imported.map(({ name }) => name),
    })
  }

  const { schema, imports, sample } = files.pop()
  const dependencies = files.map(({ name, schema, imports }) => ({ name, schema, imports }))
  return { schemaType, schema, imports, dependencies, sample }
}

/** The text with documentation added throughout. */
export function documented({ schemaType, schema }): string {
  if (schemaType === 'PROTOBUF')
    return `${schema.replaceAll('{ ', '{ /* A comment. */ ')} option (confluent.file_meta).doc = "More.";`

  const isDocumented = (json) =>
    schemaType === 'AVRO'
      ? typeof json.name === 'string'
      : typeof json.type === 'string' || ['allOf', 'anyOf', 'oneOf', 'not', '$ref'].some((key) => key in json)
  const keyword = schemaType === 'AVRO' ? 'doc' : 'description'
  return JSON.stringify(JSON.parse(schema), (_, json) =>
    json !== null && typeof json === 'object' && isDocumented(json) ? { [keyword]: 'More.', ...json } : json,
  )
}
