/**
 * Turns binlog events into records, and tracks the position after them.
 *
 * Inside a transaction, an offset is Debezium's: the position of its start, the number of the last `event`, and the count of that
 * event's rows. After a restart the server sends the whole transaction again, and the records up to there are discarded.
 * Debezium does not count the events inside a compressed transaction, so their number is in `payload_event`, which it ignores.
 */

import { messageOf } from '../../../../../common/errors.ts'
import type { SourceOffset, SourceRecord } from '../../../api/index.ts'
import { qualifiedName, type TableId } from '../common/filters.ts'
import type { IncrementalSnapshots } from '../common/incremental-snapshots.ts'
import { Rollbacks } from './audit/rollbacks.ts'
import { ByteReader } from './binlog/bytes.ts'
import { type BinlogEvent, fileIdOf, type GtidBody, type QueryBody, type RowsBody } from './binlog/events.ts'
import { type GtidSet, MariadbGtidSet, MysqlGtidSet } from './binlog/gtids.ts'
import { PayloadError, unpackEvents } from './binlog/payload.ts'
import type { Cell, Cells, RowChange } from './binlog/rows.ts'
import { readTableId, TableMapError } from './binlog/table-map.ts'
import type { Capture } from './capture.ts'
import { describeTable } from './catalog.ts'
import { needsSameFile } from './history.ts'
import { type Coordinates, LostPositionError, offsetOf, type Position, REPLACED_FILE } from './position.ts'
import type { Origin } from './source-events.ts'
import { classify, type SchemaChange, type Statement } from './statements.ts'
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

function writtenOf(
  { event, row = 0, payload_event }: SourceOffset,
  isUnpacked = false,
): Transaction['written'] {
  if (isUnpacked) return payload_event === undefined ? null : { event: Number(payload_event) + 1, row: 0 }
  return event === undefined ? null : { event: Number(event), row: Number(row) }
}

export class TransactionReader {
  readonly #capture: Capture
  readonly #snapshots: IncrementalSnapshots<Cell>
  readonly #gtids: GtidSet | null
  readonly #rollbacks: Rollbacks
  readonly #start: Position
  /** The offset at the start of this run, until the first transaction begins. */
  #stored: SourceOffset | null
  #position: Position
  #gtid: GtidBody | null = null
  #transaction: Transaction | null = null
  /** The current event, and where it starts. */
  #event: Omit<BinlogEvent, 'body' | 'endPos'> = { seconds: 0, serverId: 0, size: 0 }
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
    this.#rollbacks = new Rollbacks(capture.host.ledger)
    this.#start = start
    this.#position = { ...start, fileId: undefined }
    const Gtids = capture.server.isMariadb ? MariadbGtidSet : MysqlGtidSet
    this.#gtids = start.gtids === null ? null : new Gtids(start.gtids)
  }

  /** Null inside a transaction, also one that an earlier run has left unfinished, and until the file is identified. */
  get position(): Position | null {
    const isInside = this.#gtid || this.#transaction || this.#stored?.event || this.#stored?.payload_event
    return isInside || this.#position.fileId === undefined ? null : this.#position
  }

  /** The offset of the last record, or of `position`. */
  offset(row = 0): SourceOffset {
    const offset = offsetOf(this.#transaction?.start ?? this.#position)
    if (this.#transaction !== null) {
      if (this.#gtid?.gtid) offset.open_gtid = this.#gtid.gtid
      const event = Math.max(this.#transaction.event, 1)
      if (this.#event.isUnpacked) offset.payload_event = event
      else {
        offset.event = event
        offset.row = row
      }
    }
    return Object.assign(offset, this.#snapshots.offsetFields)
  }

  /** Returns a promise only if it must query or unpack. Awaiting every event would let the polls take tiny batches. */
  handle(event: BinlogEvent): Promise<void> | undefined {
    const { body, endPos, size } = event
    if (body.kind === 'rotate') return void this.#onRotate(body)
    if (body.kind === 'payload') return this.#onPayload(event, body.bytes)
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
    else if (body.kind === 'prepare') this.#onXaPrepare()
    else if (body.kind === 'format') this.#onFileStart(fileIdOf(event))
    else if (body.kind === 'unreadable') throw this.#unreadable(body.reason)
    return undefined
  }

  #onRotate({ file, pos }: Coordinates): void {
    // A server that has crashed in the middle of a transaction has rolled it back.
    if (this.#transaction !== null) this.#rollbacks.onRollback(this.#place)
    this.#gtid = null
    this.#transaction = null
    this.#position = { file, pos, gtids: this.#position.gtids }
  }

  #onFileStart(fileId: string): void {
    const { server } = this.#capture
    const start = this.#start
    if (start.file === this.#position.file && start.fileId !== fileId && needsSameFile(server, start))
      throw new LostPositionError(start, REPLACED_FILE)
    this.#position = { ...this.#position, fileId, serverUuid: server.uuid }
  }

  async #onPayload(outer: BinlogEvent, bytes: Buffer): Promise<void> {
    const { queue } = this.#capture
    try {
      for await (const event of unpackEvents(outer, bytes)) {
        await this.handle(event)
        if (queue.isFull) await queue.room()
      }
    } catch (error) {
      throw error instanceof PayloadError ? this.#unreadable(error.message) : error
    }
  }

  #onXaPrepare(): void {
    this.#rollbacks.onXaPrepare()
    this.#commit([])
  }

  #onGtid(gtid: GtidBody): void {
    this.#gtid = gtid
    if (gtid.beginsTransaction) this.#begin(null)
  }

  #begin(thread: bigint | null): void {
    const start = { ...this.#position, pos: this.#eventPos }
    const id = this.#gtid?.gtid ?? `file=${start.file},pos=${start.pos}`
    // Another server may log the same transaction in other events. It is then written again in full.
    const isSame =
      this.#start.file === start.file &&
      this.#start.pos === start.pos &&
      (this.#start.fileId ?? start.fileId) === start.fileId
    const written = isSame && this.#stored ? writtenOf(this.#stored, this.#event.isUnpacked) : null
    const isResumed = written !== null
    this.#rollbacks.onBegin()
    this.#stored = null
    this.#transaction = { id, start, thread, tables: new Map(), written, event: 0, hasRecords: isResumed }

    const records = this.#capture.events.begin(id, this.#origin().micros / 1000n)
    if (!isResumed) this.#push(records, 0)
  }

  /** Also ends a statement that has no BEGIN. The stream stores the position after a transaction without records from time to time. */
  #commit(records: SourceRecord[]): void {
    const { events, queue, host } = this.#capture
    const transaction = this.#transaction
    if (transaction) records.push(...events.end(transaction.id, this.#origin().micros / 1000n))

    if (this.#gtids !== null && this.#gtid?.gtid) {
      this.#gtids.add(this.#gtid.gtid)
      this.#position = { ...this.#position, gtids: this.#gtids.toString() }
    }
    this.#gtid = null
    this.#transaction = null
    this.#stored = null
    // With an older position, a restart would apply the statement to a ledger that already reflects it.
    if (records.length > 0 || transaction?.hasRecords || host.ledger.hasChanged)
      queue.push(records, this.offset())
  }

  #onQuery(query: QueryBody): Promise<void> | undefined {
    const statement = classify(query.sql, query.database)
    switch (statement.kind) {
      case 'begin':
        return void this.#begin(BigInt(query.thread))
      case 'commit':
        return void this.#commit([])
      case 'rollback':
        this.#rollbacks.onRollback(this.#place)
        return void this.#commit([])
      case 'truncate':
        return this.#onTruncate(this.#capture.server.storedIdOf(statement.table))
      case 'ddl':
        return void this.#endStatement(this.#onDdl(statement.change, query))
      default:
        this.#onStatementWithoutRecords(statement)
        return void this.#endStatement([])
    }
  }

  #endStatement(records: SourceRecord[]): void {
    if (this.#transaction === null) this.#commit(records)
    else if (!this.#isWritten(0)) this.#push(records, 1)
  }

  #onStatementWithoutRecords(statement: Statement): void {
    const { server, tables, audit } = this.#capture
    switch (statement.kind) {
      case 'dml':
        if (statement.table !== null && !tables.isCaptured(server.storedIdOf(statement.table))) break
        throw this.#unreadable(
          `a change of ${statement.table ? qualifiedName(statement.table) : 'unknown tables'} was logged as its statement. Set binlog_format=ROW in every session`,
        )
      case 'grant':
        server.renewSession()
        tables.forget()
        audit.surveySoon()
        break
      case 'savepoint':
        this.#rollbacks.onSavepoint(statement.name)
        break
      case 'rollback to':
        this.#rollbacks.onRollback(this.#place, statement.name)
        break
      case 'xa end':
        this.#rollbacks.onXaEnd(statement.name)
        break
      case 'xa rollback':
        this.#rollbacks.onXaRollback(this.#place, statement.name)
        break
      case 'xa commit':
        if (!this.#rollbacks.onXaCommit(statement.name))
          audit.onChangesLost(
            `the XA transaction that committed at ${this.#place} was prepared before the stream began`,
          )
    }
  }

  async #onTruncate(id: TableId): Promise<void> {
    const { server, tables, events, host } = this.#capture
    if (!tables.isCaptured(id)) return this.#endStatement([])

    const table = tables.build(await describeTable(server, id), false)
    const source = events.source(this.#statementOrigin(), id)
    const records = events.change({ table, op: 't', before: null, after: null, source })
    this.#snapshots.onChange(table, null, null)
    if (records.length === 0)
      host.ledger.openGap(
        [table.name],
        'deletes',
        `it was truncated at ${this.#place}, and skipped.operations omits that event`,
      )
    this.#endStatement(records)
  }

  #onDdl(change: SchemaChange, query: QueryBody): SourceRecord[] {
    const { server, tables, events, audit } = this.#capture
    audit.onDdl(query, server.storedIdOf({ ...change, name: change.name ?? '' }), this.#place)
    tables.forget()
    if (!tables.hasDatabase(change.namespace)) return []
    return events.schemaChange(change, query.sql, this.#statementOrigin(), null)
  }

  #onTableMap(tableId: number, bytes: Buffer): Promise<void> | undefined {
    const { tables, audit } = this.#capture
    const keep = (table: LoggedTable | null): undefined => void this.#transaction?.tables.set(tableId, table)
    const known = tables.find(bytes)
    if (known !== undefined) return keep(known)

    const onLoaded = (logged: LoggedTable | null): void => {
      if (logged?.isCaptured) audit.onTableMap(logged.table.description, logged.hasNewKey)
      keep(logged)
    }
    return tables.load(bytes).then(onLoaded, (error) => {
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
    if (isCaptured) this.#rollbacks.onRows(table.name)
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
      if (own.length > 0) this.#snapshots.onChange(table, before, after)
      if (after && op === 'c' && table.name === config['signal.data.collection']) signals.push(after)
    }

    const push = (): undefined => void this.#push(records, rows.length)
    return signals.length === 0 ? push() : this.#applySignals(signals).then(push)
  }

  #readRows(body: RowsBody, { table, readRows }: LoggedTable): RowChange[] {
    try {
      return readRows(body)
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

  /** Debezium gives the time of a statement in milliseconds. */
  #statementOrigin(): Origin {
    const exact = this.#origin()
    return { ...exact, micros: exact.micros - (exact.micros % 1000n) }
  }

  get #place(): string {
    return `${this.#position.file}:${this.#eventPos}`
  }

  #unreadable(reason: string): Error {
    return new LostPositionError({ file: this.#position.file, pos: this.#eventPos }, reason)
  }
}
