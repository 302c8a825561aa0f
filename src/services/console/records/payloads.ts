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
import { windowOf } from './windowed-keys.ts'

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
  readonly #rules: readonly MaskRule[]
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
    this.#rules = masks
    this.#mask = Mask.of(masks, options.topic)
  }

  isMasked(record: ConsumerRecord): boolean {
    return this.#maskOf(record) !== null
  }

  async texts(records: readonly ConsumerRecord[], part: Part): Promise<(string | null)[]> {
    await this.#loadSchemas(records.map((record) => record[part]))
    const isAutomatic = this.#decoderOf(part) === 'auto'
    return records.map((record) => {
      const bytes = record[part]
      if (bytes && isAutomatic && !isFramed(bytes) && !this.isMasked(record)) return plainText(bytes)
      return this.#decode(record, part)?.text ?? null
    })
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
    return { ...this.#describe(record), headers: this.#headersOf(record), isMasked: this.isMasked(record) }
  }

  /** A dead letter also has the mask of its source. */
  #maskOf(record: ConsumerRecord): Mask | null {
    const source = this.#rules.length === 0 ? null : sourceTopicOf(record)
    return source === null ? this.#mask : Mask.of(this.#rules, this.#options.topic, source)
  }

  #headersOf(record: ConsumerRecord): RecordView['headers'] {
    const mask = this.#maskOf(record)
    return record.headers.map(({ key, value }) => {
      const payload = value && plainPayload(value)
      return { key, value: payload && (mask?.header(key, payload) ?? payload) }
    })
  }

  #describe(record: ConsumerRecord): RecordPreview {
    const { partition, offset, timestampMs, key, value } = record
    return {
      partition,
      offset,
      timestampMs,
      key: this.#decode(record, 'key'),
      value: this.#decode(record, 'value'),
      sizeBytes: (key?.length ?? 0) + (value?.length ?? 0),
      sourceTopic: sourceTopicOf(record),
    }
  }

  #decoderOf(part: Part): Decoder {
    return this.#options[`${part}Decoder`] ?? 'auto'
  }

  #decode(record: ConsumerRecord, part: Part): Payload | null {
    const bytes = record[part]
    if (bytes === null) return null

    const mask = this.#maskOf(record)
    // Another decoder would show the bytes that the mask hides.
    if (mask !== null) return mask[part](this.#recognize(bytes))
    const decoder = this.#decoderOf(part)
    if (decoder !== 'auto') return decodeAs(decoder, bytes)

    const payload = this.#recognize(bytes)
    const mayHaveWindow = part === 'key' && bytes.length <= consoleLimits.previewLengthMax
    const window = mayHaveWindow ? windowOf(bytes, (key) => this.#recognize(key)) : undefined
    return window === undefined ? payload : { ...payload, window }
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
