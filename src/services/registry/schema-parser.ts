/** Parses schemas together with the stored versions that they reference, and caches the parsed stored ones. */
import { loadParser } from '../../serde/formats.ts'
import {
  type Dependency,
  InvalidSchemaError,
  type ParsedSchema,
  type ParseOptions,
  SCHEMA_TYPES,
  type SchemaReference,
  type SchemaSource,
} from '../../serde/schema.ts'
import { registryLimits as limits } from './limits.ts'
import type { SchemaVersion } from './store/records.ts'
import type { RegistryState } from './store/state.ts'
import { parseSubject } from './subject.ts'

export class RegistryParser {
  readonly #state: RegistryState
  /** In the order of their last use. A referenced version cannot be deleted or changed, so no entry goes stale. */
  readonly #cache = new Map<SchemaVersion, { readonly parsed: ParsedSchema; readonly length: number }>()
  #cachedLength = 0

  constructor(state: RegistryState) {
    this.#state = state
  }

  /** Replaces version -1 with the latest. */
  pinReferences({ references }: SchemaSource, context: string): SchemaReference[] {
    return references.map((reference) => {
      if (reference.version !== -1) return reference
      const latest = this.#state.versionsOf(parseSubject(reference.subject, context).qualified).at(-1)
      if (latest === undefined) throw missingReference(reference)
      return { ...reference, version: latest.version }
    })
  }

  /** The references of a new schema have distinct names, and are live versions. */
  checkReferences({ references }: SchemaSource, context: string): void {
    if (new Set(references.map(({ name }) => name)).size < references.length)
      throw new InvalidSchemaError('references must have distinct names.')

    for (const reference of references) {
      const found = this.#state.version(parseSubject(reference.subject, context).qualified, reference.version)
      if (found === undefined || found.deleted) throw missingReference(reference)
    }
  }

  async parse(source: SchemaSource, context: string, options?: ParseOptions): Promise<ParsedSchema> {
    return await parseWith(source, this.#dependenciesOf(source, context), options)
  }

  async parseStored(stored: SchemaVersion): Promise<ParsedSchema> {
    const entry = this.#cache.get(stored) ?? (await this.#load(stored))
    if (!this.#cache.delete(stored)) this.#cachedLength += entry.length
    this.#cache.set(stored, entry)
    for (const [oldest, { length }] of this.#cache) {
      if (this.#cachedLength <= limits.parsedCacheLengthMax) break
      this.#cache.delete(oldest)
      this.#cachedLength -= length
    }
    return entry.parsed
  }

  async #load(stored: SchemaVersion): Promise<{ parsed: ParsedSchema; length: number }> {
    try {
      const dependencies = this.#dependenciesOf(stored, parseSubject(stored.subject).context)
      const length = dependencies.reduce((sum, { schema }) => sum + schema.length, stored.schema.length)
      return { parsed: await parseWith(stored, dependencies, { registered: true }), length }
    } catch (error) {
      if (!(error instanceof InvalidSchemaError)) throw error
      throw new InvalidSchemaError(`stored version ${stored.version} of ${stored.subject}: ${error.message}`)
    }
  }

  /** Each after those that it uses. If two references have the same name, the first one counts. */
  #dependenciesOf(root: SchemaSource, rootContext: string): Dependency[] {
    const dependencies: Dependency[] = []
    const names = new Set<string>()
    let length = 0
    const visit = ({ references }: SchemaSource, context: string, depth: number): void => {
      for (const reference of references) {
        if (names.has(reference.name)) continue
        names.add(reference.name)
        const subject = parseSubject(reference.subject, context)
        const stored = this.#state.version(subject.qualified, reference.version)
        if (stored === undefined) throw missingReference(reference)
        if (stored.schemaType !== root.schemaType)
          throw new InvalidSchemaError(
            `reference "${reference.name}" is of type ${stored.schemaType}, not ${root.schemaType}`,
          )
        length += stored.schema.length
        if (
          depth > limits.referenceDepthMax ||
          names.size > limits.dependenciesMax ||
          length > limits.dependencyBytesMax
        )
          throw new InvalidSchemaError(
            `references may be ${limits.referenceDepthMax} deep, and ${limits.dependenciesMax} schemas of ${limits.dependencyBytesMax} bytes in all`,
          )
        visit(stored, subject.context, depth + 1)
        dependencies.push({ name: reference.name, schema: stored.schema })
      }
    }
    visit(root, rootContext, 1)
    return dependencies
  }
}

async function parseWith(
  { schemaType, schema }: SchemaSource,
  dependencies: readonly Dependency[],
  options?: ParseOptions,
): Promise<ParsedSchema> {
  // An existing topic may hold the types of a plugin.
  if (!SCHEMA_TYPES.includes(schemaType))
    throw new InvalidSchemaError(`the type ${schemaType} is not supported`)
  return (await loadParser(schemaType))(schema, dependencies, options)
}

function missingReference({ name, subject, version }: SchemaReference): InvalidSchemaError {
  return new InvalidSchemaError(
    `reference "${name}" needs version ${version} of subject "${subject}", which does not exist`,
  )
}
