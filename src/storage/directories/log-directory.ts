/**
 * One log directory: its lock, `meta.properties`, logs, journal, checkpoints and failure state.
 *
 * A failure takes the directory's partitions offline, not the broker. The clean-shutdown marker is removed
 * before any log is opened, and written only after every log is closed.
 */

import { type DirectoryLock, type DiskError, joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import { AtomicFile, parentOf, readSmallFile, replaceFileSync } from '../atomic-file.ts'
import { type DescribedLog, descriptionEntry, type PartitionOffset } from '../checkpoint-format.ts'
import type { Done } from '../disk-errors.ts'
import { catchDiskError, isTransient, toDiskError } from '../disk-errors.ts'
import { forEachLimited } from '../for-each-limited.ts'
import { Journal } from '../journal/journal.ts'
import type { JournalEnvironment } from '../journal/journal-environment.ts'
import { replayJournal } from '../journal/journal-replay.ts'
import { WriteLatency } from '../log/append/write-latency.ts'
import type { Log } from '../log/log.ts'
import type { LogEnvironment } from '../log/log-environment.ts'
import { CLEAN_SHUTDOWN_FILE, decodeCleanShutdown, encodeCleanShutdown } from '../recovery/clean-shutdown.ts'
import type { LogCheckpoints } from '../recovery/log-open.ts'
import { SYNC_FAILED_FILE } from '../recovery/tail-rewrite.ts'
import { PooledFile } from '../segment/open-files.ts'
import { Semaphore } from '../semaphore.ts'
import { unmonitoredVolume } from '../volumes/log-volume.ts'
import type { Volumes } from '../volumes/volumes.ts'
import {
  type CheckpointedOffsets,
  type CheckpointKind,
  DirectoryCheckpoints,
} from './directory-checkpoints.ts'
import { DirectorySyncer } from './directory-syncer.ts'
import { LostLogs } from './lost-logs.ts'
import {
  decodeMetaProperties,
  encodeMetaProperties,
  META_PROPERTIES_FILE,
  type MetaProperties,
} from './meta-properties.ts'
import { partitionDirName } from './partition-dir-names.ts'
import { removeNewMarker, StaleCheckpoints } from './stale-checkpoints.ts'
import { SyncedEpochs } from './synced-epochs.ts'

export type DirectoryWorld = Pick<World, 'clock' | 'disk' | 'log' | 'random'> & { readonly volumes?: Volumes }

export class LogDirectory {
  readonly path: string
  readonly environment: LogEnvironment
  readonly syncedEpochs: SyncedEpochs
  readonly lostLogs: LostLogs
  readonly #world: DirectoryWorld
  readonly #journalEnvironment: JournalEnvironment
  readonly #checkpoints: DirectoryCheckpoints
  readonly #onFailure: (directory: LogDirectory, error: DiskError) => void
  #lock: DirectoryLock | null = null
  #properties: MetaProperties | null = null
  /** The content of `meta.properties`. */
  #storedProperties: Buffer | null = null
  #wasClean = false
  #brokerEpochAtStop = -1
  #syncHadFailed = false
  #hasCurrentMarks = false
  #offsets: CheckpointedOffsets | null = null
  readonly #described = new Map<string, DescribedLog>()
  #failure: DiskError | null = null
  #isDirty = false
  #isCheckpointing = false
  /** Current logs, by directory name. */
  readonly logs = new Map<string, Log>()
  /** Future logs, by their final directory name. Only their start offsets are checkpointed. */
  readonly futureLogs = new Map<string, Log>()
  readonly staleEntries = new StaleCheckpoints()
  /** The offsets up to which compaction has cleaned, by directory name. */
  readonly cleanerOffsets = new Map<string, number>()

  constructor(
    path: string,
    world: DirectoryWorld,
    shared: Pick<
      LogEnvironment,
      | 'files'
      | 'buffers'
      | 'recentAppends'
      | 'cachedReads'
      | 'payloads'
      | 'producerBudget'
      | 'corruptionFound'
    > &
      Pick<JournalEnvironment, 'journalBytes'>,
    onFailure: (directory: LogDirectory, error: DiskError) => void,
  ) {
    this.path = path
    this.#world = world
    this.#onFailure = onFailure
    this.#checkpoints = new DirectoryCheckpoints(world.disk, path)
    this.syncedEpochs = new SyncedEpochs(world, this)
    this.lostLogs = new LostLogs(world, this)
    this.#journalEnvironment = {
      clock: world.clock,
      disk: world.disk,
      logger: world.log,
      random: world.random,
      ...shared,
      writeLatency: new WriteLatency(world.clock),
      volume: world.volumes?.of(path) ?? unmonitoredVolume(world.clock),
      directoryPath: path,
      directoryFailed: (error) => this.fail(error),
      markJournal: (hasJournal, done) => this.#markJournal(hasJournal, done),
      unmarkJournalSync: () => this.#unmarkJournalSync(),
    }
    this.environment = {
      ...shared,
      ...this.#journalEnvironment,
      journal: new Journal(this.#journalEnvironment),
      rollbackWarnings: new RateLimitedWarning(
        world.clock,
        world.log,
        'Rolled back appends after a failed write',
      ),
      syncs: new Semaphore(limits.syncsPerDirectoryMax),
      epochWrites: new Semaphore(limits.epochWritesPerDirectoryMax),
      indexRebuilds: new Semaphore(limits.indexRebuildsPerDirectoryMax),
      directorySyncer: new DirectorySyncer(world.disk, path),
      lowerRecoveryPoint: (topic, partition, recoveryPoint, done) =>
        this.#writeWithRetry('recoveryPoint', () =>
          this.environment.lowerCleanedOffset(topic, partition, recoveryPoint, done),
        ),
      lowerCleanedOffset: (topic, partition, offset, done) => {
        const name = partitionDirName(topic, partition)
        const wasCleaned = (this.cleanerOffsets.get(name) ?? 0) > offset
        if (wasCleaned) this.cleanerOffsets.set(name, offset)
        // Records lost after the truncation point must not look like a gap from compaction.
        if (wasCleaned) this.#writeWithRetry('cleaner', done)
        else done()
      },
      saveLogStarts: (done) => this.#writeWithRetry('logStart', done),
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

  /** Null until the directory is formatted. */
  get properties(): MetaProperties | null {
    return this.#properties
  }
  get failure(): DiskError | null {
    return this.#failure
  }
  get isOffline(): boolean {
    return this.#failure !== null
  }
  /** Without the lock, another process may own the files. */
  get isWritable(): boolean {
    return !this.isOffline && this.#lock !== null
  }
  /** The last shutdown was clean, so the logs need no recovery. */
  get wasClean(): boolean {
    return this.#wasClean
  }
  /** The broker epoch of the clean shutdown, or -1. */
  get brokerEpochAtStop(): number {
    return this.#brokerEpochAtStop
  }

  /**
   * Creates and locks the directory, and reads `meta.properties`. Returns false if another process holds the
   * lock. Throws `DiskError`.
   */
  open(): boolean {
    const { disk } = this.#world
    disk.makeDirectory(this.path)
    this.#lock = disk.lock(this.path)
    if (this.#lock === null) return false
    const content = readSmallFile(disk, joinPath(this.path, META_PROPERTIES_FILE))
    // Without that file, the path may be a mistake, such as a home directory.
    if (content !== null) disk.restrictAccess?.(this.path)
    this.#storedProperties = content
    this.#properties = content === null ? null : decodeMetaProperties(content)
    return true
  }

  /**
   * Syncs every ancestor, so that the path survives a power failure. An earlier process may have created them
   * and died before its own sync. Throws `DiskError`.
   */
  #syncPath(): void {
    for (let path = parentOf(this.path); ; path = parentOf(path)) {
      try {
        this.#world.disk.syncDirectorySync(path)
      } catch (error) {
        // This process cannot have created entries in an ancestor that it may not open or that does not
        // support sync.
        if (toDiskError(error).code === 'EIO') throw error
        return
      }
      if (path === parentOf(path)) return
    }
  }

  /** Throws `DiskError`. */
  format(properties: MetaProperties): void {
    this.#world.disk.restrictAccess?.(this.path)
    this.#syncPath()
    // From now on a missing recovery point file counts as lost, and does not excuse a torn log.
    this.#checkpoints.createEmpty('recoveryPoint')
    this.updateProperties(properties)
  }

  /** Writes `meta.properties` unless it is up to date. Throws `DiskError`. */
  updateProperties(properties: MetaProperties): void {
    const content = encodeMetaProperties(properties)
    if (this.#storedProperties?.equals(content)) return
    const path = joinPath(this.path, META_PROPERTIES_FILE)
    const failure = catchDiskError(() => replaceFileSync(this.#world.disk, path, content))
    // A write that only adds the checksum or corrects a bit can wait while the disk is full.
    const isUnchanged = this.#properties !== null && encodeMetaProperties(this.#properties).equals(content)
    if (failure === null) this.#storedProperties = content
    else if (!isUnchanged || !isTransient(failure)) throw failure
    this.#properties = properties
  }

  #markJournal(hasJournal: boolean, done: Done): void {
    if (this.#properties === null || !(hasJournal || this.#properties.hasJournal)) {
      done(null)
      return
    }
    const properties = { ...this.#properties, hasJournal }
    // A failed write may have replaced the file, so assume that `hasJournal` is set on disk until a write has cleared it.
    this.#properties = { ...properties, hasJournal: true }
    this.#storedProperties = null
    // The journal has one operation in flight, so these writes do not overlap.
    new AtomicFile(this.#world.disk, joinPath(this.path, META_PROPERTIES_FILE)).replace(
      () => encodeMetaProperties(properties),
      (error) => {
        if (error === null) this.#properties = properties
        done(error)
      },
    )
  }

  #unmarkJournalSync(): void {
    if (this.#properties?.hasJournal) this.updateProperties({ ...this.#properties, hasJournal: false })
  }

  /** Replays the journal, reads the checkpoints and durably removes the clean-shutdown marker. Throws `DiskError`. */
  beginLoading(): void {
    replayJournal(this.#journalEnvironment, this.#properties?.hasJournal === true)

    const { disk } = this.#world
    const markerPath = joinPath(this.path, CLEAN_SHUTDOWN_FILE)
    const marker = readSmallFile(disk, markerPath)
    this.#wasClean = marker !== null
    this.#brokerEpochAtStop = marker === null ? -1 : decodeCleanShutdown(marker)
    this.#offsets = this.#checkpoints.read(this.#described)
    this.lostLogs.beginLoading(this.#offsets.recoveryPoint)
    this.syncedEpochs.load()
    this.#hasCurrentMarks = !this.#checkpoints.lacksChecksum()
    // Truncation lowers the recovery point first, so the cleaner offset may predate a truncation.
    for (const [name, offset] of this.#offsets.cleaner ?? [])
      this.cleanerOffsets.set(name, Math.min(offset, this.#offsets.recoveryPoint?.get(name) ?? 0))
    this.#syncHadFailed = disk.status(this.#syncFailedPath) !== null
    if (marker !== null) disk.remove(markerPath)
    // This also syncs partition directories that a killed process created, which would otherwise never be
    // synced.
    disk.syncDirectorySync(this.path)
  }

  /** The checkpointed offsets of a partition directory. */
  checkpointsOf(name: string): LogCheckpoints {
    const offsets = this.#offsets
    // A valid file without an entry means that the log is newer than the checkpoint, so none of it is known
    // to be synced.
    const recoveryPoints = offsets?.recoveryPoint ?? null
    return {
      wasClean: this.#wasClean,
      recoveryPoint: recoveryPoints === null ? null : (recoveryPoints.get(name) ?? 0),
      described: this.#described.get(name),
      cleanedOffset: offsets?.cleaner?.get(name) ?? -1,
      logStartOffset: offsets?.logStart?.get(name) ?? null,
      highWatermark: offsets?.highWatermark?.get(name) ?? null,
      rewritesTail: this.#syncHadFailed,
      hasCurrentMarks: this.#hasCurrentMarks,
    }
  }

  get #syncFailedPath(): string {
    return joinPath(this.path, SYNC_FAILED_FILE)
  }

  /** Discards the previous run's state once all logs are open. Throws `DiskError`. */
  finishLoading(mayHaveMoved: (name: string) => boolean): void {
    this.lostLogs.finishLoading(mayHaveMoved)
    this.#lowerLogStarts()
    this.#forgetLostRecords()
    this.#forgetRemovedLogs()

    this.#offsets = null
    this.#described.clear()
    // Every log has rewritten the tail that a failed sync may have dropped.
    if (this.#syncHadFailed && !this.isOffline) this.#world.disk.remove(this.#syncFailedPath)
  }

  /**
   * 1. Records up to offset 6 are deleted, and the checkpoint says so.
   * 2. A power loss takes the unsynced records from offset 2 on, so new ones get the offsets 2 to 5.
   * 3. With the old checkpoint, the next start would take those for deleted.
   */
  #lowerLogStarts(): void {
    const isOutdated = ([name, offset]: readonly [string, number]): boolean =>
      (this.logs.get(name)?.logStartOffset ?? offset) < offset
    if ([...(this.#offsets?.logStart ?? [])].some(isOutdated)) this.#writeWithRetry('logStart', () => {})
  }

  /**
   * The checkpoints of a shortened log describe records that it lacks, and other records will take those offsets.
   *
   * After a crash, recovery would take the new records below the old recovery point for synced ones, and a torn one for corruption.
   * The cleaner would take them for compacted, and purge a tombstone while its key still has values.
   */
  #forgetLostRecords(): void {
    const shortened = [...this.logs].filter(([, log]) => log.hasLoss || log.corruption?.isEndUnknown)
    if (shortened.length === 0) return
    for (const [name] of shortened) this.cleanerOffsets.delete(name)
    for (const kind of ['recoveryPoint', 'highWatermark', 'cleaner'] as const)
      this.#writeWithRetry(kind, () => {})
  }

  /** A log that was removed after the last checkpoint still has entries there. A new log of the same name must not inherit them. */
  #forgetRemovedLogs(): void {
    for (const entries of Object.values(this.#offsets ?? {}))
      for (const name of entries?.keys() ?? []) {
        if (this.logs.has(name)) continue
        this.staleEntries.onLogRemoved(name)
        this.#isDirty = true
      }
    for (const name of this.cleanerOffsets.keys()) if (!this.logs.has(name)) this.cleanerOffsets.delete(name)
  }

  /** Runs `work` unless the directory is offline. A `DiskError` takes the directory offline. */
  tryIo(work: () => void): void {
    if (this.isOffline) return
    const failure = catchDiskError(work)
    if (failure !== null) this.fail(failure)
  }

  /** Takes the directory and all its logs offline permanently. */
  fail(error: DiskError): void {
    if (this.#failure !== null) return
    this.#failure = error
    // Do this first, because the process may die at any moment.
    this.#markFailedSync()
    this.#world.log.error(`Log directory ${this.path} failed; its partitions are offline`, {
      directory: this.path,
      code: error.code,
      reason: error.message,
    })
    for (const log of [...this.logs.values(), ...this.futureLogs.values()]) log.goOffline(error)
    this.environment.journal.stop()
    this.#onFailure(this, error)
  }

  /**
   * The failed operation may have been a sync. If the marker cannot be written, the next startup will likely
   * fail too.
   */
  #markFailedSync(): void {
    if (this.#lock === null) return
    try {
      const marker = new PooledFile(this.environment.files, this.#syncFailedPath)
      marker.useOrCreate()
      marker.close()
    } catch (error) {
      const { code } = toDiskError(error)
      this.#world.log.warn('Cannot create the failed-sync marker', { directory: this.path, code })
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
        return [...this.logs.values()].flatMap(({ topic, partition, topicId, recoveryTracker }) => {
          const { recoveryPoint: offset, lastBatch } = recoveryTracker
          const entry = { topic, partition, offset }
          return topicId === null || offset === 0
            ? entry
            : [entry, descriptionEntry(topic, partition, { topicId, lastBatch })]
        })
      case 'highWatermark':
        return this.#entries((log) => log.highWatermark)
      case 'logStart':
        // As in Kafka, omit a start offset that the first segment's name implies, but only once the deletion
        // of earlier segments is durable. Cap it at the written offset, because unwritten records may still
        // roll back.
        return this.#entries(
          ({ logStartOffset, writtenOffset, state, syncer }) => {
            const startOffset = Math.min(logStartOffset, writtenOffset)
            const isImplied = startOffset <= state.segments.first.baseOffset && !syncer.hasUnsyncedNames
            return isImplied || startOffset === 0 ? null : startOffset
          },
          // A future log may be promoted before the next checkpoint.
          [...new Map([...this.futureLogs, ...this.logs]).values()],
        )
      case 'cleaner':
        return this.#entries(
          (log) => this.cleanerOffsets.get(partitionDirName(log.topic, log.partition)) ?? null,
        )
    }
  }

  /**
   * Retries while the disk is full, because the truncation and later appends must not overtake this
   * checkpoint.
   */
  #writeWithRetry(kind: CheckpointKind, done: () => void): void {
    // The log is closed, so it will not truncate.
    if (!this.isWritable) {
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
            if (this.#lock !== null) this.#writeWithRetry(kind, done)
          })
      },
    )
  }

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

  /**
   * Writes the checkpoint files if anything changed, one checkpoint at a time. `done` reports whether all
   * writes succeeded.
   */
  checkpoint(done: (isComplete: boolean) => void = () => {}): void {
    if (this.isOffline || this.#isCheckpointing || !this.#isDirty) {
      done(!this.isOffline)
      return
    }

    this.#isDirty = false
    this.#isCheckpointing = true
    this.staleEntries.onWriteStarted()
    const newLogs = [...this.logs.values()].filter(({ state }) => state.hasNewMarker)
    let isComplete = true
    const written = (next: () => void) => (isWritten: boolean) => {
      isComplete &&= isWritten
      next()
    }

    // Log start offsets go first, because the logs then trim their epoch checkpoints to them. The other files
    // follow one by one: encoding ten thousand entries needs an event loop turn of its own.
    const end = (): void => {
      // The marker also protects a new log from the journal entries of a removed one.
      isComplete &&= !this.environment.journal.isReleasing
      this.staleEntries.onWriteEnded(isComplete)
      this.#isDirty ||= !isComplete
      forEachLimited(
        isComplete ? newLogs : [],
        limits.concurrentLogOperationsMax,
        (log, next) => this.#removeNewLogMarker(log, next),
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
        this.#advanceRecoveryPoints(() =>
          forEachLimited(kinds, 1, (kind, next) => this.#write(kind, written(next)), end),
        ),
      ),
    )
  }

  /** The checkpoints now cover the log. If the marker cannot be removed, the next checkpoint retries. */
  #removeNewLogMarker(log: Log, done: () => void): void {
    const { state } = log
    // If the log was deleted meanwhile, its path may belong to a new log with its own marker.
    if (log.isOffline) {
      done()
      return
    }
    try {
      removeNewMarker(state, (error) => {
        // A log that was deleted meanwhile no longer has this path.
        if (error !== null && !isTransient(error) && !log.isOffline) this.fail(error)
        done()
      })
    } catch (error) {
      this.#world.log.warn('Cannot remove the new-log marker', {
        folder: state.dir,
        code: toDiskError(error).code,
      })
      done()
    }
  }

  /** Advances the recovery point of every log, a few at a time. */
  #advanceRecoveryPoints(done: () => void): void {
    forEachLimited(
      // A corrupt log keeps its recovery point: syncing does not make the corrupt range valid.
      [...this.logs.values()].filter(({ corruption }) => corruption === null),
      limits.concurrentLogOperationsMax,
      (log, next) => log.recoveryTracker.advance(next),
      done,
    )
  }

  setCleanerOffset(name: string, offset: number): void {
    this.cleanerOffsets.set(name, offset)
    this.#isDirty = true
  }

  /** Closes the logs and the journal, writes the checkpoints and then the clean-shutdown marker, and releases the lock. */
  stop(brokerEpoch: number, done: () => void): void {
    const logs = [...this.logs.values(), ...this.futureLogs.values()]
    forEachLimited(
      logs,
      limits.concurrentLogOperationsMax,
      (log, next) => log.close(next),
      () =>
        this.environment.journal.close(() => {
          this.#isDirty = true
          this.#isCheckpointing = false
          this.checkpoint((isComplete) => {
            // With the marker, the next startup would trust outdated log start offsets and entries of deleted
            // logs.
            if (isComplete) this.#markClean(brokerEpoch)
            this.release()
            done()
          })
        }),
    )
  }

  /**
   * Writes no marker if a log is corrupt or a full disk held back its recovery point. With the marker, the next startup would
   * skip the recovery that such a log needs.
   */
  #markClean(brokerEpoch: number): void {
    const isValid = ({ corruption, recoveryTracker }: Log): boolean =>
      corruption === null && recoveryTracker.isComplete
    // A future log starts at the current log's start offset and may still be empty.
    const copies = [...this.futureLogs.values()].filter(({ sizeBytes }) => sizeBytes > 0)
    if (this.isOffline || ![...this.logs.values(), ...copies].every(isValid)) return
    try {
      const path = joinPath(this.path, CLEAN_SHUTDOWN_FILE)
      replaceFileSync(this.#world.disk, path, encodeCleanShutdown(brokerEpoch))
    } catch (error) {
      // Without the marker, the next startup only runs more recovery.
      const { code } = toDiskError(error)
      this.#world.log.warn('Cannot write the clean-shutdown marker; the next startup will recover the logs', {
        directory: this.path,
        code,
      })
    }
  }

  /** Releases the lock without closing anything. */
  release(): void {
    this.environment.journal.abandon()
    this.#lock?.release()
    this.#lock = null
  }
}
