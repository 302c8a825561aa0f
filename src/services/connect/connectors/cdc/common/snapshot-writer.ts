/** Queues the rows of a snapshot, and marks the first and the last of each table and of the whole. */

import type { SourceOffset, Struct } from '../../../api/index.ts'
import type { EventBuilder, SnapshotMarker } from './events.ts'
import type { ChangeQueue } from './queue.ts'
import type { CapturedTable, Row } from './table.ts'

export interface SnapshotRow<Raw> {
  readonly table: CapturedTable<Raw>
  readonly row: Row<Raw>
  /** Where to resume after the row. */
  readonly offset: SourceOffset | null
  readonly bytes: number
}

type SourceOf<Raw> = (table: CapturedTable<Raw>, marker: SnapshotMarker) => Struct

/** It holds one row back, because only the next row shows whether that is a last one. */
export class SnapshotWriter<Raw> {
  readonly #events: EventBuilder
  readonly #queue: ChangeQueue
  readonly #sourceOf: SourceOf<Raw>
  #held: SnapshotRow<Raw> | null = null
  #marker: SnapshotMarker = 'first'

  constructor(events: EventBuilder, queue: ChangeQueue, sourceOf: SourceOf<Raw>) {
    this.#events = events
    this.#queue = queue
    this.#sourceOf = sourceOf
  }

  /** The caller then checks whether the queue is full. */
  add(next: SnapshotRow<Raw>): void {
    if (this.#held !== null) {
      const isNewTable = this.#held.table !== next.table
      const endsTable = isNewTable && this.#marker !== 'first'
      this.#push(this.#held, endsTable ? 'last_in_data_collection' : this.#marker)
      this.#marker = isNewTable ? 'first_in_data_collection' : 'true'
    }
    this.#held = next
  }

  /** `offset` says that the snapshot is complete. It is stored with the last row. */
  finish(offset: SourceOffset): void {
    if (this.#held === null) this.#queue.push([], offset)
    else this.#push({ ...this.#held, offset }, 'last')
  }

  #push({ table, row, offset, bytes }: SnapshotRow<Raw>, marker: SnapshotMarker): void {
    const source = this.#sourceOf(table, marker)
    this.#queue.push(this.#events.change({ table, op: 'r', before: null, after: row, source }), offset, bytes)
  }
}
