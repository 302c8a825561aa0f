/** The latest rows of a query, in bounded memory. A table's change replaces the row with its key. */
import type { ResultHeader, TextRow } from './responses.ts'

export class LiveRows {
  /** The changes received so far. */
  received = 0
  /** Whether rows were discarded to stay within the limit. */
  isPartial = false
  readonly #rows = new Map<string, TextRow>()
  readonly #keyColumns: ResultHeader['keyColumns']
  readonly #rowsMax: number

  constructor({ keyColumns }: ResultHeader, rowsMax: number) {
    this.#keyColumns = keyColumns
    this.#rowsMax = rowsMax
  }

  /** With a stable id each, in the order of their first appearance. */
  get entries(): [string, TextRow][] {
    return [...this.#rows]
  }

  add(row: TextRow): void {
    const id = JSON.stringify(this.#keyColumns?.map((index) => row.cells[index]) ?? this.received)
    this.received++
    if (row.isTombstone && this.#keyColumns !== null) this.#rows.delete(id)
    else this.#rows.set(id, row)
    if (this.#rows.size <= this.#rowsMax) return
    this.#rows.delete(this.#rows.keys().next().value as string)
    this.isPartial = true
  }
}

/** A tombstone has values only in its key columns. */
export function cellText({ cells, isTombstone }: TextRow, index: number): string {
  return cells[index] ?? (isTombstone ? '<TOMBSTONE>' : 'null')
}
