/**
 * Deletes segment files as Kafka does: renames them to `.deleted`, and removes them after
 * `file.delete.delay.ms` so that reads in flight can finish. On a full disk it does not wait.
 */
import { type Disk, DiskError } from '../../runtime/disk.ts'
import { isTransient, toDiskError } from '../disk-errors.ts'
import { type LogState, pathIn } from '../log/log-state.ts'
import type { PooledFile } from './open-files.ts'
import type { Segment } from './segment.ts'
import { segmentFileName } from './segment-names.ts'

const DELETED = '.deleted'

/**
 * Renames the segments' files and schedules their removal. The caller must remove the segments from the list
 * in the same turn. Their producer snapshots are deleted too, except the newest and the one at
 * `replacedOffset`.
 */
export function deleteSegmentFiles(state: LogState, segments: readonly Segment[], replacedOffset = -1): void {
  const { disk, recentAppends } = state.environment
  state.removalCount++
  recentAppends.forget(state)

  const paths: string[] = []
  for (const segment of segments) {
    // Normally the log file goes first, because recovery would load it without its indexes. In a swap it goes
    // last, because its presence shows that the indexes are the old ones.
    const files = segment.pooledFiles()
    for (const file of replacedOffset < 0 ? files.toReversed() : files) {
      if (disk.status(file.path) === null) continue
      // A retried truncation has already renamed some files.
      if (!file.path.endsWith(DELETED)) renameOrRemove(disk, file)
      paths.push(file.path)
    }

    const snapshot = pathIn(state, segmentFileName(segment.baseOffset, 'snapshot'))
    const isNeeded = segment.baseOffset === state.snapshotOffset || segment.baseOffset === replacedOffset
    if (!isNeeded) disk.remove(snapshot)
  }
  removeLater(state, segments, paths)
}

/**
 * If the disk is too full for the rename, removes the file at once to free space. A reader either has the
 * file open or restarts its read.
 */
function renameOrRemove(disk: Disk, file: PooledFile): void {
  const deleted = file.path + DELETED
  try {
    disk.rename(file.path, deleted)
  } catch (error) {
    if (!isTransient(toDiskError(error))) throw error
    disk.remove(file.path)
  }
  file.onRenamed(deleted)
}

function removeLater(state: LogState, segments: readonly Segment[], paths: readonly string[]): void {
  const { volume, disk, logger } = state.environment
  // The partition directory may be renamed before the timer fires.
  const names = paths.map((path) => path.slice(state.dir.length + 1))
  volume.scheduleRemoval(state.config.fileDeleteDelayMs, () => {
    for (const segment of segments) segment.closeFiles()
    try {
      for (const name of names) disk.remove(pathIn(state, name))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // The files no longer belong to the log, so the log directory stays online.
      logger.warn('Could not remove a deleted segment; the next startup will retry', {
        path: error.path,
        code: error.code,
      })
    }
  })
}
