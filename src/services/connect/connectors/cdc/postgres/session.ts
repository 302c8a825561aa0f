/** What the parts of one attempt to capture share, and how they describe tables and the origin of events. */

import { type SourceTaskContext, type Struct, schemas } from '../../../api/index.ts'
import { DEBEZIUM_VERSION, type EventBuilder, type SnapshotMarker } from '../common/events.ts'
import { type Filters, qualifiedName, type TableId } from '../common/filters.ts'
import type { CaptureHost } from '../common/live-stream.ts'
import type { ChangeQueue } from '../common/queue.ts'
import { type CapturedTable, fieldsOf } from '../common/table.ts'
import { type CatalogColumn, fetchColumns, fetchTypes } from './catalog.ts'
import { columnTypeOf, defaultOf } from './column-types.ts'
import type { PostgresConfig } from './config.ts'
import type { Connection } from './connection.ts'
import type { Relation } from './pgoutput.ts'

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

function namesBy(columns: readonly CatalogColumn[], position: 'keyPosition' | 'identityPosition'): string[] {
  return columns
    .filter((column) => column[position] !== null)
    .sort((a, b) => Number(a[position]) - Number(b[position]))
    .map(({ name }) => name)
}

/** A delete carries only the replica identity, so that is the key unless it includes the primary key. */
function keyOf(columns: readonly CatalogColumn[]): string[] {
  const primary = namesBy(columns, 'keyPosition')
  const identity = namesBy(columns, 'identityPosition')
  const isPrimaryLogged = primary.length > 0 && primary.every((name) => identity.includes(name))
  return identity.length === 0 || isPrimaryLogged ? primary : identity
}

async function describe(
  session: Session,
  id: TableId,
  known: readonly CatalogColumn[],
): Promise<CapturedTable<string>> {
  const { config, context, events, filters, sql } = session
  const typeOf = await fetchTypes(
    sql,
    known.map(({ typeId }) => typeId),
  )
  const columns = known.map(({ name, typeId, modifier, isRequired, expression }) => {
    const type = columnTypeOf(config, typeOf(typeId), modifier)
    return {
      name,
      type,
      isOptional: !isRequired,
      defaultValue: type && defaultOf(type, typeOf(typeId), expression),
    }
  })

  const omitted = columns.filter(({ name, type }) => type === null && filters.hasColumn(id, name))
  const warning =
    `The events of ${qualifiedName(id)} omit ${omitted.map(({ name }) => name).join(', ')}, whose type is not supported. ` +
    'Set include.unknown.datatypes=true, or add to column.exclude.list'
  context.setWarning(`the columns of ${qualifiedName(id)}`, omitted.length > 0 ? warning : null)
  return events.table({ namespace: id.namespace, name: id.name, columns, primaryKey: keyOf(known) })
}

export async function describeTable(
  session: Session,
  table: TableId & { readonly id: number },
): Promise<CapturedTable<string>> {
  return await describe(session, table, await fetchColumns(session.sql, table.id))
}

/** The relation has the columns as they were at the change. The catalog, which may be newer, adds what the relation lacks. */
export async function describeRelation(session: Session, relation: Relation): Promise<CapturedTable<string>> {
  const current = await fetchColumns(session.sql, relation.id)
  const names = new Set(relation.columns.map(({ name }) => name))
  const columns = relation.columns.map(({ name, typeId, modifier, isIdentity }, index) => {
    const renamed =
      current.length === names.size && !names.has(current[index]?.name ?? '') ? current[index] : undefined
    const found = current.find((one) => one.name === name) ?? renamed
    const isKey = isIdentity && !relation.isIdentityFull
    return {
      ...{ name, typeId, modifier },
      isRequired: isKey || (found?.isRequired ?? false),
      expression: found?.typeId === typeId ? found.expression : null,
      keyPosition: found?.keyPosition ?? null,
      identityPosition: isKey ? (found?.identityPosition ?? index) : null,
    }
  })
  return await describe(session, relation, columns)
}
