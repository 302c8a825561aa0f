/**
 * Reads the existing rows in a consistent snapshot, and returns the binlog position that belongs to it.
 *
 * An interrupted snapshot continues after its last row, and keeps its first position. A later position would lose the delete of a
 * row that the first attempt has written.
 */

import { RetriableError, type SourceOffset } from '../../../api/index.ts'
import type { Result } from '../../jdbc/database/dialect.ts'
import { snapshotQueryOf } from '../common/config.ts'
import { qualifiedName, type TableId } from '../common/filters.ts'
import { SnapshotWriter } from '../common/snapshot-writer.ts'
import { inColumnOrder } from '../common/table.ts'
import { forgetPrepared } from './audit/rollbacks.ts'
import type { Cell, Cells } from './binlog/rows.ts'
import type { Capture } from './capture.ts'
import { describeTable, fetchCreateStatement } from './catalog.ts'
import { identify } from './history.ts'
import { KeyRange, selectAll } from './key-range.ts'
import { offsetOf, type Position, positionOf } from './position.ts'
import { errorNumberOf } from './server.ts'
import { quoteTable } from './sql-text.ts'

const ACCESS_DENIED = [1045, 1227]
const NO_SUCH_TABLE = 1146

export function isSnapshotUnfinished(offset: SourceOffset): boolean {
  return Boolean(offset.snapshot) && offset.snapshot_completed !== true
}

export function bytesOf(row: Result['rows'][number]): number {
  let bytes = 0
  for (const cell of row) bytes += typeof cell === 'string' || Buffer.isBuffer(cell) ? cell.length : 8
  return bytes
}

/** Writes wait behind a lock that waits for a long query, so it has a timeout. Managed servers refuse the global lock. */
async function blockWrites({ replica, config }: Capture, ids: readonly TableId[]): Promise<void> {
  const seconds = Math.ceil(config['snapshot.lock.timeout.ms'] / 1000)
  const lock = (sql: string): Promise<unknown> =>
    replica.run(async (session) => {
      await session.query(`SET lock_wait_timeout = ${seconds}`)
      return await session.query(sql)
    })
  try {
    await lock('FLUSH TABLES WITH READ LOCK')
  } catch (error) {
    if (!ACCESS_DENIED.includes(errorNumberOf(error))) throw error
    if (ids.length > 0) await lock(`LOCK TABLES ${ids.map((id) => `${quoteTable(id)} READ`).join(', ')}`)
  }
}

async function beginTransaction({ server }: Capture): Promise<void> {
  await server.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')
  await server.query('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
}

async function beginAtPosition(capture: Capture, ids: readonly TableId[]): Promise<Position> {
  const { server, replica, config } = capture
  if (server.isMariadb) {
    await beginTransaction(capture)
    return await server.fetchVisiblePosition()
  }

  // Without the lock, the stream repeats the changes between these two steps. The other order would lose them.
  const locks = config['snapshot.locking.mode'] !== 'none'
  if (locks) await blockWrites(capture, ids)
  const position = await server.fetchVisiblePosition()
  await beginTransaction(capture)
  if (locks) await replica.run((session) => session.query('UNLOCK TABLES'))
  return position
}

/** Queues the definitions with `offset` in one batch, so that no restart repeats or omits some. */
export async function writeDefinitions(
  capture: Capture,
  position: Position,
  offset: SourceOffset,
): Promise<void> {
  const { server, tables, events, queue, config } = capture
  const records = []
  for (const id of config['include.schema.changes'] ? await tables.list() : []) {
    const ddl = await fetchCreateStatement(server, id)
    if (ddl !== null)
      records.push(
        ...events.schemaChange({ type: 'CREATE', ...id }, ddl, events.queryOrigin(position), 'true'),
      )
  }
  queue.push(records, offset)
}

async function readTable(
  capture: Capture,
  writer: SnapshotWriter<Cell>,
  id: TableId,
  start: SourceOffset,
): Promise<void> {
  const { server, tables, queue, config, context } = capture
  const name = qualifiedName(id)
  // From its first read on, the transaction keeps the table's definition from changing.
  await server.query(`SELECT 1 FROM ${quoteTable(id)} LIMIT 0`)
  const definition = await describeTable(server, id)
  const table = tables.build(definition, true)

  const override = snapshotQueryOf(config, context.properties, name)
  const range = override === null ? KeyRange.of(definition) : null
  const after = start.snapshot_table === name ? JSON.parse(String(start.snapshot_key ?? '[]')) : []
  const { sql, values } = range?.select(after) ?? { sql: override ?? selectAll(definition), values: [] }
  const offset = { ...start, snapshot_table: name, snapshot_key: null }

  await server.run(async (session) => {
    await session.openCursor(sql, values)
    for (let isDone = false; !isDone;) {
      const { columns, rows } = await session.fetch(config['snapshot.fetch.size'])
      const names = columns.map((column) => column.name)
      for (const row of (override === null ? rows : inColumnOrder(definition, names, rows)) as Cells[]) {
        const rowOffset = range ? { ...offset, snapshot_key: JSON.stringify(range.keyOf(row)) } : offset
        writer.add({ table, row, offset: rowOffset, bytes: bytesOf(row) })
        if (queue.isFull) await queue.room()
      }
      isDone = rows.length < config['snapshot.fetch.size']
    }
  })
}

/** `unfinished` is the offset of an interrupted snapshot. Returns the offset at which the stream starts. */
export async function takeSnapshot(capture: Capture, unfinished: SourceOffset | null): Promise<SourceOffset> {
  const { server, tables, filters, events, queue, config, context, audit, host } = capture
  const resumed = unfinished?.snapshot_table
  const isDue = (id: TableId): boolean =>
    filters.isInSnapshot(id) && (!resumed || filters.compareTables(qualifiedName(id), String(resumed)) >= 0)
  const list = async (): Promise<TableId[]> =>
    (await tables.list()).filter((id) => isDue(id) && audit.isReadable(id))
  const position = unfinished
    ? positionOf(unfinished)
    : await identify(capture, await beginAtPosition(capture, await list()))
  const start = unfinished ?? { ...offsetOf(position), snapshot: 'INITIAL', snapshot_completed: false }
  if (unfinished) await beginTransaction(capture)
  else {
    forgetPrepared(host.ledger)
    await writeDefinitions(capture, position, start)
  }

  const origin = events.queryOrigin(position)
  const writer = new SnapshotWriter<Cell>(events, queue, (table, marker) =>
    events.source(origin, table.description, marker),
  )
  const ids = await list()
  audit.onSnapshot(ids, isDue)
  const gaps = ids
    .map(qualifiedName)
    .filter((name) => name !== resumed && snapshotQueryOf(config, context.properties, name) === null)
    .map((name) => ({ name, gapId: host.ledger.gapIdOf(name) }))
  for (const id of ids) {
    context.log.info(`Reading the rows of ${qualifiedName(id)}`)
    await readTable(capture, writer, id, start).catch((error) => {
      if (errorNumberOf(error) !== NO_SUCH_TABLE) throw error
      throw new RetriableError(`Cannot read ${qualifiedName(id)} for the snapshot: ${error.message}`)
    })
  }

  for (const { name, gapId } of gaps) host.ledger.closeGap(name, gapId, 'rows')
  writer.finish(offsetOf(position))
  await server.query('COMMIT')
  context.log.info(`Finished the snapshot at ${position.file}:${position.pos}`)
  return offsetOf(position)
}
