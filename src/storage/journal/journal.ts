/**
 * Makes the small appends of all logs in a log directory durable with one sync.
 *
 * A log writes its batches to its segment as always. Instead of syncing the segment, it passes a copy to the journal, which
 * then *holds* that segment. A checkpoint later syncs the held segments, and frees their frames.
 *
 * A replay writes each entry to a file name and a position. So a log must `release` a segment before a truncation, a swap or a
 * deletion lets other batches take that name and position.
 */
import { assert } from '../../common/assert.ts'
import type { Timer } from '../../runtime/clock.ts'
import { type DiskError, joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { parentOf } from '../atomic-file.ts'
import { METADATA_LOG_NAME } from '../directories/partition-dir-names.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import { forEachLimited } from '../for-each-limited.ts'
import type { Segment } from '../segment/segment.ts'
import type { JournalEnvironment } from './journal-environment.ts'
import { entryBytes, isLiveSegmentPath, JOURNAL_FILE, type JournalEntry } from './journal-format.ts'
import { discardJournal, JournalRing, type RingMark, removeJournal } from './journal-ring.ts'

/** Journaled segments are synced before Linux writes them back after 30 s, whose errors a closed file can miss. */
const JOURNAL_CHECKPOINT_MS = 10_000
/**
 * Freed frames still hold records, which must not outlive their deletion from the log. They are zeroed after one to two of
 * these periods, unless a busy journal has overwritten them by then.
 */
const JOURNAL_WIPE_MS = 120_000

/** A log's bytes that wait for the next frame. The request may grow until that frame is written. */
export interface JournalRequest {
  /** At most `appendBytesMax`. */
  readonly sizeBytes: number
  take(): Omit<JournalEntry, 'path'>
  /** `isDurable` is false if the journal or the disk is full, or the directory has failed. */
  done(isDurable: boolean): void
}

/** A segment that a replay may write to. */
interface Hold {
  readonly segment: Segment
  readonly path: string
  /** The sequence number of the last frame with an entry for the segment. Infinity while an entry is queued. */
  lastSequence: number
}

export class Journal {
  readonly #environment: JournalEnvironment
  #ring: JournalRing | null = null
  #smallSyncCount = 0
  readonly #holds = new Map<Segment, Hold>()
  /** The callers that wait for each segment's release. */
  readonly #releases = new Map<Segment, Array<() => void>>()
  readonly #queue: Array<readonly [Hold, JournalRequest]> = []
  #isWriteScheduled = false
  /** The ring has an operation in flight. */
  #isWriting = false
  #afterWrite: (() => void) | null = null
  #checkpointTimer: Timer | null = null
  #isCheckpointing = false
  /** The segments of all frames before this mark are synced, but the journal file does not record the new start yet. */
  #nextStart: RingMark | null = null
  #wipeTimer: Timer | null = null
  /** The frames before this mark are zeroed while no request waits. */
  #wipeEnd: RingMark | null = null
  #isFileDeleted = false
  #isStopped = false

  constructor(environment: JournalEnvironment) {
    this.#environment = environment
  }

  /** A log with more unsynced bytes syncs its segment. 0 while there is no journal. */
  get appendBytesMax(): number {
    return this.#ring === null || this.#isStopped
      ? 0
      : Math.min(limits.journalAppendBytesMax, this.#ring.bodyBytesMax / 2)
  }

  get isReleasing(): boolean {
    return this.#releases.size > 0
  }

  holds(segment: Segment): boolean {
    return this.#holds.has(segment)
  }

  /** Reports the sync of a segment. The journal is created once the syncs that it would have saved outweigh its size. */
  onSegmentSync(segment: Segment, sizeBytes: number): void {
    if (this.#ring !== null || this.#isWriting || this.#isStopped) return
    if (sizeBytes > limits.journalAppendBytesMax || this.#pathOf(segment) === null) return
    const { journalBytes, volume } = this.#environment
    const ringBytes = Math.min(journalBytes(), volume.spareBytes * limits.journalSpareShareMax)
    if (
      ringBytes >= limits.journalBytesMin &&
      ++this.#smallSyncCount * limits.journalBytesPerSmallSync >= ringBytes
    )
      this.#create(ringBytes)
  }

  #create(sizeBytes: number): void {
    const environment = this.#environment
    const ring = new JournalRing(environment, sizeBytes)
    this.#smallSyncCount = 0
    this.#isWriting = true
    const onMarked = (error: DiskError | null): void => {
      if (this.#isStopped) this.#onWriteEnded(null)
      else if (error !== null && isTransient(error))
        discardJournal(environment, (failure) => this.#onWriteEnded(failure))
      else {
        if (error === null) this.#ring = ring
        this.#onWriteEnded(error)
      }
    }
    ring.create(
      () => !this.#isStopped,
      (error) => {
        ring.close()
        if (this.#isStopped) return this.#onWriteEnded(null)
        if (error === null) environment.markJournal(true, onMarked)
        else onMarked(error)
      },
    )
  }

  /** Null if the segment cannot have entries. */
  #pathOf({ log }: Segment): string | null {
    const path = log.path.slice(this.#environment.directoryPath.length + 1)
    // The metadata log is read by tools that do not replay the journal.
    return isLiveSegmentPath(path) && !path.startsWith(`${METADATA_LOG_NAME}/`) ? path : null
  }

  /** Everything before the request's position must be durable. Returns false if the caller must sync the segment itself. */
  tryAppend(segment: Segment, request: JournalRequest): boolean {
    if (request.sizeBytes > this.appendBytesMax || this.#releases.has(segment)) return false
    if (this.#isFileDeleted || this.#environment.journalBytes() < limits.journalBytesMin) return false

    let hold = this.#holds.get(segment)
    if (hold === undefined) {
      const path = this.#pathOf(segment)
      if (path === null || !this.#environment.files.tryKeepOpen(segment.log)) return false
      hold = { segment, path, lastSequence: 0 }
      this.#holds.set(segment, hold)
    }
    this.#enqueue(hold, request)
    return true
  }

  /** Calls `done` when the segments are synced and no replay will write to them, or when their logs are closed or offline. */
  release(segments: readonly Segment[], done: () => void): void {
    forEachLimited(segments, Number.POSITIVE_INFINITY, (segment, next) => this.#release(segment, next), done)
  }

  #release(segment: Segment, done: () => void): void {
    const hold = this.#holds.get(segment)
    const waiters = this.#releases.get(segment)
    if (hold === undefined) done()
    else if (waiters !== undefined) waiters.push(done)
    else {
      this.#releases.set(segment, [done])
      this.#syncSegment(hold, () => this.#enqueueRelease(hold))
    }
  }

  #enqueueRelease(hold: Hold): void {
    this.#enqueue(hold, {
      sizeBytes: 0,
      take: () => ({ position: 0, buffers: [] }),
      done: (isDurable) =>
        isDurable ? this.#onReleased(hold.segment) : this.#retry(() => this.#enqueueRelease(hold)),
    })
  }

  #onReleased(segment: Segment): void {
    const waiters = this.#releases.get(segment) ?? []
    this.#releases.delete(segment)
    this.#dropHold(segment)
    for (const done of waiters) done()
  }

  #dropHold(segment: Segment): void {
    this.#holds.delete(segment)
    this.#environment.files.allowEviction(segment.log)
  }

  #enqueue(hold: Hold, request: JournalRequest): void {
    hold.lastSequence = Number.POSITIVE_INFINITY
    this.#queue.push([hold, request])
    this.#scheduleWrite()
  }

  /** Waits for the end of the turn, so that the partitions of one request share a frame. */
  #scheduleWrite(): void {
    const hasWork = this.#queue.length > 0 || this.#nextStart !== null || this.#wipeEnd !== null
    if (this.#isWriteScheduled || this.#isWriting || !hasWork) return
    this.#isWriteScheduled = true
    this.#environment.clock.endOfTurn(this.#write)
  }

  readonly #write = (): void => {
    this.#isWriteScheduled = false
    const ring = this.#ring
    if (ring === null || this.#isStopped) return
    assert(!this.#isWriting, 'the ring has one operation in flight')

    if (this.#nextStart !== null) this.#writeStart(ring, this.#nextStart)
    else if (this.#queue.length === 0 && this.#wipeEnd !== null) this.#wipe(ring, this.#wipeEnd)
    else if (!ring.isFull) this.#writeFrame(ring)
    // Only a checkpoint frees space. The logs sync their own segments meanwhile, and releases are retried.
    else this.#refuseQueued(ring.end.sequence)
  }

  #refuseQueued(sequence: number): void {
    for (const [hold, request] of this.#queue.splice(0)) {
      hold.lastSequence = sequence
      request.done(false)
    }
  }

  #writeFrame(ring: JournalRing): void {
    const entries: JournalEntry[] = []
    let bytesLeft = ring.bodyBytesMax
    for (const [hold, request] of this.#queue) {
      bytesLeft -= entryBytes(hold.path, request.sizeBytes)
      if (bytesLeft < 0) break
      // Even a write that fails may reach the disk.
      hold.lastSequence = ring.end.sequence
      const { position, buffers } = request.take()
      entries.push({ path: hold.path, position, buffers })
    }
    assert(entries.length > 0, 'every request fits into a frame')

    const taken = this.#queue.splice(0, entries.length)
    this.#isWriting = true
    ring.append(entries, (error) => {
      this.#onWriteEnded(error)
      for (const [, request] of taken) request.done(error === null)
      this.#planCheckpoint(ring)
    })
  }

  #onWriteEnded(error: DiskError | null): void {
    this.#isWriting = false
    if (error !== null && !isTransient(error)) this.#environment.directoryFailed(error)
    this.#afterWrite?.()
    this.#scheduleWrite()
  }

  #planCheckpoint(ring: JournalRing): void {
    if (this.#isCheckpointing || this.#isStopped) return
    if (ring.isHalfFull) this.#checkpoint(ring)
    else if (this.#holds.size > 0)
      this.#checkpointTimer ??= this.#environment.clock.schedule(JOURNAL_CHECKPOINT_MS, () =>
        this.#checkpoint(ring),
      )
  }

  /** The batches of every frame so far are in their segments' page cache, so syncs that start now cover them. */
  #checkpoint(ring: JournalRing): void {
    const start = ring.end
    this.#isCheckpointing = true
    this.#checkpointTimer?.cancel()
    this.#checkpointTimer = null
    // After an error, the next checkpoint repeats this check.
    catchDiskError(() => this.#detectDeletion(ring))
    this.#syncHeldSegments(() => this.#requestStart(start))
  }

  #detectDeletion(ring: JournalRing): void {
    const { logger, directoryPath: directory } = this.#environment
    const path = joinPath(directory, JOURNAL_FILE)
    if (this.#isFileDeleted || ring.isIntact) return
    this.#isFileDeleted = true
    logger.error(
      `The journal ${path} was deleted or truncated. Each log syncs its own segments until the node restarts.`,
      { directory },
    )
  }

  #requestStart(start: RingMark): void {
    this.#nextStart = start
    this.#scheduleWrite()
  }

  #writeStart(ring: JournalRing, start: RingMark): void {
    this.#nextStart = null
    this.#isWriting = true
    ring.advanceStart(start, (error) => {
      this.#onWriteEnded(error)
      if (error !== null) return this.#retry(() => this.#requestStart(start))

      for (const { segment, lastSequence } of this.#holds.values())
        if (lastSequence < start.sequence && !this.#releases.has(segment)) this.#dropHold(segment)
      this.#isCheckpointing = false
      this.#planCheckpoint(ring)
      this.#planWipe(ring)
    })
  }

  #planWipe(ring: JournalRing): void {
    const { start } = ring
    if (this.#isStopped || !ring.hasFramesBefore(start)) return
    this.#wipeTimer ??= this.#environment.clock.schedule(JOURNAL_WIPE_MS, () => {
      this.#wipeTimer = null
      this.#wipeEnd = start
      this.#scheduleWrite()
      this.#planWipe(ring)
    })
  }

  /** After an error, the next period tries again. */
  #wipe(ring: JournalRing, end: RingMark): void {
    if (!ring.hasFramesBefore(end)) {
      this.#wipeEnd = null
      return
    }

    this.#isWriting = true
    ring.wipeBefore(end, (error) => {
      if (error !== null) this.#wipeEnd = null
      this.#onWriteEnded(error)
    })
  }

  #syncHeldSegments(done: () => void): void {
    forEachLimited(
      [...this.#holds.values()],
      limits.journalCheckpointSyncsMax,
      (hold, next) => this.#syncSegment(hold, next),
      done,
    )
  }

  /** Calls `done` when the segment is durable or the journal has stopped. */
  #syncSegment(hold: Hold, done: () => void): void {
    const { disk, clock, directoryFailed } = this.#environment
    const { segment } = hold
    if (this.#isStopped || this.#holds.get(segment) !== hold) {
      done()
      return
    }

    const onSynced = (error: DiskError | null): void => {
      if (error !== null && isTransient(error))
        clock.schedule(limits.syncRetryMs, () => this.#syncSegment(hold, done))
      else {
        if (error !== null && error.code !== 'ENOENT') directoryFailed(error)
        done()
      }
    }
    // A power loss can bring a deleted segment back. So sync it too, or its deletion if the file is gone.
    segment.log.sync((error) => {
      if (segment.isRetired) segment.log.close()
      if (error?.code === 'ENOENT') disk.syncDirectory(parentOf(segment.log.path), onSynced)
      else onSynced(error)
    })
  }

  #retry(work: () => void): void {
    if (!this.#isStopped) this.#environment.clock.schedule(limits.syncRetryMs, work)
  }

  /** Syncs the held segments and removes the journal. The logs must be closed. */
  close(done: () => void): void {
    this.#syncHeldSegments(() => {
      const mayRemove = !this.#isStopped && (this.#ring !== null || this.#isWriting)
      for (const segment of this.#holds.keys()) segment.log.close()
      this.stop()
      this.#afterWrite = () => {
        this.#ring?.close()
        const failure = mayRemove ? catchDiskError(() => removeJournal(this.#environment)) : null
        if (failure !== null) this.#environment.directoryFailed(failure)
        done()
      }
      if (!this.#isWriting) this.#afterWrite()
    })
  }

  /**
   * Fails the queued requests and completes the pending releases. The logs must be closed or offline, because the file stays as
   * it is.
   */
  stop(): void {
    this.abandon()
    this.#refuseQueued(0)
    for (const segment of [...this.#holds.keys()]) this.#onReleased(segment)
  }

  /** Starts no further I/O, as if the process had been killed. */
  abandon(): void {
    this.#isStopped = true
    this.#checkpointTimer?.cancel()
    this.#wipeTimer?.cancel()
    this.#ring?.close()
  }
}
