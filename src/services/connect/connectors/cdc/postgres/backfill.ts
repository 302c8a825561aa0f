/** Runs incremental snapshots between the stream's transactions: on a signal, and for tables that the publication lacks. */

import { messageOf } from '../../../../../common/errors.ts'
import { pause } from '../../../../../runtime/waiting.ts'
import { isRetriable, type SourceOffset } from '../../../api/index.ts'
import { qualifiedName } from '../common/filters.ts'
import {
  type Chunk,
  type ChunkRequest,
  IncrementalSnapshots,
  isRequestedIn,
} from '../common/incremental-snapshots.ts'
import type { Row } from '../common/table.ts'
import { type CatalogTable, fetchTables } from './catalog.ts'
import { select } from './connection.ts'
import { parseLsn } from './pgoutput.ts'
import { findUnpublished, publish } from './publication.ts'
import { describeTable, type Session } from './session.ts'
import { END_OF_WAL } from './slot.ts'
import { readChunk } from './snapshot.ts'

/** More than can commit at the same time. */
const RECENT_TRANSACTIONS = 4096
const VISIBILITY_POLL_MS = 10

export class Backfill {
  readonly snapshots: IncrementalSnapshots<string>
  readonly #session: Session
  readonly #recentXids = new Uint32Array(RECENT_TRANSACTIONS)
  #transactionCount = 0
  #tables: readonly CatalogTable[] = []
  #unpublished: readonly CatalogTable[] = []
  /** The open chunk is current once the stream has reached it. */
  #watermark = 0n

  constructor(session: Session, offset: SourceOffset | null) {
    this.#session = session
    this.snapshots = new IncrementalSnapshots(session.context, offset, session.host.ledger)
  }

  /** A table is read only once its changes are streamed. */
  get next(): ChunkRequest | undefined {
    const { next } = this.snapshots
    return next && this.#unpublished.some((table) => qualifiedName(table) === qualifiedName(next))
      ? undefined
      : next
  }

  onTransaction(xid: number): void {
    this.#recentXids[this.#transactionCount++ % RECENT_TRANSACTIONS] = xid
  }

  /** As in Debezium, the columns are `id`, `type` and `data`, by position. */
  async onSignal([, type, data]: Row<string>): Promise<void> {
    this.snapshots.onSignal(String(type), typeof data === 'string' ? data : null, await this.fetchCaptured())
  }

  /** A table is published only once the request for its snapshot is `stored`. A crash in between would otherwise lose its rows. */
  async publishNewTables(stored: SourceOffset | null): Promise<void> {
    const { config, filters, context } = this.#session
    const needsRows = (table: CatalogTable): boolean =>
      filters.isInSnapshot(table) && !['no_data', 'never'].includes(config['snapshot.mode'])
    this.#unpublished = await findUnpublished(this.#session)
    for (const table of this.#unpublished.filter(needsRows)) this.snapshots.request(table)

    const ready = this.#unpublished.filter((table) => !needsRows(table) || isRequestedIn(stored, table))
    try {
      await publish(this.#session, ready, true)
      this.#unpublished = this.#unpublished.filter((table) => !ready.includes(table))
      context.setWarning('new tables', null)
    } catch (error) {
      // The other tables continue, and the next check tries again.
      context.setWarning(
        'new tables',
        `A new table cannot be added to the publication yet: ${messageOf(error)}`,
      )
    }
  }

  async openChunk(request: ChunkRequest): Promise<void> {
    const { sql, context } = this.#session
    await context.watch('streamed transactions to become visible', this.#awaitVisibility())
    try {
      const isRequested = (table: CatalogTable): boolean => qualifiedName(table) === qualifiedName(request)
      if (request.after === undefined || !this.#tables.some(isRequested)) await this.fetchCaptured()
      const listed = this.#tables.find(isRequested)
      if (listed === undefined) throw new Error('it is no longer captured')
      const table = await describeTable(this.#session, listed)
      this.snapshots.open(request, await readChunk(this.#session, { listed, table }, request))
    } catch (error) {
      if (isRetriable(error)) throw error
      this.snapshots.abandon(request, messageOf(error))
    }
    this.#watermark = parseLsn(String((await sql.query(`SELECT ${END_OF_WAL}`)).rows[0]?.[0]))
  }

  /** `lsn` is how far the stream has come. */
  closeChunk(lsn: bigint): Chunk<string> | null {
    return lsn >= this.#watermark ? this.snapshots.close() : null
  }

  async fetchCaptured(): Promise<readonly CatalogTable[]> {
    const { sql, config, filters } = this.#session
    this.#tables = (await fetchTables(sql, config)).filter((table) => filters.hasTable(table))
    return this.#tables
  }

  /** A commit is streamed before queries see it, and long before if it waits for a standby. A chunk read then would undo it. */
  async #awaitVisibility(): Promise<void> {
    const { sql, context, signal } = this.#session
    for (;;) {
      const open = await select<{ xid: string }>(
        sql,
        "SELECT transactionid AS xid FROM pg_locks WHERE locktype = 'transactionid'",
      )
      if (!open.some(({ xid }) => this.#recentXids.includes(Number(xid)))) return
      await pause(context.clock, VISIBILITY_POLL_MS, signal)
    }
  }
}
