/**
 * Finds one page of matching records across partitions, oldest or newest first.
 *
 * Kafka reads only forwards, so the scan advances through each partition in growing windows, and keeps the best `limit`
 * matches by timestamp. A record never ranks before one that precedes it in its partition's scan order, whatever their
 * timestamps. So the page holds a prefix of each partition's matches, and one offset per partition resumes the scan.
 */

import { sum } from '../../../admin-tools/partial-results.ts'
import type { OffsetRange } from '../../../admin-tools/records/range-reader.ts'
import type { ConsumerRecord } from '../../../client/index.ts'
import type { RecordPosition, RecordPreview } from '../api/records.ts'
import type { Payloads } from './payloads.ts'
import type { TopicReader } from './topic-reader.ts'

export interface PageScanOptions {
  readonly reader: TopicReader
  readonly payloads: Payloads
  readonly isBackwards: boolean
  readonly limit: number
  readonly signal: AbortSignal
  /** Awaited after every batch. */
  readonly onProgress: () => Promise<void>
}

interface PartitionScan {
  readonly whole: OffsetRange
  /** What has not been read. */
  rest: OffsetRange
  windowSize: number
  /** No unread record ranks before this. */
  rank: number
  matchCount: number
}

interface Window {
  readonly scan: PartitionScan
  readonly range: OffsetRange
  /** In offset order, and at most `limit`. */
  matches: RecordPreview[]
  recordCount: number
  readOffset: number
  /** Of the record that is furthest in scan order. */
  furthestTimestampMs: number | null
}

/** Bounds the matches that are held beside the page. */
const WINDOWS_AT_ONCE_MAX = 32
const WINDOW_GROWTH = 4
/** A window stops growing at this many records, so that matches appear while a long scan runs. */
const WINDOW_RECORDS_MAX = 50_000

export class PageScan {
  readonly #options: PageScanOptions
  readonly #scans: readonly PartitionScan[]
  /** 1 forwards, -1 backwards. A lower rank comes first. */
  readonly #direction: number
  #page: { readonly rank: number; readonly record: RecordPreview }[] = []
  #hasDropped = false

  constructor(ranges: readonly OffsetRange[], options: PageScanOptions) {
    this.#options = options
    this.#direction = options.isBackwards ? -1 : 1
    const windowSize = Math.ceil((2 * options.limit) / Math.max(2, ranges.length))
    this.#scans = ranges.map((whole) => ({ whole, rest: whole, windowSize, rank: -Infinity, matchCount: 0 }))
    options.reader.counts.offsetCount = sum(ranges.map(({ start, end }) => end - start))
  }

  get records(): RecordPreview[] {
    return this.#page.map(({ record }) => record)
  }

  /** Where the next page starts in each partition. Null if this page is the last. */
  get positions(): RecordPosition[] | null {
    if (!this.#hasDropped && this.#scans.every(({ rest }) => rest.start >= rest.end)) return null
    const { isBackwards } = this.#options
    const last = new Map(
      this.#page.map(({ record }) => [record.partition, record.offset + (isBackwards ? 0 : 1)]),
    )
    return this.#scans.map(({ whole: { partition, start, end } }) => ({
      partition,
      offset: last.get(partition) ?? (isBackwards ? end : start),
    }))
  }

  async run(): Promise<void> {
    for (;;) {
      const open = this.#scans.filter((scan) => this.#canImprovePage(scan))
      if (open.length === 0) return
      for (let index = 0; index < open.length; index += WINDOWS_AT_ONCE_MAX)
        await this.#readWindows(open.slice(index, index + WINDOWS_AT_ONCE_MAX))
    }
  }

  #canImprovePage({ rest, rank, matchCount }: PartitionScan): boolean {
    const { limit } = this.#options
    return rest.start < rest.end && matchCount < limit && rank < (this.#page[limit - 1]?.rank ?? Infinity)
  }

  #nextWindow(scan: PartitionScan): Window {
    const { rest, windowSize } = scan
    const range = this.#options.isBackwards
      ? { ...rest, start: Math.max(rest.start, rest.end - windowSize) }
      : { ...rest, end: Math.min(rest.end, rest.start + windowSize) }
    scan.rest = this.#options.isBackwards ? { ...rest, end: range.start } : { ...rest, start: range.end }
    return { scan, range, matches: [], recordCount: 0, readOffset: range.start, furthestTimestampMs: null }
  }

  async #readWindows(scans: readonly PartitionScan[]): Promise<void> {
    const { reader, signal, onProgress } = this.#options
    const windows = new Map(scans.map((scan) => [scan.whole.partition, this.#nextWindow(scan)]))
    const ranges = [...windows.values()].map(({ range }) => range)
    for await (const records of reader.read(ranges, signal)) {
      await this.#addBatch(windows.get(records[0]?.partition ?? -1) as Window, records)
      await onProgress()
    }
    for (const window of windows.values()) this.#merge(window)
  }

  async #addBatch(window: Window, records: readonly ConsumerRecord[]): Promise<void> {
    const { payloads, reader, isBackwards, limit } = this.#options
    const first = records[0] as ConsumerRecord
    const last = records.at(-1) as ConsumerRecord
    window.furthestTimestampMs = isBackwards
      ? (window.furthestTimestampMs ?? first.timestampMs)
      : last.timestampMs
    window.recordCount += records.length
    this.#advance(window, last.offset + 1)
    const nearest = <Item>(items: readonly Item[]): Item[] =>
      isBackwards ? items.slice(-limit) : items.slice(0, limit)
    const matches = await reader.select(records)
    this.#hasDropped ||= window.matches.length + matches.length >= limit
    window.matches = nearest([...window.matches, ...(await payloads.previews(nearest(matches)))])
    if (!isBackwards && window.matches.length === limit) reader.finish(first.partition)
  }

  #advance(window: Window, offset: number): void {
    this.#options.reader.counts.passedCount += offset - window.readOffset
    window.readOffset = offset
  }

  #merge(window: Window): void {
    const { scan, matches, furthestTimestampMs } = window
    const direction = this.#direction
    this.#advance(window, window.range.end)
    for (const record of direction < 0 ? matches.toReversed() : matches) {
      scan.rank = Math.max(scan.rank, direction * record.timestampMs)
      this.#page.push({ rank: scan.rank, record })
    }
    if (furthestTimestampMs !== null) scan.rank = Math.max(scan.rank, direction * furthestTimestampMs)
    scan.matchCount += matches.length
    if (window.recordCount < WINDOW_RECORDS_MAX) scan.windowSize *= WINDOW_GROWTH
    // The sort is stable, so records of equal rank stay in scan order.
    this.#page.sort((a, b) => a.rank - b.rank)
    this.#hasDropped ||= this.#page.length > this.#options.limit
    this.#page = this.#page.slice(0, this.#options.limit)
  }
}
