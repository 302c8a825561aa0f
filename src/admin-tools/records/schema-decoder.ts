/** Decodes keys and values that name a schema of the registry. Other bytes are shown as what they seem to be. */
import { messageOf } from '../../common/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import { isFramed, readFrame } from '../../serde/framing.ts'
import type { RegistryClient } from '../../serde/registry/client.ts'
import { RegistryError } from '../../serde/registry/errors.ts'
import type { ParsedSchema } from '../../serde/schema.ts'
import { type Payload, plainPayload } from './decoders.ts'

const FORMATS = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const
/** Binary data can look like a frame, with another id in every record. */
const FAILED_LOOKUPS_MAX = 20
const FAILED_LOOKUP_KEPT_MS = 30_000
const SCHEMAS_KEPT_MAX = 1_000
const NOT_FOUND = 404

/** No schema has id 0, with which every small 64-bit integer starts. */
export function namesSchema(bytes: Buffer | null): bytes is Buffer {
  return bytes !== null && isFramed(bytes) && readFrame(bytes).id !== 0
}

export class SchemaDecoder {
  /** Why the registry cannot be used. Further look-ups would each take their full timeout. */
  outage: string | null = null
  readonly #registry: RegistryClient | null
  readonly #clock: Clock
  readonly #isReadable: boolean
  readonly #schemas = new Map<number | string, ParsedSchema>()
  readonly #failures = new Map<number | string, string>()
  #failuresExpireMs = 0

  /** `isReadable` selects plain JSON instead of the format's own JSON encoding. */
  constructor(registry: RegistryClient | null, clock: Clock, isReadable: boolean) {
    this.#registry = registry
    this.#clock = clock
    this.#isReadable = isReadable
  }

  /** Call `load` first. */
  decode(bytes: Buffer): Payload {
    if (!namesSchema(bytes)) return plainPayload(bytes)
    const { id, payload } = readFrame(bytes)
    const schema = this.#schemas.get(id)
    if (schema === undefined) {
      const problem = this.#failures.get(id) ?? this.outage
      return { ...plainPayload(bytes), ...(problem && { problem }) }
    }

    try {
      const message = schema.messageOf?.(payload)
      const codec = schema.codec(message)
      return {
        format: FORMATS[schema.schemaType],
        text: this.#isReadable ? codec.decodeReadable(payload) : codec.toJson(codec.decode(payload)),
        ...(typeof id === 'number' && { schemaId: id }),
        ...(message && { message }),
      }
    } catch (error) {
      return { ...plainPayload(bytes), problem: `It does not match schema ${id}: ${messageOf(error)}` }
    }
  }

  async load(fields: readonly (Buffer | null)[]): Promise<void> {
    const registry = this.#registry
    if (registry === null) return
    if (this.#clock.monotonicMs() > this.#failuresExpireMs) {
      this.#failures.clear()
      this.outage = null
    }
    if (this.#schemas.size > SCHEMAS_KEPT_MAX) this.#schemas.clear()

    for (const bytes of fields) {
      if (this.outage !== null || this.#failures.size >= FAILED_LOOKUPS_MAX) return
      if (!namesSchema(bytes)) continue
      const { id } = readFrame(bytes)
      if (this.#schemas.has(id) || this.#failures.has(id)) continue
      try {
        this.#schemas.set(
          id,
          await (typeof id === 'number' ? registry.resolveId(id) : registry.resolveGuid(id)),
        )
      } catch (error) {
        const problem = `Cannot load schema ${id}: ${messageOf(error)}`
        this.#failures.set(id, problem)
        if (error instanceof RegistryError && error.status !== NOT_FOUND) this.outage = problem
        this.#failuresExpireMs = this.#clock.monotonicMs() + FAILED_LOOKUP_KEPT_MS
      }
    }
  }
}
