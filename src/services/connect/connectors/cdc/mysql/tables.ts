/**
 * The captured tables, as the catalog describes them for a snapshot and as the binlog does for the stream.
 *
 * The catalog may be ahead of the stream. So the stream takes from it only what table maps lack: defaults, a unique key
 * over a prefix, and MariaDB's periods and types that are stored as BINARY.
 */

import type { EventBuilder } from '../common/events.ts'
import { type Filters, qualifiedName, type TableId } from '../common/filters.ts'
import type { CapturedTable } from '../common/table.ts'
import { ByteReader } from './binlog/bytes.ts'
import { BINARY, type Charset, loadCharset } from './binlog/charsets.ts'
import type { RowsBody } from './binlog/events.ts'
import { formatUuid } from './binlog/gtids.ts'
import {
  type Cell,
  type CellReader,
  cellReaderOf,
  membersOf,
  type RowChange,
  readRows,
} from './binlog/rows.ts'
import { type BinlogColumn, readTableId, readTableMap, type TableMap } from './binlog/table-map.ts'
import {
  type ColumnDefinition,
  describeTable,
  fetchCharset,
  isSystemDatabase,
  listTables,
  type TableDefinition,
} from './catalog.ts'
import { columnOf } from './column-types.ts'
import type { MysqlConfig } from './config.ts'
import type { Server } from './server.ts'
import { periodOf, withoutHistory } from './versioning.ts'

export interface LoggedTable {
  readonly table: CapturedTable<Cell>
  /** The signal table is read even if it is not captured. */
  readonly isCaptured: boolean
  /** Its previous table map had another key. */
  readonly hasNewKey: boolean
  readRows(body: RowsBody): RowChange[]
}

interface LoggedDefinition extends TableDefinition {
  /** The catalog lacks columns that the events have. */
  readonly hasHiddenColumns: boolean
}

/** MariaDB appends such a hidden column for a unique key that is too long for an index. */
const HASH_COLUMN = /^DB_ROW_HASH_\d+$/

function typeNameOf({ type, isPoint }: BinlogColumn, charset: string, currentType = ''): string {
  if (isPoint) return 'point'
  if (!/char|blob/.test(type)) return type
  if (charset !== 'binary') return 'text'
  return type === 'char' && /^(uuid|inet[46])$/.test(currentType) ? currentType : 'binary'
}

function definitionOf(logged: BinlogColumn, charset: Charset, current?: ColumnDefinition): ColumnDefinition {
  const type = typeNameOf(logged, charset.name, current?.type)
  const isSame = current?.type === type && (type !== 'bit' || current.size === logged.size)
  return {
    ...logged,
    type,
    members: membersOf(logged, charset),
    defaultText: isSame ? current.defaultText : null,
  }
}

/** A table map has no key if the only unique ones are over a prefix or a hash. */
function keyOf({ primaryKey, columns }: TableMap, current: TableDefinition): readonly string[] {
  const isRequired = (name: string): boolean => columns.some((one) => one.name === name && !one.isNullable)
  return primaryKey.length === 0 && current.key.every(isRequired) ? current.key : primaryKey
}

export class Tables {
  readonly #server: Server
  readonly #config: MysqlConfig
  readonly #filters: Filters
  readonly #events: EventBuilder
  /** By collation. */
  readonly #charsets = new Map<number | null, Charset>([[null, BINARY]])
  /** By qualified name. */
  readonly #lastLogged = new Map<string, LoggedDefinition>()
  /** By the bytes of the table map. Null for a table that is not read. */
  readonly #logged = new Map<string, LoggedTable | null>()

  constructor(server: Server, config: MysqlConfig, filters: Filters, events: EventBuilder) {
    this.#server = server
    this.#config = config
    this.#filters = filters
    this.#events = events
  }

  hasDatabase(name: string): boolean {
    return !isSystemDatabase(name) && this.#filters.hasNamespace(name)
  }

  isCaptured(id: TableId): boolean {
    return !isSystemDatabase(id.namespace) && this.#filters.hasTable(id)
  }

  /** The captured tables, in the order of a snapshot. */
  async list(): Promise<TableId[]> {
    const captured = (await listTables(this.#server)).filter((id) => this.isCaptured(id))
    return captured.sort((a, b) => this.#filters.compareTables(qualifiedName(a), qualifiedName(b)))
  }

  build(definition: TableDefinition, isSnapshot: boolean): CapturedTable<Cell> {
    const { namespace, name, key } = definition
    const { readsZeroDatesAsNull } = this.#server.database.url
    // A key must be the same text in the snapshot and in the stream.
    const columns = definition.columns.map((column) =>
      columnOf(column, {
        config: this.#config,
        readsZeroDatesAsNull,
        trimsTimestamps: isSnapshot && !key.includes(column.name),
      }),
    )
    return this.#events.table({ namespace, name, columns, primaryKey: key })
  }

  /** Undefined until `load` has seen this table map. */
  find(tableMap: Buffer): LoggedTable | null | undefined {
    return this.#logged.get(tableMap.toString('latin1'))
  }

  async load(tableMap: Buffer): Promise<LoggedTable | null> {
    const reader = new ByteReader(Buffer.from(tableMap))
    const id = readTableId(reader)
    const isRead = this.isCaptured(id) || qualifiedName(id) === this.#config['signal.data.collection']
    const logged = isRead ? await this.#describe(id, reader) : null
    this.#logged.set(tableMap.toString('latin1'), logged)
    return logged
  }

  /** After DDL, which may have changed a default without changing the table map. */
  forget(): void {
    this.#logged.clear()
  }

  /** What the table's last table map described. */
  lastLogged(id: TableId): LoggedDefinition | undefined {
    return this.#lastLogged.get(qualifiedName(id))
  }

  forgetLastLogged(id: TableId): void {
    this.#lastLogged.delete(qualifiedName(id))
  }

  async #describe(id: TableId, reader: ByteReader): Promise<LoggedTable> {
    const logged = readTableMap(reader, this.#server.isMariadb)
    const current = await describeTable(this.#server, id)
    const period = this.#server.isMariadb ? periodOf(logged, current) : null
    const columns: ColumnDefinition[] = []
    const cellReaders: CellReader[] = []
    for (const column of logged.columns) {
      const charset = await this.#fetchCharset(column.collation)
      const definition = definitionOf(
        column,
        charset,
        current.columns.find(({ name }) => name === column.name),
      )
      const read = cellReaderOf(column, charset)
      if (!HASH_COLUMN.test(column.name) && !period?.hidden.includes(column.name)) columns.push(definition)
      cellReaders.push(definition.type === 'uuid' ? (row) => formatUuid(read(row) as Buffer) : read)
    }

    const key = keyOf(logged, current).filter((name) => name !== period?.end)
    const hasNewKey = String(this.lastLogged(id)?.key ?? key) !== String(key)
    const hasHiddenColumns = columns
      .filter(({ name }) => key.includes(name) || this.#filters.hasColumn(id, name))
      .some(({ name }) => !current.columns.some((one) => one.name === name))
    const definition = { ...id, columns, key, hasHiddenColumns }
    this.#lastLogged.set(qualifiedName(id), definition)

    const names = logged.columns.map(({ name }) => name)
    return {
      table: this.build(definition, false),
      isCaptured: this.isCaptured(id),
      hasNewKey,
      readRows(body) {
        const changes = readRows(body, cellReaders)
        return period === null ? changes : withoutHistory(changes, period, names)
      },
    }
  }

  async #fetchCharset(collation: number | null): Promise<Charset> {
    const charset =
      this.#charsets.get(collation) ??
      (await loadCharset(await fetchCharset(this.#server, Number(collation)), (sql) =>
        this.#server.query(sql),
      ))
    this.#charsets.set(collation, charset)
    return charset
  }
}
