/**
 * Syncs a log with group commit: one sync is in flight, and the appends that arrive meanwhile share the next.
 *
 * An offset is reported durable only after a sync that started after its write, and that also covered the
 * directory entries of new files. A failed sync is never retried, because the kernel may have dropped the
 * dirty pages.
 */
import type { Timer } from '../runtime/clock.ts'
import type { DiskError } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import { awaitAll, isPassing } from './disk-failures.ts'
import { syncTopicId } from './log-files.ts'
import type { LogState } from './log-state.ts'
import type { Segment } from './segment.ts'

export interface SyncerOwner {
  /** Everything below `offset` now survives a power loss. */
  durable(offset: number): void
  diskFailed(error: DiskError): void
}

/** What one sync must cover. */
interface SyncWork {
  readonly segments: readonly Segment[]
  readonly names: boolean
  readonly folder: boolean
  readonly topicId: boolean
}

type Job = (done: (error: DiskError | null) => void) => void

export class LogSyncer {
  readonly #state: LogState
  readonly #owner: SyncerOwner
  #durableOffset: number
  #wantedOffset = 0
  /** The lowest truncation offset since the current sync started. The sync proves nothing above it. */
  #cutOffset = Number.POSITIVE_INFINITY
  #wantsFiles = false
  #isSyncing = false
  #isDead = false
  #unsynced: Segment[] = []
  #namesChanged: boolean
  #folderIsNew: boolean
  /** Starts as true, because the previous process may have exited without syncing the topic id. */
  #isTopicIdUnsynced = true
  #idleWaiters: Array<() => void> = []
  #flushTimer: Timer | null = null

  constructor(state: LogState, durableOffset: number, folderIsNew: boolean, owner: SyncerOwner) {
    this.#state = state
    this.#owner = owner
    this.#durableOffset = durableOffset
    this.#folderIsNew = folderIsNew
    this.#namesChanged = folderIsNew
  }

  /** Files were written, truncated, created, renamed or removed since the last sync started. */
  get hasUnsyncedFiles(): boolean {
    return this.#namesChanged || this.#folderIsNew || this.#unsynced.length > 0
  }

  /** A power loss could still undo the creation, renaming or removal of a file. */
  get hasUnsyncedNames(): boolean {
    return this.#namesChanged || this.#isSyncing
  }

  /** The log is new and has never been written to. */
  get isUntouched(): boolean {
    return this.#folderIsNew && this.#unsynced.length === 0
  }

  get isSyncing(): boolean {
    return this.#isSyncing
  }

  get durableOffset(): number {
    return this.#durableOffset
  }

  noteWritten(segment: Segment): void {
    if (segment.syncedBytes === 0) this.#namesChanged = true
    this.#mustSync(segment)
  }

  #mustSync(segment: Segment): void {
    // Search from the end, where the active segment is.
    if (this.#unsynced.lastIndexOf(segment) < 0) this.#unsynced.push(segment)
  }

  /** Applies `flush.messages` and `flush.ms` after a write. */
  followPolicy(): void {
    const { durability } = this.#state.config
    if (durability.kind === 'group-commit') return
    const { writtenOffset } = this.#state
    if (writtenOffset - this.#durableOffset >= durability.flushMessages) this.want(writtenOffset)
    else if (Number.isFinite(durability.flushMs) && this.#flushTimer === null) {
      this.#flushTimer = this.#state.environment.clock.schedule(durability.flushMs, () => {
        this.#flushTimer = null
        this.want(this.#state.writtenOffset)
      })
    }
  }

  /** Call after creating, renaming or removing a file in the partition directory. */
  noteNames(): void {
    this.#namesChanged = true
  }

  /**
   * Requests a sync of everything below `offset` once it is written. `withFiles` includes pending file
   * changes.
   */
  want(offset: number, withFiles = false): void {
    if (offset > this.#wantedOffset) this.#wantedOffset = offset
    this.#wantsFiles ||= withFiles && this.hasUnsyncedFiles
    this.startIfWanted()
  }

  startIfWanted(): void {
    if (this.#isSyncing || this.#isDead) return
    const { writtenOffset } = this.#state
    const wantsData = this.#durableOffset < this.#wantedOffset && this.#durableOffset < writtenOffset
    if (!wantsData && !this.#wantsFiles) return
    this.#isSyncing = true
    this.#wantsFiles = false
    this.#state.environment.syncs.acquire(this.#start)
  }

  readonly #start = (): void => {
    const target = this.#state.writtenOffset
    this.#cutOffset = Number.POSITIVE_INFINITY
    const work = {
      segments: this.#unsynced,
      names: this.#namesChanged,
      folder: this.#folderIsNew,
      topicId: this.#isTopicIdUnsynced,
    }
    this.#unsynced = []
    this.#namesChanged = false
    this.#folderIsNew = false
    this.#isTopicIdUnsynced = false
    const jobs = this.#jobs(work)
    const finish = awaitAll(
      jobs.length,
      (error) => this.#owner.diskFailed(error),
      (error) => this.#finished(target, work, error),
    )
    for (const job of jobs) job(finish)
  }

  #jobs({ segments, names, folder, topicId }: SyncWork): Job[] {
    const { disk, folderNames } = this.#state.environment
    const jobs: Job[] = segments.map((segment) => (done) => this.#syncSegment(segment, done))
    if (names) jobs.push((done) => disk.syncDirectory(this.#state.folder, done))
    if (folder) jobs.push((done) => folderNames.request(done))
    if (topicId) jobs.push((done) => syncTopicId(this.#state, done))
    if (jobs.length === 0) jobs.push((done) => done(null))
    return jobs
  }

  #syncSegment(segment: Segment, done: (error: DiskError | null) => void): void {
    const { writtenBytes } = segment
    segment.log.sync((error) => {
      if (error === null) segment.syncedBytes = Math.max(segment.syncedBytes, writtenBytes)
      done(error)
    })
  }

  #finished(target: number, work: SyncWork, error: DiskError | null): void {
    this.#state.environment.syncs.release()
    this.#isSyncing = false
    if (error === null) this.#succeeded(target)
    else if (isPassing(error)) this.#postpone(work)
    else this.die()
    this.#runIdleWaiters()
  }

  #succeeded(target: number): void {
    if (this.#isDead) return
    this.#durableOffset = Math.max(this.#durableOffset, Math.min(target, this.#cutOffset))
    this.#owner.durable(this.#durableOffset)
    this.startIfWanted()
  }

  /** No file descriptor was available. The sync never ran, so a retry is safe. */
  #postpone({ segments, names, folder, topicId }: SyncWork): void {
    for (const segment of segments) if (!segment.isRetired) this.#mustSync(segment)
    this.#namesChanged ||= names
    this.#folderIsNew ||= folder
    this.#isTopicIdUnsynced ||= topicId
    // A caller may be waiting only for a file change, and no append would trigger the retry.
    this.#wantsFiles = true
    this.#state.environment.clock.schedule(limits.syncRetryMs, () => this.startIfWanted())
  }

  /** Stops syncing for good. The result of a sync in flight is ignored. */
  die(): void {
    this.#isDead = true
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
    this.#cutOffset = Math.min(this.#cutOffset, offset)
    this.#durableOffset = Math.min(this.#durableOffset, offset)
    this.#wantedOffset = Math.min(this.#wantedOffset, offset)
  }

  /**
   * Call after the log restarted empty at `offset`. If the directory or its topic id were lost, the log would
   * start at 0 again. So `offset` is durable only after a sync, which starts here because no append may
   * follow.
   */
  restartAt(offset: number): void {
    this.#unsynced = []
    this.#cutOffset = 0
    this.#durableOffset = 0
    this.#wantedOffset = offset
    this.#namesChanged = true
    this.startIfWanted()
  }

  forget(segment: Segment): void {
    this.#unsynced = this.#unsynced.filter((other) => other !== segment)
  }
}
