/**
 * Rebuilds a segment's offset and time indexes from its batches.
 *
 * A large segment takes seconds to scan, so an open log scans it in the background, into a draft in memory. The old indexes stay
 * in place until the draft replaces them in one step.
 */

import { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import { awaitAll, catchDiskError, isTransient, toDiskError } from '../disk-errors.ts'
import { failDirectoryOnError, type LogState, syncLogDirectory } from '../log/log-state.ts'
import { isLocalLoss } from '../scrub/salvage-read.ts'
import { type BatchInfo, nextOffsetOf } from './batch-info.ts'
import { Segment } from './segment.ts'
import { scanBatches } from './segment-scan.ts'
import { CorruptBatchError, scanSegmentAsync } from './segment-scan-async.ts'

/** The indexes of a segment's first bytes. */
interface Draft {
  readonly indexes: Segment
  endPosition: number
  /** The batch at `endPosition` is corrupt or unreadable. */
  endsAtFault: boolean
  /** A transient disk error, such as EMFILE, has ended the scan. */
  isInterrupted: boolean
}

/** Runs `check`, for which an unreadable sector of the log file counts as a corrupt batch. Throws any other `DiskError`. */
export function checkBatches(state: LogState, { log }: Segment, check: () => boolean): boolean {
  try {
    return check()
  } catch (thrown) {
    const error = toDiskError(thrown)
    if (error.path === log.path && isLocalLoss(state.environment.disk, log, error)) return false
    throw error
  }
}

/**
 * Scans the whole segment synchronously, or the part that `draft` lacks. Returns false if it is unreadable, or corrupt outside
 * its known ranges. Any other disk error also returns false, and leaves the indexes unverified, so that their next use retries.
 *
 * For the records that the indexes may then lack, the file's modification time serves as the max timestamp.
 */
export function rebuildIndexes(state: LogState, segment: Segment, draft?: Draft): boolean {
  const { buffers, disk, logger } = state.environment
  const isSealed = segment !== state.segments.active
  const visit = (info: BatchInfo): boolean => {
    segment.indexBatch(info, info.position, state.config.indexIntervalBytes)
    return true
  }
  const scan = (): boolean => scanBatches(segment, buffers, draft?.endPosition ?? 0, visit).fault === null
  const markUnindexed = (): void => {
    segment.unindexedMaxTimestampMs = (disk.status(segment.log.path) ?? segment).modifiedMs
  }

  try {
    // The old entries may be the only sign that the file has lost its end.
    if (isSealed) segment.formerIndexedOffset = segment.lastIndexedOffset
    segment.resetIndexes()
    if (draft !== undefined) segment.adoptIndexes(draft.indexes)
    const hasFault = draft?.endsAtFault || !checkBatches(state, segment, scan)

    if (hasFault || segment.findings.ranges.length > 0) markUnindexed()
    if (isSealed) {
      segment.seal()
      syncIndexes(state, segment)
    }
    logger.info('Rebuilt the indexes of a segment', { path: segment.log.path })
    return !hasFault
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    segment.isTimeIndexVerified = false
    catchDiskError(markUnindexed)
    return false
  }
}

/**
 * Recovery trusts the indexes below the recovery point, so a power loss must not find them half-written. The next checkpoint is
 * too late: a log that is recovered again forgets what it has not synced.
 */
function syncIndexes(state: LogState, { offsetIndex, timeIndex }: Segment): void {
  // An empty time index is rebuilt after every start anyway, and a log may have thousands of them.
  if (timeIndex.entries.count === 0) return
  const files = [offsetIndex, timeIndex].flatMap(({ entries }) => (entries.exists ? entries.file : []))
  const onSynced = awaitAll(files.length + 1, () => {}, failDirectoryOnError(state))
  for (const file of files) file.sync(onSynced)
  syncLogDirectory(state, onSynced)
}

/**
 * Like `rebuildIndexes`, without blocking the event loop. For a small segment, rebuilds synchronously and returns null. The
 * promise resolves with false if the segment was deleted or closed meanwhile, or its indexes could not be replaced.
 */
export function startIndexRebuild(state: LogState, segment: Segment): Promise<boolean> | null {
  if (segment.pendingRebuild !== null) return segment.pendingRebuild
  if (segment.writtenBytes <= limits.readChunkBytes) {
    rebuildIndexes(state, segment)
    return null
  }

  const { indexRebuilds } = state.environment
  const isCurrent = (): boolean => segment.pendingRebuild === rebuild && !segment.isRetired
  const rebuild: Promise<boolean> = new Promise<void>((resolve) => indexRebuilds.acquire(resolve))
    .then(() => rebuildInBackground(state, segment, isCurrent))
    .finally(() => indexRebuilds.release())
  segment.pendingRebuild = rebuild
  return rebuild
}

async function rebuildInBackground(
  state: LogState,
  segment: Segment,
  isCurrent: () => boolean,
): Promise<boolean> {
  while (isCurrent()) {
    // A check, a repair and a truncation each replace the list of ranges, and the draft then starts over.
    const { ranges } = segment.findings
    const isValid = (): boolean => isCurrent() && segment.findings.ranges === ranges
    const draft = await scanIntoDraft(state, segment, isValid)
    if (!isValid()) continue

    segment.pendingRebuild = null
    if (draft.isInterrupted) segment.isTimeIndexVerified = false
    else rebuildIndexes(state, segment, draft)
    segment.wasRebuiltInBackground = segment.isTimeIndexVerified
    return segment.wasRebuiltInBackground
  }
  return false
}

/** Leaves at most one chunk unscanned, because the active segment may keep growing. */
async function scanIntoDraft(state: LogState, segment: Segment, isValid: () => boolean): Promise<Draft> {
  const { clock, files } = state.environment
  const slicer = new TimeSlicer(clock)
  const indexes = Segment.indexDraft(files, state.dir, segment.baseOffset)
  const draft: Draft = { indexes, endPosition: 0, endsAtFault: false, isInterrupted: false }
  const visit = (info: BatchInfo): boolean => {
    if (!segment.fitsOffset(nextOffsetOf(info) - 1)) return false
    indexes.indexBatch(info, draft.endPosition, state.config.indexIntervalBytes)
    draft.endPosition += info.sizeBytes
    return isValid()
  }
  const scanUpTo = async (endPosition: number): Promise<boolean> => {
    try {
      if (isValid()) await scanSegmentAsync(state, segment, slicer, visit, draft.endPosition, endPosition)
    } catch (error) {
      if (!(error instanceof CorruptBatchError || error instanceof DiskError)) throw error
      draft.isInterrupted = error instanceof DiskError && isTransient(error)
    }
    draft.endsAtFault = draft.endPosition < endPosition
    return !draft.endsAtFault
  }

  for (const range of segment.findings.ranges) {
    if (!(await scanUpTo(range.startPosition))) return draft
    draft.endPosition = range.endPosition
  }
  while (segment.writtenBytes - draft.endPosition > limits.readChunkBytes)
    if (!(await scanUpTo(segment.writtenBytes))) break
  return draft
}
