/** Converts keys and values between bytes and the text that a page shows: plain text, JSON, hexadecimal or a schema's JSON. */

import type { ConsumerRecord } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { decodeBinary, utf8Of } from '../../../formats/bytes.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isFramed, readFrame, writeFrame } from '../../../serde/framing.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import type { ParsedSchema } from '../../../serde/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Payload, PayloadInput, RecordPreview, RecordView } from '../api/records.ts'
import { mapConsoleError } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
import { sourceTopicOf } from './dead-letters.ts'

const FORMATS = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const
/** Control characters other than tabs and line breaks. */
const NOT_TEXT = /[^\t\n\r -\uffff]/
/** Binary data can look like a frame, with another id in every record. */
const FAILED_LOOKUPS_MAX = 20
const FAILED_LOOKUP_KEPT_MS = 30_000
const SCHEMAS_KEPT_MAX = 1_000

function textOrNull(bytes: Buffer): string | null {
  const text = utf8Of(bytes)
  return text === null || NOT_TEXT.test(text) ? null : text
}

/** For what has no schema. */
export function plainText(bytes: Buffer): string {
  return textOrNull(bytes) ?? bytes.toString('hex')
}

function plainPayload(bytes: Buffer): Payload {
  const text = textOrNull(bytes)
  if (text === null) return { format: 'binary', text: bytes.toString('hex') }
  return { format: /^\s*[[{]/.test(text) && jsonProblem(text) === null ? 'json' : 'text', text }
}

function jsonProblem(text: string): string | null {
  try {
    JSON.parse(text)
    return null
  } catch (error) {
    return messageOf(error)
  }
}

function shortened(payload: Payload | null): Payload | null {
  if (payload === null || payload.text.length <= consoleLimits.previewLengthMax) return payload
  // A slice would keep the whole string alive.
  return {
    ...payload,
    text: `${Buffer.from(payload.text.slice(0, consoleLimits.previewLengthMax)).toString()}…`,
  }
}

export function usesSchema({ encoding }: PayloadInput): boolean {
  return encoding === 'readable' || encoding === 'schema'
}

/** One serves a request or a scan. */
export class Payloads {
  /** Likely mistakes in what `encode` has accepted. */
  readonly warnings = new Set<string>()
  readonly #clock: Clock
  readonly #registry: RegistryClient | null
  readonly #isReadable: boolean
  readonly #schemas = new Map<number | string, ParsedSchema>()
  readonly #failures = new Map<number | string, string>()
  #failuresExpireMs = 0
  /** Failed look-ups would each take their full timeout. */
  #isRegistryDown = false

  /** `isReadable` selects the readable form for decoding, instead of each format's own JSON encoding. */
  constructor(registry: RegistryClient | null, clock: Clock, isReadable = false) {
    this.#clock = clock
    this.#registry = registry
    this.#isReadable = isReadable
  }

  async texts(fields: readonly (Buffer | null)[]): Promise<(string | null)[]> {
    await this.#loadSchemas(fields)
    return fields.map((bytes) => bytes && (isFramed(bytes) ? this.#decode(bytes).text : plainText(bytes)))
  }

  async previews(records: readonly ConsumerRecord[]): Promise<RecordPreview[]> {
    await this.#loadSchemas(records.flatMap(({ key, value }) => [key, value]))
    return records.map((record) => this.#describe(record, shortened))
  }

  async view(record: ConsumerRecord): Promise<RecordView> {
    await this.#loadSchemas([record.key, record.value])
    const headers = record.headers.map(({ key, value }) => ({ key, value: value && plainPayload(value) }))
    return { ...this.#describe(record, (payload) => payload), headers }
  }

  /** `field` names the payload in errors. */
  async encode(field: string, input: PayloadInput): Promise<Buffer> {
    const { encoding, text } = input
    try {
      if (usesSchema(input)) return await this.#encodeWithSchema(input)
      if (encoding === 'binary') return decodeBinary(text.replace(/\s/g, ''), 'hex')
      if (encoding === 'json') JSON.parse(text)
      return Buffer.from(text)
    } catch (error) {
      throw new HttpError(
        mapConsoleError(error)?.status ?? 400,
        `Cannot encode ${field}: ${messageOf(error)}`,
      )
    }
  }

  async #encodeWithSchema({
    encoding,
    text,
    schemaId,
    subject = '',
    message,
  }: PayloadInput): Promise<Buffer> {
    if (this.#registry === null) throw new Error('the console has no schema.registry.url')
    // Not the cached latest version, because the user may just have registered a newer one.
    const id = schemaId ?? (await this.#registry.getVersion(subject, 'latest')).id
    const codec = (await this.#registry.resolveId(id)).codec(message)
    if (encoding === 'readable') return writeFrame(id, codec.encodeReadable(text))
    return writeFrame(id, codec.encode(codec.fromJson(text, (warning) => this.warnings.add(warning))))
  }

  #describe(record: ConsumerRecord, shape: (payload: Payload | null) => Payload | null): RecordPreview {
    const { partition, offset, timestampMs, key, value } = record
    return {
      partition,
      offset,
      timestampMs,
      key: shape(key && this.#decode(key)),
      value: shape(value && this.#decode(value)),
      sizeBytes: (key?.length ?? 0) + (value?.length ?? 0),
      sourceTopic: sourceTopicOf(record),
    }
  }

  #decode(bytes: Buffer): Payload {
    if (!isFramed(bytes)) return plainPayload(bytes)
    const { id, payload } = readFrame(bytes)
    const schema = this.#schemas.get(id)
    let problem = this.#failures.get(id)
    try {
      if (schema !== undefined) {
        const message = schema.messageOf?.(payload)
        const codec = schema.codec(message)
        const text = this.#isReadable ? codec.decodeReadable(payload) : codec.toJson(codec.decode(payload))
        return {
          format: FORMATS[schema.schemaType],
          text,
          ...(typeof id === 'number' && { schemaId: id }),
          ...(message && { message }),
        }
      }
    } catch (error) {
      problem = `It does not match schema ${id}: ${messageOf(error)}`
    }
    return { ...plainPayload(bytes), ...(problem && { problem }) }
  }

  async #loadSchemas(fields: readonly (Buffer | null)[]): Promise<void> {
    const registry = this.#registry
    if (registry === null) return
    if (this.#clock.monotonicMs() > this.#failuresExpireMs) {
      this.#failures.clear()
      this.#isRegistryDown = false
    }
    if (this.#schemas.size > SCHEMAS_KEPT_MAX) this.#schemas.clear()
    for (const bytes of fields) {
      if (this.#isRegistryDown) return
      if (bytes === null || !isFramed(bytes)) continue
      const { id } = readFrame(bytes)
      // No schema has id 0, with which every small 64-bit integer starts.
      if (
        id === 0 ||
        this.#schemas.has(id) ||
        this.#failures.has(id) ||
        this.#failures.size >= FAILED_LOOKUPS_MAX
      )
        continue
      try {
        this.#schemas.set(
          id,
          await (typeof id === 'number' ? registry.resolveId(id) : registry.resolveGuid(id)),
        )
      } catch (error) {
        this.#failures.set(id, `Cannot load schema ${id}: ${messageOf(error)}`)
        this.#isRegistryDown = error instanceof RegistryError && error.retriable
        this.#failuresExpireMs = this.#clock.monotonicMs() + FAILED_LOOKUP_KEPT_MS
      }
    }
  }
}
