/** A store with one value per session. Keys are: the segment of the end, key, end, start. A session's timestamp is its end. */
import {
  type Bytes,
  decodeNumber,
  delimit,
  encodeNumber,
  NUMBER_SIZE,
  prefixEnd,
  readDelimited,
} from '../encoding/bytes.ts'
import type { Timestamped, Windowed } from '../record.ts'
import type { BufferedStore } from './buffered-store.ts'
import { type Codecs, checkTimestamp, type Row } from './codecs.ts'
import type { Mark } from './event-time.ts'
import { SEGMENT_PREFIX_SIZE, type Segments } from './segments.ts'
import { Timelines } from './timelines.ts'
import type { TimeRange } from './window-store.ts'

export class SessionStore<Key, Value> {
  readonly #store: BufferedStore
  readonly #codecs: Codecs<Key, Value>
  readonly #timelines: Timelines
  readonly #segments: Segments
  /** The length of the longest session that has ended ahead of the clock. It bounds the search among those. */
  readonly #longestAhead: Mark

  /** @internal A session expires when the latest end is `retentionMs` past its own. */
  constructor(store: BufferedStore, codecs: Codecs<Key, Value>, retentionMs: number) {
    this.#store = store
    this.#codecs = codecs
    this.#timelines = new Timelines(store, retentionMs)
    this.#segments = this.#timelines.segments
    this.#longestAhead = store.mark('longest-ahead')
  }

  /** Returns the session with exactly these bounds, or null if it is absent or has expired. Its timestamp is its end. */
  get(session: Windowed<Key>): Timestamped<Value> | null {
    const { key, startMs, endMs } = session
    if (endMs < this.#segments.liveFromMs) return null
    const stored = this.#timelines.get(this.#delimited(key), endMs, encodeNumber(startMs))
    return stored === null ? null : { value: this.#codecs.value.decode(stored), timestampMs: endMs }
  }

  /** Null deletes the session. An expired session is ignored. */
  put(session: Windowed<Key>, value: Value | null): void {
    checkTimestamp(session.startMs)
    this.#segments.advance(checkTimestamp(session.endMs))
    if (session.endMs < this.#segments.liveFromMs) return
    if (session.endMs > this.#segments.clock.value)
      this.#longestAhead.value = Math.max(this.#longestAhead.value, session.endMs - session.startMs)
    this.#timelines.put(
      this.#delimited(session.key),
      session.endMs,
      encodeNumber(session.startMs),
      value === null || value === undefined ? null : this.#codecs.value.encode(value),
    )
  }

  /** The sessions of a key that overlap the range, in the order of their ends. */
  *fetch(
    key: Key,
    { fromMs = 0, toMs = Number.POSITIVE_INFINITY }: TimeRange = {},
  ): Generator<Row<Windowed<Key>, Value>> {
    const { clock } = this.#segments
    const lastEndMs = Math.max(clock.value, toMs + this.#longestAhead.value)
    // Only a fetch without an end is sure to be cached.
    const limitMs = lastEndMs < clock.latestMs ? lastEndMs : Number.POSITIVE_INFINITY
    for (const { suffix, value } of this.#timelines.fetch(this.#delimited(key), fromMs, limitMs)) {
      const session = sessionAt(key, suffix, 0)
      if (session.startMs <= toMs) yield this.#rowOf(session, value)
    }
  }

  /** The sessions of all keys that overlap the range, in no particular order. */
  *fetchAll({
    fromMs = 0,
    toMs = Number.POSITIVE_INFINITY,
  }: TimeRange = {}): Generator<Row<Windowed<Key>, Value>> {
    for (const prefix of this.#segments.prefixesBetween(fromMs, Number.POSITIVE_INFINITY))
      for (const [storedKey, stored] of this.#store.range({ from: prefix, to: prefixEnd(prefix) })) {
        const { key, end } = readDelimited(storedKey, SEGMENT_PREFIX_SIZE)
        const session = sessionAt(this.#codecs.key.decode(key), storedKey, end)
        if (session.endMs >= Math.max(fromMs, this.#segments.liveFromMs) && session.startMs <= toMs)
          yield this.#rowOf(session, stored)
      }
  }

  #delimited(key: Key): Bytes {
    return delimit(this.#codecs.key.encode(key))
  }

  #rowOf(session: Windowed<Key>, stored: Bytes): Row<Windowed<Key>, Value> {
    return { key: session, value: this.#codecs.value.decode(stored), timestampMs: session.endMs }
  }
}

function sessionAt<Key>(key: Key, storedKey: Bytes, position: number): Windowed<Key> {
  return {
    key,
    startMs: decodeNumber(storedKey, position + NUMBER_SIZE),
    endMs: decodeNumber(storedKey, position),
  }
}
