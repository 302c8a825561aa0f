/** The tables that the stream has described, and the rows of its changes. */

import { qualifiedName } from '../common/filters.ts'
import { type CapturedTable, type Row, UNCHANGED } from '../common/table.ts'
import type { Coverage } from './audit/coverage.ts'
import { describeRelation } from './descriptions.ts'
import type { Relation, RowMessage } from './pgoutput.ts'
import type { Session } from './session.ts'

interface Entry {
  readonly relation: Relation
  /** Null if the table is not captured. */
  table: CapturedTable<string> | null
}

interface Announcement {
  readonly relation: Relation
  /** The one that came directly after it. */
  next?: Relation
}

export class Relations {
  readonly #session: Session
  readonly #entries = new Map<number, Entry>()
  readonly #coverage: Coverage
  /** The relations that have had no change since the server described them. */
  readonly #announced = new Map<number, Announcement>()
  #last: Announcement | null = null

  constructor(session: Session, coverage: Coverage) {
    this.#session = session
    this.#coverage = coverage
  }

  /** If so, call `resolve` before handling its change. */
  isAnnounced(id: number): boolean {
    return this.#announced.has(id)
  }

  /** The server describes a table before its first change, and again after it was altered. */
  announce(relation: Relation): void {
    if (this.#last !== null) this.#last.next = relation
    this.#last = { relation }
    this.#announced.set(relation.id, this.#last)
  }

  /** `ids` are the tables of one change. */
  async resolve(ids: readonly number[], xid: bigint): Promise<void> {
    this.#last = null
    for (const { relation, next } of ids.flatMap((id) => this.#announced.get(id) ?? [])) {
      this.#announced.delete(relation.id)
      // After a root, the server describes the partition whose change it reports under the root's name.
      if (next !== undefined && !ids.includes(next.id)) await this.#coverage.onPartitionChange(relation, next)
      await this.#coverage.onChange(relation, Number(xid))

      const successor = this.#coverage.captured.find((one) => qualifiedName(one) === qualifiedName(relation))
      const table = this.#session.filters.hasTable(relation)
        ? await describeRelation(this.#session, relation, successor?.columns)
        : null
      this.#entries.set(relation.id, { relation, table })
    }
  }

  tableOf(id: number): CapturedTable<string> | null {
    return this.#entryOf(id).table
  }

  isSignal({ op, relationId }: RowMessage): boolean {
    const name = this.#session.config['signal.data.collection']
    return name !== '' && op === 'c' && qualifiedName(this.#entryOf(relationId).relation) === name
  }

  /** Null if the table is not captured. */
  changeOf(
    message: RowMessage,
  ): { table: CapturedTable<string>; before: Row<string> | null; after: Row<string> | null } | null {
    const entry = this.#entryOf(message.relationId)
    if (entry.table === null) return null
    let { before, after } = message
    // A column of the root's identity is null if the row's partition has another identity.
    if (before !== null && message.isBeforePartial)
      before = before.map((cell, index) =>
        entry.relation.columns[index]?.isIdentity ? (cell ?? undefined) : undefined,
      )
    if (before !== null && after !== null)
      after = after.map((cell, index) => (cell === UNCHANGED ? (before?.[index] ?? cell) : cell))

    entry.table = this.#allowNulls(this.#allowNulls(entry.table, before), after)
    return { table: entry.table, before, after }
  }

  /** The catalog may already have a NOT NULL that was added after this change. */
  #allowNulls(table: CapturedTable<string>, row: Row<string> | null): CapturedTable<string> {
    const { description } = table
    if (
      row === null ||
      description.columns.every(({ isOptional }, index) => isOptional || row[index] !== null)
    )
      return table
    const columns = description.columns.map((column, index) =>
      row[index] === null ? { ...column, isOptional: true, defaultValue: null } : column,
    )
    return this.#session.events.table({ ...description, columns })
  }

  #entryOf(id: number): Entry {
    const entry = this.#entries.get(id)
    if (entry === undefined)
      throw new Error(`pgoutput has sent a change of the table ${id} without describing it`)
    return entry
  }
}
