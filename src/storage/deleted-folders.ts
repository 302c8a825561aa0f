/**
 * Takes the folders of logs that are gone out of the way: renamed at once, and what is deleted removed after
 * `file.delete.delay.ms`.
 *
 * A disk that has no room for the new name, or a process without a descriptor, is no failure of the directory: topics are
 * deleted because a disk is full. It is tried again, and the next start does what this one could not.
 */
import { type DiskError, joinPath } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import type { LogDirectory } from './directories/log-directory.ts'
import type { StorageWorld } from './directories/log-manager.ts'
import { attempt, isPassing, toDiskError } from './disk-failures.ts'
import { disown } from './disowned-folder.ts'
import { suffixedFolderName } from './folder-names.ts'
import type { Log } from './log.ts'
import { folderRenamed } from './log-state.ts'

export interface FolderOwner {
  readonly isRunning: boolean
  /** The log that has that name now. */
  log(topic: string, partition: number): Log | null
  /** A copy that is about to have it, and may stand in its folder already. */
  futureLog(topic: string, partition: number): Log | null
}

export class DeletedFolders {
  readonly #world: StorageWorld
  readonly #owner: FolderOwner

  constructor(world: StorageWorld, owner: FolderOwner) {
    this.#world = world
    this.#owner = owner
  }

  /** The log is retired: nothing is written into its folder any more. */
  moveAway(directory: LogDirectory, log: Log, kind: 'delete' | 'stray'): void {
    if (directory.isOffline) return
    const { clock, random } = this.#world
    const uniqueId = random.bytes(16).toString('hex')
    const aside = joinPath(directory.path, suffixedFolderName(log.topic, log.partition, kind, uniqueId))
    let error = this.#rename(log, aside)
    if (error !== null && isPassing(error) && kind === 'delete') {
      this.#makeRoom(log)
      error = this.#rename(log, aside)
    }
    if (error !== null) {
      if (isPassing(error))
        clock.schedule(limits.folderRetryMs, () => {
          if (this.#owner.isRunning && this.#isStillThere(log)) this.moveAway(directory, log, kind)
        })
      else directory.fail(error)
      return
    }
    directory.environment.checkpointsChanged()
    if (kind === 'delete') this.#removeLater(directory, log, aside)
  }

  /** Answers why not. */
  #rename(log: Log, aside: string): DiskError | null {
    return attempt(() => {
      this.#world.disk.rename(log.state.folder, aside)
      folderRenamed(log.state, aside)
    })
  }

  /** Nobody else may ever give some back. */
  #makeRoom(log: Log): void {
    log.closeFiles()
    const { folder } = log.state
    if (!this.#attempt(folder, () => disown(this.#world.disk, folder))) return
    for (const { log: file } of log.state.segments.all)
      this.#attempt(file.path, () => this.#world.disk.remove(file.path))
  }

  /** A new log of that name has set the folder aside that stood in its way. */
  #isStillThere({ topic, partition, state }: Log): boolean {
    const others = [this.#owner.log(topic, partition), this.#owner.futureLog(topic, partition)]
    if (others.some((other) => other?.state.folder === state.folder)) return false
    return this.#world.disk.status(state.folder) !== null
  }

  #removeLater(directory: LogDirectory, log: Log, folder: string): void {
    this.#world.clock.schedule(log.config.fileDeleteDelayMs, () => {
      log.closeFiles()
      // A power cut must not bring half of it back under its old name. After the end of the process the next start
      // removes the folder.
      directory.environment.folderNames.request((error) => {
        if (error === null && this.#owner.isRunning && !directory.isOffline)
          this.#attempt(folder, () => this.#world.disk.removeDirectory(folder))
      })
    })
  }

  #attempt(path: string, removal: () => void): boolean {
    try {
      removal()
      return true
    } catch (error) {
      const { code } = toDiskError(error)
      this.#world.log.warn('what is left of a deleted partition stays on the disk', { path, code })
      return false
    }
  }
}
