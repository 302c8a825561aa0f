/**
 * Protects a new log from the checkpoint entries of a deleted log with the same name.
 *
 * If the broker crashed before the next checkpoint, the old recovery point, high watermark and log start
 * offset would hide the new log's records. So the new log has a marker file until the checkpoints are
 * rewritten. After an unclean shutdown, startup ignores the entries of a marked log.
 */
import { type Disk, joinPath } from '../runtime/disk.ts'
import type { LogState } from './log-state.ts'

/** Marks a log that has no checkpoint entries of its own yet. */
export const NEW_LOG_FILE = '.new'

/** Throws `DiskError`. */
export function markAsNew(disk: Disk, folder: string): void {
  disk.open(joinPath(folder, NEW_LOG_FILE), 'create').close()
}

/** Call once the checkpoint files describe this log. Throws `DiskError`. */
export function unmark(disk: Disk, state: LogState): void {
  if (!state.isNew) return
  disk.remove(joinPath(state.folder, NEW_LOG_FILE))
  disk.syncDirectorySync(state.folder)
  state.isNew = false
}

/**
 * Removes the directory of a log whose creation failed. The marker goes last, or the stale entries would
 * apply to what remains. Throws `DiskError`.
 */
export function removeUnfinished(disk: Disk, folder: string): void {
  if (disk.status(folder) === null) return
  for (const { name } of disk.list(folder)) if (name !== NEW_LOG_FILE) disk.remove(joinPath(folder, name))
  disk.removeDirectory(folder)
}

export class StaleLines {
  /** The directory names of the logs removed since the last checkpoint write started. */
  #gone = new Set<string>()
  /** The names that the write in flight is clearing. */
  #goneBefore = new Set<string>()

  gone(name: string): void {
    this.#gone.add(name)
  }

  /** Whether the checkpoint files may have entries of an earlier log with this name. */
  has(name: string): boolean {
    return this.#gone.has(name) || this.#goneBefore.has(name)
  }

  writingBegins(): void {
    this.#goneBefore = this.#gone
    this.#gone = new Set()
  }

  /** `isComplete` is false if any file could not be written. */
  writingEnds(isComplete: boolean): void {
    if (!isComplete) for (const name of this.#goneBefore) this.#gone.add(name)
    this.#goneBefore = new Set()
  }
}
