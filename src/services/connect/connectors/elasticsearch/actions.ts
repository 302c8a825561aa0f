/** Turns a record into an action of the bulk API. */
import { DataError, Decimal, type SinkRecord } from '../../api/index.ts'
import type { ElasticsearchConfig } from './config.ts'
import { toJson } from './documents.ts'

/** A longer id would make the server refuse the whole request. */
const ID_BYTES_MAX = 512
const INDEX_LENGTH_MAX = 255

export interface Action {
  readonly record: SinkRecord
  readonly index: string
  readonly id: string
  /** What the external version is taken from, if the action has one. */
  readonly versionedBy: 'offset' | 'header' | null
  /** One or two lines. */
  readonly text: string
}

/** The same name as Confluent's sink gives it. */
function indexOf(topic: string): string {
  const name = topic.toLowerCase().slice(0, INDEX_LENGTH_MAX).replace(/^[-_]/, '')
  if (name === '') throw new DataError(`Topic ${topic} gives no index name`)
  return name === '.' || name === '..' ? name.replaceAll('.', 'dot') : name
}

function idOf({ key }: SinkRecord): string {
  if (key === null || key === '')
    throw new DataError('The key is the id of the document, but it is empty; set key.ignore=true')
  if (typeof key === 'object' && !(key instanceof Decimal))
    throw new DataError(
      'The key must be a string or a number; use the ExtractField transform or set key.ignore=true',
    )
  if (Buffer.byteLength(String(key)) > ID_BYTES_MAX)
    throw new DataError(`The key is longer than ${ID_BYTES_MAX} bytes`)
  return String(key)
}

function versionOf(record: SinkRecord, header: string): string {
  if (header === '') return String(record.offset)
  const text = String(record.headers.findLast(({ key }) => key === header)?.value)
  if (/^\d{1,19}$/.test(text) && BigInt(text) < 2n ** 63n) return String(BigInt(text))
  throw new DataError(`Header ${header} must hold the version, a non-negative 64-bit integer`)
}

/** Null for a tombstone that the config says to skip. */
export function actionOf(record: SinkRecord, config: ElasticsearchConfig): Action | null {
  const { topic, partition, offset, value } = record
  const ignoresKey = config['key.ignore'] || config['topic.key.ignore'].includes(topic)
  if (value === null) {
    const behavior = config['behavior.on.null.values']
    if (behavior === 'fail')
      throw new DataError('The record is a tombstone; set behavior.on.null.values to delete or ignore')
    if (behavior === 'ignore' || ignoresKey || record.key === null) return null
  }

  const index = indexOf(topic)
  const id = ignoresKey ? `${topic}+${partition}+${offset}` : idOf(record)
  const header = config['external.version.header']
  const isUpsert = config['write.method'] === 'upsert'
  // The version keeps a redelivered record, or a task that lost its partition, from overwriting a newer document.
  const versionedBy = ignoresKey || isUpsert ? null : header ? 'header' : 'offset'
  const version = versionedBy ? `,"version_type":"external","version":${versionOf(record, header)}` : ''
  const target = `"_index":${JSON.stringify(index)},"_id":${JSON.stringify(id)}${version}`
  if (value === null) return { record, index, id, versionedBy, text: `{"delete":{${target}}}\n` }

  const document = toJson(record.valueSchema, value, config['compact.map.entries'])
  if (!document.startsWith('{'))
    throw new DataError('The value must be a struct or a JSON object; check value.converter')
  const text = isUpsert
    ? `{"update":{${target},"retry_on_conflict":5}}\n{"doc":${document},"doc_as_upsert":true}\n`
    : `{"index":{${target}}}\n${document}\n`
  return { record, index, id, versionedBy, text }
}
