/** Reads one table or query in the configured mode, and makes records of its rows. */
import {
  DataError,
  type SourcePartition,
  type SourceRecord,
  type SourceTaskContext,
} from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import {
  quoteTable,
  type ResultColumn,
  type Session,
  type SqlValue,
  type TableColumn,
  type TableId,
  tableLabel,
} from '../database/dialect.ts'
import { CheckedScan } from './checked-scan.ts'
import { GAP_TIMEOUT_MS, parseMapping, type SourceConfig, TIMESTAMP_DELAY_MS } from './config.ts'
import { IncrementingScan } from './incrementing-scan.ts'
import type { OpenTransactions } from './open-transactions.ts'
import { type RowMapper, rowMapper, UnreadableValueError } from './row-mapper.ts'
import { bulkScan, type Scan, type ScanTarget } from './scan.ts'
import { matchesTable } from './tables.ts'
import { TimestampScan } from './timestamp-scan.ts'

export class TableReader {
  /** When to look for new rows, by the monotonic clock. */
  dueAtMs = 0
  /** More batches follow, and may come from a cursor that occupies the connection. */
  isReading = false
  readonly label: string
  readonly partition: SourcePartition
  readonly #database: Database
  readonly #config: SourceConfig
  readonly #context: SourceTaskContext
  readonly #transactions: OpenTransactions
  /** Null for a query. */
  readonly #table: TableId | null
  #scan: Scan | null = null
  /** The columns of the offset. They name a row if there is no primary key. */
  #tracked: readonly string[] = []
  #tableColumns: readonly TableColumn[] = []
  #mapper: (RowMapper & { readonly signature: string }) | null = null

  constructor(
    database: Database,
    config: SourceConfig,
    context: SourceTaskContext,
    transactions: OpenTransactions,
    table: TableId | null,
  ) {
    this.#database = database
    this.#config = config
    this.#context = context
    this.#transactions = transactions
    this.#table = table
    this.label = table === null ? 'the query' : `table ${tableLabel(table)}`
    this.partition = table === null ? { query: 'query' } : { protocol: '1', table: tableLabel(table) }
  }

  /** Returns false, and looks again later, if the table does not exist. */
  async describe(session: Session): Promise<boolean> {
    if (this.#table === null) return true
    this.#tableColumns = await this.#database.dialect.describeTable(session, this.#table)
    const exists = this.#tableColumns.length > 0
    // MySQL's catalog hides a table on which the user has no right.
    const problem = `The JDBC source waits for ${this.label}, which was dropped or is hidden from its user`
    this.#context.setWarning(this.label, exists ? null : problem)
    if (!exists) this.dueAtMs = this.#context.clock.monotonicMs() + this.#config['table.poll.interval.ms']
    return exists
  }

  async read(session: Session): Promise<SourceRecord[]> {
    if (!this.isReading && !(await this.describe(session))) return []

    this.#scan ??= await this.#createScan(session)
    const { columns, rows, offsets, isLast } = await this.#scan.next(session, !this.isReading)
    this.isReading = !isLast
    if (isLast) this.dueAtMs = this.#context.clock.monotonicMs() + this.#config['poll.interval.ms']

    const { schema, toStruct } = this.#mapperFor(columns)
    const topic = this.#config['topic.prefix'] + (this.#table?.name ?? '')
    const sourcePartition = this.partition
    return rows.map((row, index) => {
      const sourceOffset = offsets[index]
      try {
        return { topic, valueSchema: schema, value: toStruct(row), sourcePartition, sourceOffset }
      } catch (error) {
        if (!(error instanceof UnreadableValueError)) throw error
        return { topic, sourcePartition, sourceOffset, ...this.#badRow(columns, row, error) }
      }
    })
  }

  /** The value is the row as the database printed it, for the dead letter topic. */
  #badRow(
    columns: readonly ResultColumn[],
    row: readonly SqlValue[],
    { column, message }: UnreadableValueError,
  ): Pick<SourceRecord, 'value' | 'error'> {
    const printed = new Map(
      columns.map(({ name }, index) => [
        name,
        Buffer.isBuffer(row[index]) ? row[index].toString('base64') : row[index],
      ]),
    )
    const primaryKey = this.#primaryKey()
    const keys = new Set(
      (primaryKey.length > 0 ? primaryKey : this.#tracked).map((name) => this.#database.columnKey(name)),
    )
    const key = [...printed]
      .filter(([name]) => keys.has(this.#database.columnKey(name)))
      .map((entry) => entry.join('='))
    const place = key.length > 0 ? `the row with ${key.join(', ')}` : 'a row without a key'
    return {
      value: JSON.stringify(Object.fromEntries(printed)),
      error: new DataError(`Cannot read column ${column} of ${this.label} in ${place}: ${message}`),
    }
  }

  /** Converters cache by the identity of a schema, so it is replaced only when the columns change. */
  #mapperFor(columns: readonly ResultColumn[]): RowMapper {
    const required = this.#tableColumns
      .filter((column) => !column.isNullable)
      .map(({ name, defaultText }) => ({ name, defaultText }))
    const signature = JSON.stringify([columns, required])
    if (this.#mapper?.signature !== signature) {
      const mapper = rowMapper(this.#table?.name ?? null, columns, required, this.#database, this.#config)
      this.#mapper = { ...mapper, signature }
    }
    return this.#mapper
  }

  async #createScan(session: Session): Promise<Scan> {
    const database = this.#database
    const config = this.#config
    const query = config.query.replace(/;\s*$/, '')
    // The line break ends a comment on the query's last line.
    const from = this.#table === null ? `(${query}\n) AS q` : quoteTable(database.dialect, this.#table)
    const target: ScanTarget = {
      database,
      clock: this.#context.clock,
      label: this.label,
      from,
      batchRows: config['batch.max.rows'],
      isExactlyOnce: this.#context.isExactlyOnce,
      table: this.#table,
      transactions: this.#transactions,
      warn: (subject, message) => this.#context.setWarning(`${subject} of ${this.label}`, message),
    }
    if (config.mode === 'bulk') return bulkScan(query || `SELECT * FROM ${from}`, target.batchRows)

    const offset = await this.#context.readOffset(this.partition)
    if (config.mode === 'incrementing') {
      this.#tracked = [this.#idColumn()]
      // A database that hides its transactions halts the table now, and not at its first gap.
      await this.#transactions.survey(session, this.#table)
      const timeoutMs = config['incrementing.gap.timeout.ms'] ?? GAP_TIMEOUT_MS
      return new CheckedScan(
        target,
        new IncrementingScan(target, this.#idColumn(), timeoutMs, offset),
        offset,
      )
    }

    const options = {
      timeColumns: this.#trackingColumns('timestamp.columns.mapping', config['timestamp.column.name']),
      idColumn: config.mode === 'timestamp' ? null : this.#idColumn(),
      primaryKey: this.#primaryKey(),
      delayMs: config['timestamp.delay.interval.ms'] ?? TIMESTAMP_DELAY_MS,
      initialMs: config['timestamp.initial'],
    }
    this.#tracked = options.idColumn === null ? options.timeColumns : [options.idColumn]
    return new CheckedScan(target, new TimestampScan(target, options, offset), offset)
  }

  #primaryKey(): string[] {
    return this.#tableColumns.filter(({ isKey }) => isKey).map(({ name }) => name)
  }

  #idColumn(): string {
    const name =
      this.#config['incrementing.column.name'] ||
      this.#tableColumns.find((column) => column.isAutoIncrement)?.name
    return this.#trackingColumns('incrementing.column.mapping', name ? [name] : [])[0] as string
  }

  /** Returns at least one column. */
  #trackingColumns(
    mappingKey: 'incrementing.column.mapping' | 'timestamp.columns.mapping',
    fallback: readonly string[],
  ): string[] {
    const database = this.#database
    const table = this.#table
    const mapping = this.#config[mappingKey]
      .map(parseMapping)
      .find(({ pattern }) => table !== null && matchesTable(database, pattern, table))
    const names = (mapping?.columns ?? fallback).map((name) => database.fold(name))
    if (names.length === 0)
      throw new Error(`No column tracks ${this.label}; set ${mappingKey.replace(/s?\.mapping/, '.name')}`)
    // Outside of the query, its table aliases are unknown.
    if (table === null) return names.map((name) => name.slice(name.lastIndexOf('.') + 1))

    const columns = names.map((name) => {
      const column = this.#tableColumns.find(
        (one) => database.columnKey(one.name) === database.columnKey(name),
      )
      if (column === undefined) throw new Error(`There is no column ${name} in ${this.label}`)
      return column
    })
    if (this.#config['validate.non.null'] && columns.every((column) => column.isNullable))
      throw new Error(
        `Column ${names.join(', ')} of ${this.label} allows NULL, and such rows would be skipped; make it NOT NULL or set validate.non.null=false`,
      )
    return names
  }
}
