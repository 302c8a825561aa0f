/** Turns a record into an action of the bulk API. */
import { isTruncate, TruncateError } from '../../api/debezium.ts'
import { DataError, Decimal, type SinkRecord } from '../../api/index.ts'
import { refuseWindowedKey } from '../../api/windowed-keys.ts'
import type { ElasticsearchConfig } from './config.ts'
import { toJson } from './documents.ts'

/** A longer id would make the server refuse the whole request. */
const ID_BYTES_MAX = 512
const INDEX_LENGTH_MAX = 255

export interface Action {
  readonly record: SinkRecord
  readonly verb: 'index' | 'update' | 'delete'
  readonly index: string
  readonly id: string
  /** What the external version is taken from, if the action has one. */
  readonly versionedBy: 'offset' | 'header' | null
  /** One or two lines. */
  readonly text: string
}

/** The same name as Confluent's sink gives it. */
export function indexOf(topic: string, config: ElasticsearchConfig): string {
  const name = (config['topic.index.map']?.get(topic) ?? topic)
    .toLowerCase()
    .slice(0, INDEX_LENGTH_MAX)
    .replace(/^[-_]/, '')
  if (name === '') throw new DataError(`Topic ${topic} gives no index name`)
  return name === '.' || name === '..' ? name.replaceAll('.', 'dot') : name
}

function idOf(record: SinkRecord): string {
  const { key } = record
  if (isTruncate(record)) throw new TruncateError('the sink does not apply')
  refuseWindowedKey(record, 'the ValueToKey transform, or set key.ignore=true')
  if (key === null || key === '')
    throw new DataError('The key is the id of the document, but it is empty; set key.ignore=true')
  if (typeof key === 'object' && !(key instanceof Decimal))
    throw new DataError(
      'The key must be a string or a number; use the ExtractField transform or set key.ignore=true',
    )
  return String(key)
}

function versionOf(record: SinkRecord, header: string): string {
  const text = String(record.headers.findLast(({ key }) => key === header)?.value)
  if (/^\d{1,19}$/.test(text) && BigInt(text) < 2n ** 63n) return String(BigInt(text))
  throw new DataError(`Header ${header} must hold the version, a non-negative 64-bit integer`)
}

export function ignoresKey({ topic }: SinkRecord, config: ElasticsearchConfig): boolean {
  return config['key.ignore'] || config['topic.key.ignore'].includes(topic)
}

/** True for a tombstone that the config says to skip, or that has no document to delete. */
export function isIgnored(record: SinkRecord, config: ElasticsearchConfig): boolean {
  const behavior = config['behavior.on.null.values']
  if (record.value !== null || behavior === 'fail') return false
  return behavior === 'ignore' || record.key === null || ignoresKey(record, config)
}

export const documentOf = ({ index, id }: Action): string => `${index}/${id}`

const headOf = (verb: Action['verb'], index: string, id: string, options: string): string =>
  `{"${verb}":{"_index":${JSON.stringify(index)},"_id":${JSON.stringify(id)}${options}}}\n`

/** An equal version is written, because a recreated topic can have other data at the same offset. */
const offsetVersion = (version: number | bigint): string =>
  `,"version_type":"external_gte","version":${version}`

/** `positionId` replaces the key as the id. */
export function actionOf(
  record: SinkRecord,
  index: string,
  positionId: string | null,
  config: ElasticsearchConfig,
): Action {
  const { value } = record
  if (value === null && config['behavior.on.null.values'] === 'fail')
    throw new DataError('The record is a tombstone; set behavior.on.null.values to delete or ignore')
  const id = positionId ?? idOf(record)
  if (Buffer.byteLength(id) > ID_BYTES_MAX) throw new DataError(`The id is longer than ${ID_BYTES_MAX} bytes`)

  // The version keeps a redelivered record, or a task that lost its partition, from overwriting a newer document.
  const header = config['external.version.header']
  const isUpsert = config['write.method'] === 'upsert'
  const versionedBy = positionId !== null || isUpsert ? null : header ? 'header' : 'offset'
  let options = ''
  if (versionedBy === 'offset') options = offsetVersion(record.offset)
  if (versionedBy === 'header') options = `,"version_type":"external","version":${versionOf(record, header)}`
  if (value === null)
    return { record, verb: 'delete', index, id, versionedBy, text: headOf('delete', index, id, options) }

  const document = toJson(record.valueSchema, value, config['compact.map.entries'])
  if (!document.startsWith('{'))
    throw new DataError('The value must be a struct or a JSON object; check value.converter')
  const text = isUpsert
    ? `${headOf('update', index, id, ',"retry_on_conflict":5')}{"doc":${document},"doc_as_upsert":true}\n`
    : `${headOf('index', index, id, options)}${document}\n`
  return { record, verb: isUpsert ? 'update' : 'index', index, id, versionedBy, text }
}

/** For an action that is versioned by its offset. */
export function withVersion(action: Action, version: bigint): Action {
  const { verb, index, id, text } = action
  return {
    ...action,
    text: headOf(verb, index, id, offsetVersion(version)) + text.slice(text.indexOf('\n') + 1),
  }
}
