/** Parses schemas of every format for the tests. */
import { readFileSync } from 'node:fs'
import { loadParser } from '../../src/serde/formats.ts'

async function parserOf(type) {
  const parse = await loadParser(type)
  const textOf = (schema) => (typeof schema === 'string' ? schema : JSON.stringify(schema))
  return (schema, dependencies = {}, options = {}) =>
    parse(
      textOf(schema),
      Object.entries(dependencies).map(([name, text]) => ({ name, schema: textOf(text) })),
      options,
    )
}

export const avro = await parserOf('AVRO')
export const jsonSchema = await parserOf('JSON')
export const protobuf = await parserOf('PROTOBUF')

export const proto3 = (body: string, dependencies = {}) =>
  protobuf(`syntax = "proto3"; ${body}`, dependencies)

export const record = (name: string, fields: Record<string, unknown>, more = {}) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, ...(type?.field ?? { type }) })),
  ...more,
})

/** A field of `record` with more attributes than its type. */
export const field = (type: unknown, attributes: object) => ({ field: { type, ...attributes } })

export const BACKWARD = { policy: 'STRICT', proposed: 'reader' } as const

/** The rules that `next` breaks as a reader of `previous`. Each finding must say where, what and how to fix it. */
export function brokenRules(previous, next, options = BACKWARD): string[] {
  const found = next.incompatibilities(previous, options)
  for (const { rule, ...texts } of found)
    if (Object.values(texts).some((text) => text === '' || text.includes('undefined')))
      throw new Error(`${rule}: ${JSON.stringify(texts)}`)
  return [...new Set(found.map(({ rule }) => rule))]
}

export const fixture = (name: string) => readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8')

export const times = (count: number, make) => Array.from({ length: count }, (_, index) => make(index))

/** The findings as lines: first with `reader` as the new schema, then the remedies that differ if it is the old one. */
export function explained(writer, reader): string[] {
  const [backward, forward] = ['reader', 'writer'].map((proposed) =>
    reader.incompatibilities(writer, { ...BACKWARD, proposed }),
  )
  return backward.map(({ rule, path, description, remedy }, index) => {
    const other = forward[index].remedy === remedy ? '' : ` | ${forward[index].remedy}`
    return `${rule} ${path}: ${description}. ${remedy}${other}`.replaceAll('"', "'")
  })
}
