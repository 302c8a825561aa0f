/**
 * One entry of `log.dirs`: its lock, its identity, its partition folders, its checkpoints, and its fate.
 *
 * A directory that fails takes its partitions offline, not the broker (trap 7). The clean-shutdown marker is
 * removed before anything is opened and written after everything is closed (trap 6).
 */
import { type DirectoryLock, type DiskError, joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import { parentOf, readSmallFile, replaceFileSync } from '../atomic-file.ts'
import type { PartitionOffset } from '../checkpoint-format.ts'
import { catchDiskError, isTransient, toDiskError } from '../disk-errors.ts'
import { forEachLimited } from '../for-each-limited.ts'
import type { Log } from '../log/log.ts'
import type { LogEnvironment } from '../log/log-environment.ts'
import { CLEAN_SHUTDOWN_FILE, decodeCleanShutdown, encodeCleanShutdown } from '../recovery/clean-shutdown.ts'
import type { LogCheckpoints } from '../recovery/log-open.ts'
import { SYNC_FAILED_FILE } from '../recovery/tail-rewrite.ts'
import { PooledFile } from '../segment/open-files.ts'
import { Semaphore } from '../semaphore.ts'
import {
  type CheckpointedOffsets,
  type CheckpointKind,
  DirectoryCheckpoints,
} from './directory-checkpoints.ts'
import { DirectorySyncer } from './directory-syncer.ts'
import {
  decodeMetaProperties,
  encodeMetaProperties,
  META_PROPERTIES_FILE,
  type MetaProperties,
} from './meta-properties.ts'
import { partitionDirName } from './partition-dir-names.ts'
import { NEW_LOG_FILE, StaleCheckpoints } from './stale-checkpoints.ts'

export type DirectoryWorld = Pick<World, 'clock' | 'disk' | 'log'>

export class LogDirectory {
  readonly path: string
  readonly environment: LogEnvironment
  readonly #world: DirectoryWorld
  readonly #checkpoints: DirectoryCheckpoints
  readonly #onFailure: (directory: LogDirectory, error: DiskError) => void
  #lock: DirectoryLock | null = null
  #properties: MetaProperties | null = null
  #wasClean = false
  #brokerEpochAtStop = -1
  #syncHadFailed = false
  #offsets: CheckpointedOffsets | null = null
  #failure: DiskError | null = null
  #isDirty = false
  #isCheckpointing = false
  /** Live logs, by folder name. Future replicas have no place in checkpoint files but the log starts'. */
  readonly logs = new Map<string, Log>()
  /** Copies under way from another directory, by the folder name they will have. */
  readonly futureLogs = new Map<string, Log>()
  readonly staleLines = new StaleCheckpoints()
  /** Offsets up to which compaction has cleaned, by folder name. */
  readonly cleanerOffsets = new Map<string, number>()

  constructor(
    path: string,
    world: DirectoryWorld,
    pools: Pick<LogEnvironment, 'files' | 'buffers' | 'recentAppends' | 'payloads'>,
    onFailure: (directory: LogDirectory, error: DiskError) => void,
  ) {
    this.path = path
    this.#world = world
    this.#onFailure = onFailure
    this.#checkpoints = new DirectoryCheckpoints(world.disk, path)
    this.environment = {
      clock: world.clock,
      disk: world.disk,
      logger: world.log,
      ...pools,
      rollbackWarnings: new RateLimitedWarning(
        world.clock,
        world.log,
        'Rolled back appends after a failed write',
      ),
      syncs: new Semaphore(limits.syncsPerDirectoryMax),
      directorySyncer: new DirectorySyncer(world.disk, path),
      directoryPath: path,
      directoryFailed: (error) => this.fail(error),
      lowerRecoveryPoint: (topic, partition, recoveryPoint, done) =>
        this.#lower('recoveryPoint', () =>
          this.environment.lowerCleanedOffset(topic, partition, recoveryPoint, done),
        ),
      lowerCleanedOffset: (topic, partition, offset, done) => {
        const name = partitionDirName(topic, partition)
        const wasCleaned = (this.cleanerOffsets.get(name) ?? 0) > offset
        if (wasCleaned) this.cleanerOffsets.set(name, offset)
        // What is lost of the records that follow the cut must not look like a gap that compaction made.
        if (wasCleaned) this.#lower('cleaner', done)
        else done()
      },
      saveLogStarts: (done) => this.#lower('logStart', done),
      onTruncated: (topic, partition, offset) => {
        const name = partitionDirName(topic, partition)
        const cleaned = this.cleanerOffsets.get(name)
        if (cleaned !== undefined) this.cleanerOffsets.set(name, Math.min(cleaned, offset))
        this.#isDirty = true
      },
      checkpointsChanged: () => {
        this.#isDirty = true
      },
    }
  }

  /** null before the directory is formatted. */
  get properties(): MetaProperties | null {
    return this.#properties
  }
  get failure(): DiskError | null {
    return this.#failure
  }
  get isOffline(): boolean {
    return this.#failure !== null
  }
  /** The last stop was clean: nothing has to be checked. */
  get wasClean(): boolean {
    return this.#wasClean
  }
  /** Epoch of the broker that stopped cleanly; -1 otherwise. */
  get brokerEpochAtStop(): number {
    return this.#brokerEpochAtStop
  }

  /** Creates the folder if need be, takes the lock, reads identity and marker. Returns false when another process holds it; throws `DiskError`. */
  open(): boolean {
    const { disk } = this.#world
    disk.makeDirectory(this.path)
    this.#lock = disk.lock(this.path)
    if (this.#lock === null) return false
    const content = readSmallFile(disk, joinPath(this.path, META_PROPERTIES_FILE))
    this.#properties = content === null ? null : decodeMetaProperties(content)
    return true
  }

  /**
   * Makes the names of the directory and of those it lies in survive a power cut (trap 4), whoever made them: a process
   * that died right after that is as good as this one. Throws `DiskError`.
   */
  #syncPath(): void {
    for (let path = parentOf(this.path); ; path = parentOf(path)) {
      try {
        this.#world.disk.syncDirectorySync(path)
      } catch (error) {
        // One that we may not open we cannot have made, nor in one that knows no such call.
        if (toDiskError(error).code === 'EIO') throw error
        return
      }
      if (path === parentOf(path)) return
    }
  }

  /** Gives a new directory its identity. Throws `DiskError`. */
  format(properties: MetaProperties): void {
    this.#syncPath()
    // From now on a missing recovery-point file is a lost one, and no excuse for a torn log.
    this.#checkpoints.createEmpty('recoveryPoint')
    this.updateProperties(properties)
  }

  /** Writes `meta.properties` unless it is up to date. Throws `DiskError`. */
  updateProperties(properties: MetaProperties): void {
    if (
      this.#properties !== null &&
      encodeMetaProperties(this.#properties).equals(encodeMetaProperties(properties))
    )
      return
    replaceFileSync(
      this.#world.disk,
      joinPath(this.path, META_PROPERTIES_FILE),
      encodeMetaProperties(properties),
    )
    this.#properties = properties
  }

  /** Reads the checkpoints, then makes sure that a crash from here on is seen as one. Throws `DiskError`. */
  begin(): void {
    const { disk } = this.#world
    const markerPath = joinPath(this.path, CLEAN_SHUTDOWN_FILE)
    const marker = readSmallFile(disk, markerPath)
    this.#wasClean = marker !== null
    this.#brokerEpochAtStop = marker === null ? -1 : decodeCleanShutdown(marker)
    this.#offsets = this.#checkpoints.read()
    // A cut lowers the recovery point before all else: the cleaner's may be from before it.
    for (const [name, offset] of this.#offsets.cleaner ?? [])
      this.cleanerOffsets.set(name, Math.min(offset, this.#offsets.recoveryPoint?.get(name) ?? 0))
    this.#syncHadFailed = disk.status(this.#syncFailedPath) !== null
    if (marker !== null) disk.remove(markerPath)
    // Also for the folders that a process had made when it was killed: nobody takes them for new any more.
    disk.syncDirectorySync(this.path)
  }

  /** What the checkpoints say of a folder. */
  factsOf(name: string): LogCheckpoints {
    const offsets = this.#offsets
    // A whole file without the line: the log is younger than the last checkpoint, nothing of it is proven.
    const recoveryPoints = offsets?.recoveryPoint ?? null
    return {
      wasClean: this.#wasClean,
      recoveryPoint: recoveryPoints === null ? null : (recoveryPoints.get(name) ?? 0),
      cleanedOffset: offsets?.cleaner?.get(name) ?? -1,
      logStartOffset: offsets?.logStart?.get(name) ?? null,
      highWatermark: offsets?.highWatermark?.get(name) ?? null,
      rewritesTail: this.#syncHadFailed,
    }
  }

  get #syncFailedPath(): string {
    return joinPath(this.path, SYNC_FAILED_FILE)
  }

  /** All logs are open: what the last run left is of no use any more. Throws `DiskError`. */
  loaded(): void {
    // A power cut may have taken what a log start had passed: what comes in its place is not deleted.
    const isOutdated = ([name, offset]: readonly [string, number]): boolean =>
      (this.logs.get(name)?.logStartOffset ?? offset) < offset
    if ([...(this.#offsets?.logStart ?? [])].some(isOutdated)) this.#lower('logStart', () => {})
    // Their logs went after the files were written last, and before the process ended.
    for (const lines of Object.values(this.#offsets ?? {}))
      for (const name of lines?.keys() ?? []) if (!this.logs.has(name)) this.staleLines.onLogRemoved(name)
    for (const name of this.cleanerOffsets.keys()) if (!this.logs.has(name)) this.cleanerOffsets.delete(name)
    this.#offsets = null
    if (this.#syncHadFailed && !this.isOffline) this.#world.disk.remove(this.#syncFailedPath)
  }

  /** Runs `work` unless the directory is offline. A `DiskError` takes the directory offline. */
  tryIo(work: () => void): void {
    if (this.isOffline) return
    const failure = catchDiskError(work)
    if (failure !== null) this.fail(failure)
  }

  /** The disk failed for good: every log of the directory goes offline. */
  fail(error: DiskError): void {
    if (this.#failure !== null) return
    this.#failure = error
    // Before all that follows, as the process may die at any moment.
    this.#markFailedSync()
    this.#world.log.error('log directory failed', {
      directory: this.path,
      code: error.code,
      reason: error.message,
    })
    for (const log of [...this.logs.values(), ...this.futureLogs.values()]) log.goOffline(error)
    this.#onFailure(this, error)
  }

  /** Whatever failed may have been a sync. A disk that takes no mark will hardly take the next start either. */
  #markFailedSync(): void {
    if (this.#lock === null) return
    try {
      const mark = new PooledFile(this.environment.files, this.#syncFailedPath)
      mark.useOrCreate()
      mark.close()
    } catch (error) {
      const { code } = toDiskError(error)
      this.#world.log.warn('no mark of the failure', { directory: this.path, code })
    }
  }

  #entries(offsetOf: (log: Log) => number | null, logs = [...this.logs.values()]): PartitionOffset[] {
    const entries: PartitionOffset[] = []
    for (const log of logs) {
      const offset = offsetOf(log)
      if (offset !== null) entries.push({ topic: log.topic, partition: log.partition, offset })
    }
    return entries
  }

  #entriesOf(kind: CheckpointKind): PartitionOffset[] {
    switch (kind) {
      case 'recoveryPoint':
        return this.#entries((log) => log.recoveryTracker.recoveryPoint)
      case 'highWatermark':
        return this.#entries((log) => log.highWatermark)
      case 'logStart':
        // Kafka's rule: only starts that the first segment's name does not tell; it does when the others are gone for good. What is
        // not written may yet be taken back.
        return this.#entries(
          ({ logStartOffset, writtenOffset, state, syncer }) => {
            const startOffset = Math.min(logStartOffset, writtenOffset)
            const isTold = startOffset <= state.segments.first.baseOffset && !syncer.hasUnsyncedNames
            return isTold || startOffset === 0 ? null : startOffset
          },
          // A copy will have the name before the next checkpoint.
          [...new Map([...this.futureLogs, ...this.logs]).values()],
        )
      case 'cleaner':
        return this.#entries(
          (log) => this.cleanerOffsets.get(partitionDirName(log.topic, log.partition)) ?? null,
        )
    }
  }

  /** Again and again while there is no room, for a cut, or what is appended behind it, must not go before. */
  #lower(kind: CheckpointKind, done: () => void): void {
    // Without the lock the file may be another process's: the log, which is closed, cuts nothing.
    if (this.isOffline || this.#lock === null) {
      done()
      return
    }
    this.#checkpoints.write(
      kind,
      () => this.#entriesOf(kind),
      (error) => {
        if (error === null) done()
        else if (!isTransient(error)) {
          this.fail(error)
          done()
        } else
          this.#world.clock.schedule(limits.checkpointRetryMs, () => {
            if (this.#lock !== null) this.#lower(kind, done)
          })
      },
    )
  }

  /** `done` tells whether it is on the disk. */
  #write(kind: CheckpointKind, done: (isWritten: boolean) => void): void {
    if (this.isOffline) {
      done(false)
      return
    }
    this.#checkpoints.write(
      kind,
      () => this.#entriesOf(kind),
      (error) => {
        if (error !== null && !isTransient(error)) this.fail(error)
        done(error === null)
      },
    )
  }

  /** Saves what changed since the last time; one at a time. `done` tells whether all that it wrote is on the disk. */
  checkpoint(done: (isComplete: boolean) => void = () => {}): void {
    if (this.isOffline || this.#isCheckpointing || !this.#isDirty) {
      done(!this.isOffline)
      return
    }
    this.#isDirty = false
    this.#isCheckpointing = true
    this.staleLines.onWriteStarted()
    const newLogs = [...this.logs.values()].filter(({ state }) => state.hasNewMarker)
    let isComplete = true
    const written = (next: () => void) => (isWritten: boolean) => {
      isComplete &&= isWritten
      next()
    }
    // The log starts go first: epochs, which the logs save next, are cut to them. Then one file after another:
    // the lines of ten thousand logs are work for a turn of their own.
    const end = (): void => {
      this.staleLines.onWriteEnded(isComplete)
      this.#isDirty ||= !isComplete
      forEachLimited(
        isComplete ? newLogs : [],
        limits.concurrentLogOperationsMax,
        (log, next) => this.#unmark(log, next),
        () => {
          this.#isCheckpointing = false
          done(isComplete)
        },
      )
    }
    const kinds = ['cleaner', 'recoveryPoint', 'highWatermark'] as const
    this.#write(
      'logStart',
      written(() =>
        this.#advanceAll(() =>
          forEachLimited(kinds, 1, (kind, next) => this.#write(kind, written(next)), end),
        ),
      ),
    )
  }

  /** The checkpoint files tell of it now. A mark that cannot be removed is tried again at the next checkpoint. */
  #unmark(log: Log, done: () => void): void {
    const { state } = log
    // The folder of one that was deleted meanwhile may be that of another, which bears a mark of its own.
    if (log.isOffline) {
      done()
      return
    }
    try {
      this.#world.disk.remove(joinPath(state.dir, NEW_LOG_FILE))
      this.#world.disk.syncDirectory(state.dir, (error) => {
        state.hasNewMarker = error !== null
        // One that is deleted by then has no folder of that name.
        if (error !== null && !isTransient(error) && !log.isOffline) this.fail(error)
        done()
      })
    } catch (error) {
      this.#world.log.warn('the mark of a new log stays', {
        folder: state.dir,
        code: toDiskError(error).code,
      })
      done()
    }
  }

  /** Lets every log move its recovery point, a few at a time. */
  #advanceAll(done: () => void): void {
    forEachLimited(
      // What damage stopped the recovery before is not proven by that the rest is durable now.
      [...this.logs.values()].filter(({ corruption }) => corruption === null),
      limits.concurrentLogOperationsMax,
      (log, next) => log.recoveryTracker.advance(next),
      done,
    )
  }

  /** Saves the cleaner's progress. */
  cleanerMoved(name: string, offset: number): void {
    this.cleanerOffsets.set(name, offset)
    this.#isDirty = true
  }

  /** Closes every log, writes the checkpoints, and last the marker; gives the lock back. */
  stop(brokerEpoch: number, done: () => void): void {
    const logs = [...this.logs.values(), ...this.futureLogs.values()]
    forEachLimited(
      logs,
      limits.concurrentLogOperationsMax,
      (log, next) => log.close(next),
      () => {
        this.#isDirty = true
        this.#isCheckpointing = false
        this.checkpoint((isComplete) => {
          // A start that trusts the marker believes older files what they say of log starts, and of a log that is gone.
          if (isComplete) this.#markClean(brokerEpoch)
          this.release()
          done()
        })
      },
    )
  }

  /**
   * Not where a log is damaged, nor where there was no room for what its recovery point depends on: a start that trusts the
   * marker would not find that.
   */
  #markClean(brokerEpoch: number): void {
    const isSound = ({ corruption, recoveryTracker }: Log): boolean =>
      corruption === null && recoveryTracker.isComplete
    // A copy begins where its original did, and may have nothing yet.
    const copies = [...this.futureLogs.values()].filter(({ sizeBytes }) => sizeBytes > 0)
    if (this.isOffline || ![...this.logs.values(), ...copies].every(isSound)) return
    try {
      const path = joinPath(this.path, CLEAN_SHUTDOWN_FILE)
      replaceFileSync(this.#world.disk, path, encodeCleanShutdown(brokerEpoch))
    } catch (error) {
      // Without the marker the next start checks more; nothing is lost.
      const { code } = toDiskError(error)
      this.#world.log.warn('no clean-shutdown marker', { directory: this.path, code })
    }
  }

  /** Gives the lock back without stopping anything. */
  release(): void {
    this.#lock?.release()
    this.#lock = null
  }
}
