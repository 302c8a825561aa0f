/**
 * Finds a registered schema under which a key keeps its bytes.
 *
 * A key starts with its schema's id. So a schema that differs only in a default or an annotation, as those of two converters do, would
 * move every row to another partition.
 */
import type { RegistryClient } from '../../../../serde/registry/client.ts'
import { RegistryError } from '../../../../serde/registry/errors.ts'
import type { ParsedSchema } from '../../../../serde/schema.ts'
import { logicalTypeOf, type Schema, type SchemaAndValue } from '../../api/index.ts'
import { printExactJson } from '../exact-json.ts'

const VERSIONS_MAX = 20
const STRICTLY = { policy: 'STRICT', proposed: 'reader' } as const

/** What gives the bytes their meaning. */
function meaningOf(schema: Schema | null): unknown {
  if (schema === null) return null
  if (schema.type === 'struct')
    return schema.fields.map((field) => [field.name, field.schema.optional === true, meaningOf(field.schema)])
  if (schema.type === 'array') return ['array', meaningOf(schema.items)]
  if (schema.type === 'map') return ['map', meaningOf(schema.keys), meaningOf(schema.values)]
  const logical = logicalTypeOf(schema)
  return [schema.type, logical?.kind === 'decimal' ? logical.scale : (logical ?? schema.name)]
}

/** `read` decodes a key that `own` has encoded. */
function isEquivalent(
  own: ParsedSchema,
  other: ParsedSchema,
  read: (schema: ParsedSchema) => SchemaAndValue,
): boolean {
  if (other.schemaType !== own.schemaType) return false
  if (own.incompatibilities(other, STRICTLY).length + other.incompatibilities(own, STRICTLY).length > 0)
    return false
  const describe = ({ schema, value }: SchemaAndValue): string => printExactJson([meaningOf(schema), value])
  try {
    return describe(read(own)) === describe(read(other))
  } catch {
    // It cannot read the key.
    return false
  }
}

/** Returns the id of the subject's identical schema, or else of its newest equivalent one. */
export async function findEquivalentId(
  registry: RegistryClient,
  subject: string,
  own: ParsedSchema,
  read: (schema: ParsedSchema) => SchemaAndValue,
): Promise<number | undefined> {
  const versions = await registry.listVersions(subject).catch((error: unknown) => {
    // A connector may be allowed to register schemas, but not to read them.
    if (error instanceof RegistryError && (error.status === 404 || error.status === 403)) return []
    throw error
  })
  const stored = await Promise.all(
    versions.slice(-VERSIONS_MAX).map((version) => registry.resolveVersion(subject, version)),
  )
  const identical = stored.find(({ schema }) => schema.canonical === own.canonical)
  return (identical ?? stored.findLast(({ schema }) => isEquivalent(own, schema, read)))?.id
}
