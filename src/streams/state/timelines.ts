/**
 * The entries of each key in the order of time: the layout that window and session stores share. Stored keys are: segment,
 * delimited key, time, and a rest that the store defines.
 *
 * Joins, sessions and sliding windows fetch for every record, so the first fetch starts a `TimelineCache`.
 */
import { binarySearch } from '../../common/collections/binary-search.ts'
import {
  type Bytes,
  decodeNumber,
  encodeNumber,
  prefixEnd,
  readDelimited,
  reusingLastKey,
} from '../encoding/bytes.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import { entrySizeOf } from './entry-size.ts'
import { SEGMENT_PREFIX_SIZE, Segments } from './segments.ts'
import { indexOfSuffix, type TimedEntry, TimelineCache } from './timeline-cache.ts'

/** Its methods take delimited keys. */
export class Timelines {
  readonly segments: Segments
  readonly #store: BufferedStore
  /** Undefined before the first fetch, and null if the store has no memory for it. */
  #cache: TimelineCache | null | undefined
  /** The stored key up to its rest. */
  readonly #headOf = reusingLastKey(
    (timeMs, key) => this.segments.prefixOf(timeMs) + key + encodeNumber(timeMs),
  )

  constructor(store: BufferedStore, retentionMs: number) {
    this.#store = store
    this.segments = new Segments(store, keyspace.data, Math.max(1, retentionMs), (deleted) => {
      if (!this.#cache) return
      const { end } = readDelimited(deleted, 0)
      this.#cache.put(deleted.slice(0, end), decodeNumber(deleted, end), deleted.slice(end), null)
    })
  }

  /** The caller has checked that `timeMs` has not expired. */
  get(key: Bytes, timeMs: number, rest: Bytes): Bytes | null {
    const entries = this.#cache?.get(key, timeMs)
    if (!entries) return this.#store.get(this.#headOf(timeMs, key) + rest)
    const suffix = encodeNumber(timeMs) + rest
    const entry = entries[indexOfSuffix(entries, suffix)]
    return entry?.suffix === suffix ? entry.value : null
  }

  /** The cache has bytes, so with one a row cannot stay decoded. Without one, `storedKeyOf` may be used on the store directly. */
  get hasCache(): boolean {
    return Boolean(this.#cache)
  }

  storedKeyOf(key: Bytes, timeMs: number): Bytes {
    return this.#headOf(timeMs, key)
  }

  /** Null deletes the entry. The caller has advanced the segments to `timeMs`. */
  put(key: Bytes, timeMs: number, rest: Bytes, value: Bytes | null): void {
    // First, because the store may refuse the entry.
    this.#store.put(this.#headOf(timeMs, key) + rest, value)
    this.#cache?.put(key, timeMs, encodeNumber(timeMs) + rest, value)
  }

  /** The live entries of a key between two times, inclusive. The store may change during the iteration. */
  fetch(key: Bytes, fromMs: number, toMs: number, reverse = false): Iterable<TimedEntry> {
    const firstMs = Math.floor(Math.max(fromMs, this.segments.liveFromMs))
    const lastMs = Math.floor(toMs)
    if (!(firstMs <= lastMs)) return []
    if (this.#cache === undefined) this.#cache = this.#createCache()
    const cache = this.#cache
    if (cache === null) return this.#scan(key, firstMs, lastMs, reverse)

    const cached = cache.get(key, firstMs)
    if (cached !== null) {
      const entries = cached.slice(indexOfTime(cached, firstMs), indexOfTime(cached, lastMs + 1))
      return reverse ? entries.reverse() : entries
    }
    // A miss reads only what the caller wants. That can extend a timeline only if no gap remains between the two.
    if (reverse || lastMs + 1 < cache.knownFromMs(key)) return this.#scan(key, firstMs, lastMs, reverse)
    return this.#scanIntoCache(cache, key, firstMs, lastMs)
  }

  *#scan(key: Bytes, firstMs: number, lastMs: number, reverse: boolean): Generator<TimedEntry> {
    const from = key + encodeNumber(firstMs)
    const to = lastMs < Number.MAX_SAFE_INTEGER ? key + encodeNumber(lastMs + 1) : prefixEnd(key)
    const prefixes = this.segments.prefixesBetween(firstMs, lastMs)
    for (const prefix of reverse ? prefixes.reverse() : prefixes)
      for (const [storedKey, value] of this.#store.range({ from: prefix + from, to: prefix + to, reverse })) {
        const suffix = storedKey.slice(SEGMENT_PREFIX_SIZE + key.length)
        yield { timeMs: decodeNumber(suffix), suffix, value }
      }
  }

  *#scanIntoCache(cache: TimelineCache, key: Bytes, firstMs: number, lastMs: number): Generator<TimedEntry> {
    const { version } = cache
    const knownFromMs = cache.knownFromMs(key)
    const missing: TimedEntry[] = []
    let bytesLeft = cache.timelineBytesMax
    for (const entry of this.#scan(key, firstMs, lastMs, false)) {
      bytesLeft -= entrySizeOf(entry.suffix, entry.value)
      if (entry.timeMs < knownFromMs && bytesLeft >= 0) missing.push(entry)
      yield entry
    }
    // If the caller wrote during the iteration, the entries may be stale.
    if (bytesLeft >= 0 && cache.version === version) cache.prepend(key, firstMs, missing)
  }

  #createCache(): TimelineCache | null {
    const bytesMax = this.#store.reserveScanCache()
    return bytesMax === 0 ? null : new TimelineCache(bytesMax, this.segments.findEndMs())
  }
}

/** The index of the first entry that is not before `timeMs`. */
function indexOfTime(entries: readonly TimedEntry[], timeMs: number): number {
  return binarySearch(entries.length, (index) => (entries[index] as TimedEntry).timeMs >= timeMs)
}
