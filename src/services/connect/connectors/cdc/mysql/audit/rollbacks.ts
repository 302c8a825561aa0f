/**
 * Opens a gap in each table whose events a rollback takes back.
 *
 * The binlog has such rows if their transaction also changed a temporary or non-transactional table, or was prepared with XA.
 */

import type { Ledger } from '../../common/ledger.ts'

const factOf = (xid: string): string => `xa ${xid}`

/** The id of an undecided XA transaction that has changed the table. Its rows have events, but no query sees them yet. */
export function findPrepared(ledger: Ledger, table: string): string | undefined {
  return [...ledger.recallAll(factOf(''))].find(([, tables]) => JSON.parse(tables).includes(table))?.[0]
}

/** For a stream that skips a part of the binlog, which may hold their decisions. */
export function forgetPrepared(ledger: Ledger): void {
  for (const xid of ledger.recallAll(factOf('')).keys()) ledger.remember(factOf(xid), null)
}

export class Rollbacks {
  readonly #ledger: Ledger
  /** The tables of the open transaction, each with the number of savepoints before its last change. */
  readonly #changed = new Map<string, number>()
  readonly #savepoints = new Map<string, number>()
  #savepointCount = 0
  #xid = ''

  constructor(ledger: Ledger) {
    this.#ledger = ledger
  }

  onBegin(): void {
    this.#changed.clear()
    if (this.#savepointCount > 0) this.#savepoints.clear()
    this.#savepointCount = 0
  }

  onRows(table: string): void {
    this.#changed.set(table, this.#savepointCount)
  }

  onSavepoint(name: string): void {
    this.#savepoints.set(name, ++this.#savepointCount)
  }

  /** The binlog omits a savepoint that precedes every change. */
  onRollback(place: string, savepoint = ''): void {
    const since = this.#savepoints.get(savepoint) ?? 0
    this.#openGap(
      [...this.#changed].flatMap(([table, count]) => (count >= since ? [table] : [])),
      place,
    )
  }

  onXaEnd(xid: string): void {
    this.#xid = xid
  }

  /** The decision may follow after a restart. */
  onXaPrepare(): void {
    this.#ledger.remember(factOf(this.#xid), JSON.stringify([...this.#changed.keys()]))
  }

  /** Returns false if the transaction was prepared before the stream began. */
  onXaCommit(xid: string): boolean {
    return this.#takePrepared(xid) !== null
  }

  onXaRollback(place: string, xid: string): void {
    this.#openGap(this.#takePrepared(xid) ?? [], place)
  }

  #takePrepared(xid: string): string[] | null {
    const tables = this.#ledger.recall(factOf(xid))
    this.#ledger.remember(factOf(xid), null)
    return JSON.parse(tables ?? 'null')
  }

  #openGap(tables: readonly string[], place: string): void {
    this.#ledger.openGap(tables, 'deletes', `the rollback at ${place} took back changes that have events`)
  }
}
