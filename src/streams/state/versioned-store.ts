/**
 * A store with the history of each key (KIP-889). Keys are: key, timestamp. A value starts with a byte that tells a version from a
 * deletion. An index by segment finds the keys whose history has expired.
 */
import { type Bytes, decodeNumber, delimit, encodeNumber, NUMBER_SIZE, prefixEnd } from '../encoding/bytes.ts'
import type { Timestamped } from '../record.ts'
import type { Entry } from './backend.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import { type Codecs, checkTimestamp } from './codecs.ts'
import { Segments } from './segments.ts'

const PRESENT = '+'
const DELETED = '-'

function timestampOf([key]: Entry): number {
  return decodeNumber(key, key.length - NUMBER_SIZE)
}

export class VersionedStore<Key, Value> {
  readonly #store: BufferedStore
  readonly #codecs: Codecs<Key, Value>
  readonly #history: Segments

  /** @internal */
  constructor(store: BufferedStore, codecs: Codecs<Key, Value>, historyMs: number) {
    this.#store = store
    this.#codecs = codecs
    this.#history = new Segments(store, keyspace.index, historyMs + 1, (key) =>
      this.#prune(keyspace.data + key),
    )
  }

  /** The version that was valid at `asOfMs`, by default the latest. Before the retained history, only the latest one is found. */
  get(key: Key, asOfMs = Number.POSITIVE_INFINITY): Timestamped<Value> | null {
    const prefix = keyspace.data + delimit(this.#codecs.key.encode(key))
    const found = this.#versionAt(
      prefix,
      asOfMs < this.#history.liveFromMs ? Number.POSITIVE_INFINITY : asOfMs,
    )
    if (found === undefined || found[1] === DELETED || timestampOf(found) > asOfMs) return null
    return { value: this.#codecs.value.decode(found[1].slice(1)), timestampMs: timestampOf(found) }
  }

  /** Null deletes the key from that time on. A version from before the retained history is not stored. */
  put(key: Key, value: Value | null, timestampMs: number): 'latest' | 'superseded' | 'expired' {
    if (checkTimestamp(timestampMs) < this.#history.liveFromMs) return 'expired'
    const delimited = delimit(this.#codecs.key.encode(key))
    const prefix = keyspace.data + delimited
    const latest = this.#versionAt(prefix, Number.POSITIVE_INFINITY)
    const stored =
      value === null || value === undefined ? DELETED : PRESENT + this.#codecs.value.encode(value)
    this.#store.put(prefix + encodeNumber(timestampMs), stored)
    this.#store.put(this.#history.prefixOf(timestampMs) + delimited, '')
    this.#history.advance(timestampMs)
    return latest !== undefined && timestampOf(latest) > timestampMs ? 'superseded' : 'latest'
  }

  #versionAt(prefix: Bytes, timeMs: number): Entry | undefined {
    const to = timeMs === Number.POSITIVE_INFINITY ? prefixEnd(prefix) : prefix + encodeNumber(timeMs + 1)
    const [found] = this.#store.range({ from: prefix, to, reverse: true })
    return found
  }

  /** Keeps the version that is valid when the retained history starts. */
  #prune(prefix: Bytes): void {
    let isValid = true
    const to = prefix + encodeNumber(this.#history.liveFromMs)
    for (const [key, stored] of this.#store.range({ from: prefix, to, reverse: true })) {
      if (!isValid || stored === DELETED) this.#store.put(key, null)
      isValid = false
    }
  }
}
