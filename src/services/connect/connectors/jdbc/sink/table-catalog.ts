/** Knows the columns of the sink's tables, and creates what is missing. */

import { isRetriable, type Schema, type TaskContext } from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import { parseDeclaredType } from '../database/declared-type.ts'
import {
  quoteTable,
  type Session,
  type SqlValue,
  type TableColumn,
  type TableId,
  tableLabel,
} from '../database/dialect.ts'
import { columnEncoder } from './column-encoder.ts'
import type { SinkConfig } from './config.ts'
import { debeziumColumnType } from './debezium-columns.ts'
import type { Column, Layout } from './layout.ts'
import { toSqlValue } from './sql-values.ts'

/** By `Database.columnKey`. Empty if the table does not exist. */
export type TableColumns = ReadonlyMap<string, TableColumn>

interface Table {
  readonly columns: TableColumns
  readonly isTransactional: boolean
  expiresAtMs: number
}

/** No statement fails when a column is altered to fewer digits, so the columns are also read again at this age. */
const CACHE_MS = 10_000

/** These compare bytes, but ignore trailing spaces. */
const PADDING_COLLATION = /^[a-z0-9]+_bin$/

/** Flatten leaves arrays and maps as they are, and would take a geometry apart. */
function adviceFor({ type, name }: Schema): string {
  return type === 'struct' && !name?.startsWith('io.debezium.data.')
    ? 'use the Flatten transform or fields.whitelist'
    : "leave it out with fields.whitelist, or with the source's column.exclude.list"
}

export class TableCatalog {
  readonly #database: Database
  readonly #config: SinkConfig
  readonly #context: TaskContext
  readonly #tables = new Map<string, Table>()

  constructor(database: Database, config: SinkConfig, context: TaskContext) {
    this.#database = database
    this.#config = config
    this.#context = context
  }

  /** Must run outside a transaction, because MySQL commits one at any DDL. */
  async ensure(
    session: Session,
    layout: Layout,
    mayCreate = this.#config['auto.create'],
  ): Promise<TableColumns> {
    for (const { name, schema } of [...layout.keys, ...layout.others])
      if (this.#columnTypeFor(schema, false) === null)
        throw new Error(`Field ${name} is a nested ${schema.type}; ${adviceFor(schema)}`)

    const label = tableLabel(layout.table)
    const cached = this.#tables.get(label)
    const isFresh = cached !== undefined && this.#context.clock.monotonicMs() < cached.expiresAtMs
    if (isFresh && this.#missing(layout, cached.columns).length === 0) return cached.columns

    let columns = await this.#describe(session, layout.table)
    if (columns.size === 0 && !mayCreate)
      throw new Error(`Table ${label} does not exist; create it or set auto.create=true`)
    // A tombstone has no fields to make a table from.
    if (columns.size === 0 && layout.operation === 'delete') return columns

    while (this.#missing(layout, columns).length > 0) columns = await this.#extend(session, layout, columns)
    this.#checkCollations(layout, columns)
    return columns
  }

  /** For a table that `ensure` has returned. */
  isTransactional(table: TableId): boolean {
    return this.#tables.get(tableLabel(table))?.isTransactional ?? true
  }

  /** After a failure, the tables may have changed. */
  expire(): void {
    for (const table of this.#tables.values()) table.expiresAtMs = Number.NEGATIVE_INFINITY
  }

  async #extend(session: Session, layout: Layout, before: TableColumns): Promise<TableColumns> {
    const missing = this.#missing(layout, before)
    const ddl =
      before.size === 0 ? await this.#createTable(session, layout) : this.#addColumns(layout, missing)
    const failure = await session.query(ddl).then(
      () => this.#context.log.info('The JDBC sink changed a table', { statement: ddl }),
      (error: Error) => error,
    )
    if (isRetriable(failure)) throw failure

    // Another task may have made the change first, so only a lack of progress is an error.
    const columns = await this.#describe(session, layout.table)
    const remaining = this.#missing(layout, columns)
    if (remaining.length < missing.length) return columns
    const reason = failure?.message ?? `it still lacks column ${remaining[0]?.name}`
    throw new Error(
      `Cannot ${before.size === 0 ? 'create' : 'alter'} table ${tableLabel(layout.table)}: ${reason}`,
    )
  }

  #missing({ keys, others }: Layout, columns: TableColumns): Column[] {
    return [...keys, ...others].filter(({ name }) => !columns.has(this.#database.columnKey(name)))
  }

  async #describe(session: Session, table: TableId): Promise<TableColumns> {
    const label = tableLabel(table)
    const described = await this.#database.dialect.describeTable(session, table)
    if (described.length === 0 && this.#tables.get(label)?.columns.size)
      this.#context.log.warn(
        `Table ${label} was dropped. To write its rows again, reset the connector's offsets`,
      )

    const columns = new Map(described.map((column) => [this.#database.columnKey(column.name), column]))
    const isTransactional = await this.#database.dialect.isTransactional(session, table)
    this.#tables.set(label, {
      columns,
      isTransactional,
      expiresAtMs: this.#context.clock.monotonicMs() + CACHE_MS,
    })
    return columns
  }

  #checkCollations({ table, keys }: Layout, columns: TableColumns): void {
    // The name of a topic has no spaces.
    if (this.#config['pk.mode'] === 'kafka') return
    for (const { name } of keys) {
      const collation = columns.get(this.#database.columnKey(name))?.collation ?? ''
      const subject = `column ${name} of table ${tableLabel(table)}`
      const problem = `Keys that differ only in trailing spaces are the same row, because ${subject} has the collation ${collation}. Change it to utf8mb4_0900_bin in MySQL, or utf8mb4_nopad_bin in MariaDB`
      this.#context.setWarning(subject, PADDING_COLLATION.test(collation) ? problem : null)
    }
  }

  async #createTable(session: Session, { table, keys, others }: Layout): Promise<string> {
    const { dialect, url } = this.#database
    const collation = await dialect.keyCollationClause(session)
    const isText = ({ schema }: Column): boolean =>
      schema.type === 'string' && debeziumColumnType(schema, url.dialect) === undefined
    const parts = [
      ...keys.map((one) => this.#define(table, one, true, isText(one) ? collation : '')),
      ...others.map((one) => this.#define(table, one, false)),
    ]
    if (keys.length > 0) parts.push(`PRIMARY KEY (${keys.map(({ name }) => dialect.quote(name)).join(', ')})`)
    return `CREATE TABLE ${quoteTable(dialect, table)} (${parts.join(', ')})${dialect.tableOptions}`
  }

  #addColumns({ table, keys }: Layout, missing: readonly Column[]): string {
    const additions = missing.map((column) => {
      const problem = `Table ${tableLabel(table)} has no column ${column.name}`
      if (keys.includes(column)) throw new Error(`${problem}, which is part of the primary key`)
      if (!this.#config['auto.evolve']) throw new Error(`${problem}; add it or set auto.evolve=true`)
      // The existing rows have no value for it.
      return `ADD ${this.#define(table, { ...column, schema: { ...column.schema, optional: true } }, false)}`
    })
    return `ALTER TABLE ${quoteTable(this.#database.dialect, table)} ${additions.join(', ')}`
  }

  #columnTypeFor(schema: Schema, isKey: boolean): string | null {
    const { dialect, url } = this.#database
    const declaration = debeziumColumnType(schema, url.dialect)
    // PostgreSQL cannot index json.
    if (isKey && declaration === 'json') return 'jsonb'
    return declaration ?? dialect.columnTypeFor(schema, isKey)
  }

  #defaultOf(table: TableId, name: string, schema: Schema): SqlValue {
    const { url, zone } = this.#database
    const value = schema.defaultValue ?? null
    const declaration = debeziumColumnType(schema, url.dialect)
    if (declaration === undefined) return toSqlValue(schema, value, zone, url.dialect)

    const column = { name, declaration, type: parseDeclaredType(declaration) }
    const options = { table: tableLabel(table), zone, dialect: url.dialect, allowsRounding: false }
    return columnEncoder(schema, column, options).encode(value)
  }

  #define(table: TableId, { name, schema }: Column, isKey: boolean, collation = ''): string {
    const { dialect } = this.#database
    const fallback = this.#defaultOf(table, name, schema)
    return [
      `${dialect.quote(name)} ${this.#columnTypeFor(schema, isKey)}${collation}`,
      ...(isKey || !schema.optional ? ['NOT NULL'] : []),
      ...(fallback === null ? [] : [`DEFAULT ${dialect.literal(fallback)}`]),
    ].join(' ')
  }
}
