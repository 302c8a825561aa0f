/** Entries that wait for a stream time: those of `suppress`, and the unmatched records of an outer join. Keys are: time, id. */
import { type Bytes, decodeNumber, encodeNumber, NUMBER_SIZE } from '../encoding/bytes.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'

export interface QueuedEntry {
  readonly timeMs: number
  readonly id: Bytes
  readonly value: Bytes
}

export class TimeQueue {
  readonly #store: BufferedStore
  /** No entry is earlier. It spares most records a scan, and the others the tombstones of what has left the queue. */
  #earliestMs = 0

  constructor(store: BufferedStore) {
    this.#store = store
  }

  get(timeMs: number, id: Bytes): Bytes | null {
    return this.#store.get(keyOf(timeMs, id))
  }

  /** Null removes the entry. */
  put(timeMs: number, id: Bytes, value: Bytes | null): void {
    if (value !== null) this.#earliestMs = Math.min(this.#earliestMs, timeMs)
    this.#store.put(keyOf(timeMs, id), value)
  }

  hasDue(timeMs: number): boolean {
    return this.#earliestMs <= timeMs
  }

  /** The entries by time and then by id, up to the first that is not due. The caller removes those that it has handled. */
  *due(isDue: (timeMs: number) => boolean): Generator<QueuedEntry> {
    const range = { from: keyOf(this.#earliestMs, ''), to: keyOf(Number.MAX_SAFE_INTEGER, '') }
    let earliestMs = Number.POSITIVE_INFINITY
    for (const [key, value] of this.#store.range(range)) {
      const entry = { timeMs: decodeNumber(key, 1), id: key.slice(1 + NUMBER_SIZE), value }
      const wasDue = isDue(entry.timeMs)
      if (wasDue) yield entry
      if (this.#store.get(key) !== null) earliestMs = Math.min(earliestMs, entry.timeMs)
      if (!wasDue) break
    }
    this.#earliestMs = earliestMs
  }
}

function keyOf(timeMs: number, id: Bytes): Bytes {
  return keyspace.index + encodeNumber(timeMs) + id
}
