/** What the parts of one attempt to capture share, and how they describe the origin of events. */

import { type SourceTaskContext, type Struct, schemas } from '../../../api/index.ts'
import { DEBEZIUM_VERSION, type EventBuilder, type SnapshotMarker } from '../common/events.ts'
import type { Filters, TableId } from '../common/filters.ts'
import type { CaptureHost } from '../common/live-stream.ts'
import type { ChangeQueue } from '../common/queue.ts'
import { fieldsOf } from '../common/table.ts'
import type { PostgresConfig } from './config.ts'
import type { Connection } from './connection.ts'

export interface Session {
  readonly config: PostgresConfig
  readonly context: SourceTaskContext
  readonly filters: Filters
  readonly events: EventBuilder
  readonly queue: ChangeQueue
  readonly host: CaptureHost
  readonly sql: Connection
  /** Aborts when the attempt ends. */
  readonly signal: AbortSignal
}

/** The place in the WAL that an event is from. */
export interface Place {
  readonly lsn: bigint
  readonly previousCommit: bigint | null
  readonly xid: bigint | null
  readonly timeUs: bigint
  readonly origin?: { readonly name: string; readonly originLsn: bigint } | undefined
}

const OPTIONAL_INT64 = schemas.int64({ optional: true })

export const SOURCE_FIELDS = fieldsOf({
  schema: schemas.string(),
  table: schemas.string(),
  txId: OPTIONAL_INT64,
  lsn: OPTIONAL_INT64,
  xmin: OPTIONAL_INT64,
  origin: schemas.string({ optional: true }),
  origin_lsn: OPTIONAL_INT64,
})

export function sourceOf(
  config: PostgresConfig,
  table: TableId,
  place: Place,
  snapshot: SnapshotMarker,
): Struct {
  const { lsn, previousCommit, xid, timeUs, origin } = place
  return {
    version: DEBEZIUM_VERSION,
    connector: 'postgresql',
    name: config['topic.prefix'],
    ts_ms: timeUs / 1000n,
    snapshot,
    db: config['database.dbname'],
    sequence: previousCommit === null ? `[null,"${lsn}"]` : `["${previousCommit}","${lsn}"]`,
    ts_us: timeUs,
    ts_ns: timeUs * 1000n,
    schema: table.namespace,
    table: table.name,
    txId: xid,
    lsn,
    xmin: null,
    origin: origin?.name ?? null,
    origin_lsn: origin?.originLsn ?? null,
  }
}
