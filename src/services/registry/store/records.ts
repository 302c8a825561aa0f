/**
 * The records of `_schemas`, in Confluent's format. Compaction compares keys byte for byte, so the order of a key's properties
 * matters.
 */
import { createHash } from 'node:crypto'
import type { SchemaSource } from '../../../serde/schema.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'

export type JsonObject = Readonly<Record<string, unknown>>

/** Everything that determines a schema's id. The registry stores data contracts, and clients execute them. */
export interface SchemaContent extends SchemaSource {
  readonly metadata?: JsonObject | undefined
  readonly ruleSet?: JsonObject | undefined
}

export interface SchemaVersion extends SchemaContent {
  /** Qualified with its context. */
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly guid: string
  readonly deleted: boolean
}

/** Fields that this registry does not use are kept. */
export interface ConfigValue extends JsonObject {
  readonly compatibilityLevel?: string
  readonly compatibilityPolicy?: string | undefined
  readonly normalize?: boolean | undefined
  readonly validateNewSchemas?: boolean | undefined
  readonly alias?: string | undefined
}

export function contentKey({ schemaType, schema, references, metadata, ruleSet }: SchemaContent): string {
  const named = references.map(({ name, subject, version }) => [name, subject, version])
  return JSON.stringify([schemaType, schema, named, metadata ?? null, ruleSet ?? null])
}

/** An MD5 digest, written as a UUID. For a plain schema it is that of the text, as in Confluent's registry. */
export function guidOf(content: SchemaContent): string {
  const isPlain = content.references.length === 0 && !content.metadata && !content.ruleSet
  const hex = createHash('md5')
    .update(isPlain ? content.schema : contentKey(content))
    .digest('hex')
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

function record(key: JsonObject, value: JsonObject | null): StateRecord {
  return { key: JSON.stringify(key), value: value && JSON.stringify(value) }
}

/** Null is the default of all subjects, whose keys have no subject. */
type Scope = string | null

export const records = {
  schema(stored: SchemaVersion): StateRecord {
    const { subject, version, id, guid, schemaType, references, metadata, ruleSet, schema, deleted } = stored
    const optional = { references: references.length > 0 ? references : undefined, metadata, ruleSet }
    return record(
      { keytype: 'SCHEMA', subject, version, magic: 1 },
      { subject, version, id, guid, schemaType, ...optional, schema, deleted },
    )
  },
  schemaTombstone: ({ subject, version }: SchemaVersion) =>
    record({ keytype: 'SCHEMA', subject, version, magic: 1 }, null),
  /** Soft-deletes the versions up to `version`. Null makes a tombstone. */
  deleteSubject: (subject: string, version: number | null) =>
    record({ keytype: 'DELETE_SUBJECT', subject, magic: 0 }, version === null ? null : { subject, version }),
  config: (scope: Scope, value: ConfigValue | null) =>
    record(
      { keytype: 'CONFIG', subject: scope ?? undefined, magic: 0 },
      value && { subject: scope ?? undefined, ...value },
    ),
  mode: (scope: Scope, mode: string | null) =>
    record(
      { keytype: 'MODE', subject: scope ?? undefined, magic: 0 },
      mode === null ? null : { subject: scope ?? undefined, mode },
    ),
  /** Sluice's own. After a hard delete and compaction, nothing else shows that the highest id was ever issued. */
  maxId: (context: string, id: number) => record({ keytype: 'MAX_ID', context, magic: 0 }, { id }),
}
