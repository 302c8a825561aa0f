/**
 * A table that may be read ahead of the stream that joins it. It keeps what each update has replaced, until the stream has passed that
 * update. Apart from those entries it is a key-value store. Their keys are: key, the update's time.
 */
import { type Bytes, delimit, encodeNumber, prefixEnd } from '../encoding/bytes.ts'
import type { Timestamped } from '../record.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import { type Codecs, decodeTimestamped } from './codecs.ts'
import type { Mark } from './event-time.ts'
import { KeyValueStore } from './key-value-store.ts'
import { Segments } from './segments.ts'

/** What a record finds if it is older than its row's first version: no row, or that version. */
export type AsOf = 'exact' | 'or-first'

/** In place of a replaced row, if there was none. */
const ABSENT = ''

export class HistoryStore<Key, Value> extends KeyValueStore<Key, Value> {
  readonly #store: BufferedStore
  readonly #codecs: Codecs<Key, Value>
  readonly #asOf: AsOf
  /** Its clock is the time that the stream has passed. */
  readonly #index: Segments
  readonly #latestKept: Mark

  constructor(store: BufferedStore, codecs: Codecs<Key, Value>, recordTimeMs: () => number, asOf: AsOf) {
    super(store, codecs, recordTimeMs)
    this.#store = store
    this.#codecs = codecs
    this.#asOf = asOf
    this.#index = new Segments(store, keyspace.index, 1, (id) => store.put(keyspace.history + id, null))
    this.#latestKept = store.mark('latest-kept')
  }

  /** For a time that the stream has passed, it returns the row as of the stream's time. */
  getAsOf(key: Key, timestampMs: number): Timestamped<Value> | null {
    this.#index.advance(0)
    const afterMs = Math.max(timestampMs, this.#index.clock.value)
    const row = this.getTimestamped(key)
    if (row !== null && row.timestampMs <= afterMs) return row

    const replaced = this.#firstReplaced(this.#codecs.key.encode(key), afterMs)
    if (replaced === undefined) return row
    return replaced === ABSENT ? null : decodeTimestamped(this.#codecs.value, replaced)
  }

  override put(key: Key, value: Value | null, timestampMs: number): void {
    this.#index.advance(timestampMs)
    if (timestampMs > this.#index.clock.value) this.#keepReplaced(this.#codecs.key.encode(key), timestampMs)
    super.put(key, value, timestampMs)
  }

  #keepReplaced(key: Bytes, timestampMs: number): void {
    const replaced = this.#store.get(keyspace.data + key)
    const isFirst = (): boolean => this.#firstReplaced(key, this.#index.clock.value) === undefined
    if (replaced === null && this.#asOf === 'or-first' && isFirst()) return

    // Of several updates in one millisecond, the first has the row of the time before.
    const id = delimit(key) + encodeNumber(timestampMs)
    if (this.#store.get(keyspace.history + id) !== null) return
    this.#store.put(keyspace.history + id, replaced ?? ABSENT)
    this.#store.put(this.#index.prefixOf(timestampMs) + id, '')
    this.#latestKept.value = Math.max(this.#latestKept.value, timestampMs)
  }

  /** What the key's first update after `afterMs` has replaced. Undefined if there is no such update. */
  #firstReplaced(key: Bytes, afterMs: number): Bytes | undefined {
    if (this.#latestKept.value <= afterMs) return undefined
    const prefix = keyspace.history + delimit(key)
    const [first] = this.#store.range({ from: prefix + encodeNumber(afterMs + 1), to: prefixEnd(prefix) })
    return first?.[1]
  }
}
