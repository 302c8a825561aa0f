/** A schema from a request: its stored form, and the version of a subject that it equals. */
import { isDeepStrictEqual } from 'node:util'
import { InvalidSchemaError, type ParsedSchema, type SchemaReference } from '../../serde/schema.ts'
import type { RegistryView } from './registry-view.ts'
import type { SchemaContent, SchemaVersion } from './store/records.ts'
import type { Subject } from './subject.ts'

export interface RequestedSchema extends SchemaContent {
  readonly normalize: boolean
}

export interface Candidate {
  readonly subject: Subject
  readonly content: SchemaContent
  readonly parsed: ParsedSchema
}

function sortedByName(references: readonly SchemaReference[]): SchemaReference[] {
  return references.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

function isNormalized({ settings }: RegistryView, subject: Subject, requested: RequestedSchema): boolean {
  return requested.normalize || settings.config(subject).normalize === true
}

/**
 * Throws `InvalidSchemaError`. Only a new schema is validated in full: one that is stored or imported may have the faults that
 * another registry admitted, and may reference soft-deleted versions.
 */
export async function parseCandidate(
  view: RegistryView,
  subject: Subject,
  requested: RequestedSchema,
  { isStored }: { readonly isStored: boolean },
): Promise<Candidate> {
  const { parser, settings } = view
  const isNew = !isStored && settings.mode(subject) !== 'IMPORT'
  const references = parser.pinReferences(requested, subject.context)
  const source = { ...requested, references }
  if (isNew) parser.checkReferences(source, subject.context)
  const registered = !isNew || !settings.validatesNewSchemas(subject)
  const parsed = await parser.parse(source, subject.context, { registered })

  const { schemaType, metadata, ruleSet } = requested
  const content = isNormalized(view, subject, requested)
    ? { schemaType, metadata, ruleSet, schema: parsed.normalized(), references: sortedByName(references) }
    : { schemaType, metadata, ruleSet, schema: parsed.canonical, references }
  return { subject, content, parsed }
}

/** A request without a data contract matches a version with one, because serializers send only the schema. */
function matchesApartFromText(content: SchemaContent, stored: SchemaVersion): boolean {
  return (
    content.schemaType === stored.schemaType &&
    isDeepStrictEqual(sortedByName(content.references), sortedByName(stored.references)) &&
    (content.metadata === undefined || isDeepStrictEqual(content.metadata, stored.metadata)) &&
    (content.ruleSet === undefined || isDeepStrictEqual(content.ruleSet, stored.ruleSet))
  )
}

/** Returns the latest equal version. A stored text is found even if it cannot be parsed; any other such text throws. */
export async function findVersion(
  view: RegistryView,
  subject: Subject,
  requested: RequestedSchema,
  includesDeleted: boolean,
): Promise<SchemaVersion | undefined> {
  const { state, parser } = view
  const normalizes = isNormalized(view, subject, requested)
  const pinned = { ...requested, references: parser.pinReferences(requested, subject.context) }
  const similar = state
    .versionsOf(subject.qualified, includesDeleted)
    .filter((stored) => matchesApartFromText(pinned, stored))
  const verbatim = similar.findLast(({ schema }) => schema === requested.schema)
  if (verbatim !== undefined && !normalizes) return verbatim

  let text: string
  try {
    text = (await parseCandidate(view, subject, pinned, { isStored: true })).content.schema
  } catch (error) {
    if (verbatim !== undefined && error instanceof InvalidSchemaError) return verbatim
    throw error
  }
  const exact = similar.findLast(({ schema }) => schema === text)
  if (exact !== undefined) return exact

  // Another registry, or a request without `normalize`, may have stored the same schema in another layout.
  for (const stored of similar.toReversed()) {
    const parsed = await parser.parseStored(stored).catch((error: unknown) => {
      if (!(error instanceof InvalidSchemaError)) throw error
    })
    if ((normalizes ? parsed?.normalized() : parsed?.canonical) === text) return stored
    await view.slicer.maybeYield()
  }
  return undefined
}
