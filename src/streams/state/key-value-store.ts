/** A store with one value per key. With a TTL, an index by segment finds the expired keys. */
import { type Bytes, decodeNumber, prefixEnd, successor } from '../encoding/bytes.ts'
import type { Timestamped } from '../record.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import {
  type Codecs,
  checkTimestamp,
  decodeRow,
  decodeTimestamped,
  encodeTimestamped,
  type Row,
} from './codecs.ts'
import { Segments } from './segments.ts'

/** Both ends are inclusive, and compared by their encoded bytes. */
export interface RangeQuery<Key> {
  readonly from?: Key | undefined
  readonly to?: Key | undefined
  readonly reverse?: boolean | undefined
}

export class KeyValueStore<Key, Value> {
  readonly #store: BufferedStore
  readonly #codecs: Codecs<Key, Value>
  readonly #recordTimeMs: () => number
  readonly #expiry: Segments | null

  /** @internal */
  constructor(store: BufferedStore, codecs: Codecs<Key, Value>, recordTimeMs: () => number, ttlMs?: number) {
    this.#store = store
    this.#codecs = codecs
    this.#recordTimeMs = recordTimeMs
    this.#expiry =
      ttlMs === undefined
        ? null
        : new Segments(store, keyspace.index, ttlMs, (key) => {
            const stored = store.get(keyspace.data + key)
            if (stored !== null && !this.#isLive(stored)) store.put(keyspace.data + key, null)
          })
  }

  /** Null if the key is absent or has expired. */
  get(key: Key): Value | null {
    return this.getTimestamped(key)?.value ?? null
  }

  /** Like `get`, with the timestamp of the row. */
  getTimestamped(key: Key): Timestamped<Value> | null {
    const storedKey = keyspace.data + this.#codecs.key.encode(key)
    if (this.#expiry === null) return this.#store.getRow(storedKey, this.#codecs.value)

    this.#expiry.advance(this.#recordTimeMs())
    const stored = this.#store.get(storedKey)
    return stored !== null && this.#isLive(stored) ? decodeTimestamped(this.#codecs.value, stored) : null
  }

  /** Null deletes the key. The timestamp defaults to that of the current record. */
  put(key: Key, value: Value | null, timestampMs = this.#recordTimeMs()): void {
    const encodedKey = this.#codecs.key.encode(key)
    checkTimestamp(timestampMs)
    if (this.#codecs.isImmutable && value !== null && this.#expiry === null) {
      this.#store.putRow(keyspace.data + encodedKey, this.#codecs.value, { value, timestampMs })
      return
    }

    const stored = encodeTimestamped(this.#codecs.value, value, timestampMs)
    this.#expiry?.advance(timestampMs)
    const isLive = stored !== null && this.#isLive(stored)
    this.#store.put(keyspace.data + encodedKey, isLive ? stored : null)
    if (isLive && this.#expiry !== null) this.#store.put(this.#expiry.prefixOf(timestampMs) + encodedKey, '')
  }

  /** The same as `put` with null. */
  delete(key: Key): void {
    this.put(key, null)
  }

  /** Without bounds, every entry. The store may be changed during the iteration. */
  *range({ from, to, reverse }: RangeQuery<Key> = {}): Generator<Row<Key, Value>> {
    const { key: keys, value: values } = this.#codecs
    const bounds = {
      from: keyspace.data + (from === undefined ? '' : keys.encode(from)),
      to: to === undefined ? prefixEnd(keyspace.data) : successor(keyspace.data + keys.encode(to)),
      reverse,
    }
    this.#expiry?.advance(this.#recordTimeMs())
    for (const [key, stored] of this.#store.range(bounds))
      if (this.#isLive(stored)) yield decodeRow(values, keys.decode(key.slice(1)), stored)
  }

  #isLive(stored: Bytes): boolean {
    return this.#expiry === null || decodeNumber(stored) >= this.#expiry.liveFromMs
  }
}
