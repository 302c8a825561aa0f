/**
 * Names that prove that the sink wrote a file for this very table.
 *
 * Some table buckets accept only the names that Java gives its files. So the proof is in the name's UUID, whose last six bytes are
 * a hash of its first ten and of the table's UUID.
 */
import { createHash } from 'node:crypto'
import { type Random, randomUuidBytes } from '../../../../runtime/random.ts'
import { canonicalUrl } from './catalog/storage.ts'
import type { Metadata } from './format/metadata.ts'

const RANDOM_BYTES = 10
const NAME = /^(.*)\/(?:data|metadata)\/(?:snap-\d+-\d+-)?([\da-f-]{36})(?:-m0)?\.(?:avro|parquet)$/

export function uuidText(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

function marked(metadata: Metadata, uuid: Buffer): string {
  const start = uuid.subarray(0, RANDOM_BYTES)
  const hash = createHash('sha256').update(start).update(metadata['table-uuid']).digest()
  return uuidText(Buffer.concat([start, hash], uuid.length))
}

/** `pattern` is a path in the table's location, with `*` for the UUID. */
export function newFileUrl(metadata: Metadata, random: Random, pattern: string): string {
  return `${metadata.location.replace(/\/$/, '')}/${pattern.replace('*', marked(metadata, randomUuidBytes(random)))}`
}

export function isOwnFile(metadata: Metadata, url: string): boolean {
  const [, location, uuid = ''] = NAME.exec(canonicalUrl(url)) ?? []
  return (
    location === canonicalUrl(metadata.location) &&
    uuid === marked(metadata, Buffer.from(uuid.replaceAll('-', ''), 'hex'))
  )
}
