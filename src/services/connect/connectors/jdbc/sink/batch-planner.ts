/** Prepares the tables of a batch, and divides its records into statements. */

import { DataError, type SinkRecord, type SinkTaskContext } from '../../../api/index.ts'
import type { BatchFailures } from '../../common/batch-failures.ts'
import type { Database } from '../database/database.ts'
import { type Session, type TableColumn, tableLabel } from '../database/dialect.ts'
import { ChangeEvents, type RowRecord } from './change-events.ts'
import { columnEncoder } from './column-encoder.ts'
import type { SinkConfig } from './config.ts'
import { type Column, hasSameLayout, type Layout, layoutOf } from './layout.ts'
import { type Row, rowsPerStatement } from './statements.ts'
import { TableCatalog, type TableColumns } from './table-catalog.ts'
import { TopicKeys } from './topic-keys.ts'

/** Below every max_allowed_packet of MySQL that is in use, so that only a single row can exceed it. */
const STATEMENT_BYTES_MAX = 1024 * 1024

/** The rows of one statement. */
export interface Chunk {
  readonly layout: Layout
  /** Otherwise it has one row, because a statement that fails keeps the rows before the bad one. */
  readonly canRollBack: boolean
  readonly entries: { readonly record: SinkRecord; readonly row: Row }[]
}

/** A layout for the columns that its table has. */
interface Binding {
  readonly layout: Layout
  rowOf(record: SinkRecord): Row
}

type Run = [RowRecord, ...RowRecord[]]

/** Consecutive records only, because the order of the writes matters. */
function runsOf(records: readonly RowRecord[]): Run[] {
  const runs: Run[] = []
  for (const record of records) {
    const run = runs.at(-1)
    if (run !== undefined && hasSameLayout(run[0], record)) run.push(record)
    else runs.push([record])
  }
  return runs
}

function sizeOf(row: Row): number {
  let size = 0
  for (const value of row) size += typeof value === 'string' || Buffer.isBuffer(value) ? value.length : 8
  return size
}

export class BatchPlanner {
  readonly #database: Database
  readonly #config: SinkConfig
  readonly #catalog: TableCatalog
  readonly #topicKeys: TopicKeys
  readonly #events: ChangeEvents

  constructor(database: Database, config: SinkConfig, context: SinkTaskContext) {
    this.#database = database
    this.#config = config
    this.#catalog = new TableCatalog(database, config, context)
    this.#topicKeys = new TopicKeys(database, this.#catalog, context)
    this.#events = new ChangeEvents(config)
  }

  /** Must run outside a transaction. */
  async plan(session: Session, records: readonly SinkRecord[], failures: BatchFailures): Promise<Chunk[]> {
    const chunks: Chunk[] = []
    for (const run of runsOf(this.#rowsOf(records, failures))) {
      if (!run.some((record) => failures.allows(record))) continue
      const binding = await this.#prepare(session, run[0]).catch((error: unknown) => {
        for (const record of run) failures.add(record, error)
        return null
      })
      if (binding !== null) chunks.push(...this.#chunksOf(run, binding, failures))
    }
    return chunks
  }

  /** Makes the next plan read the tables' columns again. */
  expireTables(): void {
    this.#catalog.expire()
  }

  #rowsOf(records: readonly SinkRecord[], failures: BatchFailures): RowRecord[] {
    const rows: RowRecord[] = []
    for (const record of records) {
      try {
        rows.push(this.#events.rowOf(record))
      } catch (error) {
        failures.add(record, error)
      }
    }
    return rows
  }

  /** Null for a delete from a table that does not exist. */
  async #prepare(session: Session, first: RowRecord): Promise<Binding | null> {
    const layout = layoutOf(first, this.#config, this.#database)
    const columns = await this.#catalog.ensure(session, layout)
    if (columns.size === 0) return null
    if (this.#config['pk.mode'] !== 'kafka') return this.#bind(layout, columns, first)

    const topicKey = await this.#topicKeys.keyOf(session, layout, first)
    const keys = layout.keys.with(0, { ...(layout.keys[0] as Column), read: () => topicKey })
    return this.#bind({ ...layout, keys }, columns, first)
  }

  #bind(layout: Layout, columns: TableColumns, first: RowRecord): Binding {
    const usesDefaults = this.#config['replace.null.with.default'] && !first.isFromEnvelope
    const table = tableLabel(layout.table)
    const { zone, url } = this.#database
    const options = { table, zone, dialect: url.dialect, allowsRounding: this.#config['rounding.allowed'] }
    const bound = [...layout.keys, ...layout.others].map(({ name, schema, read }, index) => {
      const column = columns.get(this.#database.columnKey(name)) as TableColumn
      const encoder = columnEncoder(schema, column, options)
      const encode = (record: SinkRecord) => {
        const value = read(record) ?? (usesDefaults ? schema.defaultValue : null) ?? null
        if (value === null && index < layout.keys.length)
          throw new DataError(`The key column ${name} is null, in table ${table}`)
        return encoder.encode(value)
      }
      return { name, schema: encoder.schema, read, encode }
    })
    return {
      layout: { ...layout, keys: bound.slice(0, layout.keys.length) },
      rowOf: (record) => bound.map(({ encode }) => encode(record)),
    }
  }

  #chunksOf(run: Run, { layout, rowOf }: Binding, failures: BatchFailures): Chunk[] {
    const canRollBack = this.#catalog.isTransactional(layout.table)
    const rowsMax = canRollBack ? rowsPerStatement(layout, this.#config['batch.size']) : 1
    const chunks: Chunk[] = []
    let bytes = 0
    for (const record of run) {
      try {
        const row = rowOf(record)
        const chunk = chunks.at(-1)
        bytes += sizeOf(row)
        if (chunk && chunk.entries.length < rowsMax && bytes <= STATEMENT_BYTES_MAX)
          chunk.entries.push({ record, row })
        else {
          chunks.push({ layout, canRollBack, entries: [{ record, row }] })
          bytes = sizeOf(row)
        }
      } catch (error) {
        failures.add(record, error)
      }
    }
    return chunks
  }
}
