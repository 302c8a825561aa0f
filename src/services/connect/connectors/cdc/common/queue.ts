/** The bounded queue between a database's reader and the task's polls. */

import type { SourceOffset, SourceRecord } from '../../../api/index.ts'

/** Of the rows as the database sent them. It bounds the memory for wide rows. */
const QUEUE_BYTES_MAX = 4 * 1024 * 1024

export interface Batch {
  readonly records: SourceRecord[]
  /** Where to resume after the records. Null if that has not changed. */
  readonly offset: SourceOffset | null
}

/** It holds one batch, which the reader fills while the worker writes the previous one. */
export class ChangeQueue {
  readonly #recordsMax: number
  #records: SourceRecord[] = []
  #offset: SourceOffset | null = null
  #bytes = 0
  #isReady = false
  #isClosed = false
  #changed = Promise.withResolvers<void>()

  constructor(recordsMax: number) {
    this.#recordsMax = recordsMax
  }

  /** The reader checks it after each push, and then awaits `room`. */
  get isFull(): boolean {
    return this.#records.length >= this.#recordsMax || this.#bytes >= QUEUE_BYTES_MAX
  }

  /** The records of one call stay in one batch. Without records, it advances the offset, or only ends the pending poll. */
  push(records: readonly SourceRecord[], offset: SourceOffset | null, bytes = 0): void {
    for (const record of records) this.#records.push(record)
    this.#offset = offset ?? this.#offset
    this.#bytes += bytes
    if (this.#isReady) return
    this.#isReady = true
    this.#notify()
  }

  /** Rejects once the queue is closed, which ends the reader. */
  async room(): Promise<void> {
    while (this.isFull && !this.#isClosed) await this.#changed.promise
    if (this.#isClosed) throw new Error('The task has stopped')
  }

  /** Returns null once the queue is closed and empty. `complete` runs before the reader can push again. */
  async take(complete = (batch: Batch): Batch => batch): Promise<Batch | null> {
    while (!this.#isReady && !this.#isClosed) await this.#changed.promise
    if (!this.#isReady) return null

    const batch = { records: this.#records, offset: this.#offset }
    this.#records = []
    this.#offset = null
    this.#bytes = 0
    this.#isReady = false
    this.#notify()
    return complete(batch)
  }

  close(): void {
    this.#isClosed = true
    this.#notify()
  }

  #notify(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}
