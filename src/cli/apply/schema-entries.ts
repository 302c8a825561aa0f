/** Reads the entries of `schemas`, and the schema files that they name. */
import type { Terminal } from '../../runtime/terminal.ts'
import { SCHEMA_BYTES_MAX } from '../../serde/limits.ts'
import type { CompatibilityLevel } from '../../serde/registry/types.ts'
import type { SchemaType } from '../../serde/schema.ts'
import { blankComments } from '../../serde/schema-text.ts'
import { detectType, readText } from '../schema/schema-file.ts'
import { duplicateGuard, type FileValue } from './file-value.ts'

interface WantedReference {
  readonly name: string
  readonly subject: string
  readonly version: number | undefined
}

export interface WantedSchema {
  readonly source: FileValue
  readonly subject: string
  readonly schema: string
  readonly schemaType: SchemaType
  readonly references: readonly WantedReference[]
  readonly compatibility: CompatibilityLevel | undefined
}

const LEVELS = [
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
  'NONE',
] as const

function readReference(entry: FileValue): WantedReference {
  const { version } = entry.fields(['name', 'subject', 'version'])
  return {
    name: entry.require('name').name(),
    subject: entry.require('subject').name(),
    version: version?.count(),
  }
}

async function readEntry(terminal: Terminal, source: FileValue): Promise<WantedSchema> {
  const fields = source.fields(['subject', 'file', 'schema', 'type', 'references', 'compatibility'])
  if ((fields.file === undefined) === (fields.schema === undefined))
    source.fail('a subject needs either file or schema')

  const path = fields.file?.filePath() ?? ''
  const schema = fields.schema?.text() ?? (await readText(terminal, path, 'auto', SCHEMA_BYTES_MAX))
  if (schema.trim() === '') source.fail(`${path || 'the schema'} is empty`)

  return {
    source,
    subject: source.require('subject').name(),
    schema,
    schemaType:
      fields.type?.choice(['AVRO', 'JSON', 'PROTOBUF']) ??
      detectType(path || 'the schema', blankComments(schema), '"type: avro" or "type: json"'),
    references: fields.references?.list().map(readReference) ?? [],
    compatibility: fields.compatibility?.choice(LEVELS),
  }
}

function inReferenceOrder(schemas: ReadonlyMap<string, WantedSchema>): WantedSchema[] {
  const ordered = new Set<WantedSchema>()
  const entered = new Set<WantedSchema>()
  const visit = (wanted: WantedSchema): void => {
    entered.add(wanted)
    for (const { subject, version } of wanted.references) {
      const target = schemas.get(subject)
      if (target === undefined || ordered.has(target)) continue
      if (!entered.has(target)) visit(target)
      else if (version === undefined)
        wanted.source.report(`the references of ${wanted.subject} and ${subject} form a cycle`)
    }
    ordered.add(wanted)
  }

  for (const wanted of schemas.values()) if (!entered.has(wanted)) visit(wanted)
  return [...ordered]
}

/** Returns each schema after those that it refers to. */
export async function readSchemas(terminal: Terminal, entries: FileValue): Promise<WantedSchema[]> {
  const checkUnique = duplicateGuard()
  const schemas = new Map<string, WantedSchema>()
  for (const source of entries.list())
    try {
      const wanted = await readEntry(terminal, source)
      checkUnique(wanted.subject, source, `subject ${wanted.subject} is listed twice`)
      schemas.set(wanted.subject, wanted)
    } catch (error) {
      source.reportError(error)
    }
  return inReferenceOrder(schemas)
}
