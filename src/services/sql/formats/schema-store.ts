/** Where schemas are: in a registry, or in memory for tests. */
import { loadParser } from '../../../serde/formats.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { REGISTRY_ERROR_CODES as CODES, RegistryError } from '../../../serde/registry/errors.ts'
import { resolveReferences } from '../../../serde/registry/references.ts'
import type { StoredSchema } from '../../../serde/registry/types.ts'
import type { Dependency, ParsedSchema, SchemaType } from '../../../serde/schema.ts'
import { SqlError } from '../errors.ts'

export interface RegisteredSchema {
  readonly id: number
  readonly parsed: ParsedSchema
  readonly dependencies: readonly Dependency[]
}

export interface SchemaStore {
  latest(subject: string): Promise<RegisteredSchema | null>
  byId(id: number, subject?: string): Promise<RegisteredSchema | null>
  register(subject: string, schemaType: SchemaType, text: string): Promise<number>
  delete(subject: string): Promise<void>
}

/** Status 404 alone may be a proxy's page for a wrong URL. */
const MISSING_CODES: readonly unknown[] = [
  CODES.subjectNotFound,
  CODES.versionNotFound,
  CODES.schemaNotFound,
  CODES.subjectSoftDeleted,
  CODES.versionSoftDeleted,
]

async function unlessMissing<Result>(request: Promise<Result>): Promise<Result | null> {
  try {
    return await request
  } catch (error) {
    if (error instanceof RegistryError && MISSING_CODES.includes(error.errorCode)) return null
    throw error
  }
}

export function registrySchemas(registry: RegistryClient): SchemaStore {
  const load = async (
    id: number,
    { schemaType, schema, references }: StoredSchema,
    subject?: string,
  ): Promise<RegisteredSchema> => {
    const dependencies = await resolveReferences(references, subject, (name, version) =>
      registry.getVersion(name, version),
    )
    return {
      id,
      dependencies,
      parsed: (await loadParser(schemaType))(schema, dependencies, { registered: true }),
    }
  }
  return {
    async latest(subject) {
      const stored = await unlessMissing(registry.getVersion(subject))
      return stored && (await load(stored.id, stored, subject))
    },
    async byId(id, subject) {
      const stored = await unlessMissing(registry.getById(id, { subject }))
      return stored && (await load(id, stored, subject))
    },
    async register(subject, schemaType, schema) {
      try {
        return (await registry.register(subject, { schemaType, schema })).id
      } catch (error) {
        if (error instanceof RegistryError && !error.retriable)
          throw new SqlError(`Cannot register the schema of subject ${subject}: ${error.message}`)
        throw error
      }
    },
    async delete(subject) {
      await unlessMissing(registry.deleteSubject(subject))
    },
  }
}

const refuse = (): Promise<never> =>
  Promise.reject(
    new SqlError('AVRO, PROTOBUF and JSON_SR need a Schema Registry. Set ksql.schema.registry.url.'),
  )

export const noSchemas: SchemaStore = { latest: refuse, byId: refuse, register: refuse, delete: refuse }

/** It checks no compatibility. */
export class MemorySchemas implements SchemaStore {
  readonly #byId = new Map<number, RegisteredSchema>()
  readonly #latest = new Map<string, RegisteredSchema>()

  latest(subject: string): Promise<RegisteredSchema | null> {
    return Promise.resolve(this.#latest.get(subject) ?? null)
  }

  byId(id: number): Promise<RegisteredSchema | null> {
    return Promise.resolve(this.#byId.get(id) ?? null)
  }

  async register(
    subject: string,
    schemaType: SchemaType,
    text: string,
    given: { id?: number; dependencies?: readonly Dependency[] } = {},
  ): Promise<number> {
    const { dependencies = [] } = given
    const parsed = (await loadParser(schemaType))(text, dependencies)
    const known = [...this.#byId.values()].find((schema) => schema.parsed.canonical === parsed.canonical)
    const schema = {
      id: given.id ?? known?.id ?? Math.max(0, ...this.#byId.keys()) + 1,
      parsed,
      dependencies,
    }
    this.#byId.set(schema.id, schema)
    this.#latest.set(subject, schema)
    return schema.id
  }

  delete(subject: string): Promise<void> {
    this.#latest.delete(subject)
    return Promise.resolve()
  }
}
