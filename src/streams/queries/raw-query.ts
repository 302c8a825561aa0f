/** A query and its rows with encoded keys and values, as they travel between instances. It reads only committed state. */
import type { Bytes } from '../encoding/bytes.ts'
import { bytesCodec, type Codec } from '../encoding/codec.ts'
import { TopologyError } from '../errors.ts'
import type { Windowed } from '../record.ts'
import type { Backend } from '../state/backend.ts'
import { BufferedStore } from '../state/buffered-store.ts'
import type { Row } from '../state/codecs.ts'
import { KeyValueStore } from '../state/key-value-store.ts'
import { SessionStore } from '../state/session-store.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { VersionedStore } from '../state/versioned-store.ts'
import { WindowStore } from '../state/window-store.ts'

export const QUERY_ROWS_MAX = 100_000
const QUERY_LENGTH_MAX = 64 * 1024 * 1024

export interface RawQuery {
  readonly store: string
  readonly partitions: readonly number[]
  readonly key?: Bytes | undefined
  readonly from?: Bytes | undefined
  readonly to?: Bytes | undefined
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
  readonly limit: number
}

export type RawRow = Row<Bytes | Windowed<Bytes>, Bytes>

export interface QueryTransport {
  readonly endpoint: string
  send(endpoint: string, query: RawQuery): Promise<RawRow[]>
  close(): void
}

export function compareRows({ key: a }: RawRow, { key: b }: RawRow): number {
  if (typeof a === 'string' || typeof b === 'string') return a < b ? -1 : 1
  return a.startMs - b.startMs || (a.key < b.key ? -1 : 1)
}

function rowsOf(store: unknown, query: RawQuery): Iterable<RawRow> {
  const { key, toMs } = query
  if (store instanceof WindowStore || store instanceof SessionStore)
    return key === undefined ? store.fetchAll(query) : store.fetch(key, query)
  if (store instanceof KeyValueStore && key === undefined) return store.range(query)
  if (key === undefined || !(store instanceof KeyValueStore || store instanceof VersionedStore))
    throw new TopologyError(`Store ${query.store} does not support this query`)
  const row = store instanceof KeyValueStore ? store.getTimestamped(key) : store.get(key, toMs)
  return row === null ? [] : [{ key, ...row }]
}

/** At most `limit` rows of each backend. */
export function executeQuery(
  definition: StoreDefinition,
  backends: readonly Backend[],
  query: RawQuery,
): RawRow[] {
  const codecs = { key: bytesCodec as Codec, value: bytesCodec as Codec }
  let length = 0
  return backends.flatMap((backend) => {
    const rows: RawRow[] = []
    for (const row of rowsOf(
      definition.open(new BufferedStore(backend), codecs, () => -1),
      query,
    )) {
      length += row.value.length
      if (length > QUERY_LENGTH_MAX)
        throw new RangeError(`The result exceeds ${QUERY_LENGTH_MAX} bytes. Lower the limit.`)
      if (rows.push(row) >= Math.min(query.limit, QUERY_ROWS_MAX)) break
    }
    return rows
  })
}
