/** The embedded formats: how keys and values appear in JSON. */

import type { ConsumerRecord } from '../../../client/index.ts'
import { decodeRecord } from '../../../serde/decode-record.ts'
import { compactJson, type Json, JsonNumber, parseJsonExactly, printJson } from '../../../serde/json.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import type { SchemaType } from '../../../serde/schema.ts'
import * as s from '../../common/http/api/schema.ts'
import { restError } from '../errors.ts'

export const FORMATS = ['binary', 'json', 'string', 'avro', 'jsonschema', 'protobuf'] as const
export type Format = (typeof FORMATS)[number]

export const SCHEMA_TYPE_OF: Readonly<Partial<Record<Format, SchemaType>>> = {
  avro: 'AVRO',
  jsonschema: 'JSON',
  protobuf: 'PROTOBUF',
}

export const FORMAT_TYPES = FORMATS.map((format) => `application/vnd.kafka.${format}.v2+json`)

/** What `recordText` prints. */
export const consumedRecord = s.named(
  'ConsumedRecord',
  s.object({
    topic: s.string,
    key: s.unknown,
    value: s.unknown,
    partition: s.integer,
    offset: s.integer,
    timestamp: s.integer,
    headers: s.array(s.object({ name: s.string, value: s.nullable(s.string) })),
    error: s.described('Why the key and the value are in base64.', s.optional(s.string)),
  }),
)

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Like `JSON.parse`, but a number that could change stays a `JsonNumber`. The caller has limited the nesting. */
export function parseExactly(text: string): unknown {
  return parseJsonExactly(text, Number.POSITIVE_INFINITY, (number) => new JsonNumber(number))
}

/** The format in a media type such as `application/vnd.kafka.avro.v2+json`. */
export function formatOfMediaType(header: string | undefined): Format | undefined {
  const name = /application\/vnd\.kafka\.(\w+)\.v2\+json/.exec(header ?? '')?.[1]
  return FORMATS.find((format) => format === name)
}

export const NO_REGISTRY = 'Schema formats need a registry. Start the proxy with schema.registry.url.'

/** The key has the format of the value, unless it has its own. */
export function recordFormatOf(
  ownKey: Format | undefined,
  value: Format,
  registry: RegistryClient | null,
  refusal: 'unprocessable' | 'invalidConsumerConfig',
): RecordFormat {
  const key = ownKey ?? value
  if (registry === null && (SCHEMA_TYPE_OF[key] ?? SCHEMA_TYPE_OF[value]))
    throw restError(refusal, NO_REGISTRY)
  return { key, value, registry }
}

/** For the formats without a schema. Node's own base64 decoder would skip invalid characters. */
export function encodePlain(format: Format, data: unknown, path: string): Buffer {
  if (format === 'json') return Buffer.from(printJson(data as Json))
  if (format === 'string' && typeof data === 'string' && data.isWellFormed()) return Buffer.from(data)
  if (
    format === 'binary' &&
    typeof data === 'string' &&
    BASE64.test(data) &&
    (data.endsWith('=') ? data.indexOf('=') : data.length) % 4 !== 1
  )
    return Buffer.from(data, 'base64')
  throw restError(
    'badRequest',
    `${path} must be ${format === 'string' ? 'a well-formed string' : 'a string in base64'}.`,
  )
}

function plainText(format: Format, bytes: Buffer): string {
  if (format === 'binary') return `"${bytes.toString('base64')}"`
  const text = utf8.decode(bytes)
  if (format === 'string') return JSON.stringify(text)
  // Only validated, so that its numbers stay as they were written.
  JSON.parse(text)
  return /[\r\n]/.test(text) ? compactJson(text) : text
}

async function fieldText(
  format: Format,
  registry: RegistryClient | null,
  record: ConsumerRecord,
  field: 'key' | 'value',
): Promise<string> {
  const bytes = record[field]
  if (bytes === null) return 'null'
  if (SCHEMA_TYPE_OF[format] === undefined || registry === null) return plainText(format, bytes)
  const idHeader = record.headers.findLast(({ key }) => key === `__${field}_schema_id`)?.value
  const { codec, value } = await decodeRecord(registry, bytes, {
    subject: `${record.topic}-${field}`,
    idHeader,
  })
  return codec.toJson(value)
}

export interface RecordFormat {
  readonly key: Format
  readonly value: Format
  readonly registry: RegistryClient | null
}

/** One line of JSON. `extra` is inserted as further properties. */
export async function recordText(format: RecordFormat, record: ConsumerRecord, extra = ''): Promise<string> {
  const { topic, partition, offset, timestampMs } = record
  const key = await fieldText(format.key, format.registry, record, 'key')
  const value = await fieldText(format.value, format.registry, record, 'value')
  const headers = record.headers.map(({ key: name, value }) => ({
    name,
    value: value?.toString('base64') ?? null,
  }))
  const rest = `"timestamp":${timestampMs},"headers":${JSON.stringify(headers)}${extra}`
  return `{"topic":${JSON.stringify(topic)},"key":${key},"value":${value},"partition":${partition},"offset":${offset},${rest}}`
}
