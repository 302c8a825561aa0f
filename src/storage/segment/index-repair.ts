/** Verifies a segment's indexes against its batches. */

import { limits } from '../../runtime/limits.ts'
import type { LogState } from '../log/log-state.ts'
import { nextOffsetOf } from './batch-info.ts'
import { checkBatches, rebuildIndexes, startIndexRebuild } from './index-rebuild.ts'
import type { OffsetPosition } from './offset-index.ts'
import type { Segment } from './segment.ts'
import { scanBatches } from './segment-scan.ts'
import type { TimestampOffset } from './time-index.ts'

/**
 * The last index entry at or below `offset` if a valid batch confirms it, or else the start of the segment. The index may be
 * corrupt, or a crash may have undone a truncation in it. Throws `DiskError`.
 */
export function verifiedFloor(state: LogState, segment: Segment, offset: number): OffsetPosition {
  const entry = segment.offsetIndex.floor(offset)
  let matches = false
  if (entry.position !== 0)
    scanBatches(segment, state.environment.buffers, entry.position, (info) => {
      matches = info.position === entry.position && nextOffsetOf(info) === entry.offset + 1
      return false
    })
  return matches ? entry : { offset: segment.baseOffset, position: 0 }
}

/**
 * Whether the batch at the entry's offset has the entry's timestamp. Indexes have no checksum. Throws
 * `DiskError`.
 */
export function matchesBatch(state: LogState, segment: Segment, entry: TimestampOffset): boolean {
  let matches = false
  scanBatches(
    segment,
    state.environment.buffers,
    segment.offsetIndex.floor(entry.offset).position,
    (info) => {
      if (nextOffsetOf(info) <= entry.offset) return true
      matches = info.baseOffset <= entry.offset && info.maxTimestampMs === entry.timestampMs
      return false
    },
  )
  return matches
}

/**
 * Whether the segment's max timestamp covers the batches after the last offset index entry. A rebuild ends both indexes at a
 * corrupt batch, and a restart forgets that. Scanning from the last time index entry instead could read the whole segment.
 */
function coversLastBatches(state: LogState, segment: Segment): boolean {
  const from = segment.offsetIndex.last?.position ?? 0
  // More batches than this show that the offset index is short, and would block the event loop.
  const endPosition = from + state.config.indexIntervalBytes + limits.readChunkBytes
  let isCovered = true
  const scanned = scanBatches(segment, state.environment.buffers, from, ({ maxTimestampMs, position }) => {
    isCovered = maxTimestampMs <= segment.maxTimestampMs && position <= endPosition
    return isCovered
  })
  return isCovered && scanned.fault === null
}

/** Whether the last entry of the time index is right, and no later one is missing. Throws `DiskError`. */
function hasValidEnd(state: LogState, segment: Segment): boolean {
  const { last } = segment.timeIndex
  if (last === null || !matchesBatch(state, segment, last)) return false
  return checkBatches(state, segment, () => coversLastBatches(state, segment))
}

/** Whether the segment's max timestamp matches its batches. Reads the whole time index. Throws `DiskError`. */
export function hasValidMaxTimestamp(state: LogState, segment: Segment): boolean {
  // A corrupt batch fails the check again after each rebuild, and would keep the segment forever.
  if (segment.wasRebuiltInBackground) return true
  return segment.timeIndex.isValid(Number.POSITIVE_INFINITY) && hasValidEnd(state, segment)
}

/**
 * The max timestamp of a non-empty segment. The last entry of a time index from before startup is verified
 * once. If it is wrong, both indexes are rebuilt. While a rebuild is pending, the result is infinite, so that the segment does
 * not count as old. Throws `DiskError`.
 */
export function verifiedMaxTimestampMs(state: LogState, segment: Segment): number {
  if (!segment.isTimeIndexVerified && segment.writtenBytes > 0) verifyTimeIndex(state, segment)
  return segment.pendingRebuild === null ? segment.maxTimestampMs : Number.POSITIVE_INFINITY
}

function verifyTimeIndex(state: LogState, segment: Segment): void {
  const { last } = segment.timeIndex
  // Recovery has checked the last batches of the active segment.
  const isActive = segment === state.segments.active
  const matches = isActive ? last !== null && matchesBatch(state, segment, last) : hasValidEnd(state, segment)
  // Postpone a rebuild while appends to this segment are queued, because the new index would miss them.
  if (!matches && segment.writtenBytes !== segment.sizeBytes) return
  segment.isTimeIndexVerified = true
  if (matches) return

  // The next append would hide the wrong entry of the active segment, so that rebuild cannot wait.
  if (isActive) rebuildIndexes(state, segment)
  else void startIndexRebuild(state, segment)
}
