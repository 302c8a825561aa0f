/** Runs incremental snapshots between the stream's transactions: on a signal, and for tables whose rows were never sent. */

import { messageOf } from '../../../../../common/errors.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import { isRetriable } from '../../../api/index.ts'
import { qualifiedName } from '../common/filters.ts'
import {
  type Chunk,
  type ChunkRequest,
  type IncrementalSnapshots,
  isRequestedIn,
} from '../common/incremental-snapshots.ts'
import type { CapturedTable, Row } from '../common/table.ts'
import type { Coverage } from './audit/coverage.ts'
import { type CatalogTable, fetchCatalog, fetchColumns } from './catalog.ts'
import { select } from './connection.ts'
import { describeTable } from './descriptions.ts'
import type { Session } from './session.ts'
import { fetchEndOfWal } from './slot.ts'
import { readChunk } from './snapshot.ts'

/** More than can commit at the same time. */
const RECENT_TRANSACTIONS = 4096
const VISIBILITY_POLL_MS = 10

export class Backfill {
  readonly snapshots: IncrementalSnapshots<string>
  readonly #session: Session
  readonly #recentXids = new Uint32Array(RECENT_TRANSACTIONS)
  #transactionCount = 0
  readonly #coverage: Coverage
  #nextCheckMs = 0
  /** The last chunk's table, and the columns that it was made from. */
  #described: { readonly layout: string; readonly table: CapturedTable<string> } | null = null
  /** The open chunk is current once the stream has reached it. */
  #watermark = 0n

  constructor(session: Session, coverage: Coverage, snapshots: IncrementalSnapshots<string>) {
    this.#session = session
    this.#coverage = coverage
    this.snapshots = snapshots
  }

  get isCheckDue(): boolean {
    return this.#session.context.clock.monotonicMs() >= this.#nextCheckMs
  }

  onTransaction(xid: number): void {
    this.#recentXids[this.#transactionCount++ % RECENT_TRANSACTIONS] = xid
  }

  async onSignal(row: Row<string>): Promise<void> {
    this.#coverage.signals.apply(row, await this.fetchCaptured())
  }

  /** Checks the tables, and requests the snapshots that close their gaps. `pushOffset` queues `lsn` with the requests. */
  async check(lsn: bigint, pushOffset: () => void): Promise<void> {
    const { config, context, host } = this.#session
    const coverage = this.#coverage
    // The key memory forgets what only changes before `lsn` need, so no older offset may be stored with it.
    pushOffset()
    // The interval starts after the check, or a slow one would run between all transactions.
    this.#nextCheckMs = Number.POSITIVE_INFINITY
    await coverage.check(lsn)
    await coverage.signals.catchUp(coverage.captured, pushOffset)

    // A pending snapshot may be older than the gap, so the table waits for its end.
    const unread = await coverage.fetchUnread()
    for (const table of unread.filter((one) => !isRequestedIn(this.snapshots.offsetFields, one))) {
      if (host.ledger.gapIdOf(qualifiedName(table)) !== undefined) this.snapshots.request(table)
      coverage.history.markRead(qualifiedName(table))
    }
    pushOffset()
    this.#nextCheckMs = Math.min(
      this.#nextCheckMs,
      context.clock.monotonicMs() + config['status.update.interval.ms'],
    )
  }

  async openChunk(request: ChunkRequest): Promise<void> {
    const { sql, context } = this.#session
    await context.watch('streamed transactions to become visible', this.#awaitVisibility())
    try {
      const listed = this.#coverage.captured.find((table) => qualifiedName(table) === qualifiedName(request))
      if (listed === undefined) throw new Error('it is no longer captured')
      if (!listed.isPublished) throw new Error('the publication lacks it')
      const table = await this.#describe(listed, request)
      this.snapshots.open(request, await readChunk(this.#session, { listed, table }, request))
    } catch (error) {
      if (isRetriable(error)) throw error
      this.snapshots.abandon(request, messageOf(error))
    }
    this.#watermark = await fetchEndOfWal(sql)
  }

  /** `lsn` is how far the stream has come. */
  closeChunk(lsn: bigint): Chunk<string> | null {
    return lsn >= this.#watermark ? this.snapshots.close() : null
  }

  /** A snapshot or a verification follows. The check before its first chunk finds the gaps that it can close. */
  async fetchCaptured(): Promise<readonly CatalogTable[]> {
    const { tables } = await fetchCatalog(this.#session)
    this.#nextCheckMs = 0
    return tables.filter((table) => this.#session.filters.hasTable(table))
  }

  async #describe(listed: CatalogTable, { after }: ChunkRequest): Promise<CapturedTable<string>> {
    const columns = await fetchColumns(this.#session, listed.id)
    if (columns.length === 0) throw new Error('it was dropped')
    const layout = JSON.stringify([listed.id, qualifiedName(listed), columns])
    if (after === undefined || this.#described?.layout !== layout)
      this.#described = { layout, table: await describeTable(this.#session, listed, columns) }
    return this.#described.table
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
