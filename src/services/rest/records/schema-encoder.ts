/** Encodes JSON with a schema. A new schema is registered only after its records have been encoded, so a bad request stores nothing. */

import type { Clock } from '../../../runtime/clock.ts'
import { writeFrame } from '../../../serde/framing.ts'
import { type Json, printJson } from '../../../serde/json.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import type { NewSchema } from '../../../serde/registry/types.ts'
import { type ParsedSchema, type SchemaType, SerdeError } from '../../../serde/schema.ts'
import type { Rights } from '../../common/security/rights.ts'
import { SubjectGuard } from '../../common/security/subject-guard.ts'
import { restError } from '../errors.ts'
import { NO_REGISTRY } from './formats.ts'

export interface SchemaChoice {
  /** Required with `text`. */
  readonly schemaType: SchemaType | undefined
  readonly subject: string
  /** The first that is given counts. The default is the subject's latest version. */
  readonly id?: number | undefined
  readonly text?: string | undefined
  readonly version?: number | undefined
}

export interface SchemaEncoder {
  readonly schemaType: SchemaType
  /** Returns the bytes that follow the id. */
  encode(data: unknown, path: string): Buffer
  /** Resolves to the id. */
  register(): Promise<number>
}

/** By the length of the schemas' text. */
const CACHE_LENGTH_MAX = 4 * 1024 * 1024

export class SchemaEncoders {
  readonly #registry: RegistryClient
  readonly #guard: SubjectGuard
  /** Many clients send the whole schema with every request. */
  readonly #parsed = new Map<string, { readonly source: NewSchema; readonly schema: ParsedSchema }>()
  #cachedLength = 0

  constructor(registry: RegistryClient, clock: Clock) {
    this.#registry = registry
    this.#guard = new SubjectGuard(registry, clock)
  }

  /** The registry sees only the proxy, so the caller's rights on the subject are checked here. */
  async of(choice: SchemaChoice, rights: Rights): Promise<SchemaEncoder> {
    if (choice.id === undefined) await this.#guard.requireOnSubject(rights, 'read', choice.subject)
    else await this.#guard.requireOnId(rights, choice.id, choice.subject)

    const { schema, register } = await this.#resolve(choice, rights)
    if ((choice.schemaType ?? schema.schemaType) !== schema.schemaType)
      throw restError(
        'invalidSchema',
        `The schema is of type ${schema.schemaType}, not ${choice.schemaType}.`,
      )
    const codec = schema.codec()
    const encode = (data: unknown, path: string): Buffer => {
      try {
        return codec.encode(codec.fromJson(printJson(data as Json)))
      } catch (error) {
        throw error instanceof SerdeError
          ? restError('invalidRecord', `${path} does not match its schema: ${error.message}`)
          : error
      }
    }
    return { schemaType: schema.schemaType, encode, register }
  }

  async #resolve(
    { schemaType, subject, id, text, version }: SchemaChoice,
    rights: Rights,
  ): Promise<{ schema: ParsedSchema; register: () => Promise<number> }> {
    if (id !== undefined)
      return { schema: await this.#registry.resolveId(id, subject), register: async () => id }
    if (text === undefined) {
      const resolved = await this.#registry.resolveVersion(subject, version)
      return { schema: resolved.schema, register: async () => resolved.id }
    }
    if (schemaType === undefined)
      throw restError('unprocessable', 'A schema needs its type: AVRO, JSONSCHEMA or PROTOBUF.')
    const { source, schema } = this.#parsed.get(schemaType + text) ?? (await this.#parse(schemaType, text))
    return { schema, register: () => this.#register(subject, source, rights) }
  }

  /** As at the registry, a caller that may only read the subject gets the id of a schema that it has already. */
  async #register(subject: string, source: NewSchema, rights: Rights): Promise<number> {
    const resolve = async (register: boolean): Promise<number> =>
      (await this.#registry.resolveSchema(subject, source, { register })).id
    try {
      await this.#guard.requireOnSubject(rights, 'write', subject)
    } catch (refusal) {
      return await resolve(false).catch(() => Promise.reject(refusal))
    }
    return await resolve(true)
  }

  async #parse(schemaType: SchemaType, text: string): Promise<{ source: NewSchema; schema: ParsedSchema }> {
    const source = { schemaType, schema: text }
    // The registry validates what is new, and may hold this schema although it is not valid.
    const entry = { source, schema: await this.#registry.parse(source, undefined, { registered: true }) }
    this.#cachedLength += text.length
    if (this.#cachedLength > CACHE_LENGTH_MAX) {
      this.#parsed.clear()
      this.#cachedLength = text.length
    }
    this.#parsed.set(schemaType + text, entry)
    return entry
  }
}

export function framed(id: number | null, payload: Buffer | null): Buffer | null {
  return id === null || payload === null ? payload : writeFrame(id, payload)
}

export function requireEncoders(encoders: SchemaEncoders | null): SchemaEncoders {
  if (encoders === null) throw restError('unprocessable', NO_REGISTRY)
  return encoders
}
