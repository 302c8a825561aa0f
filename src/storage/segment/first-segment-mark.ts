/**
 * Records the base offset of a log's first segment, in the name of an empty file.
 *
 * Without this mark, a lost first segment would look as if retention had deleted it. The log start offset would rise,
 * and as the leader this replica would make its followers delete those records too. Recovery does not check a log that
 * has no mark, so only removing the mark needs a sync.
 */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { replaceFileSync } from '../atomic-file.ts'
import { catchDiskError, type Done } from '../disk-errors.ts'
import { type LogState, pathIn, syncLogDirectory } from '../log/log-state.ts'
import { segmentFileName } from './segment-names.ts'

export const FIRST_SEGMENT_PREFIX = 'first-segment-'

/** Stands in for batches in a segment file, so that every check finds a corrupt range there. */
export const MISSING_BATCHES = Buffer.from('Record batches are missing here.\n')

export function markedOffsetIn(files: readonly { readonly name: string }[]): number | null {
  const offset = Number(
    files.find(({ name }) => name.startsWith(FIRST_SEGMENT_PREFIX))?.name.slice(FIRST_SEGMENT_PREFIX.length),
  )
  return Number.isSafeInteger(offset) && offset >= 0 ? offset : null
}

/** A log of one segment needs no mark. If the file cannot be created, the next roll tries again. */
export function markFirstSegment(state: LogState): void {
  const { segments, environment } = state
  if (state.markedFirstOffset !== null || segments.count === 1) return
  catchDiskError(() => {
    environment.disk.open(pathIn(state, FIRST_SEGMENT_PREFIX + segments.first.baseOffset), 'create').close()
    state.markedFirstOffset = segments.first.baseOffset
  })
}

/**
 * Call before the first segment is deleted. It leaves `markedFirstOffset`, so that no roll creates the mark again. The caller clears
 * that when it deletes. Throws `DiskError`.
 */
export function unmarkFirstSegment(state: LogState, done: Done): void {
  if (state.markedFirstOffset !== null)
    state.environment.disk.remove(pathIn(state, FIRST_SEGMENT_PREFIX + state.markedFirstOffset))
  syncLogDirectory(state, done)
}

/** For recovery. Throws `DiskError`. */
export function unmarkFirstSegmentSync(state: LogState): void {
  if (state.markedFirstOffset === null) return
  state.environment.disk.remove(pathIn(state, FIRST_SEGMENT_PREFIX + state.markedFirstOffset))
  state.environment.disk.syncDirectorySync(state.dir)
  state.markedFirstOffset = null
}

/** Creates a segment that is one corrupt range, which the repair then fills. Throws `DiskError`. */
export function createPlaceholderSegment(disk: Disk, dir: string, baseOffset: number): void {
  replaceFileSync(disk, joinPath(dir, segmentFileName(baseOffset, 'log')), MISSING_BATCHES)
}
