/**
 * The captured tables, as the catalog describes them for a snapshot and as the binlog does for the stream.
 *
 * The catalog may be ahead of the stream. So the stream takes from it only what table maps lack: defaults, and
 * MariaDB's types that are stored as BINARY.
 */

import type { EventBuilder } from '../common/events.ts'
import { type Filters, qualifiedName, type TableId } from '../common/filters.ts'
import type { CapturedTable } from '../common/table.ts'
import { ByteReader } from './binlog/bytes.ts'
import { formatUuid } from './binlog/gtids.ts'
import { type Cell, type CellReader, cellReaderOf, membersOf } from './binlog/rows.ts'
import { type BinlogColumn, readTableId, readTableMap } from './binlog/table-map.ts'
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

export interface LoggedTable {
  readonly table: CapturedTable<Cell>
  readonly cellReaders: readonly CellReader[]
  /** The signal table is read even if it is not captured. */
  readonly isCaptured: boolean
}

/** MariaDB appends such a hidden column for a unique key that is too long for an index. */
const HASH_COLUMN = /^DB_ROW_HASH_\d+$/

function typeNameOf({ type, isPoint }: BinlogColumn, charset: string, currentType = ''): string {
  if (isPoint) return 'point'
  if (!/char|blob/.test(type)) return type
  if (charset !== 'binary') return 'text'
  return type === 'char' && /^(uuid|inet[46])$/.test(currentType) ? currentType : 'binary'
}

function definitionOf(logged: BinlogColumn, charset: string, current?: ColumnDefinition): ColumnDefinition {
  const type = typeNameOf(logged, charset, current?.type)
  const isSame = current?.type === type && (type !== 'bit' || current.size === logged.size)
  return {
    ...logged,
    type,
    members: membersOf(logged, charset),
    defaultText: isSame ? current.defaultText : null,
  }
}

export class Tables {
  readonly #server: Server
  readonly #config: MysqlConfig
  readonly #filters: Filters
  readonly #events: EventBuilder
  readonly #charsets = new Map<number | null, string>([[null, 'binary']])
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

  async #describe(id: TableId, reader: ByteReader): Promise<LoggedTable> {
    const logged = readTableMap(reader, this.#server.isMariadb)
    const current = await describeTable(this.#server, id)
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
      if (!HASH_COLUMN.test(column.name)) columns.push(definition)
      cellReaders.push(definition.type === 'uuid' ? (row) => formatUuid(read(row) as Buffer) : read)
    }

    const table = this.build({ ...id, columns, key: logged.primaryKey }, false)
    return { table, cellReaders, isCaptured: this.isCaptured(id) }
  }

  async #fetchCharset(collation: number | null): Promise<string> {
    const charset = this.#charsets.get(collation) ?? (await fetchCharset(this.#server, Number(collation)))
    this.#charsets.set(collation, charset)
    return charset
  }
}
