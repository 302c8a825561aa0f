/** Knows the columns of the sink's tables, and creates what is missing. */
import { DataError, isRetriable, type Log } from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import { quoteTable, type Session, type TableColumn, type TableId, tableLabel } from '../database/dialect.ts'
import type { SinkConfig } from './config.ts'
import type { Column, Layout } from './layout.ts'
import { toSqlValue } from './sql-values.ts'

/** By `Database.columnKey`. Empty if the table does not exist. */
export type TableColumns = ReadonlyMap<string, TableColumn>

export class TableCatalog {
  readonly #database: Database
  readonly #config: SinkConfig
  readonly #log: Log
  readonly #tables = new Map<string, TableColumns>()

  constructor(database: Database, config: SinkConfig, log: Log) {
    this.#database = database
    this.#config = config
    this.#log = log
  }

  /** Must run outside a transaction, because MySQL commits one at any DDL. */
  async ensure(session: Session, layout: Layout): Promise<TableColumns> {
    const { dialect } = this.#database
    for (const { name, schema } of [...layout.keys, ...layout.others])
      if (dialect.columnTypeFor(schema, false) === null)
        throw new DataError(
          `Field ${name} is a nested ${schema.type}; use the Flatten transform or fields.whitelist`,
        )

    let columns = this.#tables.get(tableLabel(layout.table))
    if (columns !== undefined && this.#missing(layout, columns).length === 0) return columns
    columns = await this.#describe(session, layout.table)
    // A tombstone has no fields to make a table from.
    if (columns.size === 0 && layout.operation === 'delete' && this.#config['auto.create']) return columns

    for (let missing = this.#missing(layout, columns); missing.length > 0; ) {
      const ddl = columns.size === 0 ? this.#createTable(layout) : this.#addColumns(layout, missing)
      const failure = await session.query(ddl).then(
        () => this.#log.info('The JDBC sink changed a table', { statement: ddl }),
        (error: Error) => error,
      )
      if (isRetriable(failure)) throw failure
      // Another task may have made the change first, so only a lack of progress is an error.
      columns = await this.#describe(session, layout.table)
      const remaining = this.#missing(layout, columns)
      if (remaining.length === missing.length)
        throw (
          failure ?? new Error(`Table ${tableLabel(layout.table)} still lacks column ${remaining[0]?.name}`)
        )
      missing = remaining
    }
    return columns
  }

  /** After a failure, the tables may have changed. */
  forget(): void {
    this.#tables.clear()
  }

  #missing({ keys, others }: Layout, columns: TableColumns): Column[] {
    return [...keys, ...others].filter(({ name }) => !columns.has(this.#database.columnKey(name)))
  }

  async #describe(session: Session, table: TableId): Promise<TableColumns> {
    const described = await this.#database.dialect.describeTable(session, table)
    const columns = new Map(described.map((column) => [this.#database.columnKey(column.name), column]))
    this.#tables.set(tableLabel(table), columns)
    return columns
  }

  #createTable({ table, keys, others }: Layout): string {
    const { dialect } = this.#database
    if (!this.#config['auto.create'])
      throw new Error(`Table ${tableLabel(table)} does not exist; create it or set auto.create=true`)
    const parts = [
      ...keys.map((one) => this.#define(one, true)),
      ...others.map((one) => this.#define(one, false)),
    ]
    if (keys.length > 0) parts.push(`PRIMARY KEY (${keys.map(({ name }) => dialect.quote(name)).join(', ')})`)
    return `CREATE TABLE ${quoteTable(dialect, table)} (${parts.join(', ')})${dialect.tableOptions}`
  }

  #addColumns({ table, keys }: Layout, missing: readonly Column[]): string {
    const additions = missing.map((column) => {
      const problem = `Table ${tableLabel(table)} has no column ${column.name}`
      if (keys.includes(column)) throw new DataError(`${problem}, which is part of the primary key`)
      if (!this.#config['auto.evolve']) throw new DataError(`${problem}; add it or set auto.evolve=true`)
      // The existing rows have no value for it.
      return `ADD ${this.#define({ ...column, schema: { ...column.schema, optional: true } }, false)}`
    })
    return `ALTER TABLE ${quoteTable(this.#database.dialect, table)} ${additions.join(', ')}`
  }

  #define({ name, schema }: Column, isKey: boolean): string {
    const { dialect, zone } = this.#database
    const fallback = toSqlValue(schema, schema.defaultValue ?? null, zone)
    return [
      `${dialect.quote(name)} ${dialect.columnTypeFor(schema, isKey)}`,
      ...(isKey || !schema.optional ? ['NOT NULL'] : []),
      ...(fallback === null ? [] : [`DEFAULT ${dialect.literal(fallback)}`]),
    ].join(' ')
  }
}
