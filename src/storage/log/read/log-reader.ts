/**
 * Reads whole batches, from the cache of recent appends or from the segment files into pooled buffers.
 *
 * The tail is in the page cache and is read synchronously. Older data is read asynchronously, unless `CachedReads` admits it.
 * Leading batches that compaction emptied are skipped if records follow, so a consumer never stalls on them.
 *
 * The reader verifies every batch that it reads from a file. After an invalid batch, it requests a check of the segment and
 * repeats the read. The repeated read fails only if it begins in a corrupt range. If the segment is valid there, the index was
 * wrong, and the reader rebuilds it.
 *
 * A caller that reads large, committed batches in sequence gets a file region instead of buffers, if it sets
 * `acceptsRegion`.
 */

import { offsetsText } from '../../../common/reports/corruption.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, lastOffset } from '../../../protocol/records/batch.ts'
import { DiskError, type RegionLimits } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { isTransient } from '../../disk-errors.ts'
import type { CorruptRange } from '../../scrub/corrupt-range.ts'
import { isLocalLoss } from '../../scrub/salvage-read.ts'
import { startIndexRebuild } from '../../segment/index-rebuild.ts'
import type { Segment } from '../../segment/segment.ts'
import { NO_EPOCHS } from '../leader-epoch-cache.ts'
import type { LogState } from '../log-state.ts'
import type { PartitionLog } from '../partition-log.ts'
import { type Selection, selectBatches } from './batch-selection.ts'
import {
  borrowedSlice,
  type LogSlice,
  type ReadFailure,
  type ReadOptions,
  type ReadOutcome,
} from './read-outcome.ts'
import { selectRegion } from './region-selection.ts'

export interface ReaderOwner {
  diskFailed(error: DiskError): void
  readonly log: Pick<PartitionLog, 'corruption' | 'isOffline' | 'integrity'>
}

type ReadDone = (outcome: ReadOutcome) => void

/** Extra bytes to read after an index lookup, which lands before the first wanted batch. */
const SEEK_SLACK_BYTES = 8 * 1024
const CHUNK_BYTES_MIN = 4 * 1024
/** The retries of one read: enough to check its segment, rebuild the index, and check the segments that follow. */
const FAULTS_MAX = 4

export function emptySlice(offset: number): LogSlice {
  return { ok: true, buffers: [], sizeBytes: 0, baseOffset: offset, nextOffset: offset, release() {} }
}

export function readFailure(errorCode: number, message: string): ReadFailure {
  return { ok: false, errorCode, message }
}

const CURSORS_MAX = 8

interface ReadCursor {
  readonly offset: number
  readonly segment: Segment
  /** The position in `segment` at which to continue reading from `offset`. */
  readonly position: number
  /**
   * How many reads may continue from here with a file region, whose checksums are not verified. Each read of large
   * batches that ends here adds one. So when a follower rejects its region and fetches the same offset again, that read
   * is verified.
   */
  regionReads: number
}

/**
 * Caches the file positions at which recent reads ended, so that sequential readers need no index lookup.
 *
 * A few entries suffice for the followers and consumers at the tail. The oldest entry is overwritten.
 */
class ReadCursors {
  #cursors: ReadCursor[] = []
  #next = 0

  find(offset: number, segment: Segment): ReadCursor | undefined {
    return this.#cursors.find((cursor) => cursor.offset === offset && cursor.segment === segment)
  }

  remember(cursor: ReadCursor): void {
    const known = this.find(cursor.offset, cursor.segment)
    if (known !== undefined) {
      known.regionReads = Math.min(CURSORS_MAX, known.regionReads + cursor.regionReads)
      return
    }
    this.#cursors[this.#next] = cursor
    this.#next = (this.#next + 1) % CURSORS_MAX
  }

  clear(): void {
    this.#cursors = []
    this.#next = 0
  }
}

export class LogReader {
  readonly state: LogState
  readonly owner: ReaderOwner
  readonly cursors = new ReadCursors()

  constructor(state: LogState, owner: ReaderOwner) {
    this.state = state
    this.owner = owner
  }

  read(fromOffset: number, options: ReadOptions, done: ReadDone, faults = 0): void {
    const { state } = this
    const { isOffline, corruption } = this.owner.log
    const corruptFrom =
      corruption === null || options.includesUnusable ? Number.POSITIVE_INFINITY : corruption.offset
    if (isOffline) {
      done(readFailure(errorCode.KAFKA_STORAGE_ERROR, 'the log directory is offline'))
      return
    }
    const startOffset = options.includesDeleted ? state.segments.first.baseOffset : state.logStartOffset
    if (!(fromOffset >= startOffset && fromOffset <= state.logEndOffset)) {
      const range = `[${startOffset}, ${state.logEndOffset}]`
      done(readFailure(errorCode.OFFSET_OUT_OF_RANGE, `offset ${fromOffset} is outside the range ${range}`))
      return
    }
    if (fromOffset >= corruptFrom) {
      done(readFailure(errorCode.KAFKA_STORAGE_ERROR, `the log is corrupt from offset ${corruptFrom}`))
      return
    }

    const bound = Math.min(options.upperBoundOffset, state.writtenOffset, corruptFrom)
    if (fromOffset >= bound) {
      done(emptySlice(fromOffset))
      return
    }

    const recent = state.environment.recentAppends.read(state, fromOffset, bound, options.sizeBytesMax)
    if (recent === null) new ReadJob(this, fromOffset, bound, options, done, faults).run()
    else done(recent)
  }
}

class ReadJob {
  readonly #reader: LogReader
  readonly #fromOffset: number
  readonly #bound: number
  readonly #options: ReadOptions
  readonly #done: ReadDone
  readonly #truncationCount: number
  #segment: Segment
  #position: number
  /** The offset after the batch that ends at the position, or -1 at an index entry. */
  #expectedOffset: number
  /** The first corrupt range of the segment that ends above `fromOffset`. */
  #nextRange: CorruptRange | undefined
  /** How many earlier attempts at this read have met a fault. */
  readonly #faults: number
  /** The offset of the index entry that gave the position, until a batch confirms it. Otherwise -1. */
  #indexedOffset = -1
  readonly #cursor: ReadCursor | undefined
  #neededBytes = 0
  #skippedEmpty = false
  readonly #buffers: Buffer[] = []
  readonly #acquired: Buffer[] = []
  #sizeBytes = 0
  #baseOffset: number
  #nextOffset: number

  constructor(
    reader: LogReader,
    fromOffset: number,
    bound: number,
    options: ReadOptions,
    done: ReadDone,
    faults: number,
  ) {
    this.#faults = faults
    this.#reader = reader
    this.#fromOffset = fromOffset
    this.#bound = bound
    this.#options = options
    this.#done = done
    this.#truncationCount = reader.state.truncationCount
    this.#baseOffset = fromOffset
    this.#nextOffset = fromOffset
    const { segments } = reader.state
    this.#segment = segments.at(Math.max(0, segments.indexOf(fromOffset))) ?? segments.active
    this.#nextRange = this.#segment.findings.ranges.find(({ toOffset }) => toOffset > fromOffset)
    this.#cursor = faults === 0 ? reader.cursors.find(fromOffset, this.#segment) : undefined
    this.#position = this.#cursor?.position ?? -1
    this.#expectedOffset = fromOffset
  }

  /** Where the valid bytes end. */
  get #endPosition(): number {
    return this.#nextRange?.startPosition ?? this.#segment.writtenBytes
  }

  get #endOffset(): number {
    const { segments, logEndOffset } = this.#reader.state
    return this.#nextRange?.fromOffset ?? segments.nextBaseOffset(this.#segment) ?? logEndOffset
  }

  get #allowsGaps(): boolean {
    return this.#reader.state.config.compacts || this.#segment.findings.hasGaps
  }

  /** Reads chunks until the result is full or the upper bound is reached. */
  run(): void {
    try {
      if (this.#finishWithRegion() || (this.#position < 0 && !this.#seek())) return
      for (;;) {
        while (this.#position >= this.#endPosition) if (!this.#enterNextSegment()) return
        const length = this.#chunkLength()
        const buffer = this.#reader.state.environment.buffers.acquire(length)
        const bytesRead = this.#readChunk(buffer, length)
        if (bytesRead === null || !this.#consumeChunk(buffer, bytesRead)) return
      }
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Returns null if the read continues in the thread pool. If it throws, it has released the buffer. */
  #readChunk(buffer: Buffer, length: number): number | null {
    try {
      const file = this.#segment.log.use()
      if (this.#isWarm() || this.#reader.state.environment.cachedReads.admits(file, this.#position, length))
        return file.readSync(buffer, 0, length, this.#position)
      this.#readCold(buffer, length)
      return null
    } catch (error) {
      this.#reader.state.environment.buffers.release(buffer)
      throw error
    }
  }

  get #regionLimits(): RegionLimits {
    return this.#reader.state.environment.disk.regionLimits ?? limits
  }

  /** Completes the read with a file region. Returns false if the batches must be read into buffers instead. */
  #finishWithRegion(): boolean {
    const cursor = this.#cursor
    if (!this.#options.acceptsRegion || !cursor?.regionReads || this.#sizeBytes > 0) return false
    const { state, cursors } = this.#reader
    const segment = this.#segment
    const position = this.#position
    const bounds = {
      position,
      fromOffset: this.#fromOffset,
      boundOffset: this.#bound,
      segmentEndOffset: this.#endOffset,
      epochOf: state.epochs.lookup(),
      sizeBytesMax: this.#options.sizeBytesMax,
    }
    const selected = selectRegion(segment, bounds, this.#regionLimits)
    // Send only committed batches as a region. The socket keeps references to the file's pages, and a truncation would
    // change those pages in place.
    if (selected === null || selected.nextOffset > state.highWatermark) return false

    const { sizeBytes, nextOffset } = selected
    cursor.regionReads--
    cursors.remember({ offset: nextOffset, segment, position: position + sizeBytes, regionReads: 1 })
    if (position <= segment.verifiedBytes)
      segment.verifiedBytes = Math.max(segment.verifiedBytes, position + sizeBytes)
    if (nextOffset >= this.#bound) state.hasTailReader = true
    const isIntact = (): boolean => state.truncationCount === this.#truncationCount
    const region = { file: segment.log.pin(), position, length: sizeBytes, isIntact }
    const slice = { buffers: [], region, sizeBytes, baseOffset: this.#fromOffset, nextOffset }
    this.#done(borrowedSlice(slice, () => segment.log.unpin()))
    return true
  }

  /**
   * Seeks to a position before the wanted batch, because only the preceding batch can confirm its base offset. Returns
   * whether to continue.
   */
  #seek(): boolean {
    const { offsetIndex, findings, baseOffset } = this.#segment
    if (this.#nextRange !== undefined && this.#nextRange.fromOffset <= this.#fromOffset)
      return this.#failIn(this.#nextRange)
    const passed = findings.ranges.findLast(({ toOffset }) => toOffset <= this.#fromOffset)
    const entry = offsetIndex.floor(this.#fromOffset - 1)
    this.#position = passed?.endPosition ?? 0
    this.#expectedOffset = passed?.toOffset ?? baseOffset
    if (entry.position <= this.#position) return true

    this.#position = entry.position
    this.#expectedOffset = -1
    this.#indexedOffset = Math.max(0, entry.offset)
    return entry.position < this.#endPosition || this.#onFault('an index entry points past the segment')
  }

  /** Returns whether to continue. */
  #enterNextSegment(): boolean {
    if (this.#sizeBytes > 0) return this.#finish()
    if (this.#segment.isRetired) {
      // Compaction may have merged this segment with its successors. Restart, or their records would be skipped.
      this.#reader.read(this.#fromOffset, this.#options, this.#done)
      return false
    }
    if (this.#nextRange !== undefined)
      return this.#skippedEmpty ? this.#finish() : this.#failIn(this.#nextRange)
    if (this.#expectedOffset < Math.min(this.#endOffset, this.#bound) && !this.#segment.findings.hasGaps)
      return this.#onFault(`offsets from ${this.#expectedOffset} on are missing`)

    const next = this.#reader.state.segments.all.find(
      ({ baseOffset }) => baseOffset > this.#segment.baseOffset,
    )
    if (next === undefined || next.baseOffset >= this.#bound) return this.#finish()
    this.#segment = next
    this.#position = 0
    this.#expectedOffset = next.baseOffset
    this.#nextRange = next.findings.ranges[0]
    return true
  }

  #chunkLength(): number {
    const left = this.#endPosition - this.#position
    const wanted =
      Math.max(0, this.#options.sizeBytesMax - this.#sizeBytes) +
      (this.#expectedOffset >= this.#fromOffset ? 0 : SEEK_SLACK_BYTES)
    const length = Math.max(CHUNK_BYTES_MIN, Math.min(wanted, limits.readChunkBytes), this.#neededBytes)
    return Math.min(left, length)
  }

  /** Whether this process wrote the bytes recently, so that they are probably in the page cache. */
  #isWarm(): boolean {
    const segment = this.#segment
    if (this.#position < segment.coldBytes) return false
    const { segments } = this.#reader.state
    let bytesToEnd = segment.writtenBytes - this.#position
    for (let i = segments.count - 1; bytesToEnd <= limits.warmTailBytes; i--) {
      const later = segments.at(i)
      if (later === undefined || later.baseOffset <= segment.baseOffset) return true
      bytesToEnd += later.writtenBytes
    }
    return false
  }

  #readCold(buffer: Buffer, length: number): void {
    const { log } = this.#segment
    log.pin().read(buffer, 0, length, this.#position, (error, bytesRead) => {
      log.unpin()
      const reader = this.#reader
      // The log was truncated during the read, so restart it.
      if (reader.state.truncationCount !== this.#truncationCount) {
        reader.state.environment.buffers.release(buffer)
        this.#releaseBuffers()
        reader.read(this.#fromOffset, this.#options, this.#done)
        return
      }
      if (error !== null) {
        reader.state.environment.buffers.release(buffer)
        this.#fail(error)
        return
      }
      try {
        if (this.#consumeChunk(buffer, bytesRead)) this.run()
      } catch (failure) {
        this.#fail(failure)
      }
    })
  }

  /** Adds the wanted batches of a chunk to the result. Returns whether to continue. */
  #consumeChunk(buffer: Buffer, bytesRead: number): boolean {
    const isLastChunk = this.#position + bytesRead >= this.#endPosition
    const epochOf = this.#segment.findings.contradictsEpochs ? NO_EPOCHS : this.#reader.state.epochs.lookup()
    // An index entry that points to a later batch would skip records. An entry that Kafka wrote may point to an earlier
    // batch, which is harmless.
    const isIndexWrong =
      this.#indexedOffset >= 0 &&
      bytesRead >= BATCH_HEADER_BYTES &&
      lastOffset(buffer, 0) > this.#indexedOffset

    const selection = selectBatches(buffer, bytesRead, {
      fromOffset: this.#fromOffset,
      boundOffset: this.#bound,
      segmentEndOffset: this.#endOffset,
      baseOffsetMin: this.#expectedOffset,
      spaceBytes: this.#options.sizeBytesMax - this.#sizeBytes,
      allowsOversizedFirst: this.#options.atLeastOneBatch && this.#sizeBytes === 0,
      skipsEmpty: this.#options.skipsEmptyBatches && this.#sizeBytes === 0,
      checks: { allowsGaps: this.#allowsGaps, isLastChunk, epochOf },
    })
    if ((selection.fault !== null && selection.sizeBytes === 0) || isIndexWrong) {
      this.#reader.state.environment.buffers.release(buffer)
      return this.#onFault(selection.fault ?? 'an index entry points to another record batch')
    }

    this.#expectedOffset = selection.nextOffset
    this.#skippedEmpty ||= selection.skippedEmpty
    if (this.#position <= this.#segment.verifiedBytes) {
      this.#segment.verifiedBytes = Math.max(
        this.#segment.verifiedBytes,
        this.#position + selection.endPosition,
      )
    }

    if (selection.sizeBytes > 0) {
      if (this.#sizeBytes === 0) this.#baseOffset = selection.baseOffset
      this.#buffers.push(buffer.subarray(selection.startPosition, selection.endPosition))
      this.#acquired.push(buffer)
      this.#sizeBytes += selection.sizeBytes
      this.#nextOffset = selection.nextOffset
    } else this.#reader.state.environment.buffers.release(buffer)
    return this.#advance(selection, bytesRead)
  }

  #advance({ end, fault, endPosition: consumedBytes, neededBytes }: Selection, bytesRead: number): boolean {
    this.#position += consumedBytes
    if (fault !== null) return this.#onFault(fault)
    // Avoid another read if the next batch cannot fit.
    const leftBytes = this.#options.sizeBytesMax - this.#sizeBytes
    const isFull = this.#sizeBytes > 0 && leftBytes < Math.max(neededBytes, BATCH_HEADER_BYTES)
    if (end === 'stop' || isFull) return this.#finish()

    // The chunk ended inside a batch. The next read starts at that batch and covers all of it.
    const isStuck =
      consumedBytes === 0 && (bytesRead < BATCH_HEADER_BYTES || neededBytes === this.#neededBytes)
    const batchBytesMax = Math.max(limits.plausibleBatchBytesMax, this.#segment.findings.batchBytesMax)
    if (
      isStuck ||
      neededBytes - BATCH_HEADER_BYTES > Math.min(batchBytesMax, this.#endPosition - this.#position)
    )
      return this.#onFault('a record batch has an invalid length')

    this.#neededBytes = neededBytes
    if (
      neededBytes > this.#options.sizeBytesMax &&
      this.#options.gate?.admitsOversized(neededBytes) === false
    ) {
      this.#done(emptySlice(this.#fromOffset))
      return false
    }
    if (consumedBytes > 0) this.#indexedOffset = -1
    return true
  }

  #finish(): false {
    if (this.#sizeBytes === 0) {
      if (this.#skippedEmpty) {
        // There are only empty batches up to the bound. Return them, so that the consumer can advance.
        this.#reader.read(this.#fromOffset, { ...this.#options, skipsEmptyBatches: false }, this.#done)
      } else this.#done(emptySlice(this.#fromOffset))
      return false
    }
    this.#reader.cursors.remember({
      offset: this.#nextOffset,
      segment: this.#segment,
      position: this.#position,
      regionReads: Number(
        batchSizeBytes(this.#buffers[0] as Buffer, 0) >= this.#regionLimits.regionBatchBytesMin,
      ),
    })

    const acquired = this.#acquired
    const { buffers } = this.#reader.state.environment
    if (this.#nextOffset >= this.#bound) this.#reader.state.hasTailReader = true
    const slice = {
      buffers: this.#buffers,
      sizeBytes: this.#sizeBytes,
      baseOffset: this.#baseOffset,
      nextOffset: this.#nextOffset,
    }
    this.#done(
      borrowedSlice(slice, () => {
        for (const buffer of acquired) buffers.release(buffer)
      }),
    )
    return false
  }

  #releaseBuffers(): void {
    for (const buffer of this.#acquired.splice(0)) this.#reader.state.environment.buffers.release(buffer)
  }

  #onFault(reason: string): false {
    const { owner } = this.#reader
    if (this.#sizeBytes > 0) {
      // Return the valid batches. The next read begins at the fault, which may be repaired by then.
      owner.log.integrity.suspect(this.#segment)
      return this.#finish()
    }

    const hadGaps = this.#segment.findings.hasGaps
    const retry = (): void => {
      // A newly found compaction gap does not count as a fault: a read may cross many emptied segments.
      const faults = this.#segment.findings.hasGaps === hadGaps ? this.#faults + 1 : this.#faults
      this.#reader.read(this.#fromOffset, this.#options, this.#done, faults)
    }
    if (this.#faults >= FAULTS_MAX) this.#done(readFailure(errorCode.KAFKA_STORAGE_ERROR, reason))
    else if (this.#faults === 1 && this.#indexedOffset >= 0 && !this.#segment.isRetired) {
      const rebuild = startIndexRebuild(this.#reader.state, this.#segment)
      if (rebuild === null) retry()
      else void rebuild.then(retry)
    } else owner.log.integrity.suspect(this.#segment, retry)
    return false
  }

  #failIn(range: CorruptRange): false {
    const message = `the log is corrupt at ${offsetsText(range)}: ${range.reason}`
    const pending = {
      failure: message,
      retry: pause(this.#reader.state.environment.clock, limits.repairRetryMsMin),
    }
    this.#done({ ...readFailure(errorCode.KAFKA_STORAGE_ERROR, message), pending })
    return false
  }

  #fail(error: unknown): void {
    this.#releaseBuffers()
    if (!(error instanceof DiskError)) throw error
    if (error.code === 'ENOENT' && this.#segment.isRetired) {
      // Retention or compaction deleted the segment. Restart on the current segments.
      this.#reader.read(this.#fromOffset, this.#options, this.#done)
      return
    }

    const { log } = this.#segment
    if (
      this.#faults < FAULTS_MAX &&
      error.path === log.path &&
      isLocalLoss(this.#reader.state.environment.disk, log, error)
    ) {
      this.#reader.owner.log.integrity.suspect(this.#segment, () =>
        this.#reader.read(this.#fromOffset, this.#options, this.#done, this.#faults + 1),
      )
      return
    }

    if (!isTransient(error)) this.#reader.owner.diskFailed(error)
    this.#done(readFailure(errorCode.KAFKA_STORAGE_ERROR, error.message))
  }
}
