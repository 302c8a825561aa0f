/** A schema from a request: its stored form, and the version of a subject that it equals. */
import { isDeepStrictEqual } from 'node:util'
import { InvalidSchemaError, type ParsedSchema, type SchemaReference } from '../../serde/schema.ts'
import type { RegistryView } from './registry-view.ts'
import type { SchemaContent, SchemaVersion } from './store/records.ts'
import type { Subject } from './subject.ts'

export interface Candidate {
  readonly subject: Subject
  readonly content: SchemaContent
  readonly parsed: ParsedSchema
  readonly isNormalized: boolean
}

function sortedByName(references: readonly SchemaReference[]): SchemaReference[] {
  return references.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

/** Throws `InvalidSchemaError`. An import may reference soft-deleted versions. */
export async function parseCandidate(
  { parser, settings }: RegistryView,
  subject: Subject,
  requested: SchemaContent,
  normalize: boolean,
): Promise<Candidate> {
  const isImport =
    settings.mode(subject) === 'IMPORT' && requested.references.every(({ version }) => version > 0)
  const references = isImport ? requested.references : parser.pinReferences(requested, subject.context)
  const parsed = await parser.parse({ ...requested, references }, subject.context, { registered: isImport })
  const isNormalized = normalize || settings.config(subject).normalize === true
  const { schemaType, metadata, ruleSet } = requested
  const content = isNormalized
    ? { schemaType, metadata, ruleSet, schema: parsed.normalized(), references: sortedByName(references) }
    : { schemaType, metadata, ruleSet, schema: parsed.canonical, references }
  return { subject, content, parsed, isNormalized }
}

/** A request without a data contract matches a version with one, because serializers send only the schema. */
function matchesApartFromText({ content }: Candidate, stored: SchemaVersion): boolean {
  return (
    content.schemaType === stored.schemaType &&
    isDeepStrictEqual(sortedByName(content.references), sortedByName(stored.references)) &&
    (content.metadata === undefined || isDeepStrictEqual(content.metadata, stored.metadata)) &&
    (content.ruleSet === undefined || isDeepStrictEqual(content.ruleSet, stored.ruleSet))
  )
}

/** Returns the latest equal version. */
export async function findVersion(
  { state, parser, yieldToRequests }: RegistryView,
  candidate: Candidate,
  includesDeleted: boolean,
): Promise<SchemaVersion | undefined> {
  const { subject, content, isNormalized } = candidate
  const similar = state
    .versionsOf(subject.qualified, includesDeleted)
    .filter((one) => matchesApartFromText(candidate, one))
  const exact = similar.findLast(({ schema }) => schema === content.schema)
  if (exact !== undefined) return exact
  // Another registry, or a request without `normalize`, may have stored the same schema in another layout.
  for (const stored of similar.toReversed()) {
    const parsed = await parser.parseStored(stored).catch((error: unknown) => {
      if (!(error instanceof InvalidSchemaError)) throw error
    })
    if ((isNormalized ? parsed?.normalized() : parsed?.canonical) === content.schema) return stored
    await yieldToRequests()
  }
  return undefined
}
