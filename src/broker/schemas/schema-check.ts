/**
 * Checks that the keys and values of one append start with a schema id that is registered for their topic. It does not look at the
 * payload. Null passes, so that a compacted topic can delete.
 */
import type { SchemaId, SchemaIds, Scope } from '../../coordination/schemas/schema-ids.ts'
import type { ScannedRecord } from '../../protocol/records/record-scanner.ts'
import type { RecordCheck } from '../../storage/log/append/record-validator.ts'
import type { SchemaScopes } from '../config/settings.ts'

/** Confluent's wire format: a magic byte, and then an id or a guid. */
const MAGIC_ID = 0
const MAGIC_GUID = 1
const ID_FRAME_BYTES = 5
const GUID_FRAME_BYTES = 17

/** Collects the first bytes of a key or a value, which may arrive in pieces. */
class FrameReader {
  readonly #bytes = Buffer.allocUnsafe(GUID_FRAME_BYTES)
  length = 0

  add(chunk: Buffer, start: number, end: number): void {
    const magic = this.length === 0 ? chunk[start] : this.#bytes[0]
    const wanted = magic === MAGIC_GUID ? GUID_FRAME_BYTES : ID_FRAME_BYTES
    for (let at = start; at < end && this.length < wanted; at++)
      this.#bytes[this.length++] = chunk[at] as number
  }

  /** Null if the bytes are no frame. */
  get id(): SchemaId | null {
    const bytes = this.#bytes
    if (this.length === ID_FRAME_BYTES && bytes[0] === MAGIC_ID) return bytes.readInt32BE(1)
    return this.length === GUID_FRAME_BYTES ? bytes.toString('hex', 1) : null
  }
}

export class SchemaCheck implements RecordCheck {
  /** A record was rejected for an id that may have been issued since `ids` were read. */
  hasUnknownId = false
  readonly #scopes: SchemaScopes
  readonly #ids: SchemaIds
  readonly #key = new FrameReader()
  readonly #value = new FrameReader()

  constructor(scopes: SchemaScopes, ids: SchemaIds) {
    this.#scopes = scopes
    this.#ids = ids
  }

  onRecordStart(): void {
    this.#key.length = 0
    this.#value.length = 0
  }

  onFieldBytes(isKey: boolean, chunk: Buffer, start: number, end: number): void {
    const frame = isKey ? this.#key : this.#value
    frame.add(chunk, start, end)
  }

  problemOf({ hasKey, hasValue }: Readonly<ScannedRecord>): string | null {
    const { key, value } = this.#scopes
    return (
      (hasKey && key !== null ? this.#fieldProblem('key', this.#key.id, key) : null) ??
      (hasValue && value !== null ? this.#fieldProblem('value', this.#value.id, value) : null)
    )
  }

  #fieldProblem(field: 'key' | 'value', id: SchemaId | null, scope: Scope): string | null {
    if (id === null)
      return `The ${field} does not start with a schema id, and the topic has confluent.${field}.schema.validation=true. Produce it with a registry serializer.`
    if (this.#ids.has(scope, id)) return null
    this.hasUnknownId = true
    return `The ${field} has schema id ${id}, which is not registered under ${scope}.`
  }
}
