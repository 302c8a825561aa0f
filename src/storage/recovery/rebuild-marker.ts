/**
 * Marks a log whose indexes are being rebuilt, until the new ones are synced.
 *
 * Recovery trusts the indexes below the recovery point, and a rebuild rewrites them in place. Without the marker:
 * 1. Recovery finds a mismatch, truncates a transaction index and writes its entries again.
 * 2. A power loss keeps only the truncation.
 * 3. The next start finds no mismatch, and read_committed consumers receive aborted records.
 */
import { catchDiskError, isTransient } from '../disk-errors.ts'
import { type LogState, pathIn } from '../log/log-state.ts'

export const REBUILD_FILE = '.rebuilding'

/** A node must start on a full disk, so the rebuild then runs without the marker. Throws `DiskError`. */
export function markRebuild(state: LogState): void {
  const { disk } = state.environment
  // The next checkpoint syncs the new indexes.
  state.environment.checkpointsChanged()

  const failure = catchDiskError(() => {
    disk.open(pathIn(state, REBUILD_FILE), 'create').close()
    state.hasRebuildMarker = true
    disk.syncDirectorySync(state.dir)
  })
  if (failure !== null && !isTransient(failure)) throw failure
}

/** Needs no sync, because a marker that returns only repeats the rebuild. Throws `DiskError`. */
export function unmarkRebuild(state: LogState): void {
  if (!state.hasRebuildMarker) return
  state.environment.disk.remove(pathIn(state, REBUILD_FILE))
  state.hasRebuildMarker = false
}
