/** Entries that wait for a stream time: those of `suppress`, and the unmatched records of an outer join. Keys are: time, id. */
import {
  type Bytes,
  decodeNumber,
  encodeNumber,
  NUMBER_SIZE,
  reusingLastKey,
  successor,
} from '../encoding/bytes.ts'
import type { Entry } from './backend.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import { QueueHead } from './queue-head.ts'

const HEAD_BYTES_MAX = 256 * 1024
/** A watermark that has waited long releases this many entries at a time, so that they fit into a transaction. */
const STEP_LENGTH = 5_000
const QUEUE_END = keyOf(Number.MAX_SAFE_INTEGER, '')

export interface QueuedEntry {
  readonly timeMs: number
  readonly id: Bytes
  readonly value: Bytes
}

export class TimeQueue {
  readonly #store: BufferedStore
  readonly #head: QueueHead | null
  readonly #keyOf = reusingLastKey(keyOf)
  /** No entry is earlier. It spares most records a scan, and the others the tombstones of what has left the queue. */
  #earliestMs = 0

  constructor(store: BufferedStore) {
    this.#store = store
    const headBytes = store.reserveScanCache(HEAD_BYTES_MAX)
    this.#head = headBytes > 0 ? new QueueHead(headBytes) : null
  }

  get(timeMs: number, id: Bytes): Bytes | null {
    return this.#get(this.#keyOf(timeMs, id))
  }

  /** Null removes the entry. */
  put(timeMs: number, id: Bytes, value: Bytes | null): void {
    if (value !== null) this.#earliestMs = Math.min(this.#earliestMs, timeMs)
    const key = this.#keyOf(timeMs, id)
    this.#store.put(key, value)
    this.#head?.put(key, value)
  }

  hasDue(timeMs: number): boolean {
    return this.#earliestMs <= timeMs
  }

  /** The watermark up to `targetMs` that releases one step of entries, if each is due `delayMs` after its time. */
  stepTowards(targetMs: number, delayMs: number): number {
    let count = 0
    if (this.hasDue(targetMs - delayMs))
      for (const { timeMs } of this.due((entryMs) => entryMs + delayMs <= targetMs))
        if (++count === STEP_LENGTH) return timeMs + delayMs
    return targetMs
  }

  /** The entries by time and then by id, up to the first that is not due. The caller removes those that it has handled. */
  *due(isDue: (timeMs: number) => boolean): Generator<QueuedEntry> {
    let earliestMs = Number.POSITIVE_INFINITY
    for (const [key, value] of this.#entries()) {
      const entry = { timeMs: decodeNumber(key, 1), id: key.slice(1 + NUMBER_SIZE), value }
      const wasDue = isDue(entry.timeMs)
      if (wasDue) yield entry
      if (this.#get(key) !== null) earliestMs = Math.min(earliestMs, entry.timeMs)
      if (!wasDue) break
    }
    this.#earliestMs = earliestMs
  }

  #get(key: Bytes): Bytes | null {
    if (this.#head === null || key >= this.#head.end) return this.#store.get(key)
    const entry = this.#head.ceiling(key)
    return entry?.[0] === key ? entry[1] : null
  }

  /** Reads from the head, and fills that again whenever the caller has emptied it. */
  *#entries(): Generator<Entry> {
    const head = this.#head
    let from = keyOf(this.#earliestMs, '')
    while (head !== null) {
      if (head.isEmpty && head.end < QUEUE_END) {
        const first = keyOf(this.#earliestMs, '')
        head.fill(this.#store.range({ from: head.end > first ? head.end : first, to: QUEUE_END }), QUEUE_END)
      }
      const entry = head.ceiling(from)
      if (entry === undefined) break
      yield entry
      from = successor(entry[0])
    }
    // The head is full of entries that the caller has kept, or too small for the next one.
    if (head !== null && head.end > from) from = head.end
    yield* this.#store.range({ from, to: QUEUE_END })
  }
}

function keyOf(timeMs: number, id: Bytes): Bytes {
  return keyspace.index + encodeNumber(timeMs) + id
}
