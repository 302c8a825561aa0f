/** The tables that the stream has described, and the rows of its changes. */

import { qualifiedName } from '../common/filters.ts'
import { type CapturedTable, type Row, UNCHANGED } from '../common/table.ts'
import type { Coverage } from './coverage/coverage.ts'
import { describeRelation } from './descriptions.ts'
import type { Relation, RowMessage } from './pgoutput.ts'
import type { Session } from './session.ts'

interface Entry {
  readonly relation: Relation
  /** Null if the table is not captured. */
  table: CapturedTable<string> | null
}

export class Relations {
  readonly #session: Session
  readonly #entries = new Map<number, Entry>()
  readonly #coverage: Coverage
  readonly #announced: Relation[] = []

  constructor(session: Session, coverage: Coverage) {
    this.#session = session
    this.#coverage = coverage
  }

  /** If so, call `resolve` before handling a change. */
  get hasAnnounced(): boolean {
    return this.#announced.length > 0
  }

  /** The server describes a table before its first change, and again after it was altered. */
  announce(relation: Relation): void {
    this.#announced.push(relation)
  }

  /** `changedIds` are the tables of the next change. Any other relation is the partition of the root that precedes it. */
  async resolve(changedIds: readonly number[], xid: bigint): Promise<void> {
    let root: Relation | undefined
    for (const relation of this.#announced.splice(0)) {
      if (root !== undefined && !changedIds.includes(relation.id)) {
        await this.#coverage.onPartitionChange(root, relation)
        continue
      }

      root = relation
      this.#coverage.history.onRows(relation, Number(xid))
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
