/**
 * Turns binlog events into records, and tracks the position after them.
 *
 * Inside a transaction, an offset is Debezium's: the position of its start, the number of the last `event`, and the count of that
 * event's rows. After a restart the server sends the whole transaction again, and the records up to there are discarded.
 */

import { messageOf } from '../../../../../common/errors.ts'
import type { SourceOffset, SourceRecord } from '../../../api/index.ts'
import { qualifiedName } from '../common/filters.ts'
import type { IncrementalSnapshots } from '../common/incremental-snapshots.ts'
import { ByteReader } from './binlog/bytes.ts'
import type { BinlogEvent, GtidBody, QueryBody, RowsBody } from './binlog/events.ts'
import { type GtidSet, MariadbGtidSet, MysqlGtidSet } from './binlog/gtids.ts'
import { type Cell, type Cells, readRows } from './binlog/rows.ts'
import { readTableId, TableMapError } from './binlog/table-map.ts'
import type { Capture } from './capture.ts'
import { describeTable } from './catalog.ts'
import { type Coordinates, LostPositionError, type Position, positionOf } from './position.ts'
import type { Origin } from './source-events.ts'
import { classify, type Statement } from './statements.ts'
import type { LoggedTable } from './tables.ts'

interface Transaction {
  readonly id: string
  readonly start: Position
  readonly thread: bigint | null
  /** The table maps so far, by table id. */
  readonly tables: Map<number, LoggedTable | null>
  /** What an earlier run has written of it. */
  readonly written: { readonly event: number; readonly row: number } | null
  /** The number of the current event. The start is 0. */
  event: number
  hasRecords: boolean
}

export class TransactionReader {
  readonly #capture: Capture
  readonly #snapshots: IncrementalSnapshots<Cell>
  readonly #gtids: GtidSet | null
  /** The offset at the start of this run, until the first transaction begins. */
  #stored: SourceOffset | null
  #position: Position
  /** Tells the file from a later one of the same name. */
  #fileId: string | null = null
  #gtid: GtidBody | null = null
  #transaction: Transaction | null = null
  /** The current event, and where it starts. */
  #event = { seconds: 0, serverId: 0, size: 0 }
  #eventPos = 0

  constructor(
    capture: Capture,
    snapshots: IncrementalSnapshots<Cell>,
    start: Position,
    offset: SourceOffset,
  ) {
    this.#capture = capture
    this.#snapshots = snapshots
    this.#stored = offset
    this.#position = start
    const Gtids = capture.server.isMariadb ? MariadbGtidSet : MysqlGtidSet
    this.#gtids = start.gtids === null ? null : new Gtids(start.gtids)
  }

  /** Null inside a transaction, also one that an earlier run has left unfinished, and until the file is identified. */
  get position(): Position | null {
    const isInside = this.#gtid || this.#transaction || this.#stored?.event
    return isInside || this.#fileId === null ? null : this.#position
  }

  /** The offset of the last record, or of `position`. */
  offset(row = 0): SourceOffset {
    const { file, pos, gtids } = this.#transaction?.start ?? this.#position
    const offset: Record<string, SourceOffset[string]> = { file, pos }
    if (gtids !== null) offset.gtids = gtids
    if (this.#fileId !== null) offset.file_id = this.#fileId
    if (this.#transaction !== null) {
      offset.event = Math.max(this.#transaction.event, 1)
      offset.row = row
    }
    return Object.assign(offset, this.#snapshots.offsetFields)
  }

  /** Returns a promise only if it must query. Awaiting every event would let the polls take tiny batches. */
  handle(event: BinlogEvent): Promise<void> | undefined {
    const { body, endPos, size } = event
    if (body.kind === 'rotate') return void this.#onRotate(body)
    if (body.kind === 'heartbeat' && this.#transaction !== null) return undefined

    this.#event = event
    this.#eventPos = endPos === 0 ? this.#position.pos : endPos - size
    if (endPos !== 0) this.#position = { ...this.#position, pos: endPos }
    if (this.#transaction !== null) this.#transaction.event++

    if (body.kind === 'table') return this.#onTableMap(body.tableId, body.bytes)
    if (body.kind === 'rows') return this.#onRows(body)
    if (body.kind === 'query') return this.#onQuery(body)
    if (body.kind === 'gtid') this.#onGtid(body)
    else if (body.kind === 'commit') this.#commit([])
    else if (body.kind === 'format') this.#onFileStart()
    else if (body.kind === 'unreadable') throw this.#unreadable(body.reason)
    return undefined
  }

  #onRotate({ file, pos }: Coordinates): void {
    // A server that has crashed in the middle of a transaction has rolled it back.
    this.#gtid = null
    this.#transaction = null
    this.#fileId = null
    this.#position = { file, pos, gtids: this.#position.gtids }
  }

  /** After a failover, GTIDs lead to another server's file, which may have the same name. */
  #onFileStart(): void {
    const { serverId, seconds } = this.#event
    this.#fileId = `${serverId}-${seconds}`
    const { file, file_id: storedId = this.#fileId } = this.#stored ?? {}
    const isComparable = this.#gtids === null || String(storedId).startsWith(`${serverId}-`)
    if (this.#stored && file === this.#position.file && isComparable && storedId !== this.#fileId)
      throw new LostPositionError(positionOf(this.#stored), 'another binlog of that name has replaced it')
  }

  #onGtid(gtid: GtidBody): void {
    this.#gtid = gtid
    if (gtid.beginsTransaction) this.#begin(null)
  }

  #begin(thread: bigint | null): void {
    const start = { ...this.#position, pos: this.#eventPos }
    const id = this.#gtid?.gtid ?? `file=${start.file},pos=${start.pos}`
    // Another server may log the same transaction in other events. It is then written again in full.
    const { file, pos, event, row = 0 } = this.#stored ?? {}
    const isResumed = event !== undefined && file === start.file && pos === start.pos
    const written = isResumed ? { event: Number(event), row: Number(row) } : null
    this.#stored = null
    this.#transaction = { id, start, thread, tables: new Map(), written, event: 0, hasRecords: isResumed }

    const records = this.#capture.events.begin(id, this.#origin().micros / 1000n)
    if (!isResumed) this.#push(records, 0)
  }

  /** Also ends a statement that has no BEGIN. The stream stores the position after a transaction without records from time to time. */
  #commit(records: SourceRecord[]): void {
    const { events, queue } = this.#capture
    const transaction = this.#transaction
    if (transaction) records.push(...events.end(transaction.id, this.#origin().micros / 1000n))

    if (this.#gtids !== null && this.#gtid?.gtid) {
      this.#gtids.add(this.#gtid.gtid)
      this.#position = { ...this.#position, gtids: this.#gtids.toString() }
    }
    this.#gtid = null
    this.#transaction = null
    this.#stored = null
    if (records.length > 0 || transaction?.hasRecords) queue.push(records, this.offset())
  }

  #onQuery({ sql, database, thread }: QueryBody): Promise<void> | undefined {
    const statement = classify(sql, database)
    if (statement.kind === 'begin') return void this.#begin(BigInt(thread))
    if (statement.kind === 'commit') return void this.#commit([])
    return this.#recordsOf(statement, sql).then((records) => {
      if (this.#transaction === null) this.#commit(records)
      else if (!this.#isWritten(0)) this.#push(records, 1)
    })
  }

  async #recordsOf(statement: Statement, sql: string): Promise<SourceRecord[]> {
    const { server, tables, events, context } = this.#capture
    // Debezium gives the time of a statement in milliseconds.
    const exact = this.#origin()
    const origin = { ...exact, micros: exact.micros - (exact.micros % 1000n) }
    if (statement.kind === 'dml' && (statement.table === null || tables.isCaptured(statement.table)))
      throw this.#unreadable('a change was logged as its statement. Set binlog_format=ROW in every session')
    if (statement.kind === 'undo')
      context.setWarning(
        'a rollback',
        `The rollback at ${origin.file}:${origin.pos} takes back changes that may already have events. Compare the tables that it touched`,
      )

    if (statement.kind === 'truncate' && tables.isCaptured(statement.table)) {
      const table = tables.build(await describeTable(server, statement.table), false)
      const source = events.source(origin, statement.table)
      this.#snapshots.onChange(table, null, null)
      return events.change({ table, op: 't', before: null, after: null, source })
    }

    if (statement.kind !== 'ddl') return []
    tables.forget()
    if (!tables.hasDatabase(statement.change.namespace)) return []
    return events.schemaChange(statement.change, sql, origin, null)
  }

  #onTableMap(tableId: number, bytes: Buffer): Promise<void> | undefined {
    const { tables } = this.#capture
    const keep = (table: LoggedTable | null): undefined => void this.#transaction?.tables.set(tableId, table)
    const known = tables.find(bytes)
    if (known !== undefined) return keep(known)
    return tables.load(bytes).then(keep, (error) => {
      if (!(error instanceof TableMapError)) throw error
      throw this.#unreadable(`in ${qualifiedName(readTableId(new ByteReader(bytes)))}, ${error.message}`)
    })
  }

  #onRows(body: RowsBody): Promise<void> | undefined {
    const { events, config } = this.#capture
    const transaction = this.#transaction
    const logged = transaction?.tables.get(body.tableId)
    if (transaction === null || logged === undefined)
      throw this.#unreadable('the position is inside a transaction, after the description of its table')
    if (logged === null) return undefined

    const { table, isCaptured } = logged
    const origin = this.#origin()
    const rows = this.#readRows(body, logged)
    const records: SourceRecord[] = []
    const signals: Cells[] = []
    for (const [index, { before, after }] of rows.entries()) {
      const source = events.source(origin, table.description, null, index)
      const op = before ? (after ? 'u' : 'd') : 'c'
      const own = isCaptured ? events.change({ table, op, before, after, source }, transaction.id) : []
      if (this.#isWritten(index)) continue
      records.push(...own)
      this.#snapshots.onChange(table, before, after)
      if (after && op === 'c' && table.name === config['signal.data.collection']) signals.push(after)
    }

    const push = (): undefined => void this.#push(records, rows.length)
    return signals.length === 0 ? push() : this.#applySignals(signals).then(push)
  }

  #readRows(body: RowsBody, { table, cellReaders }: LoggedTable): ReturnType<typeof readRows> {
    try {
      return readRows(body, cellReaders)
    } catch (error) {
      throw this.#unreadable(`in ${table.name}, ${messageOf(error)}`)
    }
  }

  async #applySignals(rows: readonly Cells[]): Promise<void> {
    const captured = await this.#capture.tables.list()
    for (const [, type, data] of rows)
      this.#snapshots.onSignal(String(type), data == null ? null : String(data), captured)
  }

  /** Whether an earlier run has written this row of the current event. */
  #isWritten(row: number): boolean {
    const { written, event = 0 } = this.#transaction ?? {}
    return written != null && (event < written.event || (event === written.event && row < written.row))
  }

  #push(records: readonly SourceRecord[], rowCount: number): void {
    if (records.length === 0 || this.#transaction === null) return
    this.#transaction.hasRecords = true
    this.#capture.queue.push(records, this.offset(rowCount), this.#event.size)
  }

  #origin(): Origin {
    return {
      file: this.#position.file,
      pos: this.#eventPos,
      micros: BigInt(this.#gtid?.commitMicros ?? this.#event.seconds * 1e6),
      serverId: BigInt(this.#event.serverId),
      gtid: this.#gtid?.gtid ?? null,
      thread: this.#transaction?.thread ?? null,
    }
  }

  #unreadable(reason: string): Error {
    return new LostPositionError({ file: this.#position.file, pos: this.#eventPos }, reason)
  }
}
