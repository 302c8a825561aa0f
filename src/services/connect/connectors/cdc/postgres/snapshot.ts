/** Reads the existing rows: all tables in one transaction, or one chunk of an incremental snapshot. */

import { RetriableError, type SourceOffset } from '../../../api/index.ts'
import { snapshotQueryOf } from '../common/config.ts'
import { type Filters, qualifiedName } from '../common/filters.ts'
import type { Chunk, ChunkRequest } from '../common/incremental-snapshots.ts'
import { SnapshotWriter } from '../common/snapshot-writer.ts'
import { type CapturedTable, inColumnOrder, type Row } from '../common/table.ts'
import type { TableHistory } from './audit/table-history.ts'
import { type CatalogTable, fetchCatalog, fetchColumns, quoteTable } from './catalog.ts'
import { literal, quote, select } from './connection.ts'
import { describeTable } from './descriptions.ts'
import { type SnapshotProgress, snapshotOffset, streamOffset } from './offsets.ts'
import { listNames } from './publication.ts'
import { type Session, sourceOf } from './session.ts'

export interface SnapshotPlan {
  /** Where the stream starts afterwards. */
  readonly lsn: bigint
  /** The exported view of the database at `lsn`. Without it, the view is newer, and the stream replays some of what it shows. */
  readonly snapshotName: string | null
  readonly progress: SnapshotProgress | null
  /** The stream's part of the offset, which must survive the snapshot. */
  readonly offsetFields?: SourceOffset
  readonly history?: TableHistory
}

interface Scan {
  readonly listed: CatalogTable
  readonly table: CapturedTable<string>
}

const rowsOf = (table: CatalogTable): string => `${table.kind === 'p' ? '' : 'ONLY '}${quoteTable(table)}`

/** A column that no event has is not read, so it needs no privilege. */
function selectRows(
  filters: Filters,
  { listed, table }: Scan,
  { after, filter = 'true', query }: Pick<ChunkRequest, 'after' | 'filter' | 'query'>,
): string {
  const { columns, primaryKey } = table.description
  const key = primaryKey.map(quote).join()
  const names = columns.map(({ name }) => name)
  const keys = [...primaryKey, ...filters.keyColumnsOf(listed, names)]
  const cells = names.map((name) =>
    keys.includes(name) || filters.hasColumn(listed, name) ? quote(name) : 'NULL',
  )
  const start = after === undefined ? '' : `AND (${key}) > (${after.map(literal).join()})`
  const order = key === '' ? '' : `ORDER BY ${key}`
  // The line break ends a comment in the user's query.
  const rows =
    query === undefined ? `${cells.join()} FROM ${rowsOf(listed)}` : `* FROM (${query}\n) AS selected`
  return `SELECT ${rows} WHERE (${filter}) ${start} ${order}`
}

/** Returns a function that extracts a row's primary key. */
function keyReaderOf({ description }: CapturedTable<string>): (row: Row<string>) => Record<string, string> {
  const cells = description.primaryKey.map(
    (key) => [key, description.columns.findIndex(({ name }) => name === key)] as const,
  )
  return (row) => Object.fromEntries(cells.map(([name, index]) => [name, String(row[index])]))
}

/** A table that TRUNCATE or ALTER TABLE rewrites after the snapshot's start would look empty. */
async function lockTables({ sql }: Session, tables: readonly CatalogTable[]): Promise<void> {
  if (tables.length === 0) return
  // A query takes the same lock as LOCK TABLE, which column privileges do not allow.
  await sql.query(tables.map((table) => `SELECT FROM ${rowsOf(table)} LIMIT 0`).join(';'))
  const rewritten = await select<{ id: number }>(
    sql,
    'SELECT oid::int8 AS id FROM pg_class WHERE relfilenode <> 0 AND relfilenode <> pg_relation_filenode(oid)',
  )
  const changed = tables.filter((table) => rewritten.some(({ id }) => id === table.id))
  if (changed.length > 0)
    throw new RetriableError(`${listNames(changed)} was rewritten as the snapshot began`)
}

async function readTable(
  session: Session,
  scan: Scan,
  plan: SnapshotPlan,
  writer: SnapshotWriter<string>,
): Promise<void> {
  const { sql, config, context, filters, queue } = session
  const { table } = scan
  const { primaryKey } = table.description
  const override = snapshotQueryOf(config, context.properties, table.name)
  const isOrdered = override === null && primaryKey.length > 0
  const lastKey = plan.progress?.table === table.name ? plan.progress.key : null
  const after = primaryKey.flatMap((name) => lastKey?.[name] ?? [])
  const canResume = isOrdered && after.length === primaryKey.length
  await sql.query(
    `DECLARE sluice NO SCROLL CURSOR FOR ${override ?? selectRows(filters, scan, { after: canResume ? after : undefined })}`,
  )

  const readKey = keyReaderOf(table)
  for (let hasMore = true; hasMore;) {
    const result = await sql.query(`FETCH ${config['snapshot.fetch.size']} FROM sluice`)
    for (const row of override === null
      ? result.rows
      : inColumnOrder(table.description, result.columns, result.rows)) {
      const offset = snapshotOffset(plan.lsn, { table: table.name, key: isOrdered ? readKey(row) : null })
      Object.assign(offset, plan.offsetFields)
      writer.add({ table, row, offset, bytes: row.reduce((sum, cell) => sum + (cell?.length ?? 0), 0) })
      if (queue.isFull) await queue.room()
    }
    hasMore = result.rows.length === config['snapshot.fetch.size']
  }
  await sql.query('CLOSE sluice')
}

export async function readSnapshot(session: Session, plan: SnapshotPlan): Promise<void> {
  const { sql, config, context, filters, events, queue, host } = session
  const view = plan.snapshotName === null ? '' : `SET TRANSACTION SNAPSHOT '${plan.snapshotName}'`
  await sql.query(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; ${view}`)
  const tables = (await fetchCatalog(session)).tables
    .filter((table) => filters.isInSnapshot(table))
    .filter(
      (table) =>
        plan.progress === null || filters.compareTables(qualifiedName(table), plan.progress.table) >= 0,
    )
    .sort((a, b) => filters.compareTables(qualifiedName(a), qualifiedName(b)))
  await lockTables(session, tables)

  const { rows } = await sql.query('SELECT pg_snapshot_xmax(pg_current_snapshot())')
  const timeUs = BigInt(Math.floor(context.clock.wallMs())) * 1000n
  const place = { lsn: plan.lsn, previousCommit: null, xid: BigInt(String(rows[0]?.[0])), timeUs }
  const writer = new SnapshotWriter<string>(events, queue, (table, marker) =>
    sourceOf(config, table.description, place, marker),
  )
  for (const listed of tables) {
    context.log.info(`Reading the snapshot of ${qualifiedName(listed)}`)
    plan.history?.onRows(listed, Number(BigInt.asUintN(32, place.xid - 1n)))
    // The publication's column list does not apply to this snapshot.
    const columns = (await fetchColumns(session, listed.id)).map((column) => ({
      ...column,
      isPublished: true,
    }))
    await readTable(session, { listed, table: await describeTable(session, listed, columns) }, plan, writer)
  }

  await sql.query('COMMIT')
  writer.finish({ ...streamOffset(plan.lsn, null), ...plan.offsetFields })
  // No check runs during the snapshot, so every gap in rows is older than it.
  for (const name of tables.map(qualifiedName)) {
    if (name === plan.progress?.table || snapshotQueryOf(config, context.properties, name) !== null) continue
    host.ledger.closeGap(name, host.ledger.gapIdOf(name), 'rows')
    plan.history?.markRead(name)
  }
}

export async function readChunk(
  { sql, config, filters }: Session,
  scan: Scan,
  request: ChunkRequest,
): Promise<Chunk<string>> {
  const { table } = scan
  const { primaryKey } = table.description
  const size = config['incremental.snapshot.chunk.size']
  if (primaryKey.length === 0) throw new Error('it has no primary key')
  const result = await sql.queryReadOnly(`${selectRows(filters, scan, request)} LIMIT ${size}`)
  const rows =
    request.query === undefined ? result.rows : inColumnOrder(table.description, result.columns, result.rows)
  const last = rows.length === size ? rows.at(-1) : undefined
  const key = last && keyReaderOf(table)(last)
  return { table, rows, lastKey: key ? primaryKey.map((name) => String(key[name])) : null }
}
