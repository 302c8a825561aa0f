/** Reads one table or query in the configured mode, and makes records of its rows. */
import type { SourcePartition, SourceRecord, SourceTaskContext } from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import {
  quoteTable,
  type ResultColumn,
  type Session,
  type TableColumn,
  type TableId,
  tableLabel,
} from '../database/dialect.ts'
import { parseMapping, type SourceConfig } from './config.ts'
import { IncrementingScan } from './incrementing-scan.ts'
import { type RowMapper, rowMapper } from './row-mapper.ts'
import { bulkScan, type Scan, type ScanTarget } from './scan.ts'
import { matchesTable } from './tables.ts'
import { TimestampScan } from './timestamp-scan.ts'

export class TableReader {
  /** When to look for new rows, by the monotonic clock. */
  dueAtMs = 0
  /** More batches follow, and may come from a cursor that occupies the connection. */
  isReading = false
  readonly #database: Database
  readonly #config: SourceConfig
  readonly #context: SourceTaskContext
  /** Null for a query. */
  readonly #table: TableId | null
  readonly #label: string
  readonly #partition: SourcePartition
  #scan: Scan | null = null
  #tableColumns: readonly TableColumn[] = []
  #mapper: (RowMapper & { readonly signature: string }) | null = null

  constructor(database: Database, config: SourceConfig, context: SourceTaskContext, table: TableId | null) {
    this.#database = database
    this.#config = config
    this.#context = context
    this.#table = table
    this.#label = table === null ? 'the query' : `table ${tableLabel(table)}`
    this.#partition = table === null ? { query: 'query' } : { protocol: '1', table: tableLabel(table) }
  }

  async read(session: Session): Promise<SourceRecord[]> {
    if (!this.isReading && this.#table !== null) {
      this.#tableColumns = await this.#database.dialect.describeTable(session, this.#table)
      if (this.#tableColumns.length === 0) {
        this.#context.log.warn('A table of the JDBC source no longer exists', {
          table: tableLabel(this.#table),
        })
        this.dueAtMs = this.#context.clock.monotonicMs() + this.#config['table.poll.interval.ms']
        return []
      }
    }

    this.#scan ??= await this.#createScan()
    const { columns, rows, offset, isLast } = await this.#scan.next(session, !this.isReading)
    this.isReading = !isLast
    if (isLast) this.dueAtMs = this.#context.clock.monotonicMs() + this.#config['poll.interval.ms']

    const { schema, toStruct } = this.#mapperFor(columns)
    const topic = this.#config['topic.prefix'] + (this.#table?.name ?? '')
    return rows.map((row, index) => ({
      topic,
      valueSchema: schema,
      value: toStruct(row),
      sourcePartition: this.#partition,
      sourceOffset: index === rows.length - 1 ? offset : undefined,
    }))
  }

  /** Converters cache by the identity of a schema, so it is replaced only when the columns change. */
  #mapperFor(columns: readonly ResultColumn[]): RowMapper {
    const required = this.#tableColumns.filter((column) => !column.isNullable).map((column) => column.name)
    const signature = JSON.stringify([columns, required])
    if (this.#mapper?.signature !== signature) {
      const mapper = rowMapper(
        this.#table?.name ?? null,
        columns,
        new Set(required),
        this.#database,
        this.#config,
      )
      this.#mapper = { ...mapper, signature }
    }
    return this.#mapper
  }

  async #createScan(): Promise<Scan> {
    const database = this.#database
    const config = this.#config
    const query = config.query.replace(/;\s*$/, '')
    // The line break ends a comment on the query's last line.
    const from = this.#table === null ? `(${query}\n) AS q` : quoteTable(database.dialect, this.#table)
    const target: ScanTarget = {
      database,
      clock: this.#context.clock,
      label: this.#label,
      from,
      batchRows: config['batch.max.rows'],
    }
    if (config.mode === 'bulk') return bulkScan(query || `SELECT * FROM ${from}`, target.batchRows)

    const offset = await this.#context.readOffset(this.#partition)
    if (config.mode === 'incrementing')
      return new IncrementingScan(target, this.#idColumn(), config['incrementing.gap.timeout.ms'], offset)
    const options = {
      timeColumns: this.#trackingColumns('timestamp.columns.mapping', config['timestamp.column.name']),
      idColumn: config.mode === 'timestamp' ? null : this.#idColumn(),
      delayMs: config['timestamp.delay.interval.ms'],
      initialMs: config['timestamp.initial'],
    }
    return new TimestampScan(target, options, offset)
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
      throw new Error(`No column tracks ${this.#label}; set ${mappingKey.replace(/s?\.mapping/, '.name')}`)
    // Outside of the query, its table aliases are unknown.
    if (table === null) return names.map((name) => name.slice(name.lastIndexOf('.') + 1))

    const columns = names.map((name) => {
      const column = this.#tableColumns.find(
        (one) => database.columnKey(one.name) === database.columnKey(name),
      )
      if (column === undefined) throw new Error(`There is no column ${name} in ${this.#label}`)
      return column
    })
    if (this.#config['validate.non.null'] && columns.every((column) => column.isNullable))
      throw new Error(
        `Column ${names.join(', ')} of ${this.#label} allows NULL, and such rows would be skipped; make it NOT NULL or set validate.non.null=false`,
      )
    return names
  }
}
