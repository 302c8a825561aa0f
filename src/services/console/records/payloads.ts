/** Decodes keys, values and headers to the text that a page shows. Searches, filters and CSV exports get the same text. */

import { causeOf, sourceTopicOf } from '../../../admin-tools/dead-letters/letters.ts'
import { decodeAs, plainPayload } from '../../../admin-tools/records/decoders.ts'
import { type Part, RecordTexts } from '../../../admin-tools/records/record-texts.ts'
import { SchemaDecoder } from '../../../admin-tools/records/schema-decoder.ts'
import type { ConsumerRecord } from '../../../client/index.ts'
import { originalHeaders, readFailure } from '../../../common/dead-letter-headers.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import type { Decoder, DecodingInput, Payload, RecordPreview, RecordView } from '../api/records.ts'
import { consoleLimits } from '../limits.ts'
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
export class Payloads extends RecordTexts {
  readonly #options: PayloadOptions
  readonly #rules: readonly MaskRule[]
  readonly #mask: Mask | null

  constructor({ registry, masks }: PayloadSources, clock: Clock, options: PayloadOptions) {
    super(new SchemaDecoder(registry, clock, options.readable === true))
    this.#options = options
    this.#rules = masks
    this.#mask = Mask.of(masks, options.topic)
  }

  override isMasked(record: ConsumerRecord): boolean {
    return this.#maskOf(record) !== null
  }

  override headerTexts(record: ConsumerRecord): [name: string, value: string | null][] {
    return this.#headersOf(record).map(({ key, value }) => [key, value?.text ?? null])
  }

  async previews(records: readonly ConsumerRecord[]): Promise<RecordPreview[]> {
    await this.schemas.load(records.flatMap(({ key, value }) => [key, value]))
    return records.map((record) => {
      const whole = this.#describe(record)
      const fields = this.#options.withFields && { fields: fieldsOf(whole.value) }
      return { ...whole, key: shortened(whole.key), value: shortened(whole.value), ...fields }
    })
  }

  async view(record: ConsumerRecord): Promise<RecordView> {
    await this.schemas.load([record.key, record.value])
    const own = new Set(
      readFailure(record.headers) === null ? record.headers : originalHeaders(record.headers),
    )
    const headers = this.#headersOf(record).map((header, index) =>
      own.has(record.headers[index] as ConsumerRecord['headers'][number])
        ? header
        : { ...header, isFailure: true },
    )
    return { ...this.#describe(record), headers, isMasked: this.isMasked(record) }
  }

  protected override isPlain(record: ConsumerRecord, part: Part): boolean {
    return this.#decoderOf(part) === 'auto' && !this.isMasked(record) && super.isPlain(record, part)
  }

  protected override decode(record: ConsumerRecord, part: Part): Payload | null {
    const bytes = record[part]
    if (bytes === null) return null

    const mask = this.#maskOf(record)
    // Another decoder would show the bytes that the mask hides.
    if (mask !== null) return mask[part](this.schemas.decode(bytes))
    const decoder = this.#decoderOf(part)
    if (decoder !== 'auto') return decodeAs(decoder, bytes)

    const payload = this.schemas.decode(bytes)
    const mayHaveWindow = part === 'key' && bytes.length <= consoleLimits.previewLengthMax
    const window = mayHaveWindow ? windowOf(bytes, (key) => this.schemas.decode(key)) : undefined
    return window === undefined ? payload : { ...payload, window }
  }

  /** A dead letter also has the mask of its source. */
  #maskOf(record: ConsumerRecord): Mask | null {
    const source = this.#rules.length === 0 ? null : readFailure(record.headers)
    return source === null ? this.#mask : Mask.of(this.#rules, this.#options.topic, source.topic)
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
    const failure = readFailure(record.headers)
    // An error's message can quote the record.
    const cause = failure && causeOf(this.isMasked(record) ? { ...failure, errorMessage: null } : failure)
    return {
      partition,
      offset,
      timestampMs,
      key: this.decode(record, 'key'),
      value: this.decode(record, 'value'),
      sizeBytes: (key?.length ?? 0) + (value?.length ?? 0),
      sourceTopic: sourceTopicOf(failure),
      ...(cause && { cause: startOf(cause, consoleLimits.previewLengthMax) }),
    }
  }

  #decoderOf(part: Part): Decoder {
    return this.#options[`${part}Decoder`] ?? 'auto'
  }
}
