/**
 * Replaces one corrupt range of a segment with valid batches. A crash at any point loses no valid batch.
 *
 * The original batches overwrite the corrupt bytes in place. Other batches go into a copy of the segment, which is swapped in as
 * after a compaction.
 */

import { assert } from '../../common/assert.ts'
import { totalBytes } from '../../common/collections/total-bytes.ts'
import type { OffsetRange } from '../../common/reports/corruption.ts'
import {
  baseOffset,
  isCrcValid,
  lastOffset,
  leaderEpoch,
  maxTimestamp,
} from '../../protocol/records/batch.ts'
import { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import { CleanedOutput, createCleanedSegment } from '../cleanup/cleaned-segment.ts'
import { finishSwaps, removeCleaned, swapSegments } from '../cleanup/segment-swap.ts'
import { awaitStep } from '../disk-errors.ts'
import type { Log } from '../log/log.ts'
import { pathIn, syncLogDirectory } from '../log/log-state.ts'
import { syncOrDropEpochs } from '../log/metadata-files.ts'
import { readTransactionMarker } from '../producers/transaction-marker.ts'
import { allowGapsBelow } from '../recovery/tail-mark.ts'
import { readBatchInfo } from '../segment/batch-info.ts'
import { wholeBatch } from '../segment/batch-records.ts'
import { MISSING_BATCHES } from '../segment/first-segment-mark.ts'
import { hasValidMaxTimestamp } from '../segment/index-repair.ts'
import { PooledFile } from '../segment/open-files.ts'
import type { Segment } from '../segment/segment.ts'
import { CorruptBatchError, scanSegmentAsync } from '../segment/segment-scan-async.ts'
import type { CorruptRange } from './corrupt-range.ts'
import { salvageRead } from './salvage-read.ts'

/** The batches for a part of a range. */
export interface Piece extends OffsetRange {
  readonly batches: readonly Buffer[]
}

/** Resolves with the piece that begins at an offset, or null to leave the rest of the range corrupt. */
export type NextPiece = (fromOffset: number) => Promise<Piece | null>

/** An index entry has a position of 32 bits. */
const SEGMENT_BYTES_MAX = 2 ** 31 - 1

function sync(file: PooledFile): Promise<void> {
  return new Promise((resolve, reject) => file.sync((error) => (error === null ? resolve() : reject(error))))
}

/** All methods throw or reject with `DiskError`. Those that write return false if the log has changed or is busy. */
export class RangeReplacement {
  readonly range: CorruptRange
  readonly #log: Log
  readonly #segment: Segment
  readonly #truncationCount: number
  #hasAborts = false

  constructor(log: Log, segment: Segment, range: CorruptRange) {
    this.range = range
    this.#log = log
    this.#segment = segment
    this.#truncationCount = log.state.truncationCount
  }

  get isCurrent(): boolean {
    const { isOffline, isClosing, isTruncating, state } = this.#log
    if (isOffline || isClosing || isTruncating || state.truncationCount !== this.#truncationCount)
      return false
    return !this.#segment.isRetired && this.#segment.findings.ranges.includes(this.range)
  }

  get isAtSegmentEnd(): boolean {
    return this.range.endPosition === this.#segment.writtenBytes
  }

  readCorruptBytes(): Promise<Buffer> {
    return this.#read(this.range.startPosition, this.range.endPosition)
  }

  async #read(position: number, endPosition: number): Promise<Buffer> {
    const bytes = Buffer.alloc(endPosition - position)
    await new Promise<void>((resolve, reject) =>
      salvageRead(this.#log.state.environment.disk, this.#segment.log, bytes, position, (error) =>
        error === null ? resolve() : reject(error),
      ),
    )
    return bytes
  }

  async *#chunksOf({ startPosition, endPosition }: CorruptRange): AsyncGenerator<Buffer> {
    for (let at = startPosition; at < endPosition; at += limits.compactionChunkBytes)
      yield await this.#read(at, Math.min(endPosition, at + limits.compactionChunkBytes))
  }

  /** Copies the corrupt bytes to a file, and returns its path. Only an operator, or the deletion of the replica, removes it. */
  async keepAside(): Promise<string> {
    const { state } = this.#log
    const { fromOffset, toOffset, startPosition, endPosition } = this.range
    const path = pathIn(
      state,
      `offsets-${fromOffset}-${toOffset}.bytes-${startPosition}-${endPosition}.corrupt`,
    )
    const file = new PooledFile(state.environment.files, path)
    try {
      let position = 0
      file.useOrCreate()
      for await (const chunk of this.#chunksOf(this.range)) {
        file.use().writeSync([chunk], position)
        position += chunk.length
      }
      // The swap that removes the bytes from the segment syncs the directory first.
      await sync(file)
      return path
    } finally {
      file.close()
    }
  }

  /** Whether the segment can grow by this much. */
  hasSpaceFor(sizeBytes: number): boolean {
    return this.#segment.sizeBytes + sizeBytes <= SEGMENT_BYTES_MAX
  }

  #assertFits({ batches, fromOffset, toOffset }: Piece): void {
    let nextOffset = fromOffset
    for (const batch of batches) {
      assert(
        isCrcValid(batch, 0) && baseOffset(batch, 0) >= nextOffset,
        'a replacement is valid and in order',
      )
      nextOffset = lastOffset(batch, 0) + 1
    }
    assert(nextOffset <= toOffset && toOffset <= this.range.toOffset, 'a replacement stays within its range')
  }

  async overwrite(originals: readonly Buffer[]): Promise<boolean> {
    const segment = this.#segment
    const { startPosition, endPosition } = this.range
    this.#assertFits({ ...this.range, batches: originals })
    assert(totalBytes(originals) === endPosition - startPosition, 'only corrupt bytes are overwritten')
    if (!this.isCurrent || this.#log.state.environment.volume.isSlow) return false

    // The file may have been missing. Sync its directory before the write: after a failure, a check would accept unsynced
    // batches.
    segment.log.useOrCreate()
    await awaitStep((done) => syncLogDirectory(this.#log.state, done))
    if (!this.isCurrent) return false
    // Write synchronously, because a truncation must not give these positions to other batches while the write is in flight.
    segment.log.use().writeSync([Buffer.concat(originals)], startPosition)
    await sync(segment.log)
    if (!this.isCurrent) return false

    segment.findings = {
      ...segment.findings,
      ranges: segment.findings.ranges.filter((one) => one !== this.range),
    }
    const epochsSaved = this.#addMissingEpochs(originals)
    if (!this.#hasCompleteIndexes(originals)) this.#log.integrity.reindex(segment)
    await epochsSaved
    if (!this.#log.isOffline) this.#log.integrity.saveHint()
    return true
  }

  /**
   * If a lagging checkpoint lacks a valid batch's epoch, the batch counts as corrupt, and would be reported again after each
   * repair.
   */
  async #addMissingEpochs(originals: readonly Buffer[]): Promise<void> {
    const { state } = this.#log
    const added = originals.filter((batch) =>
      state.epochs.insert(leaderEpoch(batch, 0), baseOffset(batch, 0)),
    )
    if (added.length > 0) await awaitStep((done) => syncOrDropEpochs(state, done))
  }

  /** A rebuild may have ended at the corrupt range, also before a restart. */
  #hasCompleteIndexes(originals: readonly Buffer[]): boolean {
    const segment = this.#segment
    const { state } = this.#log
    if (segment.unindexedMaxTimestampMs >= 0) return false
    try {
      if (segment !== state.segments.active && !hasValidMaxTimestamp(state, segment)) return false
    } catch (error) {
      // Another part of the segment may be unreadable too.
      if (error instanceof DiskError) return false
      throw error
    }
    return originals.every((batch) => this.#isInTimeIndex(batch))
  }

  /** An index that was built while the batch was corrupt lacks its timestamp, or has it at a later batch. */
  #isInTimeIndex(batch: Buffer): boolean {
    const { maxTimestampMs, offsetOfMaxTimestamp, timeIndex } = this.#segment
    const timestampMs = maxTimestamp(batch, 0)
    if (timestampMs > maxTimestampMs) return false
    if (timestampMs === maxTimestampMs && offsetOfMaxTimestamp > lastOffset(batch, 0)) return false
    return (timeIndex.lastBefore(timestampMs + 1)?.offset ?? -1) <= lastOffset(batch, 0)
  }

  async rewrite(first: Piece, next: NextPiece): Promise<boolean> {
    const log = this.#log
    const { topic, partition, environment, segments } = log.state
    if (!this.isCurrent) return false
    if (environment.volume.spareBytes < this.#segment.sizeBytes)
      throw new DiskError('ENOSPC', this.#segment.log.path, 'no disk space for a copy of the segment')
    // An unusable log takes no appends, and must not write a producer snapshot.
    if (this.#segment === segments.active && log.corruption === null) log.roll(environment.clock.wallMs())
    await new Promise((resolve) => log.whenDurable(resolve))

    const isSwapped = await log.cleanup.rewriteExclusively(async () => {
      // The batches may bring back records that compaction had removed here.
      await new Promise<void>((resolve) =>
        environment.lowerCleanedOffset(topic, partition, this.range.fromOffset, resolve),
      )
      return this.isCurrent && (await this.#swapInCopy(first, next))
    })
    if (isSwapped) log.integrity.saveHint()
    return isSwapped === true
  }

  async #swapInCopy(first: Piece, next: NextPiece): Promise<boolean> {
    const { state, syncer, integrity } = this.#log
    const segment = this.#segment
    const { writtenBytes, findings, transactionIndex } = segment
    const isValid = (): boolean =>
      this.isCurrent && segment.sizeBytes === writtenBytes && segment.findings.ranges === findings.ranges
    await finishSwaps(state)
    if (!isValid()) return false
    const copy = createCleanedSegment(state, [segment])
    try {
      const output = new CleanedOutput(copy, state.config.indexIntervalBytes)
      const ranges = await this.#copyTo(output, () => this.#addPieces(output, first, next), isValid)
      if (!isValid()) return false
      // The source replica may have compacted the range.
      await awaitStep((done) => allowGapsBelow(state, this.range.toOffset, done))
      if (!isValid()) return false
      transactionIndex.copyTo(copy.transactionIndex)
      // If the segment was missing, its transaction index was lost too. Mark the copy's index, so that the next lookup rebuilds
      // it.
      if (this.#hasAborts) copy.transactionIndex.markCorrupt()
      await output.finish()
      copy.findings = { ...findings, ranges }
      if (ranges.length > 0)
        copy.unindexedMaxTimestampMs = Math.max(segment.maxTimestampMs, segment.unindexedMaxTimestampMs)
      return await swapSegments(state, syncer, [segment], copy, isValid)
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      integrity.suspect(segment)
      return false
    } finally {
      if (!state.segments.all.includes(copy)) removeCleaned(state, copy)
    }
  }

  /** Returns the offset that the pieces have reached. */
  async #addPieces(output: CleanedOutput, first: Piece, next: NextPiece): Promise<number> {
    const startPosition = output.position
    for (let piece = first; ;) {
      this.#assertFits(piece)
      for (const batch of piece.batches) {
        const info = readBatchInfo(batch, 0)
        this.#hasAborts ||= info.isControl && readTransactionMarker(batch, 0)?.isAbort === true
        await output.add(info, batch)
      }
      const following =
        piece.toOffset < this.range.toOffset && this.isCurrent ? await next(piece.toOffset) : null
      if (
        following === null ||
        !this.hasSpaceFor(output.position - startPosition + totalBytes(following.batches))
      )
        return piece.toOffset
      piece = following
    }
  }

  /** The other corrupt ranges are copied as they are. Returns them with their new positions. */
  async #copyTo(
    output: CleanedOutput,
    addPieces: () => Promise<number>,
    isValid: () => boolean,
  ): Promise<CorruptRange[]> {
    const { state } = this.#log
    const slicer = new TimeSlicer(state.environment.clock)
    const copyBatches = (position: number, endPosition: number): Promise<boolean> =>
      scanSegmentAsync(
        state,
        this.#segment,
        slicer,
        (info, chunk, at) => isValid() && output.add(info, Buffer.from(wholeBatch(chunk, at))),
        position,
        endPosition,
      )

    const moved: CorruptRange[] = []
    let position = 0
    for (const range of this.#segment.findings.ranges) {
      await copyBatches(position, range.startPosition)
      position = range.endPosition
      const fromOffset = range === this.range ? await addPieces() : range.fromOffset
      if (range === this.range && fromOffset === range.toOffset) continue
      const startPosition = output.position
      for await (const chunk of this.#chunksOf(range)) await output.addUnindexed(chunk)
      if (output.position === startPosition) await output.addUnindexed(MISSING_BATCHES)
      moved.push({ ...range, fromOffset, startPosition, endPosition: output.position })
    }
    await copyBatches(position, this.#segment.writtenBytes)
    return moved
  }
}
