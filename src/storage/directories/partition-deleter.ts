/**
 * Renames the directory of a deleted or stray partition at once, and removes a deleted one after
 * `file.delete.delay.ms`, or as soon as the disk is full.
 *
 * Running out of disk space or file descriptors does not fail the log directory, because operators delete
 * topics to free space. The rename is retried, and the next startup removes what remains.
 */
import { type DiskError, joinPath } from '../../runtime/disk.ts'
import type { World } from '../../runtime/world.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import type { Log } from '../log/log.ts'
import { onDirRenamed } from '../log/log-state.ts'
import { markDeleted } from './deletion-marker.ts'
import type { LogDirectory } from './log-directory.ts'
import { suffixedDirName } from './partition-dir-names.ts'

/** Back-off for renaming a deleted partition's directory after a full disk. */
const DIRECTORY_RENAME_RETRY_MS = 1_000

type DeletionWorld = Pick<World, 'clock' | 'disk' | 'random' | 'log'>

export interface LogRegistry {
  readonly isRunning: boolean
  /** The current log of the partition. */
  log(topic: string, partition: number): Log | null
  /** The future log of the partition, which may already have been renamed to the partition's directory. */
  futureLog(topic: string, partition: number): Log | null
}

export class PartitionDeleter {
  readonly #world: DeletionWorld
  readonly #logs: LogRegistry

  constructor(world: DeletionWorld, logs: LogRegistry) {
    this.#world = world
    this.#logs = logs
  }

  /** The log must be retired, so that nothing writes to its directory. */
  moveAside(directory: LogDirectory, log: Log, kind: 'delete' | 'stray', hasFreedSpace = false): void {
    if (directory.isOffline) return
    const { clock, random } = this.#world
    const uniqueId = random.bytes(16).toString('hex')
    const target = joinPath(directory.path, suffixedDirName(log.topic, log.partition, kind, uniqueId))
    const error = this.#rename(log, target)
    if (error !== null) {
      const retry = (isFreed: boolean): void => {
        if (this.#logs.isRunning && this.#stillOwnsDir(log)) this.moveAside(directory, log, kind, isFreed)
      }
      if (!isTransient(error)) directory.fail(error)
      else if (kind === 'delete' && !hasFreedSpace) this.#freeSpace(log, () => retry(true))
      else clock.schedule(DIRECTORY_RENAME_RETRY_MS, () => retry(false))
      return
    }
    directory.environment.checkpointsChanged()
    if (kind === 'delete') this.#removeLater(directory, log, target)
  }

  #rename(log: Log, target: string): DiskError | null {
    return catchDiskError(() => {
      this.#world.disk.rename(log.state.dir, target)
      onDirRenamed(log.state, target)
    })
  }

  /** Frees disk space for the rename by deleting the segments. Otherwise the disk might stay full for good. */
  #freeSpace(log: Log, done: () => void): void {
    log.closeFiles()
    const { dir } = log.state
    markDeleted(this.#world.disk, dir, (error) => {
      if (error !== null) this.#warn(dir, error)
      else if (this.#logs.isRunning && this.#stillOwnsDir(log))
        for (const { log: file } of log.state.segments.all)
          this.#tryRemove(file.path, () => this.#world.disk.remove(file.path))
      done()
    })
  }

  /** False if a new log of the same partition has already moved the directory aside. */
  #stillOwnsDir({ topic, partition, state }: Log): boolean {
    const others = [this.#logs.log(topic, partition), this.#logs.futureLog(topic, partition)]
    if (others.some((other) => other?.state.dir === state.dir)) return false
    return this.#world.disk.status(state.dir) !== null
  }

  #removeLater(directory: LogDirectory, log: Log, dir: string): void {
    directory.environment.volume.scheduleRemoval(log.config.fileDeleteDelayMs, () => {
      log.closeFiles()
      // Sync the rename first, or a power loss could restore part of the log under its old name. If the
      // process exits before the removal, the next startup does it.
      directory.environment.directorySyncer.request((error) => {
        if (error === null && this.#logs.isRunning && !directory.isOffline)
          this.#tryRemove(dir, () => this.#world.disk.removeDirectory(dir))
      })
    })
  }

  #tryRemove(path: string, removal: () => void): void {
    const failure = catchDiskError(removal)
    if (failure !== null) this.#warn(path, failure)
  }

  #warn(path: string, { code }: DiskError): void {
    this.#world.log.warn('Could not remove the files of a deleted partition; the next startup will retry', {
      path,
      code,
    })
  }
}
