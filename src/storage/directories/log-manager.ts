/**
 * Opens, creates, deletes, moves and closes the logs in all of a broker's log directories.
 *
 * A failed directory takes only its own partitions offline. The caller decides which partitions should exist.
 */
import { assert } from '../../common/assert.ts'
import type { Timer } from '../../runtime/clock.ts'
import { type DiskError, joinPath } from '../../runtime/disk.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { World } from '../../runtime/world.ts'
import { catchDiskError, isTransient, toDiskError } from '../disk-errors.ts'
import { forEachLimited } from '../for-each-limited.ts'
import type { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import { CachedReads } from '../log/read/cached-reads.ts'
import { RecentAppends } from '../log/read/recent-appends.ts'
import { DEFAULT_PRODUCER_LIMITS, ProducerBudget, type ProducerLimits } from '../producers/producer-budget.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import { createLog, type LogCheckpoints, openLog, reopenLog } from '../recovery/log-open.ts'
import { BufferPool } from '../segment/buffer-pool.ts'
import { BatchDecompressor } from '../segment/decompress-batch.ts'
import { OpenFiles } from '../segment/open-files.ts'
import { PayloadStreams } from '../segment/payload-streams.ts'
import { isForeignDirectory } from './directory-inspection.ts'
import { isAhead } from './duplicate-logs.ts'
import { type DirectoryWorld, LogDirectory } from './log-directory.ts'
import { type DirectoryDescription, describeDirectory } from './log-directory-description.ts'
import { loadLogDirectories } from './log-loader.ts'
import type { MetaProperties } from './meta-properties.ts'
import { PartitionDeleter } from './partition-deleter.ts'
import { fullTopicName, isTakenInOtherCase, moveStrayDirAside, renameFutureDir } from './partition-dir.ts'
import { type PartitionDirName, partitionDirName, suffixedDirName } from './partition-dir-names.ts'
import { markAsNew, removeUnfinished } from './stale-checkpoints.ts'
import { StrayLogs } from './stray-logs.ts'

export type StorageWorld = DirectoryWorld &
  Pick<World, 'codecPool' | 'container'> &
  Partial<Pick<World, 'calendar'>>

export interface LogManagerOptions {
  /** `log.dirs`, without duplicates. */
  readonly directories: readonly string[]
  /** `metadata.log.dir`, if it is not one of `directories`. It takes no partitions. */
  readonly metadataDirectory?: string | null
  /** Called when a log is opened or created. */
  readonly configOf: (topic: string) => LogConfig
  /** The maximum number of open segment files. */
  readonly openFilesMax: number
  /** How often changed high watermarks and recovery points are checkpointed. */
  readonly checkpointIntervalMs: number
  readonly producerLimits?: ProducerLimits
}

export interface DirectoryOpening {
  readonly path: string
  /** Null if the directory is not formatted. */
  readonly properties: MetaProperties | null
  /** Why the directory is unusable, or null. */
  readonly failure: string | null
  /** Another process holds the directory's lock, so the broker must not start. */
  readonly isLocked: boolean
}

export type CreateOutcome =
  | { readonly ok: true; readonly log: Log }
  | {
      readonly ok: false
      readonly reason: 'exists' | 'no-directory' | 'disk-failed'
      readonly message: string
    }

export interface LoadedLogs {
  readonly logCount: number
  /** All directories had their clean-shutdown marker. */
  readonly wasClean: boolean
  /** The broker epoch of the clean shutdown, or -1 unless all directories agree. */
  readonly brokerEpochAtStop: number
  /** The paths of partition directories that duplicate one in another log directory. */
  readonly duplicates: readonly string[]
}

/** Makes a log recover from its first segment. */
const UNCHECKPOINTED: LogCheckpoints = {
  wasClean: false,
  recoveryPoint: null,
  cleanedOffset: Number.MAX_SAFE_INTEGER,
  logStartOffset: null,
  highWatermark: null,
  rewritesTail: false,
}

function caseConflict(folder: string): CreateOutcome {
  const message = `the file system ignores case, so ${folder} is the log of another topic; delete one of the two topics`
  return { ok: false, reason: 'exists', message }
}

export class LogManager {
  readonly strays: StrayLogs
  readonly producerBudget: ProducerBudget
  readonly payloads: PayloadStreams
  readonly decompressor: BatchDecompressor
  readonly #world: StorageWorld
  readonly #options: LogManagerOptions
  readonly #directories: LogDirectory[]
  readonly #logs = new Map<string, Log>()
  readonly #directoryOf = new WeakMap<Log, LogDirectory>()
  readonly #deleter: PartitionDeleter
  #isRunning = false
  #checkpointTimer: Timer | null = null
  /** Called once for each directory that fails after startup. */
  onDirectoryFailed: (directory: { readonly path: string; readonly directoryId: string | null }) => void =
    () => {}
  onCorruptionFound: (topic: string, partition: number) => void = () => {}
  /** The size of each directory's journal, or 0 for none. */
  journalBytes: () => number = () => 0

  constructor(world: StorageWorld, options: LogManagerOptions) {
    this.#world = world
    this.#options = options
    this.#deleter = new PartitionDeleter(world, this)
    this.strays = new StrayLogs(world.disk)
    this.producerBudget = new ProducerBudget(
      world.calendar ?? world.clock,
      world.log,
      options.producerLimits ?? DEFAULT_PRODUCER_LIMITS,
      () => this.#producerStates(),
    )
    this.payloads = new PayloadStreams(world.clock, world.codecPool, world.container)
    this.decompressor = new BatchDecompressor(this.payloads, world.container)
    const shared = {
      producerBudget: this.producerBudget,
      files: new OpenFiles(world.disk, options.openFilesMax),
      buffers: new BufferPool(),
      recentAppends: new RecentAppends(),
      cachedReads: new CachedReads(),
      payloads: this.payloads,
      corruptionFound: (topic: string, partition: number) => this.onCorruptionFound(topic, partition),
      journalBytes: () => this.journalBytes(),
    }
    const { directories, metadataDirectory } = options
    this.#directories = (metadataDirectory ? [...directories, metadataDirectory] : directories).map(
      (path) => new LogDirectory(path, world, shared, (directory) => this.#onDirectoryFailed(directory)),
    )
  }

  #producerStates(): ProducerState[] {
    return this.#directories
      .flatMap(({ logs, futureLogs }) => [...logs.values(), ...futureLogs.values()])
      .map(({ state }) => state.producers)
  }

  #onDirectoryFailed(directory: LogDirectory): void {
    if (!this.#isRunning) return
    this.onDirectoryFailed({ path: directory.path, directoryId: directory.properties?.directoryId ?? null })
  }

  /** Startup step 1: locks the directories and reads their `meta.properties`. */
  openDirectories(): DirectoryOpening[] {
    return this.#directories.map((directory) => {
      let isLocked = false
      try {
        isLocked = !directory.open()
      } catch (error) {
        directory.fail(toDiskError(error))
      }
      const failure = isLocked ? 'another process uses it' : (directory.failure?.message ?? null)
      return { path: directory.path, properties: directory.properties, failure, isLocked }
    })
  }

  /** Formats the unformatted directories. Returns the ids of the online directories in `log.dirs`. */
  format(nodeId: number, clusterId: string): string[] {
    for (const directory of this.#directories) {
      if (directory.isOffline || directory.properties !== null) continue
      try {
        directory.format({ nodeId, clusterId, directoryId: randomUuid(this.#world.random) })
      } catch (error) {
        directory.fail(toDiskError(error))
      }
    }
    return this.directories.flatMap((directory) =>
      directory.isOffline || directory.properties === null ? [] : [directory.properties.directoryId],
    )
  }

  /** Startup step 2: opens every log. */
  async load(): Promise<LoadedLogs> {
    const duplicates: string[] = []
    await loadLogDirectories(this.#world, this.#directories, (directory, name, parsed) => {
      if (parsed.kind === 'stray') this.strays.add(directory, name, parsed)
      else this.#openPartitionDir(directory, name, parsed, duplicates)
    })
    return this.#finishLoading(duplicates)
  }

  #finishLoading(duplicates: readonly string[]): LoadedLogs {
    const mayHaveMoved = (name: string): boolean =>
      this.#logs.has(name) || this.#directories.some(({ isOffline }) => isOffline)
    for (const directory of this.#directories) directory.tryIo(() => directory.finishLoading(mayHaveMoved))
    this.#isRunning = true
    this.#scheduleCheckpoint()
    const working = this.#directories.filter((directory) => !directory.isOffline)
    const epochs = new Set(working.map((directory) => directory.brokerEpochAtStop))
    const [epoch] = epochs
    return {
      logCount: this.#logs.size,
      wasClean: working.every((directory) => directory.wasClean),
      brokerEpochAtStop: epochs.size === 1 ? (epoch ?? -1) : -1,
      duplicates,
    }
  }

  #openPartitionDir(
    directory: LogDirectory,
    name: string,
    parsed: PartitionDirName,
    duplicates: string[],
  ): void {
    const { path, environment } = directory
    const { partition, kind } = parsed
    const topic = fullTopicName(this.#world.disk, joinPath(path, name), parsed, this.#logs.values())
    const key = partitionDirName(topic, partition)
    const identity = { topic, partition, folder: joinPath(path, name) }
    const saved = directory.checkpointsOf(name)
    // A future log has no checkpointed recovery point, and 0 would mean that it has grown since the shutdown.
    const checkpoints = kind === 'future' && saved.wasClean ? { ...saved, recoveryPoint: null } : saved
    const log = openLog(environment, identity, this.#options.configOf(topic), checkpoints)
    if (log === null) return
    if (log.hasLoss) directory.lostLogs.add(name)
    if (kind === 'live' && this.#logs.has(key)) {
      duplicates.push(identity.folder)
      this.#world.log.error(`Found a duplicate of partition ${key}`, { directory: path, folder: name })
    }
    if (log.state.hasNewMarker && !directory.wasClean) directory.cleanerOffsets.delete(key)
    if (kind === 'live') this.#add(directory, log)
    else {
      directory.futureLogs.set(key, log)
      this.#directoryOf.set(log, directory)
    }
  }

  /** Turns a stray directory of the partition back into its log, in place of a missing or empty one. */
  restoreStray(topic: string, partition: number, topicId: string): void {
    const current = this.log(topic, partition)
    if (current !== null && current.logEndOffset > 0) return
    const stray = this.strays.take(topicId, partition, partitionDirName(topic, partition))
    if (stray === null) return
    if (current !== null) this.remove(current, 'stray')
    const { directory, path } = stray
    const folder = joinPath(directory.path, partitionDirName(topic, partition))
    directory.tryIo(() => {
      // The journal may still have entries of the log that had this name.
      const needsMarker = directory.environment.journal.isReleasing
      if (needsMarker) markAsNew(this.#world.disk, path)
      this.#world.disk.rename(path, folder)
      this.#world.disk.syncDirectorySync(directory.path)
      const log = openLog(
        directory.environment,
        { topic, partition, folder },
        this.#options.configOf(topic),
        { ...UNCHECKPOINTED, ignoresNewMarker: needsMarker },
      )
      if (log !== null) this.#add(directory, log)
      this.#world.log.warn(`Restored partition ${topic}-${partition} from ${path}`, { topic, partition })
    })
  }

  /** Replaces an unusable log with the result of another recovery. Returns null if that is not possible now. */
  recoverAgain(log: Log): Log | null {
    const directory = this.#directoryOf.get(log)
    const key = partitionDirName(log.topic, log.partition)
    const recovered = directory && reopenLog(log, directory.cleanerOffsets.get(key) ?? -1)
    if (!directory || !recovered) return null
    this.#logs.delete(key)
    this.#add(directory, recovered)
    return recovered
  }

  #add(directory: LogDirectory, log: Log): void {
    this.#directoryOf.set(log, directory)
    directory.logs.set(partitionDirName(log.topic, log.partition), log)
    this.#makeCurrentIfAhead(log)
  }

  /**
   * Makes the log current if it is ahead of its duplicate. Only the caller knows which topic id is the right
   * one.
   */
  #makeCurrentIfAhead(log: Log): void {
    const key = partitionDirName(log.topic, log.partition)
    const known = this.#logs.get(key)
    if (known === undefined || isAhead(log, known)) this.#logs.set(key, log)
  }

  #scheduleCheckpoint(): void {
    this.#checkpointTimer = this.#world.clock.schedule(this.#options.checkpointIntervalMs, () => {
      if (!this.#isRunning) return
      for (const directory of this.#directories) directory.checkpoint()
      this.#scheduleCheckpoint()
    })
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** The directories of `log.dirs`. */
  get directories(): readonly LogDirectory[] {
    return this.#directories.slice(0, this.#options.directories.length)
  }

  /** `directories` and a separate metadata directory. */
  get allDirectories(): readonly LogDirectory[] {
    return this.#directories
  }

  logs(): IterableIterator<Log> {
    return this.#logs.values()
  }

  log(topic: string, partition: number): Log | null {
    return this.#logs.get(partitionDirName(topic, partition)) ?? null
  }

  /** The destination log of a pending log directory move. */
  futureLog(topic: string, partition: number): Log | null {
    const key = partitionDirName(topic, partition)
    for (const directory of this.#directories) {
      const log = directory.futureLogs.get(key)
      if (log !== undefined) return log
    }
    return null
  }

  directoryOf(log: Log): LogDirectory | null {
    return this.#directoryOf.get(log) ?? null
  }

  /** Where the log's last compaction stopped, or null if it was never compacted. */
  cleanedOffsetOf(log: Log): number | null {
    return this.directoryOf(log)?.cleanerOffsets.get(partitionDirName(log.topic, log.partition)) ?? null
  }

  /** Creates an empty log in the named directory, or in the one with the fewest logs. */
  create(
    topic: string,
    partition: number,
    topicId: string | null,
    directoryId: string | null = null,
  ): CreateOutcome {
    if (this.log(topic, partition) !== null) {
      return { ok: false, reason: 'exists', message: `${topic}-${partition} exists` }
    }
    const directory = this.#chooseDirectory(directoryId)
    if (directory === null) return { ok: false, reason: 'no-directory', message: 'no working log directory' }
    const identity = {
      topic,
      partition,
      folder: joinPath(directory.path, partitionDirName(topic, partition)),
    }
    let createdDir: string | null = null
    try {
      const { disk } = this.#world
      if (disk.status(identity.folder)?.kind === 'directory' && isForeignDirectory(disk, identity.folder))
        return { ok: false, reason: 'exists', message: `${identity.folder} holds other files; move it away` }
      if (!moveStrayDirAside(this.#world, directory.path, topic, partition))
        return caseConflict(identity.folder)
      createdDir = identity.folder
      const hasStaleCheckpoint = directory.staleEntries.has(partitionDirName(topic, partition))
      const config = this.#options.configOf(topic)
      const log = createLog(directory.environment, identity, config, topicId, 0, hasStaleCheckpoint)
      this.#add(directory, log)
      return { ok: true, log }
    } catch (thrown) {
      return this.#creationFailed(directory, createdDir, toDiskError(thrown))
    }
  }

  /** `createdDir` is the incomplete partition directory, or null if creation did not get that far. */
  #creationFailed(directory: LogDirectory, createdDir: string | null, error: DiskError): CreateOutcome {
    const isLeft = createdDir !== null && !directory.isOffline
    const failure = isLeft ? catchDiskError(() => removeUnfinished(this.#world.disk, createdDir)) : null
    // If creation ran out of file descriptors, the cleanup does too. That is not a disk failure.
    if (failure !== null && !isTransient(failure)) directory.fail(failure)
    if (error.code === 'EIO' || error.code === 'EROFS') directory.fail(error)
    return { ok: false, reason: 'disk-failed', message: error.message }
  }

  #chooseDirectory(directoryId: string | null): LogDirectory | null {
    let best: LogDirectory | null = null
    for (const directory of directoryId === null ? this.directories : this.#directories) {
      if (directory.isOffline || directory.properties === null) continue
      if (directoryId !== null) {
        if (directory.properties.directoryId === directoryId) return directory
      } else if (best === null || directory.logs.size < best.logs.size) best = directory
    }
    return best
  }

  /**
   * Removes the log at once and its files after `file.delete.delay.ms`. Returns false if there is no such
   * log.
   */
  delete(topic: string, partition: number): boolean {
    this.abandonFuture(topic, partition)
    const log = this.log(topic, partition)
    if (log === null) return false
    this.#retire(log, 'delete')
    return true
  }

  /**
   * Removes a log that belongs to no partition. A duplicate, if any, takes its place. `stray` keeps the files
   * for an operator, but not those of a future log.
   */
  remove(log: Log, kind: 'delete' | 'stray'): void {
    this.abandonFuture(log.topic, log.partition)
    this.#retire(log, kind)
    for (const other of this.#duplicatesOf(log)) this.#makeCurrentIfAhead(other)
  }

  /** Keeps `log` and sets aside its duplicates, which are outdated or belong to other topics. */
  setDuplicatesAside(log: Log): void {
    for (const other of this.#duplicatesOf(log)) this.#retire(other, 'stray')
  }

  #duplicatesOf(log: Log): Log[] {
    const key = partitionDirName(log.topic, log.partition)
    return this.#directories.flatMap(({ logs }) => logs.get(key) ?? []).filter((other) => other !== log)
  }

  /** Renames the log's directory, so that a new partition with the same name can be created at once. */
  #retire(log: Log, kind: 'delete' | 'stray'): void {
    const directory = this.#directoryOf.get(log)
    if (directory === undefined) return
    const key = partitionDirName(log.topic, log.partition)
    if (directory.logs.get(key) === log) {
      directory.logs.delete(key)
      directory.staleEntries.onLogRemoved(key)
      directory.cleanerOffsets.delete(key)
      if (this.#logs.get(key) === log) this.#logs.delete(key)
    }
    if (directory.futureLogs.get(key) === log) {
      directory.futureLogs.delete(key)
      // The checkpoint may already hold the future log's start offset.
      directory.staleEntries.onLogRemoved(key)
    }
    log.retire()
    this.#deleter.moveAside(directory, log, kind)
  }

  /** Also syncs the rename, so that a later power failure cannot bring the log back beside its replacement. */
  #retireDurably(log: Log): void {
    this.#retire(log, 'delete')
    const directory = this.#directoryOf.get(log)
    if (directory === undefined || directory.isOffline) return
    // Until then, and after a transient error, the log may come back. Startup then picks the newer of the two.
    directory.environment.directorySyncer.request((error) => {
      if (error !== null && !isTransient(error)) directory.fail(error)
    })
  }

  /** Creates the destination log of a log directory move (AlterReplicaLogDirs, KIP-113). */
  createFuture(topic: string, partition: number, path: string): CreateOutcome {
    const key = partitionDirName(topic, partition)
    const current = this.log(topic, partition)
    const directory = this.#directories.find((candidate) => candidate.path === path)
    if (current === null || directory === undefined || directory.isOffline) {
      return { ok: false, reason: 'no-directory', message: `no partition ${key} or no directory ${path}` }
    }
    if (directory.logs.has(key) || this.futureLog(topic, partition) !== null) {
      return { ok: false, reason: 'exists', message: `${key} is already in ${path} or is being moved` }
    }
    const uniqueId = this.#world.random.bytes(16).toString('hex')
    const folder = joinPath(directory.path, suffixedDirName(topic, partition, 'future', uniqueId))
    try {
      if (isTakenInOtherCase(this.#world.disk, path, key)) return caseConflict(joinPath(path, key))
      const identity = { topic, partition, folder }
      const log = createLog(
        directory.environment,
        identity,
        current.config,
        current.topicId,
        current.logStartOffset,
      )
      directory.futureLogs.set(key, log)
      this.#directoryOf.set(log, directory)
      return { ok: true, log }
    } catch (thrown) {
      return this.#creationFailed(directory, folder, toDiskError(thrown))
    }
  }

  /** Gives the future log's directory the partition's name. `done` gets whether the log can be promoted. */
  preparePromotion(future: Log, done: (isPrepared: boolean) => void): void {
    const directory = this.#directoryOf.get(future)
    if (directory === undefined || directory.isOffline) done(false)
    else renameFutureDir(this.#world, directory, future, done)
  }

  /** Replaces the current log with its caught-up future log, and deletes the old one. Call after `preparePromotion`. */
  promote(future: Log): Log {
    const key = partitionDirName(future.topic, future.partition)
    const directory = this.#directoryOf.get(future)
    assert(directory?.futureLogs.get(key) === future, 'only a future log is promoted')
    assert(future.state.dir === joinPath(directory.path, key), "a promoted log has the partition's directory")
    const old = this.log(future.topic, future.partition)
    directory.futureLogs.delete(key)
    if (old !== null) this.#retireDurably(old)
    future.setHighWatermark(old?.highWatermark ?? future.logEndOffset)
    this.#add(directory, future)
    directory.environment.checkpointsChanged()
    return future
  }

  abandonFuture(topic: string, partition: number): void {
    const future = this.futureLog(topic, partition)
    if (future !== null) this.#retire(future, 'delete')
  }

  /** For DescribeLogDirs. */
  describe(): DirectoryDescription[] {
    return this.directories.map((directory) =>
      describeDirectory(this.#world.disk, directory, (log) => this.#lagOf(log)),
    )
  }

  /** How many offsets a future log is behind the current log. */
  #lagOf(future: Log): number {
    return Math.max(0, (this.log(future.topic, future.partition)?.logEndOffset ?? 0) - future.logEndOffset)
  }

  checkpoint(): Promise<void> {
    return this.#forEachDirectory((directory, done) => directory.checkpoint(done))
  }

  /** Shuts every directory down cleanly. */
  stop(brokerEpoch: number): Promise<void> {
    this.#isRunning = false
    this.#checkpointTimer?.cancel()
    return this.#forEachDirectory((directory, done) => directory.stop(brokerEpoch, done))
  }

  #forEachDirectory(work: (directory: LogDirectory, done: () => void) => void): Promise<void> {
    return new Promise((resolve) =>
      forEachLimited(this.#directories, this.#directories.length, work, resolve),
    )
  }

  /** Releases the locks and leaves everything else as a crash would. */
  abandon(): void {
    this.#isRunning = false
    this.#checkpointTimer?.cancel()
    for (const directory of this.#directories) directory.release()
  }
}
