/** Writes a batch of records in one transaction, and isolates the records that the database refuses. */

import { DataError, isRetriable, type SinkRecord, type SinkTaskContext } from '../../../api/index.ts'
import { BatchFailures } from '../../common/batch-failures.ts'
import { type Database, RefusedRowError } from '../database/database.ts'
import { type Session, tableLabel } from '../database/dialect.ts'
import { BatchPlanner, type Chunk } from './batch-planner.ts'
import type { SinkConfig } from './config.ts'
import type { Layout } from './layout.ts'
import { statementFor } from './statements.ts'

type Statement = Pick<Chunk, 'layout' | 'entries'>

/** Resolves to the error, unless a retry of the whole batch may help. */
function failureOf(work: Promise<void>): Promise<Error | null> {
  return work.then(
    () => null,
    (error: Error) => (isRetriable(error) ? Promise.reject(error) : error),
  )
}

function explain(error: Error, { table, keys, others }: Layout): Error {
  const message = `Cannot write to table ${tableLabel(table)}: ${error.message}`
  if (!(error instanceof RefusedRowError)) return new Error(message)
  // Every record of this schema lacks the column.
  const isUnwritten = error.nullColumn && ![...keys, ...others].some(({ name }) => name === error.nullColumn)
  return isUnwritten ? new Error(`${message}; give the column a default`) : new DataError(message)
}

export class BatchWriter {
  readonly #database: Database
  readonly #context: SinkTaskContext
  readonly #planner: BatchPlanner

  constructor(database: Database, config: SinkConfig, context: SinkTaskContext) {
    this.#database = database
    this.#context = context
    this.#planner = new BatchPlanner(database, config, context)
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    if (records.length === 0) return
    this.#database.discardIfLost()
    const failures = await this.#database.run(
      async (session) =>
        (await this.#writeAll(session, records)) ?? (await this.#writeAround(session, records)),
    )
    failures.report()
  }

  /** The usual case, without savepoints. Null if nothing was written. */
  async #writeAll(session: Session, records: readonly SinkRecord[]): Promise<BatchFailures | null> {
    const failures = new BatchFailures(this.#context)
    const chunks = await this.#planner.plan(session, records, failures)
    if (failures.hasStops || !chunks.every(({ canRollBack }) => canRollBack)) return null

    const commit = async (): Promise<void> => {
      for (const chunk of chunks) await this.#execute(session, chunk)
      await session.query('COMMIT')
    }
    await session.query('BEGIN')
    if ((await failureOf(commit())) === null) return failures
    await session.query('ROLLBACK')
    return null
  }

  /** Writes what the failures leave. It plans again, because a table that was dropped or altered may be their cause. */
  async #writeAround(session: Session, records: readonly SinkRecord[]): Promise<BatchFailures> {
    const failures = new BatchFailures(this.#context)
    this.#planner.expireTables()
    const chunks = await this.#planner.plan(session, records, failures)

    await session.query('BEGIN')
    // A deferred constraint would fail at the commit, where no record can be blamed.
    if (this.#database.url.dialect === 'postgresql') await session.query('SET CONSTRAINTS ALL IMMEDIATE')
    for (const chunk of chunks) await this.#bisect(session, chunk, failures)
    await session.query('COMMIT')
    return failures
  }

  async #bisect(
    session: Session,
    { layout, entries: all }: Statement,
    failures: BatchFailures,
  ): Promise<void> {
    const entries = all.filter(({ record }) => failures.allows(record))
    const [first, second] = entries
    if (first === undefined) return

    await session.query('SAVEPOINT attempt')
    const failure = await failureOf(this.#execute(session, { layout, entries }))
    if (failure) await session.query('ROLLBACK TO SAVEPOINT attempt')
    await session.query('RELEASE SAVEPOINT attempt')
    if (!failure) return
    if (second === undefined) return failures.add(first.record, explain(failure, layout))

    const half = entries.length >> 1
    await this.#bisect(session, { layout, entries: entries.slice(0, half) }, failures)
    await this.#bisect(session, { layout, entries: entries.slice(half) }, failures)
  }

  async #execute(session: Session, { layout, entries }: Statement): Promise<void> {
    const rows = entries.map(({ row }) => row)
    if (layout.unchanged !== undefined) await this.#warnIfMissing(session, { layout, entries })
    const { sql, values } = statementFor(this.#database.dialect, layout, rows)
    await session.query(sql, values)
  }

  /** It is no error, because an update that is delivered again may find its row deleted by a later record. */
  async #warnIfMissing(session: Session, { layout, entries }: Statement): Promise<void> {
    for (const { record, row } of entries) {
      const { sql, values } = statementFor(this.#database.dialect, { ...layout, others: [] }, [row])
      const { rows } = await session.query(sql, values)
      if (rows.length > 0) continue

      const { topic, partition, offset } = record.original
      const table = tableLabel(layout.table)
      this.#context.setWarning(
        `rows of table ${table}`,
        `Table ${table} has no row for the update at offset ${offset} of ${topic}-${partition}, which lacks the value of ${layout.unchanged?.join(', ')}. Unless the row was deleted later, take a snapshot of the source table`,
      )
    }
  }
}
