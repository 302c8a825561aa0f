/**
 * Decides whether a log needs compaction, up to which offset, and which segments to merge. Does no I/O.
 *
 * This is the counterpart of Kafka's LogCleanerManager. It excludes the active segment, offsets at or above
 * the last stable offset, and segments younger than `min.compaction.lag.ms`.
 *
 * `max.compaction.lag.ms` is a deadline that holds without further writes, and whatever the timestamps say.
 */

import type { LogConfig } from '../log/log-config.ts'
import { RELATIVE_OFFSET_MAX } from '../segment/offset-index.ts'

export interface CleanableSegment {
  readonly baseOffset: number
  /** The base offset of the next segment. */
  readonly nextOffset: number
  readonly sizeBytes: number
  readonly indexBytes: number
  /** -1 when its records have no timestamp. */
  readonly maxTimestampMs: number
  /** The max timestamp of the first batch, or -1 if unknown. */
  readonly firstTimestampMs: number
  /** When its first record arrived, or null if unknown. */
  readonly firstArrivedMs?: number | null
  /** The same for its last record. */
  readonly lastArrivedMs?: number | null
}

export interface CleaningInput {
  readonly nowMs: number
  readonly logStartOffset: number
  /** All records below this offset are decided, replicated, durable and due. */
  readonly stableOffset: number
  /** Where the last compaction stopped, or null if the log was never compacted. */
  readonly cleanedOffset: number | null
  /** Every segment except the active one, oldest first. */
  readonly sealed: readonly CleanableSegment[]
  readonly activeBaseOffset: number
  /** Since when a tombstone below `cleanedOffset` may be purged. Infinity if there is none. */
  readonly purgeableMs?: number
  readonly config: Pick<
    LogConfig,
    | 'minCompactionLagMs'
    | 'maxCompactionLagMs'
    | 'hasDefaultCompactionLag'
    | 'minCleanableDirtyRatio'
    | 'segmentBytes'
    | 'segmentIndexBytes'
  >
}

export interface CleaningPlan {
  /** The first offset that no compaction has processed. */
  readonly firstDirtyOffset: number
  /** Exclusive. */
  readonly endOffset: number
  readonly dirtyRatio: number
  /** The dirty ratio or `max.compaction.lag.ms` is exceeded, by a record or by a tombstone that may be purged. */
  readonly isDue: boolean
}

export function planCleaning(input: CleaningInput): CleaningPlan {
  const { sealed, config, nowMs, cleanedOffset, activeBaseOffset, logStartOffset } = input
  const isUsable =
    cleanedOffset !== null && cleanedOffset >= logStartOffset && cleanedOffset <= activeBaseOffset
  const firstDirtyOffset = isUsable ? cleanedOffset : logStartOffset
  let endOffset = Math.min(input.stableOffset, activeBaseOffset)
  let cleanBytes = 0
  let dirtyBytes = 0
  let oldestDirtyMs = Number.POSITIVE_INFINITY
  for (const segment of sealed) {
    if (segment.nextOffset <= firstDirtyOffset) {
      cleanBytes += segment.sizeBytes
      continue
    }
    if (segment.baseOffset >= endOffset) break
    const isWithinMinLag =
      config.minCompactionLagMs > 0 && segment.maxTimestampMs > nowMs - config.minCompactionLagMs
    if (isWithinMinLag) {
      endOffset = Math.min(endOffset, Math.max(segment.baseOffset, firstDirtyOffset))
      break
    }
    dirtyBytes += segment.sizeBytes
    if (segment.firstTimestampMs >= 0 && !config.hasDefaultCompactionLag)
      oldestDirtyMs = Math.min(oldestDirtyMs, segment.firstTimestampMs)
    oldestDirtyMs = Math.min(oldestDirtyMs, segment.firstArrivedMs ?? nowMs)
  }
  endOffset = Math.max(endOffset, firstDirtyOffset)
  const totalBytes = cleanBytes + dirtyBytes
  const dirtyRatio = totalBytes === 0 || endOffset === firstDirtyOffset ? 0 : dirtyBytes / totalBytes
  const exceedsMaxLag = nowMs - oldestDirtyMs > config.maxCompactionLagMs
  const isPurgeDue = cleanBytes > 0 && nowMs - (input.purgeableMs ?? nowMs) > config.maxCompactionLagMs
  const isDue =
    isPurgeDue || (dirtyRatio > 0 && (dirtyRatio > config.minCleanableDirtyRatio || exceedsMaxLag))
  return { firstDirtyOffset, endOffset, dirtyRatio, isDue }
}

type GroupingConfig = Pick<
  LogConfig,
  'segmentBytes' | 'segmentIndexBytes' | 'segmentMs' | 'deletes' | 'retentionMs'
>

/** With a short `segment.ms`, merged segments may span this share of the retention, so that they stay few. */
const MERGED_RETENTION_SHARE = 1 / 8

/** Retention deletes a segment when its newest record has expired. Old records that are merged with new ones again and again would stay for ever. */
function delaysRetention(first: CleanableSegment, last: CleanableSegment, config: GroupingConfig): boolean {
  if (!config.deletes || config.retentionMs < 0) return false
  const spanMs = (last.lastArrivedMs ?? Number.NaN) - (first.firstArrivedMs ?? Number.NaN)
  return spanMs > Math.max(config.segmentMs, config.retentionMs * MERGED_RETENTION_SHARE)
}

/** Groups adjacent segments that fit into one. Covers every segment that starts below `endOffset`. */
export function groupSegments<T extends CleanableSegment>(
  sealed: readonly T[],
  endOffset: number,
  config: GroupingConfig,
): T[][] {
  const groups: T[][] = []
  let group: T[] = []
  let sizeBytes = 0
  let indexBytes = 0
  for (const segment of sealed) {
    if (segment.baseOffset >= endOffset) break
    const first = group[0]
    const fits =
      first !== undefined &&
      sizeBytes + segment.sizeBytes <= config.segmentBytes &&
      indexBytes + segment.indexBytes <= config.segmentIndexBytes &&
      segment.nextOffset - first.baseOffset <= RELATIVE_OFFSET_MAX &&
      !delaysRetention(first, segment, config)
    if (!fits) {
      group = []
      groups.push(group)
      sizeBytes = 0
      indexBytes = 0
    }
    group.push(segment)
    sizeBytes += segment.sizeBytes
    indexBytes += segment.indexBytes
  }
  return groups
}
