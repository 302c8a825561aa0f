/** A client of Confluent's Schema Registry API. */
import { rethrowClaimed } from '../../common/failures.ts'
import { nodeHttpClient } from '../../runtime/node/http/client.ts'
import { createNodeClock } from '../../runtime/node/timers/clock.ts'
import { loadParser } from '../formats.ts'
import type { ParsedSchema, ParseOptions, SchemaType } from '../schema.ts'
import { AsyncCache } from './async-cache.ts'
import { checkClientOptions, type RegistryClientOptions } from './client-options.ts'
import { REGISTRY_ERROR_CODES as CODES, RegistryError } from './errors.ts'
import { resolveReferences } from './references.ts'
import { type RegistryWorld, Transport } from './transport.ts'
import type {
  CompatibilityResult,
  NewSchema,
  RegistryConfig,
  RegistryMode,
  StoredSchema,
  SubjectVersion,
  VersionSelector,
} from './types.ts'

/** A schema that is ready to encode records. */
export interface ResolvedSchema {
  readonly id: number
  readonly schema: ParsedSchema
}

interface Deleted {
  /** Includes what is soft-deleted. */
  readonly deleted?: boolean | undefined
}

interface Normalize {
  readonly normalize?: boolean | undefined
}

interface Formatted {
  /** Such as `resolved` for Avro or `serialized` for Protobuf. */
  readonly format?: string | undefined
}

const PAGE_SIZE = 100

/** The `resolve` methods are cached. Every other method sends a request. */
export class RegistryClient {
  readonly #transport: Transport
  readonly #byId: AsyncCache<ParsedSchema>
  readonly #versions: AsyncCache<SubjectVersion>
  readonly #resolved: AsyncCache<ResolvedSchema>
  /** Short cache keys for schemas, whose text would be hashed for every record. */
  readonly #schemaKeys = new WeakMap<NewSchema, number>()
  #schemaCount = 0

  constructor(
    options: RegistryClientOptions,
    world: RegistryWorld = { clock: createNodeClock({ keepsAlive: true }), http: nodeHttpClient },
  ) {
    checkClientOptions(options)
    const { cacheSize = 1000, cacheTtlMs = 60_000 } = options
    this.#transport = new Transport(options, world)
    this.#byId = new AsyncCache(world.clock, cacheSize)
    this.#versions = new AsyncCache(world.clock, cacheSize, cacheTtlMs)
    this.#resolved = new AsyncCache(world.clock, cacheSize, cacheTtlMs)
  }

  /** `subject` selects the context in which to look. */
  resolveId(id: number, subject?: string): Promise<ParsedSchema> {
    return this.#byId.get(`${id} ${subject ?? ''}`, () =>
      this.getById(id, { subject })
        .then((stored) => this.#parseStored(stored, subject))
        .catch(rethrowClaimed),
    )
  }

  /** Returns the parsed schema with this guid, and caches it. */
  resolveGuid(guid: string): Promise<ParsedSchema> {
    return this.#byId.get(guid, () =>
      this.getByGuid(guid)
        .then((stored) => this.#parseStored(stored))
        .catch(rethrowClaimed),
    )
  }

  /** Returns a version's id and parsed schema. Unlike `getVersion`, it uses the cache. */
  resolveVersion(subject: string, version: VersionSelector = 'latest'): Promise<ResolvedSchema> {
    return this.#resolved.get(`${version} ${subject}`, async () => {
      const stored = await this.getVersion(subject, version)
      return {
        id: stored.id,
        schema: await this.#byId.get(`${stored.id} ${subject}`, () => this.#parseStored(stored)),
      }
    })
  }

  /** Registers the schema, or only looks it up. The cache recognizes `schema` by identity, so reuse the object. */
  resolveSchema(
    subject: string,
    schema: NewSchema,
    { register = true, normalize }: Normalize & { readonly register?: boolean | undefined } = {},
  ): Promise<ResolvedSchema> {
    if (!this.#schemaKeys.has(schema)) this.#schemaKeys.set(schema, this.#schemaCount++)
    return this.#resolved.get(
      `#${this.#schemaKeys.get(schema)},${register},${normalize} ${subject}`,
      async () => {
        const { id } = await (register
          ? this.register(subject, schema, { normalize })
          : this.lookUp(subject, schema, { normalize }))
        return { id, schema: await this.resolveId(id, subject) }
      },
    )
  }

  /** Validates a schema that need not be registered, with its references from the registry. */
  async parse(
    { schemaType = 'AVRO', schema, references = [] }: NewSchema,
    subject?: string,
    options?: ParseOptions,
  ): Promise<ParsedSchema> {
    const dependencies = await resolveReferences(references, subject, (name, version) =>
      this.#versions.get(`${version} ${name}`, () =>
        this.getVersion(name, version, { deleted: version !== -1 }),
      ),
    )
    return (await loadParser(schemaType))(schema, dependencies, options)
  }

  /** `deleted` includes the soft-deleted subjects. */
  listSubjects({
    prefix,
    deleted,
  }: Deleted & { readonly prefix?: string | undefined } = {}): Promise<string[]> {
    return this.#transport.request('GET', '/subjects', { subjectPrefix: prefix, deleted })
  }

  /** Returns a subject's version numbers. `deleted` includes the soft-deleted ones. */
  async listVersions(subject: string, { deleted }: Deleted = {}): Promise<number[]> {
    return this.#transport.request('GET', `/subjects/${segment(subject)}/versions`, { deleted })
  }

  /** The versions of all subjects, with their schemas. The prefix `:*:` covers every context. */
  async *listSchemas(
    options: Deleted & {
      readonly prefix?: string | undefined
      readonly latestOnly?: boolean | undefined
    } = {},
  ): AsyncGenerator<SubjectVersion> {
    const { prefix: subjectPrefix, ...filters } = options
    for (let offset = 0; ; offset += PAGE_SIZE) {
      const page = await this.#transport.request<SubjectVersion[]>('GET', '/schemas', {
        subjectPrefix,
        ...filters,
        offset,
        limit: PAGE_SIZE,
      })
      yield* page.map(withDefaults)
      if (page.length !== PAGE_SIZE) return
    }
  }

  /** Returns the names of the schema contexts. The default one is `.`. */
  listContexts(): Promise<string[]> {
    return this.#transport.request('GET', '/contexts')
  }

  /** Returns the formats that the registry supports. */
  listSchemaTypes(): Promise<SchemaType[]> {
    return this.#transport.request('GET', '/schemas/types')
  }

  /** Fetches a version as the registry stores it, by default the latest. */
  async getVersion(
    subject: string,
    version: VersionSelector = 'latest',
    { deleted, format }: Deleted & Formatted = {},
  ): Promise<SubjectVersion> {
    return withDefaults(
      await this.#transport.request<SubjectVersion>('GET', versionPath(subject, version), {
        deleted,
        format,
      }),
    )
  }

  /** Fetches a schema's text and references. `subject` selects the context of the id. */
  async getById(
    id: number,
    { subject, format }: Formatted & { readonly subject?: string | undefined } = {},
  ): Promise<StoredSchema> {
    return withDefaults(
      await this.#transport.request<StoredSchema>('GET', `/schemas/ids/${segment(id)}`, { subject, format }),
    )
  }

  /** Like `getById`, for a guid, which needs no context. */
  async getByGuid(guid: string, { format }: Formatted = {}): Promise<StoredSchema> {
    return withDefaults(
      await this.#transport.request<StoredSchema>('GET', `/schemas/guids/${segment(guid)}`, { format }),
    )
  }

  /** Returns the subjects and versions under which a schema is registered. */
  async versionsOfId(
    id: number,
    { deleted, subject }: Deleted & { readonly subject?: string | undefined } = {},
  ): Promise<{ subject: string; version: number }[]> {
    return this.#transport.request('GET', `/schemas/ids/${segment(id)}/versions`, { deleted, subject })
  }

  /** The ids of the schemas that reference a version. */
  async referencedBy(subject: string, version: VersionSelector): Promise<number[]> {
    return this.#transport.request('GET', `${versionPath(subject, version)}/referencedby`)
  }

  /** Finds the version of the subject that has this schema. */
  async lookUp(
    subject: string,
    schema: NewSchema,
    { normalize, deleted }: Normalize & Deleted = {},
  ): Promise<SubjectVersion> {
    return withDefaults(
      await this.#transport.request<SubjectVersion>(
        'POST',
        `/subjects/${segment(subject)}`,
        { normalize, deleted },
        bodyOf(schema),
      ),
    )
  }

  /** `id` and `version` need the mode IMPORT. Older registries do not report the version. */
  async register(
    subject: string,
    schema: NewSchema,
    { normalize, id, version }: Normalize & { readonly id?: number; readonly version?: number } = {},
  ): Promise<{ readonly id: number; readonly version?: number; readonly guid?: string }> {
    return this.#transport.request(
      'POST',
      `/subjects/${segment(subject)}/versions`,
      { normalize },
      { ...bodyOf(schema), id, version },
    )
  }

  /** Without `version`, it checks what a registration would. A subject that does not exist accepts every schema. */
  async checkCompatibility(
    subject: string,
    schema: NewSchema,
    { version, normalize }: Normalize & { readonly version?: VersionSelector | undefined } = {},
  ): Promise<CompatibilityResult> {
    const path = `/compatibility/subjects/${segment(subject)}/versions${version === undefined ? '' : `/${segment(version)}`}`
    const response = await this.#transport.request<{ is_compatible: boolean; messages?: string[] }>(
      'POST',
      path,
      { normalize, verbose: true },
      bodyOf(schema),
    )
    return { isCompatible: response.is_compatible, messages: response.messages ?? [] }
  }

  /** Returns the deleted versions. A permanent delete must follow a soft one. */
  async deleteSubject(subject: string, { permanent = false } = {}): Promise<number[]> {
    return this.#delete(`/subjects/${segment(subject)}`, permanent)
  }

  /** Soft-deletes a version, so its id still resolves, unless `permanent` is set. */
  async deleteVersion(
    subject: string,
    version: VersionSelector,
    { permanent = false } = {},
  ): Promise<number> {
    // A retry of "latest" would delete a second version.
    const number =
      version === 'latest'
        ? (await this.getVersion(subject, version, { deleted: permanent })).version
        : version
    return this.#delete(versionPath(subject, number), permanent)
  }

  /** Without a subject, the global config. Null if the subject has no config of its own. */
  async getConfig(subject?: string, { defaultToGlobal = false } = {}): Promise<RegistryConfig | null> {
    return this.#transport
      .request<RegistryConfig>('GET', scoped('/config', subject), { defaultToGlobal })
      .catch(nullIfUnset)
  }

  /** Sets a subject's config, or the global one without a subject. */
  async setConfig(
    { compatibilityLevel: compatibility, ...others }: RegistryConfig,
    subject?: string,
  ): Promise<void> {
    await this.#transport.request('PUT', scoped('/config', subject), {}, { compatibility, ...others })
  }

  /** Removes a subject's own config, so the global one applies. Without a subject, it resets the global one. */
  async deleteConfig(subject?: string): Promise<void> {
    await this.#transport.request('DELETE', scoped('/config', subject))
  }

  /** Null if the subject has no mode of its own. */
  async getMode(subject?: string, { defaultToGlobal = false } = {}): Promise<RegistryMode | null> {
    const response = await this.#transport
      .request<{ mode: RegistryMode }>('GET', scoped('/mode', subject), { defaultToGlobal })
      .catch(nullIfUnset)
    return response?.mode ?? null
  }

  /** `force` allows IMPORT although schemas exist. */
  async setMode(mode: RegistryMode, subject?: string, { force = false } = {}): Promise<void> {
    await this.#transport.request('PUT', scoped('/mode', subject), { force }, { mode })
  }

  /** Removes a subject's own mode, so the global one applies. */
  async deleteMode(subject?: string): Promise<void> {
    await this.#transport.request('DELETE', scoped('/mode', subject))
  }

  async #delete<T>(path: string, permanent: boolean): Promise<T> {
    const deleted = await this.#transport.request<T>('DELETE', path, { permanent })
    this.#versions.clear()
    this.#resolved.clear()
    return deleted
  }

  #parseStored(stored: StoredSchema, subject?: string): Promise<ParsedSchema> {
    return this.parse(stored, stored.subject ?? subject, { registered: true })
  }
}

/** A URL collapses "." and "..", even escaped, so `/config/.` would change the global config. */
function segment(value: string | number): string {
  if (value === undefined || /^\.{0,2}$/.test(String(value)))
    throw new TypeError(`${JSON.stringify(value)} cannot name a subject, version or id`)
  return encodeURIComponent(value)
}

function versionPath(subject: string, version: VersionSelector): string {
  return `/subjects/${segment(subject)}/versions/${segment(version)}`
}

function scoped(path: string, subject: string | undefined): string {
  return subject === undefined ? path : `${path}/${segment(subject)}`
}

/** Registries from before 2020 refuse `schemaType` and `references`. */
function bodyOf({ schema, schemaType, references, metadata, ruleSet }: NewSchema): object {
  return {
    schema,
    schemaType: schemaType === 'AVRO' ? undefined : schemaType,
    references: references?.length ? references : undefined,
    metadata,
    ruleSet,
  }
}

function withDefaults<T extends StoredSchema>(stored: T): T {
  if (typeof stored.schema !== 'string')
    throw new RegistryError(
      'The response holds no schema: check that the URL is that of a schema registry',
      200,
    )
  return { ...stored, schemaType: stored.schemaType ?? 'AVRO', references: stored.references ?? [] }
}

function nullIfUnset(error: unknown): null {
  const codes: readonly unknown[] = [CODES.subjectNotFound, CODES.configNotFound, CODES.modeNotFound]
  if (error instanceof RegistryError && codes.includes(error.errorCode)) return null
  throw error
}
