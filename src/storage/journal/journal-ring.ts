/**
 * The journal's file. It is written in full before its first use, and from then on only overwritten. A sync therefore
 * has no size or allocation to record, and costs one write and one flush of the device.
 *
 * The caller runs one operation at a time.
 */

import { assert } from '../../common/assert.ts'
import { type DiskError, joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { catchDiskError, isTransient, runSteps, type Step } from '../disk-errors.ts'
import { mayWriteSynchronously } from '../log/append/write-latency.ts'
import { PooledFile } from '../segment/open-files.ts'
import type { JournalEnvironment } from './journal-environment.ts'
import {
  BLOCK_BYTES,
  encodeFrame,
  FRAME_HEADER_BYTES,
  JOURNAL_FILE,
  type JournalEntry,
  RING_POSITION,
  SPENT_JOURNAL_BYTES,
} from './journal-format.ts'

const UNFINISHED_JOURNAL_FILE = `${JOURNAL_FILE}.tmp`
/** An append may have to wait for one such write. */
const WIPE_BYTES = 16 * BLOCK_BYTES

type Done = (error: DiskError | null) => void

/** The position of a frame in the ring. */
export interface RingMark {
  readonly sequence: number
  /** Counts the bytes of all laps. */
  readonly distance: number
}

const wholeBlocks = (bytes: number): number => bytes - (bytes % BLOCK_BYTES)

export class JournalRing {
  readonly #environment: JournalEnvironment
  readonly #file: PooledFile
  readonly #salt: bigint
  readonly #capacityBytes: number
  /** Has the size of the largest frame. */
  readonly #buffer: Buffer
  /** The oldest frame that the file names as needed. Nothing from there on may be overwritten. */
  #start: RingMark = { sequence: 0, distance: 0 }
  #end = this.#start
  /** The freed frames before this distance are zeroed or overwritten. */
  #wipedDistance = 0

  constructor(environment: JournalEnvironment, sizeBytes: number) {
    this.#environment = environment
    this.#file = new PooledFile(
      environment.files,
      joinPath(environment.directoryPath, UNFINISHED_JOURNAL_FILE),
    )
    this.#salt = environment.random.bytes(8).readBigUInt64BE(0)
    this.#capacityBytes = wholeBlocks(sizeBytes) - RING_POSITION
    this.#buffer = Buffer.alloc(Math.min(limits.journalFrameBytesMax, wholeBlocks(this.#capacityBytes / 4)))
  }

  /** The position of the next frame, or of the one that is being written. */
  get end(): RingMark {
    return this.#end
  }

  /** The oldest frame that a replay needs. */
  get start(): RingMark {
    return this.#start
  }

  /** The limit on the total size of one frame's entries. */
  get bodyBytesMax(): number {
    return this.#buffer.length - FRAME_HEADER_BYTES
  }

  /** Writes to an open file succeed after its deletion or truncation, but no replay would find them all. Throws `DiskError`. */
  get isIntact(): boolean {
    return this.#environment.disk.status(this.#file.path)?.sizeBytes === RING_POSITION + this.#capacityBytes
  }

  get isHalfFull(): boolean {
    return this.#end.distance - this.#start.distance >= this.#capacityBytes / 2
  }

  get isFull(): boolean {
    return this.#end.distance - this.#start.distance + this.#buffer.length > this.#capacityBytes
  }

  /** The file gets its final name only when it is complete. It stays unfinished if `mayContinue` returns false. */
  create(mayContinue: () => boolean, done: Done): void {
    const { disk, directoryPath } = this.#environment
    const sizeBytes = RING_POSITION + this.#capacityBytes
    const step =
      (work: () => void): Done =>
      (error) => {
        if (error !== null || !mayContinue()) return done(error)
        const failure = catchDiskError(work)
        if (failure !== null) done(failure)
      }
    const publish = (): void => {
      const path = joinPath(directoryPath, JOURNAL_FILE)
      disk.rename(this.#file.path, path)
      this.#file.onRenamed(path)
      disk.syncDirectory(directoryPath, done)
    }
    const fillFrom = (position: number): void => {
      const zeros = this.#buffer.subarray(0, Math.min(limits.journalFillBytes, sizeBytes - position))
      const end = position + zeros.length
      const next = step(() => fillFrom(end))
      if (zeros.length === 0) this.advanceStart(this.#start, step(publish))
      // Frequent syncs free the event loop, and keep the logs' syncs from waiting behind the whole file.
      else if (end % limits.syncWriteBytesMax === 0) this.#writeDurably(zeros, position, next)
      else this.#write(zeros, position, next)
    }
    step(() => {
      this.#file.useOrCreate().truncateSync(0)
      fillFrom(0)
    })(null)
  }

  /** After an error, the next frame takes the same position and sequence number. */
  append(entries: readonly JournalEntry[], done: Done): void {
    assert(!this.isFull, 'a frame overwrites only what no replay needs')
    const { sequence, distance } = this.#end
    const offset = distance % this.#capacityBytes
    const frame = encodeFrame(this.#buffer, this.#salt, sequence, entries)

    // Skip the end of the lap if the largest frame would not fit there. Zero it, because no frame may overwrite it for long.
    const lapBytesLeft = this.#capacityBytes - offset
    const usedBytes = lapBytesLeft - frame.length < this.#buffer.length ? lapBytesLeft : frame.length
    const bytes = usedBytes === frame.length ? frame : Buffer.concat([frame], usedBytes)
    this.#writeDurably(bytes, RING_POSITION + offset, (error) => {
      if (error === null) this.#end = { sequence: sequence + 1, distance: distance + usedBytes }
      done(error)
    })
  }

  /** Frees the frames before `start`. The two start frames are written one after the other, so that one survives a torn write. */
  advanceStart(start: RingMark, done: Done): void {
    assert(start.sequence >= this.#start.sequence, 'the start of the journal only advances')
    const frame = encodeFrame(this.#buffer, this.#salt, start.sequence, [])
    this.#writeDurably(frame, 0, (firstError) => {
      if (firstError !== null) return done(firstError)
      this.#writeDurably(frame, BLOCK_BYTES, (error) => {
        if (error === null) this.#start = start
        done(error)
      })
    })
  }

  /** Whether the file still has the content of a frame before `mark`. */
  hasFramesBefore(mark: RingMark): boolean {
    return this.#oldestDistance < mark.distance
  }

  get #oldestDistance(): number {
    return Math.max(this.#wipedDistance, this.#end.distance - this.#capacityBytes)
  }

  /** Zeroes the next few frames before `mark`. */
  wipeBefore(mark: RingMark, done: Done): void {
    assert(mark.distance <= this.#start.distance, 'a wipe overwrites only what no replay needs')
    const distance = this.#oldestDistance
    const offset = distance % this.#capacityBytes
    const sizeBytes = Math.min(
      mark.distance - distance,
      this.#capacityBytes - offset,
      WIPE_BYTES,
      this.#buffer.length,
    )
    this.#writeDurably(this.#buffer.subarray(0, sizeBytes).fill(0), RING_POSITION + offset, (error) => {
      if (error === null) this.#wipedDistance = distance + sizeBytes
      done(error)
    })
  }

  #writeDurably(bytes: Buffer, position: number, done: Done): void {
    this.#write(bytes, position, (error) => (error === null ? this.#file.sync(done) : done(error)))
  }

  #write(bytes: Buffer, position: number, done: Done): void {
    const { clock, writeLatency } = this.#environment
    const file = this.#file
    const startedMs = clock.monotonicMs()
    if (mayWriteSynchronously(this.#environment, bytes.length, startedMs)) {
      const error = catchDiskError(() => file.use().writeSync([bytes], position))
      writeLatency.onSyncWrite(startedMs)
      done(error)
      return
    }

    const failure = catchDiskError(() =>
      file.pin().write([bytes], position, (error) => {
        file.unpin()
        done(error)
      }),
    )
    if (failure !== null) done(failure)
  }

  close(): void {
    this.#file.close()
  }
}

function journalPaths({ disk, directoryPath }: JournalEnvironment): string[] {
  return [JOURNAL_FILE, UNFINISHED_JOURNAL_FILE]
    .map((name) => joinPath(directoryPath, name))
    .filter((path) => disk.status(path) !== null)
}

/** Removes a journal whose creation has failed. It has no entries, so it may return after a power loss. */
export function discardJournal(environment: JournalEnvironment, done: Done): void {
  const { disk, files } = environment
  const freeSpace: Step = (next) => {
    for (const path of journalPaths(environment)) {
      const file = new PooledFile(files, path)
      try {
        file.use().truncateSync(SPENT_JOURNAL_BYTES)
      } finally {
        file.close()
      }
    }
    next(null)
  }
  const remove: Step = (next) => {
    for (const path of journalPaths(environment)) disk.remove(path)
    next(null)
  }
  runSteps([freeSpace, (next) => environment.markJournal(false, next), remove], (error) =>
    done(error !== null && isTransient(error) ? null : error),
  )
}

/**
 * Call at startup or shutdown, once every segment with entries is synced. The journal is truncated first, which needs no free space.
 * If the disk is too full for the other steps, the next start repeats them. Throws `DiskError`.
 */
export function removeJournal(environment: JournalEnvironment): void {
  const { disk, files } = environment
  const paths = journalPaths(environment)
  for (const path of paths) {
    const file = new PooledFile(files, path)
    try {
      file.use().truncateSync(SPENT_JOURNAL_BYTES)
      file.use().syncSync()
    } finally {
      file.close()
    }
  }

  const failure = catchDiskError(() => {
    environment.unmarkJournalSync()
    for (const path of paths) disk.remove(path)
  })
  if (failure !== null && !isTransient(failure)) throw failure
}
