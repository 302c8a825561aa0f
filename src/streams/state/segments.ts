/**
 * Groups the keys of a store by time, so that expired entries are adjacent and can be found without a full scan.
 *
 * A store's clock is its event time. Expired entries are deleted like any others, through the changelog,
 * so replaying old input never loses state to the broker's retention.
 */
import { type Bytes, decodeNumber, encodeNumber, NUMBER_SIZE, prefixEnd } from '../encoding/bytes.ts'
import type { BufferedStore } from './buffered-store.ts'
import type { EventTime, Mark } from './event-time.ts'

const SEGMENT_MS_MIN = 60_000
/** Spreads the deletion of a segment over many records, each of which adds fewer entries than this. */
const DELETIONS_PER_CALL_MAX = 64
/** Entries may be any distance ahead of the clock, so a longer range is searched for the segments that exist. */
const GUESSED_SEGMENTS_MAX = 4

export const SEGMENT_PREFIX_SIZE = 1 + NUMBER_SIZE

export class Segments {
  readonly clock: EventTime
  readonly #store: BufferedStore
  readonly #keyspace: Bytes
  readonly #retentionMs: number
  readonly #segmentMs: number
  /** The first write fixes the size of a segment, so that a later run can have another retention. */
  readonly #storedSegmentMs: Mark
  readonly #onDeleted: ((suffix: Bytes) => void) | undefined
  /** Everything before this key is deleted. A scan from the start would have to pass all those tombstones. */
  #cursor: Bytes
  #cleanBeforeMs = 0
  #scannedToMs = 0

  /** `onDeleted` receives each expired key without its segment's prefix. */
  constructor(
    store: BufferedStore,
    keyspace: Bytes,
    retentionMs: number,
    onDeleted?: (suffix: Bytes) => void,
  ) {
    this.#store = store
    this.#keyspace = keyspace
    this.#retentionMs = retentionMs
    this.#storedSegmentMs = store.mark('segment')
    const { value: storedMs } = this.#storedSegmentMs
    this.#segmentMs = storedMs > 0 ? storedMs : Math.max(SEGMENT_MS_MIN, Math.ceil(retentionMs / 2))
    this.clock = store.eventTime('clock')
    this.#onDeleted = onDeleted
    this.#cursor = keyspace
  }

  /** The earliest timestamp that has not expired. */
  get liveFromMs(): number {
    return Math.max(0, this.clock.value - this.#retentionMs + 1)
  }

  prefixOf(timestampMs: number): Bytes {
    return this.#keyspace + encodeNumber(this.#startOf(timestampMs))
  }

  /** The segments that may have live entries between the two times, oldest first. */
  prefixesBetween(fromMs: number, toMs: number): Bytes[] {
    const prefixes: Bytes[] = []
    const firstMs = this.#startOf(Math.max(fromMs, this.liveFromMs))
    const lastMs = Math.min(toMs, this.clock.latestMs)
    const searches = lastMs - firstMs > GUESSED_SEGMENTS_MAX * this.#segmentMs
    for (let timeMs = firstMs; timeMs <= lastMs; timeMs += this.#segmentMs) {
      if (searches) timeMs = this.#findStartFrom(timeMs)
      if (timeMs <= lastMs) prefixes.push(this.prefixOf(timeMs))
    }
    return prefixes
  }

  /** The end of the last segment that has entries, or 0. */
  findEndMs(): number {
    const [last] = this.#store.range({ from: this.#cursor, to: prefixEnd(this.#keyspace), reverse: true })
    return last === undefined ? 0 : decodeNumber(last[0], this.#keyspace.length) + this.#segmentMs
  }

  /** Moves the clock forward, and deletes some of what has expired. */
  advance(timestampMs: number): void {
    this.#storedSegmentMs.value = this.#segmentMs
    this.clock.observe(timestampMs)
    const liveSegmentMs = this.#startOf(this.liveFromMs)
    // The clock was rewound, so there may be new entries before the cursor.
    if (liveSegmentMs < this.#scannedToMs) {
      this.#cursor = this.#keyspace
      this.#cleanBeforeMs = 0
    }
    this.#scannedToMs = liveSegmentMs
    if (liveSegmentMs <= this.#cleanBeforeMs) return

    let count = 0
    for (const [key] of this.#store.range({ from: this.#cursor, to: this.prefixOf(liveSegmentMs) })) {
      this.#store.put(key, null)
      this.#onDeleted?.(key.slice(SEGMENT_PREFIX_SIZE))
      this.#cursor = key
      if (++count === DELETIONS_PER_CALL_MAX) return
    }
    this.#cleanBeforeMs = liveSegmentMs
  }

  /** The start of the first segment from `timeMs` on that has entries. */
  #findStartFrom(timeMs: number): number {
    const [first] = this.#store.range({ from: this.prefixOf(timeMs), to: prefixEnd(this.#keyspace) })
    return first === undefined ? Number.POSITIVE_INFINITY : decodeNumber(first[0], this.#keyspace.length)
  }

  #startOf(timestampMs: number): number {
    return timestampMs - (timestampMs % this.#segmentMs)
  }
}
