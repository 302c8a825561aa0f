/**
 * A record as JSON, which `sluice consume` and the console's export write, and `sluice produce` and the import read.
 *
 * Bytes that are not UTF-8 are written in base64. `keyEncoding`, `valueEncoding`, or the third element of a header then
 * says so.
 */
import type { ConsumerRecord, RecordHeaders } from '../client/index.ts'
import { type BinaryEncoding, decodeBinary, utf8Of } from './bytes.ts'

/** Text is held in a Buffer, so that the `raw` codec passes any bytes through. Nulls never reach a codec. */
export interface FieldCodec {
  /** If set, JSON output marks the field with this encoding, and JSON input reverses it without a flag. */
  readonly encoding?: BinaryEncoding
  /** If set, JSON output nests an object or array instead of quoting it, and a blank line of input is no record. */
  readonly isJson?: boolean
  toBytes(text: Buffer, topic: string): Buffer | Promise<Buffer>
  toText(bytes: Buffer, topic: string): Buffer | Promise<Buffer>
}

export interface RecordCodecs {
  readonly key: FieldCodec
  readonly value: FieldCodec
}

/** A line is JSON, but not a record. */
export class NotARecordError extends Error {}

export interface InputRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: RecordHeaders
  readonly partition?: number | undefined
  readonly timestampMs?: number | undefined
}

const FIELDS = [
  'topic',
  'partition',
  'offset',
  'timestamp',
  'key',
  'keyEncoding',
  'value',
  'valueEncoding',
  'headers',
]

const TIMESTAMP_MAX = 2 ** 52 - 1
const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/

function jsonField(text: Buffer | null, encoding?: BinaryEncoding): [string | null, BinaryEncoding?] {
  if (text === null) return [null]
  const utf8 = utf8Of(text)
  if (utf8 === null) return [text.toString('base64'), 'base64']
  return encoding === undefined ? [utf8] : [utf8, encoding]
}

export function headersJson(headers: RecordHeaders): unknown[] {
  return headers.map(({ key, value }) => [key, ...jsonField(value)])
}

/** `record` holds the text of `codecs`, or its stored bytes if there are none. */
export function keyAndValueJson(
  record: Pick<InputRecord, 'key' | 'value'>,
  codecs?: RecordCodecs,
): Readonly<Record<string, string | null>> {
  const [key, keyEncoding] = jsonField(record.key, codecs?.key.encoding)
  const [value, valueEncoding] = jsonField(record.value, codecs?.value.encoding)
  return { key, ...(keyEncoding && { keyEncoding }), value, ...(valueEncoding && { valueEncoding }) }
}

export function printRecord(record: ConsumerRecord, codecs?: RecordCodecs): string {
  const { topic, partition, offset, timestampMs: timestamp, headers } = record
  const json = {
    topic,
    partition,
    offset,
    timestamp,
    ...keyAndValueJson(record, codecs),
    headers: headersJson(headers),
  }
  if (!codecs?.key.isJson && !codecs?.value.isJson) return JSON.stringify(json)

  // A nested string would be read back as the codec's text, and a nested null as a tombstone.
  const isNested = (name: string, content: unknown): boolean =>
    (name === 'key' || name === 'value') && codecs[name].isJson === true && /^[[{]/.test(String(content))
  const members = Object.entries(json).map(
    ([name, content]) => `"${name}":${isNested(name, content) ? content : JSON.stringify(content)}`,
  )
  return `{${members.join(',')}}`
}

function bytesOf(field: string, text: string, encoding: unknown): Buffer {
  if (encoding === 'hex' || encoding === 'base64') return decodeBinary(text, encoding)
  if (encoding !== undefined) throw new Error(`the encoding of ${field} is neither "hex" nor "base64"`)
  if (!text.isWellFormed()) throw new Error(`${field} contains half of a surrogate pair`)
  return Buffer.from(text)
}

/** Accepts pairs, rpk's list of `{key, value}`, and an object. */
function parseHeaders(json: unknown): RecordHeaders {
  if (json === undefined || json === null) return []
  const entries: unknown[] =
    typeof json === 'object' && !Array.isArray(json) ? Object.entries(json) : [json].flat()
  return entries.map((entry) => {
    const named = entry as { readonly key?: unknown; readonly value?: unknown } | null
    const [key, value, encoding]: unknown[] = Array.isArray(entry) ? entry : [named?.key, named?.value]
    if (typeof key !== 'string' || (typeof value !== 'string' && value !== null))
      throw new Error('"headers" must be a list of ["name", "value"] pairs')
    return { key, value: value === null ? null : bytesOf(`header ${key}`, value, encoding) }
  })
}

function integerOf(
  json: Record<string, unknown>,
  field: string,
  min: number,
  max: number,
): number | undefined {
  const value = json[field] ?? undefined
  if (value === undefined || (Number.isInteger(value) && Number(value) >= min && Number(value) <= max))
    return value as number | undefined
  throw new Error(`"${field}" must be an integer from ${min} to ${max}`)
}

function timestampOf(json: Record<string, unknown>): number | undefined {
  const { timestamp, offset } = json
  if (typeof timestamp === 'string') return parseIsoTime(timestamp)
  const number = integerOf(json, 'timestamp', -1, TIMESTAMP_MAX)
  // `date +%s` prints ten digits. As milliseconds they would be in early 1970, and retention would delete the record.
  // A record with an offset is a copy from a topic, whose timestamp is exact.
  return offset === undefined && /^\d{10}$/.test(String(number)) ? Number(number) * 1_000 : number
}

function parseIsoTime(text: string): number {
  const [, date] = ISO_TIME.exec(text) ?? []
  const ms = Date.parse(text)
  // Date.parse reads February 30 as a day in March.
  if (date !== undefined && ms >= 0 && new Date(date).toJSON().startsWith(date)) return ms
  throw new Error(
    '"timestamp" must be an integer, or a time since 1970 with an offset, such as "2026-03-01T12:00Z"',
  )
}

/** `bytes` holds one JSON object. Its topic and offset are ignored. */
export async function parseRecord(bytes: Buffer, codecs: RecordCodecs, topic: string): Promise<InputRecord> {
  const text = utf8Of(bytes)
  if (text === null) throw new Error('not valid UTF-8; name the encoding with --input-encoding')
  const json: Record<string, unknown> = JSON.parse(text)
  const unknown = Object.keys(json).find((name) => !FIELDS.includes(name))
  if (unknown !== undefined || json.value === undefined)
    throw new NotARecordError(
      `${unknown === undefined ? 'no "value"' : `unknown field "${unknown}"`}; expected {"key": …, "value": …}`,
    )
  const fieldOf = async (name: 'key' | 'value', codec: FieldCodec): Promise<Buffer | null> => {
    let content = json[name] ?? null
    if (content === null) return null
    if (typeof content !== 'string') {
      // JSON.parse has rounded any integer beyond 2^53.
      const { parse, stringify } = await import('lossless-json')
      content = stringify((parse(text) as typeof json)[name]) ?? ''
    }
    const encoding = json[`${name}Encoding`]
    const decoded = bytesOf(`"${name}"`, content as string, encoding)
    return encoding === undefined ? codec.toBytes(decoded, topic) : decoded
  }
  return {
    key: await fieldOf('key', codecs.key),
    value: await fieldOf('value', codecs.value),
    headers: parseHeaders(json.headers),
    partition: integerOf(json, 'partition', 0, 2 ** 31 - 1),
    timestampMs: timestampOf(json),
  }
}
