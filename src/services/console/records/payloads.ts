/** Decodes keys, values and headers to the text that a page shows. Searches, filters and CSV exports get the same text. */

import type { ConsumerRecord } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isFramed, readFrame } from '../../../serde/framing.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import type { ParsedSchema } from '../../../serde/schema.ts'
import type { Decoder, DecodingInput, Payload, RecordPreview, RecordView } from '../api/records.ts'
import { consoleLimits } from '../limits.ts'
import { sourceTopicOf } from './dead-letters.ts'
import { decodeAs, plainPayload, plainText } from './decoders.ts'
import { flatMembers } from './json-text.ts'
import { Mask, type MaskRule } from './masks.ts'

export interface PayloadSources {
  readonly registry: RegistryClient | null
  readonly masks: readonly MaskRule[]
}

interface PayloadOptions extends DecodingInput {
  readonly topic: string
  readonly withFields?: boolean | undefined
}

type Part = 'key' | 'value'

const FORMATS = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const
/** Binary data can look like a frame, with another id in every record. */
const FAILED_LOOKUPS_MAX = 20
const FAILED_LOOKUP_KEPT_MS = 30_000
const SCHEMAS_KEPT_MAX = 1_000

/** It returns a copy, because a slice would keep the whole string alive. */
function startOf(text: string, lengthMax: number): string {
  return Buffer.from(text.slice(0, lengthMax)).toString() + (text.length > lengthMax ? '…' : '')
}

function shortened(payload: Payload | null): Payload | null {
  if (payload === null || payload.text.length <= consoleLimits.previewLengthMax) return payload
  return { ...payload, text: startOf(payload.text, consoleLimits.previewLengthMax) }
}

function fieldsOf(payload: Payload | null): { path: string; text: string }[] {
  const { previewFieldsMax, previewFieldDepthMax, previewFieldLengthMax } = consoleLimits
  if (payload === null || ['text', 'binary', 'number'].includes(payload.format)) return []

  const fields = []
  for (const [path, json] of flatMembers(payload.text, previewFieldDepthMax)) {
    const text: string = json.startsWith('"') ? JSON.parse(json) : json
    const field = { path: startOf(path, previewFieldLengthMax), text: startOf(text, previewFieldLengthMax) }
    if (fields.push(field) === previewFieldsMax) break
  }
  return fields
}

/** One serves a request or a scan. */
export class Payloads {
  readonly #clock: Clock
  readonly #registry: RegistryClient | null
  readonly #options: PayloadOptions
  readonly #mask: Mask | null
  readonly #schemas = new Map<number | string, ParsedSchema>()
  readonly #failures = new Map<number | string, string>()
  #failuresExpireMs = 0
  /** Failed look-ups would each take their full timeout. */
  #isRegistryDown = false

  constructor({ registry, masks }: PayloadSources, clock: Clock, options: PayloadOptions) {
    this.#clock = clock
    this.#registry = registry
    this.#options = options
    this.#mask = Mask.of(masks, options.topic)
  }

  get isMasked(): boolean {
    return this.#mask !== null
  }

  async texts(records: readonly ConsumerRecord[], part: Part): Promise<(string | null)[]> {
    const fields = records.map((record) => record[part])
    await this.#loadSchemas(fields)
    const isPlain = (bytes: Buffer): boolean =>
      this.#mask === null && this.#decoderOf(part) === 'auto' && !isFramed(bytes)
    return fields.map(
      (bytes) => bytes && (isPlain(bytes) ? plainText(bytes) : this.#decode(bytes, part).text),
    )
  }

  headerTexts(record: ConsumerRecord): [name: string, value: string | null][] {
    return this.#headersOf(record).map(({ key, value }) => [key, value?.text ?? null])
  }

  async previews(records: readonly ConsumerRecord[]): Promise<RecordPreview[]> {
    await this.#loadSchemas(records.flatMap(({ key, value }) => [key, value]))
    return records.map((record) => {
      const whole = this.#describe(record)
      const fields = this.#options.withFields && { fields: fieldsOf(whole.value) }
      return { ...whole, key: shortened(whole.key), value: shortened(whole.value), ...fields }
    })
  }

  async view(record: ConsumerRecord): Promise<RecordView> {
    await this.#loadSchemas([record.key, record.value])
    return { ...this.#describe(record), headers: this.#headersOf(record) }
  }

  #headersOf({ headers }: ConsumerRecord): RecordView['headers'] {
    return headers.map(({ key, value }) => {
      const payload = value && plainPayload(value)
      return { key, value: payload && (this.#mask?.header(key, payload) ?? payload) }
    })
  }

  #describe(record: ConsumerRecord): RecordPreview {
    const { partition, offset, timestampMs, key, value } = record
    return {
      partition,
      offset,
      timestampMs,
      key: key && this.#decode(key, 'key'),
      value: value && this.#decode(value, 'value'),
      sizeBytes: (key?.length ?? 0) + (value?.length ?? 0),
      sourceTopic: sourceTopicOf(record),
    }
  }

  /** Another decoder would show the bytes that a mask hides. */
  #decoderOf(part: Part): Decoder {
    return (this.#mask === null && this.#options[`${part}Decoder`]) || 'auto'
  }

  #decode(bytes: Buffer, part: Part): Payload {
    const decoder = this.#decoderOf(part)
    const payload = decoder === 'auto' ? this.#recognize(bytes) : decodeAs(decoder, bytes)
    return this.#mask?.[part](payload) ?? payload
  }

  #recognize(bytes: Buffer): Payload {
    if (!isFramed(bytes)) return plainPayload(bytes)
    const { id, payload } = readFrame(bytes)
    const schema = this.#schemas.get(id)
    let problem = this.#failures.get(id)
    try {
      if (schema !== undefined) {
        const message = schema.messageOf?.(payload)
        const codec = schema.codec(message)
        const text = this.#options.readable
          ? codec.decodeReadable(payload)
          : codec.toJson(codec.decode(payload))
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
