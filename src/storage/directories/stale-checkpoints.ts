/**
 * Protects a new log from the checkpoint entries of a deleted log with the same name.
 *
 * If the broker crashed before the next checkpoint, the old recovery point, high watermark and log start
 * offset would hide the new log's records. So the new log has a marker file until the checkpoints are
 * rewritten. After an unclean shutdown, startup ignores the entries of a marked log.
 */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { type Done, runSteps, type Step } from '../disk-errors.ts'
import type { LogSyncer } from '../log/append/log-syncer.ts'
import { type LogState, syncLogDirectory } from '../log/log-state.ts'
import { writeTopicId } from '../log/metadata-files.ts'

/** Marks a log that has no checkpoint entries of its own yet. */
export const NEW_LOG_FILE = '.new'

/** Throws `DiskError`. */
export function createNewMarker(disk: Disk, dir: string): void {
  disk.open(joinPath(dir, NEW_LOG_FILE), 'create').close()
}

/** For startup. Syncs the marker, because it must survive any power loss that a later file survives. Throws `DiskError`. */
export function markAsNew(disk: Disk, dir: string): void {
  createNewMarker(disk, dir)
  disk.syncDirectorySync(dir)
}

/** Syncs the marker of a log that was just created, and only then writes its topic id. Recovery takes a log with neither for new. */
export function completeCreation(
  state: LogState,
  syncer: Pick<LogSyncer, 'isStopped' | 'onTopicIdWritten'>,
  done: Done,
): void {
  const writeId: Step = (next) => {
    const topicId = state.awaitsMarker?.topicId ?? null
    if (topicId !== null && !syncer.isStopped) {
      writeTopicId(state, topicId, true)
      syncer.onTopicIdWritten()
    }
    state.awaitsMarker = null
    next(null)
  }
  runSteps(state.awaitsMarker === null ? [] : [(next) => syncLogDirectory(state, next), writeId], done)
}

/** Call once the checkpoint files describe this log. Throws `DiskError`. */
export function removeNewMarker(state: LogState, done: Done): void {
  state.environment.disk.remove(joinPath(state.dir, NEW_LOG_FILE))
  state.environment.disk.syncDirectory(state.dir, (error) => {
    state.hasNewMarker = error !== null
    done(error)
  })
}

/**
 * Removes the directory of a log whose creation failed. The marker goes last, or the stale entries would
 * apply to what remains. Throws `DiskError`.
 */
export function removeUnfinished(disk: Disk, dir: string): void {
  if (disk.status(dir) === null) return
  for (const { name } of disk.list(dir)) if (name !== NEW_LOG_FILE) disk.remove(joinPath(dir, name))
  disk.removeDirectory(dir)
}

/**
 * Ignores case, because on a case-insensitive file system the journal's entries for `orders-0` would be replayed into `Orders-0`.
 */
export class StaleCheckpoints {
  /** The directory names of the logs removed since the last checkpoint write started. */
  #removed = new Set<string>()
  /** The names that the write in flight is clearing. */
  #beingCleared = new Set<string>()

  onLogRemoved(name: string): void {
    this.#removed.add(name.toLowerCase())
  }

  /** Whether the checkpoint files may have entries of an earlier log with this name. */
  has(name: string): boolean {
    const key = name.toLowerCase()
    return this.#removed.has(key) || this.#beingCleared.has(key)
  }

  onWriteStarted(): void {
    this.#beingCleared = this.#removed
    this.#removed = new Set()
  }

  /** `isComplete` is false if any file could not be written. */
  onWriteEnded(isComplete: boolean): void {
    if (!isComplete) for (const name of this.#beingCleared) this.#removed.add(name)
    this.#beingCleared = new Set()
  }
}
