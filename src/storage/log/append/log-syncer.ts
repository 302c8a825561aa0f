/**
 * Syncs a log with group commit: one sync is in flight, and the appends that arrive meanwhile share the next.
 *
 * An offset is reported durable only after a sync that started after its write, and that also covered the
 * directory entries of new files. A failed sync is never retried, because the kernel may have dropped the
 * dirty pages.
 *
 * If the log has only appended a few bytes to one segment, the directory's journal takes the place of the sync.
 */

import { assert } from '../../../common/assert.ts'
import type { Timer } from '../../../runtime/clock.ts'
import type { DiskError } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { awaitAll, isTransient } from '../../disk-errors.ts'
import { JournalTail } from '../../journal/journal-tail.ts'
import type { Segment } from '../../segment/segment.ts'
import type { LogState } from '../log-state.ts'
import { syncTopicId } from '../metadata-files.ts'
import type { QueuedAppend } from './log-writer.ts'

export interface SyncerOwner {
  /** Everything below `offset` now survives a power loss. */
  durable(offset: number): void
  diskFailed(error: DiskError): void
}

/** What one sync must cover. */
interface SyncWork {
  readonly segments: readonly Segment[]
  readonly dirEntries: boolean
  readonly parentDir: boolean
  readonly topicId: boolean
}

type Job = (done: (error: DiskError | null) => void) => void

export class LogSyncer {
  readonly #state: LogState
  readonly #owner: SyncerOwner
  readonly journalTail: JournalTail
  #durableOffset: number
  #requestedOffset = 0
  /** The lowest truncation offset since the current sync started. The sync proves nothing above it. */
  #truncatedOffset = Number.POSITIVE_INFINITY
  #isFileSyncRequested = false
  #isSyncing = false
  #isStopped = false
  #unsynced: Segment[] = []
  #isDirChanged: boolean
  #isDirNew: boolean
  /** Starts as true, because the previous process may have exited without syncing the topic id. */
  #isTopicIdUnsynced = true
  #idleWaiters: Array<() => void> = []
  #flushTimer: Timer | null = null

  constructor(state: LogState, durableOffset: number, isDirNew: boolean, owner: SyncerOwner) {
    this.#state = state
    this.#owner = owner
    this.journalTail = new JournalTail(state.environment.journal, (endOffset) => this.#onJournaled(endOffset))
    this.#durableOffset = durableOffset
    this.#isDirNew = isDirNew
    this.#isDirChanged = isDirNew
  }

  /** Files were written, truncated, created, renamed or removed since the last sync started. */
  get hasUnsyncedFiles(): boolean {
    return this.#isDirChanged || this.#isDirNew || this.#unsynced.length > 0
  }

  /** A power loss could still undo the creation, renaming or removal of a file. */
  get hasUnsyncedNames(): boolean {
    return this.#isDirChanged || this.#isSyncing
  }

  /** The log is new and has never been written to. */
  get isUntouched(): boolean {
    return this.#isDirNew && this.#unsynced.length === 0
  }

  get isSyncing(): boolean {
    return this.#isSyncing
  }

  get durableOffset(): number {
    return this.#durableOffset
  }

  onAppended(append: QueuedAppend): void {
    const { durability } = this.#state.config
    // A log that syncs rarely would keep the copy for nothing.
    if (durability.kind === 'group-commit' || durability.flushMessages === 1) this.journalTail.add(append)
    else this.journalTail.invalidate()
    this.#markUnsynced(append.segment)
  }

  /** Call after any change of a segment file other than an append. */
  onChanged(segment: Segment): void {
    segment.mayRegainBatches = true
    this.journalTail.invalidate()
    this.#markUnsynced(segment)
  }

  #markUnsynced(segment: Segment): void {
    if (segment.syncedBytes === 0) this.#isDirChanged = true
    // Search from the end, where the active segment is.
    if (this.#unsynced.lastIndexOf(segment) < 0) this.#unsynced.push(segment)
  }

  /** Applies `flush.messages` and `flush.ms` after a write. */
  applyFlushPolicy(): void {
    const { durability } = this.#state.config
    if (durability.kind === 'group-commit') return
    const { writtenOffset } = this.#state
    if (writtenOffset - this.#durableOffset >= durability.flushMessages) this.requestSync(writtenOffset)
    else if (Number.isFinite(durability.flushMs) && this.#flushTimer === null) {
      this.#flushTimer = this.#state.environment.clock.schedule(durability.flushMs, () => {
        this.#flushTimer = null
        this.requestSync(this.#state.writtenOffset)
      })
    }
  }

  onTopicIdWritten(): void {
    this.#isTopicIdUnsynced = true
    this.#isDirChanged = true
  }

  /** Call after creating, renaming or removing a file in the partition directory. */
  markDirChanged(): void {
    this.#isDirChanged = true
  }

  /**
   * Requests a sync of everything below `offset` once it is written. `withFiles` includes pending file
   * changes.
   */
  requestSync(offset: number, withFiles = false): void {
    if (offset > this.#requestedOffset) this.#requestedOffset = offset
    this.#isFileSyncRequested ||= withFiles && this.hasUnsyncedFiles
    this.maybeSync()
  }

  maybeSync(): void {
    if (this.#isSyncing || this.#isStopped) return
    const { writtenOffset } = this.#state
    const needsDataSync = this.#durableOffset < this.#requestedOffset && this.#durableOffset < writtenOffset
    if (!needsDataSync && !this.#isFileSyncRequested) return
    this.#isSyncing = true

    // A replay needs the file's name to be durable, and skips a log with the `.new` marker.
    const mayJournal = !(this.#isFileSyncRequested || this.#isDirChanged || this.#state.hasNewMarker)
    // The journal runs its operations in turn. On a slow disk, their sum could exceed `replica.lag.time.max.ms`.
    const { volume, syncs } = this.#state.environment
    const isOwnSyncFaster = volume.isSlow && syncs.hasFreeSlot
    if (mayJournal && !isOwnSyncFaster && this.journalTail.trySubmit()) return
    this.#isFileSyncRequested = false
    syncs.acquire(this.#start)
  }

  #onJournaled(endOffset: number | null): void {
    assert(this.#isSyncing, 'only a sync in flight completes')
    this.#isSyncing = false
    if (this.journalTail.isEmpty) this.#unsynced.length = 0
    if (endOffset === null) this.maybeSync()
    else this.#onSyncSucceeded(endOffset)
    this.#runIdleWaiters()
  }

  readonly #start = (): void => {
    const target = this.#state.writtenOffset
    this.#truncatedOffset = Number.POSITIVE_INFINITY
    // Recovery drops the segments that follow a gap, so the segments before the active one must not depend on the journal.
    for (const segment of this.journalTail.heldSegments)
      if (!segment.isRetired && segment.syncedBytes < segment.writtenBytes) this.#markUnsynced(segment)
    const work = {
      segments: this.#unsynced,
      dirEntries: this.#isDirChanged,
      parentDir: this.#isDirNew,
      topicId: this.#isTopicIdUnsynced,
    }
    this.#unsynced = []
    this.#isDirChanged = false
    this.#isDirNew = false
    this.#isTopicIdUnsynced = false
    this.journalTail.onSegmentSyncStarted()

    const jobs = this.#jobs(work)
    const finish = awaitAll(
      jobs.length,
      (error) => this.#owner.diskFailed(error),
      (error) => this.#onSyncCompleted(target, work, error),
    )
    for (const job of jobs) job(finish)
  }

  #jobs({ segments, dirEntries, parentDir, topicId }: SyncWork): Job[] {
    const { disk, directorySyncer } = this.#state.environment
    const jobs: Job[] = segments.map((segment) => (done) => this.#syncSegment(segment, done))
    if (dirEntries) jobs.push((done) => disk.syncDirectory(this.#state.dir, done))
    if (parentDir) jobs.push((done) => directorySyncer.request(done))
    if (topicId) jobs.push((done) => syncTopicId(this.#state, done))
    if (jobs.length === 0) jobs.push((done) => done(null))
    return jobs
  }

  #syncSegment(segment: Segment, done: (error: DiskError | null) => void): void {
    const { writtenBytes, syncedBytes } = segment
    this.#state.environment.journal.onSegmentSync(segment, writtenBytes - syncedBytes)
    segment.log.sync((error) => {
      if (error === null) segment.syncedBytes = Math.max(segment.syncedBytes, writtenBytes)
      done(error)
    })
  }

  #onSyncCompleted(target: number, work: SyncWork, error: DiskError | null): void {
    assert(this.#isSyncing, 'only a sync in flight completes')
    this.#state.environment.syncs.release()
    this.#isSyncing = false
    if (error === null) this.#onSyncSucceeded(Math.min(target, this.#truncatedOffset))
    else if (isTransient(error)) this.#retryLater(work)
    else this.stop()
    this.#runIdleWaiters()
  }

  #onSyncSucceeded(target: number): void {
    if (this.#isStopped) return
    this.#durableOffset = Math.max(this.#durableOffset, target)
    this.#owner.durable(this.#durableOffset)
    this.maybeSync()
  }

  /** A file or directory could not be opened. Its sync never ran, so a retry is safe. */
  #retryLater({ segments, dirEntries, parentDir, topicId }: SyncWork): void {
    for (const segment of segments) if (!segment.isRetired) this.#markUnsynced(segment)
    this.#isDirChanged ||= dirEntries
    this.#isDirNew ||= parentDir
    this.#isTopicIdUnsynced ||= topicId
    // A caller may be waiting only for a file change, and no append would trigger the retry.
    this.#isFileSyncRequested = true
    this.#state.environment.clock.schedule(limits.syncRetryMs, () => this.maybeSync())
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Stops syncing for good. The result of a sync in flight is ignored. */
  stop(): void {
    this.#isStopped = true
    this.#flushTimer?.cancel()
  }

  /** Runs `callback` when no sync is in flight. */
  whenIdle(callback: () => void): void {
    if (this.#isSyncing) this.#idleWaiters.push(callback)
    else callback()
  }

  #runIdleWaiters(): void {
    if (this.#isSyncing || this.#idleWaiters.length === 0) return
    const waiters = this.#idleWaiters
    this.#idleWaiters = []
    for (const waiter of waiters) waiter()
  }

  truncateTo(offset: number): void {
    this.#truncatedOffset = Math.min(this.#truncatedOffset, offset)
    this.#durableOffset = Math.min(this.#durableOffset, offset)
    this.#requestedOffset = Math.min(this.#requestedOffset, offset)
  }

  /**
   * Call after the log restarted empty at `offset`. If the directory or its topic id were lost, the log would
   * start at 0 again. So `offset` is durable only after a sync, which starts here because no append may
   * follow.
   */
  restartAt(offset: number): void {
    this.#unsynced = []
    this.#truncatedOffset = 0
    this.#durableOffset = 0
    this.#requestedOffset = offset
    this.#isDirChanged = true
    this.maybeSync()
  }

  forget(segment: Segment): void {
    this.#unsynced = this.#unsynced.filter((other) => other !== segment)
  }
}
