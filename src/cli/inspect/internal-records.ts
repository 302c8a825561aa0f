/** Decodes control records and the records of the internal topics, for `log dump`. */
import { decodeControlRecord } from '../../protocol/records/control.ts'
import { decodeGroupRecord } from '../../protocol/stored/groups.ts'
import { decodeMetadataRecord } from '../../protocol/stored/metadata.ts'
import { decodeShareStateRecord } from '../../protocol/stored/share-state.ts'
import { decodeTransactionRecord } from '../../protocol/stored/transaction-log.ts'
import type { Decoded } from '../../protocol/wire-error.ts'

export interface InternalRecord {
  readonly type: string
  readonly key?: unknown
  readonly value: unknown
}

type Decoder = (key: Buffer, value: Buffer | null) => Decoded<InternalRecord>

const EMPTY = Buffer.alloc(0)
const decodeControl: Decoder = (key, value) => decodeControlRecord(key, value ?? EMPTY)
const decodeMetadata: Decoder = (_, value) => decodeMetadataRecord(value ?? EMPTY)
const DECODERS: ReadonlyMap<string, Decoder> = new Map<string, Decoder>([
  ['__cluster_metadata', decodeMetadata],
  ['__consumer_offsets', decodeGroupRecord],
  ['__share_group_state', decodeShareStateRecord],
  ['__transaction_state', decodeTransactionRecord],
])

/** Bytes become base64, and an integer that a JSON reader would round becomes a string. */
function plain(value: unknown): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]))
}

/** The partition's directory in `path` names the topic. The result is null for a record that it cannot decode. */
export function internalDecoderOf(
  path: string,
): (
  record: { readonly key: Buffer | null; readonly value: Buffer | null },
  isControl: boolean,
) => InternalRecord | null {
  const topic = /(__\w+)-\d+(?:[\\/]+\.)*[\\/]+[^\\/]+$/.exec(path)?.[1] ?? ''
  const decodeData = path.endsWith('.checkpoint') ? decodeMetadata : DECODERS.get(topic)
  return ({ key, value }, isControl) => {
    const decoded = (isControl ? decodeControl : decodeData)?.(key ?? EMPTY, value)
    return decoded?.ok ? (plain(decoded.value) as InternalRecord) : null
  }
}
