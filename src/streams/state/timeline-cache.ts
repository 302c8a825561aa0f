/**
 * Caches the recent entries of each key of a window or session store, so that a fetch needs no scan.
 *
 * Two invariants let it serve a fetch, even for a key that it has never seen:
 * 1. A key's timeline holds all of that key's entries from the timeline's `fromMs` on.
 * 2. Every entry from the horizon on is in a timeline. Evicting an entry moves the horizon past it.
 */
import { binarySearch } from '../../common/collections/binary-search.ts'
import type { Bytes } from '../encoding/bytes.ts'
import { entrySizeOf } from './entry-size.ts'

/** The entries of a key are ordered by `suffix`, which starts with `timeMs`. */
export interface TimedEntry {
  readonly timeMs: number
  readonly suffix: Bytes
  readonly value: Bytes
}

interface Timeline {
  /** Never after the horizon. */
  fromMs: number
  entries: TimedEntry[]
  sizeBytes: number
  isYoung: boolean
}

/** An estimate of what the engine needs for an empty timeline, beyond a slot of a Map. */
const TIMELINE_OVERHEAD_BYTES = 200
/** Bounds the cost of an insertion, which moves the later entries. */
const TIMELINE_BYTES_MAX = 1024 * 1024
const NONE: readonly TimedEntry[] = []

function sizeOfEntries(entries: readonly TimedEntry[]): number {
  return entries.reduce((sum, { suffix, value }) => sum + entrySizeOf(suffix, value), 0)
}

/** The index of the first entry whose suffix is not below `suffix`. */
export function indexOfSuffix(entries: readonly TimedEntry[], suffix: Bytes): number {
  return binarySearch(entries.length, (index) => (entries[index] as TimedEntry).suffix >= suffix)
}

/** Approximates LRU with two generations: when the young one is full, the old one is evicted. */
export class TimelineCache {
  /** One key may not displace all others. */
  readonly timelineBytesMax: number
  /** Changes with each write and eviction. */
  version = 0
  readonly #generationBytesMax: number
  readonly #timelines = new Map<Bytes, Timeline>()
  #youngBytes = 0
  #horizonMs: number

  /** The store has no entry from `horizonMs` on. */
  constructor(bytesMax: number, horizonMs: number) {
    this.timelineBytesMax = Math.min(TIMELINE_BYTES_MAX, bytesMax / 8)
    this.#generationBytesMax = bytesMax / 2 - this.timelineBytesMax
    this.#horizonMs = horizonMs
  }

  get sizeBytes(): number {
    return [...this.#timelines.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }

  /** The time from which the cache has all entries of the key. */
  knownFromMs(key: Bytes): number {
    return this.#timelines.get(key)?.fromMs ?? this.#horizonMs
  }

  /** Returns entries that include all from `fromMs` on, or null if the cache lacks some. The next write may change them. */
  get(key: Bytes, fromMs: number): readonly TimedEntry[] | null {
    const timeline = this.#timelines.get(key)
    if (timeline === undefined) return fromMs >= this.#horizonMs ? NONE : null
    if (fromMs < timeline.fromMs) return null
    if (!timeline.isYoung) this.#resize(key, timeline, 0)
    return timeline.entries
  }

  /** Must receive every write to the store. Null deletes the entry. */
  put(key: Bytes, timeMs: number, suffix: Bytes, value: Bytes | null): void {
    this.version++
    const cached = this.#timelines.get(key)
    if (timeMs < (cached?.fromMs ?? this.#horizonMs) || (cached === undefined && value === null)) return

    const timeline = cached ?? this.#create(key)
    const { entries } = timeline
    const index = indexOfSuffix(entries, suffix)
    const replaced = entries[index]?.suffix === suffix ? entries[index] : undefined
    if (value !== null) entries.splice(index, replaced ? 1 : 0, { timeMs, suffix, value })
    else if (replaced) entries.splice(index, 1)

    if (entries.length === 0) this.#evict(key, timeline)
    else {
      const addedBytes = value === null ? 0 : entrySizeOf(suffix, value)
      this.#resize(key, timeline, addedBytes - (replaced ? entrySizeOf(suffix, replaced.value) : 0))
    }
  }

  /** Extends a timeline back to `fromMs`. `entries` are all between that and `knownFromMs`. */
  prepend(key: Bytes, fromMs: number, entries: readonly TimedEntry[]): void {
    this.version++
    const timeline = this.#timelines.get(key) ?? this.#create(key)
    timeline.fromMs = fromMs
    timeline.entries = entries.concat(timeline.entries)
    this.#resize(key, timeline, sizeOfEntries(entries))
  }

  #create(key: Bytes): Timeline {
    const sizeBytes = TIMELINE_OVERHEAD_BYTES + entrySizeOf(key, null)
    const timeline: Timeline = { fromMs: this.#horizonMs, entries: [], sizeBytes, isYoung: false }
    this.#timelines.set(key, timeline)
    return timeline
  }

  /** Makes the timeline young, and evicts what exceeds a limit. */
  #resize(key: Bytes, timeline: Timeline, addedBytes: number): void {
    timeline.sizeBytes += addedBytes
    this.#youngBytes += timeline.isYoung ? addedBytes : timeline.sizeBytes
    timeline.isYoung = true
    if (timeline.sizeBytes > this.timelineBytesMax) this.#evictOlderHalf(key, timeline)
    if (this.#youngBytes <= this.#generationBytesMax) return

    this.#youngBytes = 0
    for (const [otherKey, other] of this.#timelines) {
      if (other.isYoung) other.isYoung = false
      else this.#evict(otherKey, other)
    }
  }

  #evictOlderHalf(key: Bytes, timeline: Timeline): void {
    const { entries } = timeline
    const fromMs = (entries[entries.length >>> 1]?.timeMs ?? timeline.fromMs) + 1
    const evictedBytes = sizeOfEntries(entries.filter(({ timeMs }) => timeMs < fromMs))
    timeline.entries = entries.filter(({ timeMs }) => timeMs >= fromMs)
    timeline.fromMs = fromMs
    timeline.sizeBytes -= evictedBytes
    this.#youngBytes -= evictedBytes
    this.#horizonMs = Math.max(this.#horizonMs, fromMs)
    this.version++
    if (timeline.sizeBytes > this.timelineBytesMax) this.#evict(key, timeline)
  }

  #evict(key: Bytes, { entries, sizeBytes, isYoung }: Timeline): void {
    this.#timelines.delete(key)
    if (isYoung) this.#youngBytes -= sizeBytes
    this.#horizonMs = Math.max(this.#horizonMs, (entries.at(-1)?.timeMs ?? -1) + 1)
    this.version++
  }
}
