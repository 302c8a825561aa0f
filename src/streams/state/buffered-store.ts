/**
 * A task's view of one store: its uncommitted writes on top of the backend. Every kind of store is a key layout over this.
 *
 * A commit sends the buffered writes to the changelog as they are, and applies them to the backend only once they have
 * committed. So the backend never needs a rollback, and a key that changes often is written once per commit.
 *
 * Such a key can also stay decoded until the commit. An abort or a restore replaces the store, and so drops those rows too.
 */
import { type Bytes, decodeNumber, encodeNumber, successor } from '../encoding/bytes.ts'
import type { Codec } from '../encoding/codec.ts'
import type { Timestamped } from '../record.ts'
import type { Backend, Checkpoint, Entry, Write } from './backend.ts'
import { decodeTimestamped, encodeTimestamped } from './codecs.ts'
import { entrySizeOf } from './entry-size.ts'
import { EventTime, type Mark } from './event-time.ts'
import { type KeyRange, SortedMap } from './sorted-map.ts'

/** The first byte of each key. These are part of the stored format. */
export const keyspace = { marks: 'm', data: 'd', index: 'i', history: 'h' } as const

const SCAN_CACHE_SHARE = 3 / 4
const PAGE_SIZE_MIN = 16
const PAGE_SIZE_MAX = 1_024

/** Approximates LRU with two generations: when the young one is full, the old one is dropped. Null caches an absence. */
class ReadCache {
  readonly #generationBytesMax: number
  #young = new Map<Bytes, Bytes | null>()
  #old = new Map<Bytes, Bytes | null>()
  #youngBytes = 0

  constructor(bytesMax: number) {
    this.#generationBytesMax = bytesMax / 2
  }

  get(key: Bytes, backend: Backend): Bytes | null {
    const young = this.#young.get(key)
    if (young !== undefined) return young
    const old = this.#old.get(key)
    const value = old === undefined ? (backend.get(key) ?? null) : old
    this.#add(key, value)
    return value
  }

  /** Keys that were never read stay out. */
  update(key: Bytes, value: Bytes | null): void {
    const young = this.#young.get(key)
    if (young !== undefined) this.#youngBytes -= entrySizeOf(key, young)
    if (this.#old.delete(key) || young !== undefined) this.#add(key, value)
  }

  #add(key: Bytes, value: Bytes | null): void {
    this.#young.set(key, value)
    this.#youngBytes += entrySizeOf(key, value)
    if (this.#youngBytes <= this.#generationBytesMax) return
    this.#old = this.#young
    this.#young = new Map()
    this.#youngBytes = 0
  }
}

interface EntryLimits {
  readonly mayDeferChecks: boolean
  checkEntry(key: Bytes, value: Bytes): void
  checkDeferred(key: Bytes, value: Bytes): void
}

/** A row that was written more than once since the last commit. */
interface HotRow {
  row: Timestamped<unknown>
  readonly codec: Codec
  /** Stands for the memory of the decoded row. */
  sizeBytes: number
  writeCount: number
  /** Whether the buffered write has this row's bytes, and not those of an earlier one. */
  isEncoded: boolean
}

const isPowerOfTwo = (count: number): boolean => (count & (count - 1)) === 0

export class BufferedStore {
  readonly #backend: Backend
  readonly #cacheBytes: number
  #cache: ReadCache | null
  readonly #limits: EntryLimits | null
  readonly #marks = new Map<Bytes, Mark>()
  readonly #times = new Map<string, EventTime>()
  #watermarkMs = Number.POSITIVE_INFINITY
  #writes = new SortedMap<Bytes | null>()
  readonly #hotRows = new Map<Bytes, HotRow>()
  #bufferedBytes = 0

  /** `limits` throws for an entry that the changelog would refuse. */
  constructor(backend: Backend, cacheBytes = 0, limits: EntryLimits | null = null) {
    this.#limits = limits
    this.#backend = backend
    this.#cacheBytes = backend.isOnDisk ? cacheBytes : 0
    this.#cache = this.#cacheBytes > 0 ? new ReadCache(cacheBytes) : null
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes
  }

  get(key: Bytes): Bytes | null {
    const hot = this.#hotRowOf(key)
    if (hot !== undefined) this.#encode(key, hot)
    const buffered = this.#writes.get(key)
    return buffered === undefined ? this.#committed(key) : buffered
  }

  put(key: Bytes, value: Bytes | null): void {
    if (value !== null) this.#limits?.checkEntry(key, value)
    this.#write(key, value)
    const hot = this.#hotRowOf(key)
    if (hot === undefined) return
    this.#hotRows.delete(key)
    this.#bufferedBytes -= hot.sizeBytes
  }

  getRow<Value>(key: Bytes, codec: Codec<Value>): Timestamped<Value> | null {
    const hot = this.#hotRowOf(key)
    if (hot !== undefined) return hot.row as Timestamped<Value>
    const stored = this.get(key)
    return stored === null ? null : decodeTimestamped(codec, stored)
  }

  /**
   * For a value that nothing modifies: `getRow` may return this very object. A row is encoded at its first, second, fourth write and
   * so on, which keeps track of its size, and once more for the commit.
   *
   * Those encodings skip the changelog's size check, which could blame a later input record than the one that made the row too
   * large. The broker refuses the commit instead, and the retry encodes and checks every write, so that the right record fails.
   */
  putRow<Value>(key: Bytes, codec: Codec<Value>, row: Timestamped<Value>): void {
    const hot = this.#hotRowOf(key)
    if (hot !== undefined && this.#limits?.mayDeferChecks !== false) {
      hot.row = row
      hot.isEncoded = false
      if (isPowerOfTwo(++hot.writeCount)) this.#encode(key, hot)
      return
    }

    const isRepeated = this.#writes.get(key) !== undefined
    const stored = encodeTimestamped(codec, row.value, row.timestampMs) as Bytes
    this.put(key, stored)
    if (!isRepeated) return
    const sizeBytes = entrySizeOf(key, stored)
    this.#hotRows.set(key, { row, codec: codec as Codec, sizeBytes, writeCount: 2, isEncoded: true })
    this.#bufferedBytes += sizeBytes
  }

  /** Call before a record is blamed for a refused write. A hot row may be the cause, and may fit again by the commit. */
  checkHotRows(): void {
    if (!this.#limits?.mayDeferChecks) return
    for (const key of this.#hotRows.keys()) this.#limits.checkDeferred(key, this.get(key) as Bytes)
  }

  /** Most stores have none, and then need not hash the key. */
  #hotRowOf(key: Bytes): HotRow | undefined {
    return this.#hotRows.size === 0 ? undefined : this.#hotRows.get(key)
  }

  #encode(key: Bytes, hot: HotRow): void {
    if (hot.isEncoded) return
    const stored = encodeTimestamped(hot.codec, hot.row.value, hot.row.timestampMs)
    this.#write(key, stored)
    const sizeBytes = entrySizeOf(key, stored)
    this.#bufferedBytes += sizeBytes - hot.sizeBytes
    hot.sizeBytes = sizeBytes
    hot.isEncoded = true
  }

  #write(key: Bytes, value: Bytes | null): void {
    const replaced = this.#writes.get(key)
    if (replaced !== undefined) this.#bufferedBytes -= entrySizeOf(key, replaced)
    // A key that never committed needs no tombstone. A session would leave one per record, for every later scan to pass.
    if (value === null && replaced !== undefined && this.#committed(key) === null) {
      this.#writes.delete(key)
      return
    }
    this.#bufferedBytes += entrySizeOf(key, value)
    this.#writes.set(key, value)
  }

  /** Reads page by page, so the store may change during the iteration, and an abandoned one holds nothing. */
  *range({ from, to, reverse }: KeyRange): Generator<Entry> {
    const precedes = (a: Bytes, b: Bytes): boolean => (reverse ? a > b : a < b)
    let rest = { from, to, reverse }
    for (let limit = PAGE_SIZE_MIN; rest.from < rest.to; limit = Math.min(4 * limit, PAGE_SIZE_MAX)) {
      const stored = this.#backend.scan(rest, limit)
      const buffered = this.#scanWrites(rest, limit)
      let storedIndex = 0
      let bufferedIndex = 0
      let lastKey = ''
      // Past the end of a full page, the other page's keys may not be the next ones.
      while (storedIndex < limit && bufferedIndex < limit) {
        const below = stored[storedIndex]
        const above = buffered[bufferedIndex]
        const next: Write | undefined =
          above === undefined || (below !== undefined && precedes(below[0], above[0])) ? below : above
        if (next === undefined) return
        lastKey = next[0]
        if (below?.[0] === lastKey) storedIndex++
        if (above?.[0] === lastKey) bufferedIndex++
        if (next[1] !== null) yield next as Entry
      }
      rest = reverse ? { from, to: lastKey, reverse } : { from: successor(lastKey), to, reverse }
    }
  }

  #scanWrites(range: KeyRange, limit: number): readonly Write[] {
    const writes = this.#writes.scan(range, limit)
    return this.#hotRows.size === 0 ? writes : writes.map(([key]) => [key, this.get(key)])
  }

  /**
   * Gives up part of the read cache for a cache that spares the caller its scans, and returns the bytes that it may use. The caller must
   * be the only writer of the keys that it caches. An abort or a restore replaces the store, and so that cache too.
   */
  reserveScanCache(bytesMax: number = Number.POSITIVE_INFINITY): number {
    const reservedBytes = Math.min(bytesMax, Math.floor(this.#cacheBytes * SCAN_CACHE_SHARE))
    if (reservedBytes > 0) this.#cache = new ReadCache(this.#cacheBytes - reservedBytes)
    return reservedBytes
  }

  mark(name: string): Mark {
    const key = keyspace.marks + name
    const mark = this.#marks.get(key) ?? { value: this.#storedMark(key) }
    this.#marks.set(key, mark)
    return mark
  }

  eventTime(name: string): EventTime {
    const time = this.#times.get(name) ?? new EventTime(this.mark(name), this.mark(`${name}-ahead`))
    this.#times.set(name, time)
    time.setWatermark(this.#watermarkMs)
    return time
  }

  /** Limits the store's event times. Without a call, they follow the records. */
  setWatermark(watermarkMs: number): void {
    this.#watermarkMs = watermarkMs
    for (const time of this.#times.values()) time.setWatermark(watermarkMs)
  }

  rewind(): void {
    this.#watermarkMs = -1
    for (const time of this.#times.values()) time.rewind()
  }

  /** What the next commit must add to the changelog. */
  pendingWrites(): readonly Write[] {
    for (const [key, { value }] of this.#marks)
      if (value !== this.#storedMark(key)) this.put(key, encodeNumber(value + 1))
    for (const [key, hot] of this.#hotRows) this.#encode(key, hot)
    return [...this.#writes.entries()]
  }

  /** Call once the result of `pendingWrites` has committed, with no write in between. */
  commit(checkpoint: Checkpoint): void {
    this.#backend.write(this.#writes.entries(), checkpoint)
    if (this.#cache !== null)
      for (const [key, value] of this.#writes.entries()) this.#cache.update(key, value)
    this.#writes = new SortedMap()
    this.#hotRows.clear()
    this.#bufferedBytes = 0
  }

  #committed(key: Bytes): Bytes | null {
    return this.#cache === null ? (this.#backend.get(key) ?? null) : this.#cache.get(key, this.#backend)
  }

  #storedMark(key: Bytes): number {
    const stored = this.get(key)
    return stored === null ? -1 : decodeNumber(stored) - 1
  }
}
