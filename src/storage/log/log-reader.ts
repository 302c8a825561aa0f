/**
 * Reads whole batches, from the cache of recent appends or from the segment files into pooled buffers.
 *
 * The tail is in the page cache and is read synchronously. Older data is read asynchronously, and data from
 * before startup has its checksums verified on first read. A corrupt batch is never served. Leading batches
 * that compaction emptied are skipped if records follow, so a consumer never stalls on them.
 *
 * A reader that continues through large, committed batches gets a region of the file instead, if it accepts one.
 */
import { errorCode } from '../../protocol/errors.ts'
import { BATCH_HEADER_BYTES, baseOffset, batchSizeBytes } from '../../protocol/records/batch.ts'
import { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { isTransient } from '../disk-errors.ts'
import { ReadCursors } from '../segment/read-cursors.ts'
import type { Segment } from '../segment/segment.ts'
import { validPrefixEnd } from '../segment/segment-scan.ts'
import { type ChunkEnd, selectBatches } from './batch-selection.ts'
import type { LogState } from './log-state.ts'
import type { LogCorruption } from './partition-log.ts'
import {
  borrowedSlice,
  type LogSlice,
  type ReadFailure,
  type ReadOptions,
  type ReadOutcome,
} from './read-outcome.ts'
import { selectRegion } from './region-selection.ts'

export interface ReaderOwner {
  /** A batch at or after `offset` is corrupt. The log serves nothing from that offset on. */
  onCorruption(offset: number, reason: string): void
  diskFailed(error: DiskError): void
  /** Returns false if the indexes cannot be rebuilt. */
  rebuildIndexes(segment: Segment): boolean
  readonly log: { readonly corruption: LogCorruption | null; readonly isOffline: boolean }
}

type ReadDone = (outcome: ReadOutcome) => void

/** Extra bytes to read after an index lookup, which lands before the first wanted batch. */
const SEEK_SLACK_BYTES = 8 * 1024
const CHUNK_BYTES_MIN = 4 * 1024

export function emptySlice(offset: number): LogSlice {
  return { ok: true, buffers: [], sizeBytes: 0, baseOffset: offset, nextOffset: offset, release() {} }
}

export function readFailure(errorCode: number, message: string): ReadFailure {
  return { ok: false, errorCode, message }
}

export class LogReader {
  readonly state: LogState
  readonly owner: ReaderOwner
  readonly cursors = new ReadCursors()

  constructor(state: LogState, owner: ReaderOwner) {
    this.state = state
    this.owner = owner
  }

  read(fromOffset: number, options: ReadOptions, done: ReadDone): void {
    const { state } = this
    const { isOffline, corruption } = this.owner.log
    const corruptFrom = corruption?.offset ?? Number.POSITIVE_INFINITY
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
    if (recent === null) new ReadJob(this, fromOffset, bound, options, done).run()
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
  /** The position is known to be the start of the next wanted batch. */
  #isExact: boolean
  /** The offset of the index entry that gave the position, until a batch confirms it. Otherwise -1. */
  #indexedOffset = -1
  /** The previous read ended here, and had large batches. */
  readonly #expectsLargeBatches: boolean
  #neededBytes = 0
  #skippedEmpty = false
  readonly #buffers: Buffer[] = []
  readonly #acquired: Buffer[] = []
  #sizeBytes = 0
  #baseOffset: number
  #nextOffset: number

  constructor(reader: LogReader, fromOffset: number, bound: number, options: ReadOptions, done: ReadDone) {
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
    const cursor = reader.cursors.find(fromOffset, this.#segment)
    this.#position = cursor?.position ?? -1
    this.#isExact = cursor !== undefined
    this.#expectsLargeBatches = cursor?.hadLargeBatches === true
  }

  /** Reads chunks until the result is full or the upper bound is reached. */
  run(): void {
    try {
      if (this.#finishWithRegion()) return
      if (this.#position < 0) {
        const entry = this.#segment.offsetIndex.floor(this.#fromOffset)
        this.#position = entry.position
        this.#indexedOffset = entry.position > 0 ? entry.offset : -1
      }
      for (;;) {
        const isAtEnd = this.#position >= this.#segment.writtenBytes
        if (isAtEnd && this.#sizeBytes === 0 && this.#segment.isRetired) {
          // Compaction may have merged this segment with its successors. Restart, or their records would be
          // skipped.
          this.#reader.read(this.#fromOffset, this.#options, this.#done)
          return
        }
        if (isAtEnd && !this.#enterNextSegment()) {
          this.#finish()
          return
        }
        const length = this.#chunkLength()
        const buffer = this.#reader.state.environment.buffers.acquire(length)
        if (!this.#isWarm()) {
          this.#readCold(buffer, length)
          return
        }
        const bytesRead = this.#segment.log.use().readSync(buffer, 0, length, this.#position)
        if (!this.#consumeChunk(buffer, bytesRead)) return
      }
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Returns false if the batches must be read. */
  #finishWithRegion(): boolean {
    if (!this.#options.acceptsRegion || !this.#expectsLargeBatches || this.#sizeBytes > 0) return false
    const { state, cursors } = this.#reader
    const segment = this.#segment
    const position = this.#position
    const selected = selectRegion(segment, {
      position,
      fromOffset: this.#fromOffset,
      boundOffset: this.#bound,
      segmentEndOffset: state.segments.nextBaseOffset(segment) ?? state.logEndOffset,
      sizeBytesMax: this.#options.sizeBytesMax,
    })
    // A socket holds on to the file's pages, and a truncation changes them in place. So they must be committed.
    if (selected === null || selected.nextOffset > state.highWatermark) return false

    const { sizeBytes, nextOffset } = selected
    cursors.remember({ offset: nextOffset, segment, position: position + sizeBytes, hadLargeBatches: true })
    if (position <= segment.verifiedBytes)
      segment.verifiedBytes = Math.max(segment.verifiedBytes, position + sizeBytes)
    if (nextOffset >= this.#bound) state.hasTailReader = true
    const isIntact = (): boolean => state.truncationCount === this.#truncationCount
    const region = { file: segment.log.pin(), position, length: sizeBytes, isIntact }
    const slice = { buffers: [], region, sizeBytes, baseOffset: this.#fromOffset, nextOffset }
    this.#done(borrowedSlice(slice, () => segment.log.unpin()))
    return true
  }

  #enterNextSegment(): boolean {
    if (this.#sizeBytes > 0) return false
    const { segments } = this.#reader.state
    const next = segments.all.find((segment) => segment.baseOffset > this.#segment.baseOffset)
    if (next === undefined || next.baseOffset >= this.#bound) return false
    this.#segment = next
    this.#position = 0
    return next.writtenBytes > 0 || this.#enterNextSegment()
  }

  #chunkLength(): number {
    const left = this.#segment.writtenBytes - this.#position
    const wanted =
      Math.max(0, this.#options.sizeBytesMax - this.#sizeBytes) + (this.#isExact ? 0 : SEEK_SLACK_BYTES)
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
    // The batch at an index entry must contain the entry's offset. A later batch would skip records.
    const isIndexWrong =
      this.#indexedOffset >= 0 &&
      bytesRead >= BATCH_HEADER_BYTES &&
      baseOffset(buffer, 0) > this.#indexedOffset
    if (isIndexWrong && this.#retryWithRebuiltIndex()) {
      this.#reader.state.environment.buffers.release(buffer)
      return true
    }

    const { segments, logEndOffset } = this.#reader.state
    const selection = selectBatches(buffer, bytesRead, {
      fromOffset: this.#fromOffset,
      boundOffset: this.#bound,
      segmentEndOffset: segments.nextBaseOffset(this.#segment) ?? logEndOffset,
      baseOffsetMin: this.#isExact ? this.#nextOffset : -1,
      spaceBytes: this.#options.sizeBytesMax - this.#sizeBytes,
      allowsOversizedFirst: this.#options.atLeastOneBatch && this.#sizeBytes === 0,
      skipsEmpty: this.#options.skipsEmptyBatches && this.#sizeBytes === 0,
      verifyFrom: this.#segment.verifiedBytes - this.#position,
      verifyTo: this.#segment.coldBytes - this.#position,
    })
    if (selection.fault !== null) {
      this.#reader.state.environment.buffers.release(buffer)
      return this.#retryWithRebuiltIndex() || this.#failCorrupt(selection.fault)
    }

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
    return this.#advance(selection.end, selection.endPosition, selection.neededBytes, bytesRead)
  }

  #advance(end: ChunkEnd, consumedBytes: number, neededBytes: number, bytesRead: number): boolean {
    this.#position += consumedBytes
    // Avoid another read if the next batch cannot fit.
    const leftBytes = this.#options.sizeBytesMax - this.#sizeBytes
    const isFull = this.#sizeBytes > 0 && leftBytes < Math.max(neededBytes, BATCH_HEADER_BYTES)
    if (end === 'stop' || isFull) {
      this.#finish()
      return false
    }
    // The chunk ended inside a batch. The next read starts at that batch and covers all of it.
    this.#neededBytes = neededBytes
    this.#isExact ||= this.#sizeBytes > 0
    if (consumedBytes === 0 && bytesRead >= this.#segment.writtenBytes - this.#position) {
      return this.#retryWithRebuiltIndex() || this.#failCorrupt('the segment ends inside a record batch')
    }
    if (
      neededBytes > this.#options.sizeBytesMax &&
      this.#options.gate?.admitsOversized(neededBytes) === false
    ) {
      this.#done(emptySlice(this.#fromOffset))
      return false
    }
    this.#indexedOffset = -1
    return true
  }

  #finish(): void {
    if (this.#sizeBytes === 0) {
      if (this.#skippedEmpty) {
        // There are only empty batches up to the bound. Return them, so that the consumer can advance.
        this.#reader.read(this.#fromOffset, { ...this.#options, skipsEmptyBatches: false }, this.#done)
      } else this.#done(emptySlice(this.#fromOffset))
      return
    }
    this.#reader.cursors.remember({
      offset: this.#nextOffset,
      segment: this.#segment,
      position: this.#position,
      hadLargeBatches: batchSizeBytes(this.#buffers[0] as Buffer, 0) >= limits.regionBatchBytesMin,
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
  }

  #releaseBuffers(): void {
    for (const buffer of this.#acquired.splice(0)) this.#reader.state.environment.buffers.release(buffer)
  }

  /** The index entry did not lead to a valid batch. Rebuilds the index and retries the lookup once. */
  #retryWithRebuiltIndex(): boolean {
    if (this.#indexedOffset < 0) return false
    this.#indexedOffset = -1
    this.#position = this.#reader.owner.rebuildIndexes(this.#segment)
      ? this.#segment.offsetIndex.floor(this.#fromOffset).position
      : 0
    return true
  }

  #failCorrupt(reason: string): false {
    this.#releaseBuffers()
    const { owner, state } = this.#reader
    const trusted = validPrefixEnd(this.#segment, state.environment.buffers)
    const offset = Math.min(trusted, Math.max(this.#nextOffset, this.#fromOffset))
    owner.onCorruption(offset, `${reason} (${this.#segment.log.path} near ${this.#position})`)
    this.#done(readFailure(errorCode.KAFKA_STORAGE_ERROR, reason))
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
    if (!isTransient(error)) this.#reader.owner.diskFailed(error)
    this.#done(readFailure(errorCode.KAFKA_STORAGE_ERROR, error.message))
  }
}
