import { errorCode } from '../protocol/errors.ts'
import { BATCH_HEADER_BYTES, baseOffset } from '../protocol/records/batch.ts'
import { DiskError } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import { type ChunkEnd, walkBatches } from './batch-walk.ts'
import { isPassing } from './disk-failures.ts'
import type { LogState } from './log-state.ts'
import type { LogDamage } from './partition-log.ts'
import {
  type LogSlice,
  lentSlice,
  type ReadFailure,
  type ReadOptions,
  type ReadOutcome,
} from './read-outcome.ts'
import type { Segment } from './segment.ts'
import { trustedUpTo } from './segment-scan.ts'

export interface ReaderOwner {
  /** A batch at or after `offset` is corrupt. The log serves nothing from that offset on. */
  foundDamage(offset: number, reason: string): void
  diskFailed(error: DiskError): void
  /** Returns false if the indexes cannot be rebuilt. */
  rebuildIndexes(segment: Segment): boolean
  readonly log: { readonly damage: LogDamage | null; readonly isOffline: boolean }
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
    const { isOffline, damage } = this.owner.log
    const damagedFrom = damage?.offset ?? Number.POSITIVE_INFINITY
    if (isOffline) {
      done(readFailure(errorCode.KAFKA_STORAGE_ERROR, 'the log directory is offline'))
      return
    }
    if (!(fromOffset >= state.logStartOffset && fromOffset <= state.logEndOffset)) {
      const range = `[${state.logStartOffset}, ${state.logEndOffset}]`
      done(readFailure(errorCode.OFFSET_OUT_OF_RANGE, `offset ${fromOffset} is outside the range ${range}`))
      return
    }
    if (fromOffset >= damagedFrom) {
      done(readFailure(errorCode.KAFKA_STORAGE_ERROR, `the log is corrupt from offset ${damagedFrom}`))
      return
    }
    const bound = Math.min(options.upperBoundOffset, state.writtenOffset, damagedFrom)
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
  readonly #cuts: number
  #segment: Segment
  #position: number
  /** The position is known to be the start of the next wanted batch. */
  #isExact: boolean
  /** The offset of the index entry that gave the position, until a batch confirms it. Otherwise -1. */
  #indexedOffset = -1
  #neededBytes = 0
  #skippedEmpty = false
  readonly #buffers: Buffer[] = []
  readonly #lent: Buffer[] = []
  #sizeBytes = 0
  #baseOffset: number
  #nextOffset: number

  constructor(reader: LogReader, fromOffset: number, bound: number, options: ReadOptions, done: ReadDone) {
    this.#reader = reader
    this.#fromOffset = fromOffset
    this.#bound = bound
    this.#options = options
    this.#done = done
    this.#cuts = reader.state.cuts
    this.#baseOffset = fromOffset
    this.#nextOffset = fromOffset
    const { segments } = reader.state
    this.#segment = segments.at(Math.max(0, segments.indexOf(fromOffset))) ?? segments.active
    this.#position = reader.cursors.find(fromOffset, this.#segment)
    this.#isExact = this.#position >= 0
  }

  /** Reads chunks until the result is full or the upper bound is reached. */
  run(): void {
    try {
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
        const buffer = this.#reader.state.environment.buffers.lend(length)
        if (!this.#isWarm()) {
          this.#readCold(buffer, length)
          return
        }
        const got = this.#segment.log.use().readSync(buffer, 0, length, this.#position)
        if (!this.#take(buffer, got)) return
      }
    } catch (error) {
      this.#fail(error)
    }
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
    let behind = segment.writtenBytes - this.#position
    for (let i = segments.count - 1; behind <= limits.warmTailBytes; i--) {
      const later = segments.at(i)
      if (later === undefined || later.baseOffset <= segment.baseOffset) return true
      behind += later.writtenBytes
    }
    return false
  }

  #readCold(buffer: Buffer, length: number): void {
    const { log } = this.#segment
    log.hold().read(buffer, 0, length, this.#position, (error, got) => {
      log.free()
      const reader = this.#reader
      // The log was truncated during the read, so restart it.
      if (reader.state.cuts !== this.#cuts) {
        reader.state.environment.buffers.takeBack(buffer)
        this.#giveBack()
        reader.read(this.#fromOffset, this.#options, this.#done)
        return
      }
      if (error !== null) {
        reader.state.environment.buffers.takeBack(buffer)
        this.#fail(error)
        return
      }
      try {
        if (this.#take(buffer, got)) this.run()
      } catch (failure) {
        this.#fail(failure)
      }
    })
  }

  /** Adds the wanted batches of a chunk to the result. Returns whether to continue. */
  #take(buffer: Buffer, got: number): boolean {
    // The batch at an index entry must contain the entry's offset. A later batch would skip records.
    const isMisled =
      this.#indexedOffset >= 0 && got >= BATCH_HEADER_BYTES && baseOffset(buffer, 0) > this.#indexedOffset
    if (isMisled && this.#startsOverWithoutIndex()) {
      this.#reader.state.environment.buffers.takeBack(buffer)
      return true
    }
    const { segments, logEndOffset } = this.#reader.state
    const walk = walkBatches(buffer, got, {
      fromOffset: this.#fromOffset,
      boundOffset: this.#bound,
      segmentEndOffset: segments.baseBehind(this.#segment) ?? logEndOffset,
      beginsFrom: this.#isExact ? this.#nextOffset : -1,
      spaceBytes: this.#options.sizeBytesMax - this.#sizeBytes,
      takesFirstWhole: this.#options.atLeastOneBatch && this.#sizeBytes === 0,
      skipsEmpty: this.#options.skipsEmptyBatches && this.#sizeBytes === 0,
      verifyFrom: this.#segment.verifiedBytes - this.#position,
      verifyTo: this.#segment.coldBytes - this.#position,
    })
    if (walk.fault !== null) {
      this.#reader.state.environment.buffers.takeBack(buffer)
      return this.#startsOverWithoutIndex() || this.#damaged(walk.fault)
    }
    this.#skippedEmpty ||= walk.skippedEmpty
    if (this.#position <= this.#segment.verifiedBytes) {
      this.#segment.verifiedBytes = Math.max(this.#segment.verifiedBytes, this.#position + walk.endPosition)
    }
    if (walk.sizeBytes > 0) {
      if (this.#sizeBytes === 0) this.#baseOffset = walk.baseOffset
      this.#buffers.push(buffer.subarray(walk.startPosition, walk.endPosition))
      this.#lent.push(buffer)
      this.#sizeBytes += walk.sizeBytes
      this.#nextOffset = walk.nextOffset
    } else this.#reader.state.environment.buffers.takeBack(buffer)
    return this.#goOn(walk.end, walk.endPosition, walk.neededBytes, got)
  }

  #goOn(end: ChunkEnd, consumedBytes: number, neededBytes: number, got: number): boolean {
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
    if (consumedBytes === 0 && got >= this.#segment.writtenBytes - this.#position) {
      return this.#startsOverWithoutIndex() || this.#damaged('the segment ends inside a record batch')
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
    this.#reader.cursors.remember(this.#nextOffset, this.#segment, this.#position)
    const lent = this.#lent
    const { buffers } = this.#reader.state.environment
    if (this.#nextOffset >= this.#bound) this.#reader.state.isReadAlong = true
    const slice = {
      buffers: this.#buffers,
      sizeBytes: this.#sizeBytes,
      baseOffset: this.#baseOffset,
      nextOffset: this.#nextOffset,
    }
    this.#done(
      lentSlice(slice, () => {
        for (const buffer of lent) buffers.takeBack(buffer)
      }),
    )
  }

  #giveBack(): void {
    for (const buffer of this.#lent.splice(0)) this.#reader.state.environment.buffers.takeBack(buffer)
  }

  /** The index entry did not lead to a valid batch. Rebuilds the index and retries the lookup once. */
  #startsOverWithoutIndex(): boolean {
    if (this.#indexedOffset < 0) return false
    this.#indexedOffset = -1
    this.#position = this.#reader.owner.rebuildIndexes(this.#segment)
      ? this.#segment.offsetIndex.floor(this.#fromOffset).position
      : 0
    return true
  }

  #damaged(reason: string): false {
    this.#giveBack()
    const { owner, state } = this.#reader
    const trusted = trustedUpTo(this.#segment, state.environment.buffers)
    const offset = Math.min(trusted, Math.max(this.#nextOffset, this.#fromOffset))
    owner.foundDamage(offset, `${reason} (${this.#segment.log.path} near ${this.#position})`)
    this.#done(readFailure(errorCode.KAFKA_STORAGE_ERROR, reason))
    return false
  }

  #fail(error: unknown): void {
    this.#giveBack()
    if (!(error instanceof DiskError)) throw error
    if (error.code === 'ENOENT' && this.#segment.isRetired) {
      // Retention or compaction deleted the segment. Restart on the current segments.
      this.#reader.read(this.#fromOffset, this.#options, this.#done)
      return
    }
    if (!isPassing(error)) this.#reader.owner.diskFailed(error)
    this.#done(readFailure(errorCode.KAFKA_STORAGE_ERROR, error.message))
  }
}

const PLACES_MAX = 8

interface Place {
  readonly offset: number
  readonly segment: Segment
  readonly position: number
}

/**
 * Caches the file positions at which recent reads ended, so that sequential readers need no index lookup.
 *
 * A few entries suffice for the followers and consumers at the tail. The oldest entry is overwritten.
 */
class ReadCursors {
  #places: Place[] = []
  #next = 0

  /** The position in `segment` at which to continue reading from `offset`, or -1 if unknown. */
  find(offset: number, segment: Segment): number {
    for (const place of this.#places) {
      if (place.offset === offset && place.segment === segment) return place.position
    }
    return -1
  }

  remember(offset: number, segment: Segment, position: number): void {
    const same = this.#places.findIndex((place) => place.offset === offset && place.segment === segment)
    if (same >= 0) return
    this.#places[this.#next] = { offset, segment, position }
    this.#next = (this.#next + 1) % PLACES_MAX
  }

  clear(): void {
    this.#places = []
    this.#next = 0
  }
}
