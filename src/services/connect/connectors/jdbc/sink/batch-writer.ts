/** Writes a batch of records in one transaction, and isolates the records that the database refuses. */

import { UTC } from '../../../../../common/time-zone.ts'
import { DataError, type SinkRecord, type SinkTaskContext } from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import { type Session, tableLabel } from '../database/dialect.ts'
import type { SinkConfig } from './config.ts'
import { hasSameLayout, type Layout, layoutOf } from './layout.ts'
import { toSqlValue } from './sql-values.ts'
import { type Row, rowsPerStatement, statementFor } from './statements.ts'
import { TableCatalog, type TableColumns } from './table-catalog.ts'

/** MySQL closes the connection on a statement above max_allowed_packet, which was 4 MiB before 8.0. */
const STATEMENT_BYTES_MAX = 1024 * 1024

/** The rows of one statement. */
interface Chunk {
  readonly layout: Layout
  readonly entries: { readonly record: SinkRecord; readonly row: Row }[]
}

/** Takes any error, and throws all but a DataError again. */
type Reject = (record: SinkRecord, error: unknown) => void

/** Consecutive records only, because the order of the writes matters. */
function runsOf(records: readonly SinkRecord[]): [SinkRecord, ...SinkRecord[]][] {
  const runs: [SinkRecord, ...SinkRecord[]][] = []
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

export class BatchWriter {
  readonly #database: Database
  readonly #config: SinkConfig
  readonly #context: SinkTaskContext
  readonly #catalog: TableCatalog

  constructor(database: Database, config: SinkConfig, context: SinkTaskContext) {
    this.#database = database
    this.#config = config
    this.#context = context
    this.#catalog = new TableCatalog(database, config, context.log)
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    if (records.length === 0) return
    // A tolerated error is reported after the commit, so that a retry of the batch does not report it twice. Any other
    // fails the task before the commit, so that a restart does not insert the batch twice.
    const rejected: [SinkRecord, DataError][] = []
    const reject: Reject = (record, error) => {
      if (!(error instanceof DataError)) throw error
      if (this.#context.toleratesErrors) rejected.push([record, error])
      else this.#context.reportError(record, error)
    }
    try {
      await this.#database.run(async (session) =>
        this.#commit(session, await this.#plan(session, records, reject), reject),
      )
    } catch (error) {
      this.#catalog.forget()
      throw error
    }
    for (const [record, error] of rejected) this.#context.reportError(record, error)
  }

  async #plan(session: Session, records: readonly SinkRecord[], reject: Reject): Promise<Chunk[]> {
    const chunks: Chunk[] = []
    for (const run of runsOf(records)) {
      let layout: Layout
      let columns: TableColumns
      try {
        layout = layoutOf(run[0], this.#config, this.#database)
        columns = await this.#catalog.ensure(session, layout)
      } catch (error) {
        for (const record of run) reject(record, error)
        continue
      }
      // A table that does not exist has no row to delete.
      if (columns.size > 0) chunks.push(...this.#chunksOf(run, layout, columns, reject))
    }
    return chunks
  }

  #chunksOf(run: readonly SinkRecord[], layout: Layout, columns: TableColumns, reject: Reject): Chunk[] {
    const usesDefaults = this.#config['replace.null.with.default']
    const readers = [...layout.keys, ...layout.others].map(({ name, schema, read }, index) => {
      const zone = columns.get(this.#database.columnKey(name))?.isInstant ? UTC : this.#database.zone
      return (record: SinkRecord) => {
        const value = read(record) ?? (usesDefaults ? schema.defaultValue : null) ?? null
        if (value === null && index < layout.keys.length)
          throw new DataError(`The key column ${name} is null`)
        return toSqlValue(schema, value, zone)
      }
    })

    const rowsMax = rowsPerStatement(layout, this.#config['batch.size'])
    const chunks: Chunk[] = []
    let bytes = 0
    for (const record of run) {
      try {
        const row = readers.map((read) => read(record))
        const chunk = chunks.at(-1)
        bytes += sizeOf(row)
        if (chunk && chunk.entries.length < rowsMax && bytes <= STATEMENT_BYTES_MAX)
          chunk.entries.push({ record, row })
        else {
          chunks.push({ layout, entries: [{ record, row }] })
          bytes = sizeOf(row)
        }
      } catch (error) {
        reject(record, error)
      }
    }
    return chunks
  }

  async #commit(session: Session, chunks: readonly Chunk[], reject: Reject): Promise<void> {
    try {
      await session.query('BEGIN')
      for (const chunk of chunks) await this.#execute(session, chunk)
      await session.query('COMMIT')
      return
    } catch (error) {
      if (!(error instanceof DataError)) throw error
    }

    await session.query('ROLLBACK')
    await session.query('BEGIN')
    // A deferred constraint would fail at the commit, where no record can be blamed.
    if (this.#database.url.dialect === 'postgresql') await session.query('SET CONSTRAINTS ALL IMMEDIATE')
    for (const chunk of chunks) await this.#bisect(session, chunk, reject)
    await session.query('COMMIT')
  }

  async #bisect(session: Session, { layout, entries }: Chunk, reject: Reject): Promise<void> {
    await session.query('SAVEPOINT attempt')
    const failure = await this.#execute(session, { layout, entries }).catch((error) =>
      error instanceof DataError ? error : Promise.reject(error),
    )
    if (failure) await session.query('ROLLBACK TO SAVEPOINT attempt')
    await session.query('RELEASE SAVEPOINT attempt')
    if (!failure) return

    const [first, second] = entries
    if (first && !second)
      return reject(
        first.record,
        new DataError(`Cannot write to table ${tableLabel(layout.table)}: ${failure.message}`),
      )
    const half = entries.length >> 1
    await this.#bisect(session, { layout, entries: entries.slice(0, half) }, reject)
    await this.#bisect(session, { layout, entries: entries.slice(half) }, reject)
  }

  async #execute(session: Session, { layout, entries }: Chunk): Promise<void> {
    const rows = entries.map(({ row }) => row)
    const { sql, values } = statementFor(this.#database.dialect, layout, rows)
    await session.query(sql, values)
  }
}
