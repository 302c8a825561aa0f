/**
 * One log segment: a file of record batches and its three indexes, named by the base offset.
 *
 * It tracks how many bytes are appended, written and synced. As in Kafka, it adds an index entry after more
 * than `index.interval.bytes`.
 */

import { BATCH_HEADER_BYTES, maxTimestamp } from '../../protocol/records/batch.ts'
import { joinPath } from '../../runtime/disk.ts'
import { NO_FINDINGS, type SegmentFindings } from '../scrub/corrupt-range.ts'
import type { BatchInfo } from './batch-info.ts'
import type { IndexFile } from './index-file.ts'
import { OffsetIndex, RELATIVE_OFFSET_MAX } from './offset-index.ts'
import { type OpenFiles, PooledFile } from './open-files.ts'
import { type SegmentFileRole, segmentFileName } from './segment-names.ts'
import { TimeIndex } from './time-index.ts'
import { TransactionIndex } from './transaction-index.ts'

/** The segment's files as found on disk. */
export interface SegmentFiles {
  readonly baseOffset: number
  readonly sizeBytes: number
  readonly hasLog: boolean
  readonly hasIndex: boolean
  readonly hasTimeIndex: boolean
  readonly hasTransactionIndex: boolean
  readonly hasTransactionChecksums?: boolean
  /** The file's modification time, which stands in for the times that corruption or a missing file hides. */
  readonly modifiedMs: number
}

const UNKNOWN = Number.NaN

export class Segment {
  readonly baseOffset: number
  readonly log: PooledFile
  readonly offsetIndex: OffsetIndex
  readonly timeIndex: TimeIndex
  readonly transactionIndex: TransactionIndex
  /** Includes queued appends, unlike `writtenBytes`. */
  sizeBytes: number
  writtenBytes: number
  syncedBytes: number
  /** The length of the prefix whose checksums this process has verified. */
  verifiedBytes = 0
  findings: SegmentFindings = NO_FINDINGS
  /** The file size at startup. These bytes may not be in the page cache. */
  coldBytes: number
  /** Whether the log file exists. False between a roll and the first write. */
  hasLog: boolean
  modifiedMs: number
  /** The indexes were sealed or have a new aborted transaction. They must be synced before the recovery point advances. */
  indexesUnsynced = false
  /** A power loss could restore removed batches. The epoch checkpoint syncs the file before it gives their offsets to another epoch. */
  mayRegainBatches = false
  /** Removed from the log by retention, truncation or compaction. */
  isRetired = false
  /** This process wrote the time index, or verified its last entry against the batches. */
  isTimeIndexVerified: boolean
  /**
   * An upper bound for the timestamps that corruption hides, or -1 if the indexes cover the whole segment.
   */
  unindexedMaxTimestampMs = -1
  formerIndexedOffset = -1
  /** The rebuild of the indexes that runs in the background. Setting it to null cancels the rebuild. */
  pendingRebuild: Promise<boolean> | null = null
  /** A background rebuild has finished, so another one would find nothing new. */
  wasRebuiltInBackground = false
  #bytesSinceEntry = 0
  /** Covers the batches that this process indexed, and the time index once that is loaded. */
  #maxTimestampMs = -1
  #offsetOfMaxTimestamp = -1
  #isTimeIndexRead: boolean
  #firstTimestampMs = UNKNOWN

  /** `suffix` is appended to the file names of a segment that is not live yet. */
  constructor(files: OpenFiles, dir: string, found: SegmentFiles, suffix = '') {
    const file = (role: SegmentFileRole): PooledFile =>
      new PooledFile(files, joinPath(dir, segmentFileName(found.baseOffset, role) + suffix))
    this.baseOffset = found.baseOffset
    this.log = file('log')
    this.offsetIndex = new OffsetIndex(file('index'), found.baseOffset, found.hasIndex)
    this.timeIndex = new TimeIndex(file('timeindex'), found.baseOffset, found.hasTimeIndex)
    this.transactionIndex = new TransactionIndex(
      file('txnindex'),
      found.hasTransactionIndex,
      file('txncrc'),
      found.hasTransactionChecksums === true,
    )

    this.sizeBytes = found.sizeBytes
    this.writtenBytes = found.sizeBytes
    this.syncedBytes = found.sizeBytes
    this.coldBytes = found.sizeBytes
    this.hasLog = found.hasLog
    this.modifiedMs = found.modifiedMs
    this.isTimeIndexVerified = found.sizeBytes === 0
    this.#isTimeIndexRead = found.sizeBytes === 0
    if (found.sizeBytes === 0) this.#firstTimestampMs = -1
  }

  /** A new segment, whose files do not exist yet. */
  static fresh(files: OpenFiles, dir: string, baseOffset: number, nowMs: number): Segment {
    return new Segment(files, dir, {
      baseOffset,
      sizeBytes: 0,
      hasLog: false,
      hasIndex: false,
      hasTimeIndex: false,
      hasTransactionIndex: false,
      modifiedMs: nowMs,
    })
  }

  /** A stand-in that indexes batches in memory, for `adoptIndexes`. */
  static indexDraft(files: OpenFiles, dir: string, baseOffset: number): Segment {
    const draft = Segment.fresh(files, dir, baseOffset, 0)
    for (const index of draft.indexFiles()) index.isDraft = true
    return draft
  }

  get maxTimestampMs(): number {
    if (!this.#isTimeIndexRead) this.#readTimeIndex()
    return this.#maxTimestampMs
  }

  /** The last offset of the batch with the max timestamp. */
  get offsetOfMaxTimestamp(): number {
    if (!this.#isTimeIndexRead) this.#readTimeIndex()
    return this.#offsetOfMaxTimestamp
  }

  /** The highest offset that an index has, or has had before a rebuild. Throws `DiskError`. */
  get lastIndexedOffset(): number {
    return Math.max(
      this.formerIndexedOffset,
      this.offsetIndex.last?.offset ?? -1,
      this.timeIndex.last?.offset ?? -1,
    )
  }

  #readTimeIndex(): void {
    const { last } = this.timeIndex
    this.#isTimeIndexRead = true
    if (last === null || last.timestampMs < this.#maxTimestampMs) return
    this.#maxTimestampMs = last.timestampMs
    this.#offsetOfMaxTimestamp = last.offset
  }

  /** The max timestamp of the first batch, or -1 if the segment is empty. Loaded on first use. Throws `DiskError`. */
  get firstTimestampMs(): number {
    if (Number.isNaN(this.#firstTimestampMs)) {
      const header = Buffer.allocUnsafe(BATCH_HEADER_BYTES)
      const bytesRead = this.writtenBytes === 0 ? 0 : this.log.use().readSync(header, 0, header.length, 0)
      this.#firstTimestampMs = bytesRead === header.length ? maxTimestamp(header, 0) : -1
    }
    return this.#firstTimestampMs
  }

  /** Creates the log file, which a new segment otherwise gets at its first write. Throws `DiskError`. */
  createFile(): void {
    this.log.useOrCreate()
    this.hasLog = true
  }

  /** Whether `lastOffset` fits into the int32 relative offsets of the indexes. */
  fitsOffset(lastOffset: number): boolean {
    return lastOffset - this.baseOffset <= RELATIVE_OFFSET_MAX
  }

  isIndexFull(indexBytesMax: number): boolean {
    return this.offsetIndex.isFull(indexBytesMax) || this.timeIndex.isFull(indexBytesMax)
  }

  /** Call for each written batch, in order. If an index cannot be opened, the next batch retries. */
  indexBatch(batch: BatchInfo, position: number, indexIntervalBytes: number): void {
    const lastOffset = batch.baseOffset + batch.lastOffsetDelta
    if (batch.maxTimestampMs > this.#maxTimestampMs) {
      this.#maxTimestampMs = batch.maxTimestampMs
      this.#offsetOfMaxTimestamp = lastOffset
    }
    if (position === 0) this.#firstTimestampMs = batch.maxTimestampMs

    if (this.#bytesSinceEntry > indexIntervalBytes) {
      this.offsetIndex.append(lastOffset, position)
      this.#indexMaxTimestamp()
      this.#bytesSinceEntry = 0
    }
    this.#bytesSinceEntry += batch.sizeBytes
  }

  #indexMaxTimestamp(): void {
    if (this.maxTimestampMs >= 0)
      this.timeIndex.appendIfLater(this.#maxTimestampMs, this.#offsetOfMaxTimestamp)
  }

  /** Adds the final time index entry and flushes both indexes. No batch may follow. */
  seal(): void {
    if (this.writtenBytes === 0) return
    this.#indexMaxTimestamp()
    this.offsetIndex.entries.flush()
    this.timeIndex.entries.flush()
    this.indexesUnsynced = true
  }

  /** Like `seal`, for the active segment at a clean shutdown. An empty index gets no file. */
  complete(): void {
    if (this.writtenBytes === 0) return
    this.#indexMaxTimestamp()
    for (const { entries } of [this.offsetIndex, this.timeIndex]) {
      if (entries.count > 0) entries.flush()
      // Startup does not rebuild indexes after a clean shutdown, so they must be synced.
      if (entries.isDirty || entries.hasBufferedEntries) this.indexesUnsynced = true
    }
  }

  /** Clears the offset and time indexes. The caller rebuilds them by calling `indexBatch` for every batch. */
  resetIndexes(): void {
    this.offsetIndex.entries.reset()
    this.timeIndex.entries.reset()
    this.isTimeIndexVerified = true
    this.unindexedMaxTimestampMs = -1
    this.#bytesSinceEntry = 0
    this.#maxTimestampMs = -1
    this.#offsetOfMaxTimestamp = -1
    this.#isTimeIndexRead = true
    this.#firstTimestampMs = UNKNOWN
  }

  /** Call after `resetIndexes`. The next `indexBatch` continues where the draft has stopped. */
  adoptIndexes(draft: Segment): void {
    this.offsetIndex.entries.adopt(draft.offsetIndex.entries)
    this.timeIndex.entries.adopt(draft.timeIndex.entries)
    this.#bytesSinceEntry = draft.#bytesSinceEntry
    this.#maxTimestampMs = draft.#maxTimestampMs
    this.#offsetOfMaxTimestamp = draft.#offsetOfMaxTimestamp
  }

  /** Truncates the log file at `position`. Does not change the indexes. */
  truncateFile(position: number): void {
    this.wasRebuiltInBackground = false
    if (this.hasLog && this.log.use().sizeBytes() > position) this.log.use().truncateSync(position)
    this.sizeBytes = position
    this.writtenBytes = position
    this.syncedBytes = Math.min(this.syncedBytes, position)
    this.verifiedBytes = Math.min(this.verifiedBytes, position)
    this.coldBytes = Math.min(this.coldBytes, position)
    const ranges = this.findings.ranges.filter(({ startPosition }) => startPosition < position)
    this.findings = { ...this.findings, ranges }
  }

  /** Removes index entries at or above `offset`. The max timestamp is reloaded on next use. */
  truncateIndexes(offset: number): void {
    this.offsetIndex.truncateTo(offset)
    this.timeIndex.truncateTo(offset)
    // The max timestamp now comes from an older entry, which may be corrupt.
    if (this.timeIndex.entries.count > 0) this.isTimeIndexVerified = false
    this.transactionIndex.truncateTo(offset)
    this.#bytesSinceEntry = 0
    this.#maxTimestampMs = -1
    this.#offsetOfMaxTimestamp = -1
    this.#isTimeIndexRead = this.writtenBytes === 0
    if (this.writtenBytes === 0) this.#firstTimestampMs = -1
  }

  /** Records a timestamp found by scanning past the last index entry. */
  raiseMaxTimestamp(timestampMs: number, offset: number): void {
    if (timestampMs <= this.maxTimestampMs) return
    this.#maxTimestampMs = timestampMs
    this.#offsetOfMaxTimestamp = offset
  }

  indexFiles(): readonly IndexFile[] {
    const { offsetIndex, timeIndex, transactionIndex } = this
    return [offsetIndex.entries, timeIndex.entries, transactionIndex.entries, transactionIndex.checksums]
  }

  /** The log file comes last. Its presence determines whether the segment exists. */
  pooledFiles(): readonly PooledFile[] {
    return [...this.indexFiles().map(({ file }) => file), this.log]
  }

  closeFiles(): void {
    this.pendingRebuild = null
    for (const file of this.pooledFiles()) file.close()
  }
}
