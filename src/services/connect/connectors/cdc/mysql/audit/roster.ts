/** The tables that a capture has met, and what it owes their topics. It is a fact of the ledger. */

import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { TableId } from '../../common/filters.ts'
import type { Ledger } from '../../common/ledger.ts'

export interface RosterEntry extends TableId {
  /** The table was dropped, renamed or excluded. Its topic may still hold rows. */
  readonly isGone?: boolean | undefined
  /** No snapshot has read its rows, and none is requested. */
  readonly isUnread?: boolean | undefined
  /** The user was not allowed to select some of its captured columns. */
  readonly hasHiddenColumns?: boolean | undefined
  /** The binlog has omitted some of its changes. */
  readonly isUnlogged?: boolean | undefined
}

const FACT = 'tables'

const keyOf = ({ namespace, name }: TableId): string => `${namespace}\0${name}`

export class Roster {
  readonly #ledger: Ledger
  readonly #entries: Map<string, RosterEntry>
  #hasChanged = false

  constructor(ledger: Ledger) {
    const stored = ledger.recall(FACT)
    const entries: RosterEntry[] = stored
      ? JSON.parse(String(inflateRawSync(Buffer.from(stored, 'base64'))))
      : []
    this.#ledger = ledger
    this.#entries = new Map(entries.map((entry) => [keyOf(entry), entry]))
  }

  /** The tables that are not gone. */
  get present(): RosterEntry[] {
    return [...this.#entries.values()].filter(({ isGone }) => !isGone)
  }

  get(id: TableId): RosterEntry | undefined {
    return this.#entries.get(keyOf(id))
  }

  /** Also adds the table. Call `save` in the same turn. */
  mark({ namespace, name }: TableId, flags: Omit<RosterEntry, keyof TableId> = {}): void {
    const id = { namespace, name }
    this.#entries.set(keyOf(id), { ...id, ...this.get(id), ...flags })
    this.#hasChanged = true
  }

  /** Every offset carries the fact, so it is compressed. */
  save(): void {
    if (!this.#hasChanged) return
    this.#hasChanged = false
    const text = JSON.stringify([...this.#entries.values()], (_, value) =>
      value === false ? undefined : value,
    )
    this.#ledger.remember(FACT, deflateRawSync(text).toString('base64'))
  }
}
