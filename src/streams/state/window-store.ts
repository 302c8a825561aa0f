/** A store with one value per key and window. Keys are: segment, key, start, and in a store with duplicates a sequence number. */
import {
  type Bytes,
  decodeNumber,
  delimit,
  encodeNumber,
  prefixEnd,
  readDelimited,
} from '../encoding/bytes.ts'
import type { Timestamped, Windowed } from '../record.ts'
import type { BufferedStore } from './buffered-store.ts'
import {
  type Codecs,
  checkTimestamp,
  decodeRow,
  decodeTimestamped,
  encodeTimestamped,
  type Row,
} from './codecs.ts'
import type { Mark } from './event-time.ts'
import { SEGMENT_PREFIX_SIZE, type Segments } from './segments.ts'
import { Timelines } from './timelines.ts'

export interface WindowStoreLayout {
  readonly sizeMs: number
  /** A window expires when the latest start is this far past its own. */
  readonly retentionMs: number
  /** `put` adds a value beside those of the same window, and `get` finds none. */
  readonly keepsDuplicates?: boolean | undefined
}

/** Both ends are inclusive. */
export interface TimeRange {
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
}

export class WindowStore<Key, Value> {
  readonly #store: BufferedStore
  readonly #codecs: Codecs<Key, Value>
  readonly #sizeMs: number
  readonly #timelines: Timelines
  readonly #segments: Segments
  readonly #sequence: Mark | null

  /** @internal */
  constructor(store: BufferedStore, codecs: Codecs<Key, Value>, layout: WindowStoreLayout) {
    this.#store = store
    this.#codecs = codecs
    this.#sizeMs = layout.sizeMs
    this.#timelines = new Timelines(store, layout.retentionMs)
    this.#segments = this.#timelines.segments
    this.#sequence = layout.keepsDuplicates ? store.mark('sequence') : null
  }

  /** Returns the window that starts exactly at `startMs`, or null if it is absent or has expired. */
  get(key: Key, startMs: number): Timestamped<Value> | null {
    if (startMs < this.#segments.liveFromMs) return null
    if (this.#keepsDecoded) return this.#store.getRow(this.#storedKeyOf(key, startMs), this.#codecs.value)
    const stored = this.#timelines.get(this.#delimited(key), startMs, '')
    return stored === null ? null : decodeTimestamped(this.#codecs.value, stored)
  }

  /** @internal Whether windows that start after `timeMs` have expired. */
  hasExpiredAfter(timeMs: number): boolean {
    return Math.max(0, timeMs + 1) < this.#segments.liveFromMs
  }

  /** Null deletes the window. Returns false, and stores nothing, if the window has expired. */
  put(key: Key, startMs: number, value: Value | null, timestampMs = startMs): boolean {
    checkTimestamp(timestampMs)
    if (this.#keepsDecoded && value !== null) {
      if (!this.#advanceTo(startMs)) return false
      this.#store.putRow(this.#storedKeyOf(key, startMs), this.#codecs.value, { value, timestampMs })
      return true
    }

    const stored = encodeTimestamped(this.#codecs.value, value, timestampMs)
    if (stored === null && this.#sequence !== null) return true
    if (!this.#advanceTo(startMs)) return false
    const suffix = this.#sequence === null ? '' : encodeNumber(++this.#sequence.value)
    this.#timelines.put(this.#delimited(key), startMs, suffix, stored)
    return true
  }

  /** The windows of a key whose start is in the range, oldest first. */
  *fetch(
    key: Key,
    range: TimeRange & { readonly reverse?: boolean } = {},
  ): Generator<Row<Windowed<Key>, Value>> {
    const { fromMs = 0, toMs = Number.POSITIVE_INFINITY, reverse } = range
    for (const { timeMs, value } of this.#timelines.fetch(this.#delimited(key), fromMs, toMs, reverse))
      yield this.#rowOf(key, timeMs, value)
  }

  /** The windows of all keys whose start is in the range, in no particular order. */
  *fetchAll({
    fromMs = 0,
    toMs = Number.POSITIVE_INFINITY,
  }: TimeRange = {}): Generator<Row<Windowed<Key>, Value>> {
    for (const prefix of this.#segments.prefixesBetween(fromMs, toMs))
      for (const [storedKey, stored] of this.#store.range({ from: prefix, to: prefixEnd(prefix) })) {
        const { key, end } = readDelimited(storedKey, SEGMENT_PREFIX_SIZE)
        const startMs = decodeNumber(storedKey, end)
        if (startMs >= Math.max(fromMs, this.#segments.liveFromMs) && startMs <= toMs)
          yield this.#rowOf(this.#codecs.key.decode(key), startMs, stored)
      }
  }

  get #keepsDecoded(): boolean {
    return this.#codecs.isImmutable === true && this.#sequence === null && !this.#timelines.hasCache
  }

  /** Returns false if a window with this start has expired. */
  #advanceTo(startMs: number): boolean {
    this.#segments.advance(checkTimestamp(startMs))
    return startMs >= this.#segments.liveFromMs
  }

  #storedKeyOf(key: Key, startMs: number): Bytes {
    return this.#timelines.storedKeyOf(this.#delimited(key), startMs)
  }

  #delimited(key: Key): Bytes {
    return delimit(this.#codecs.key.encode(key))
  }

  #rowOf(key: Key, startMs: number, stored: Bytes): Row<Windowed<Key>, Value> {
    return decodeRow(this.#codecs.value, { key, startMs, endMs: startMs + this.#sizeMs }, stored)
  }
}
