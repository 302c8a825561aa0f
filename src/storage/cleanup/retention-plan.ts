/**
 * Decides which of a log's oldest segments to delete, by age, size or log start offset. Does no I/O.
 *
 * Only segments below the high watermark are deleted. The log rolls before it loses its last segment, so
 * offsets are never reused. A segment with delayed records that are not due stays, and does not count towards `retention.bytes`.
 *
 * Only the leader applies the retention configs. A follower deletes what lies below the log start offset that it received from
 * the leader. Otherwise the follower could become leader without records that the other replicas serve, and those replicas would
 * then delete them too.
 *
 * A tiered log drops only segments that are uploaded, which deletes no record. Any replica may do that to free space.
 */
import type { LogConfig } from '../log/log-config.ts'

export interface RetainedSegment {
  readonly baseOffset: number
  /** The base offset of the next segment, or the log end offset. */
  readonly nextOffset: number
  readonly sizeBytes: number
  /** An upper bound for the record timestamps, or -1 if the records have none. */
  readonly maxTimestampMs: number
  /** An upper bound for the arrival of the records. */
  readonly arrivedMs: number
}

export interface UploadedPrefix {
  /** Every record below this offset is in tiered storage. */
  readonly endOffset: number
  /** Closes an active segment that is past retention, so that it gets uploaded. */
  readonly rollsExpired: boolean
}

export interface RetentionInput {
  readonly nowMs: number
  readonly logStartOffset: number
  readonly highWatermark: number
  /** The first offset that `delivery.delay.ms` still holds back. */
  readonly dueOffset?: number
  /** Oldest first; the last one is active. */
  readonly segments: readonly RetainedSegment[]
  /** The log end offset is uncertain. */
  readonly isCorrupt: boolean
  readonly isFollower?: boolean
  readonly isDiskFull?: boolean
  readonly isDiskNearlyFull?: boolean
  /** Set if the partition is tiered. `config` then has the local retention. */
  readonly uploaded?: UploadedPrefix | null
  readonly config: Pick<LogConfig, 'deletes' | 'retentionMs' | 'retentionBasis' | 'retentionBytes'>
}

export interface RetentionPlan {
  /** The number of oldest segments to delete. */
  readonly deleteCount: number
  /** The active segment is deleted too, or must be uploaded, so the log must roll first. */
  readonly rollsFirst: boolean
  /** The log start offset after the deletion. */
  readonly logStartOffset: number
}

/** The time from which retention counts a segment's age. */
export function ageStartMs(
  { maxTimestampMs, arrivedMs }: Pick<RetainedSegment, 'maxTimestampMs' | 'arrivedMs'>,
  { retentionBasis }: Pick<LogConfig, 'retentionBasis'>,
): number {
  return retentionBasis === 'timestamp' && maxTimestampMs >= 0
    ? maxTimestampMs
    : Math.max(maxTimestampMs, arrivedMs)
}

type SegmentPredicate = (segment: RetainedSegment, index: number) => boolean

function hasPendingRecords({ nextOffset }: RetainedSegment, input: RetentionInput): boolean {
  return nextOffset > Math.max(input.dueOffset ?? nextOffset, input.logStartOffset)
}

/**
 * Extends the count from `start` over the segments that satisfy `isDeletable` and lie below the high
 * watermark.
 */
function countFrom(input: RetentionInput, start: number, isDeletable: SegmentPredicate): number {
  const { segments, highWatermark, isCorrupt } = input
  let count = start
  for (let index = start; index < segments.length; index++) {
    const segment = segments[index]
    if (segment === undefined || segment.nextOffset > highWatermark || hasPendingRecords(segment, input))
      break
    // Keep an empty active segment. Also keep the active segment of a corrupt log: it may hold offsets that a new segment would
    // reuse.
    if (index === segments.length - 1 && (segment.sizeBytes === 0 || isCorrupt)) break
    if (!isDeletable(segment, index)) break
    count = index + 1
  }
  return count
}

export function planRetention(input: RetentionInput): RetentionPlan {
  const { segments, config, nowMs, logStartOffset, isFollower = false, uploaded = null } = input
  const lastIndex = segments.length - 1
  const appliesConfigs = config.deletes && !isFollower

  // Segments below the log start offset are deleted under any cleanup policy. The active segment waits for the retention configs,
  // unless the log is tiered or the disk is full. On a follower, the leader has already applied those configs.
  const deletesActive = (config.deletes && isFollower) || uploaded !== null || input.isDiskFull === true
  let count = countFrom(
    input,
    0,
    (segment, index) => (index < lastIndex || deletesActive) && segment.nextOffset <= logStartOffset,
  )

  if (appliesConfigs && config.retentionBytes >= 0) {
    let excess = -config.retentionBytes
    for (const segment of segments) if (!hasPendingRecords(segment, input)) excess += segment.sizeBytes
    for (let index = 0; index < count; index++) excess -= segments[index]?.sizeBytes ?? 0
    count = countFrom(input, count, (segment) => {
      if (excess < segment.sizeBytes) return false
      excess -= segment.sizeBytes
      return true
    })
  }

  if (appliesConfigs && config.retentionMs >= 0) {
    count = countFrom(input, count, (segment) => {
      // Dropping an uploaded segment deletes no record, so a record from the future does not delay it (KAFKA-20609).
      const ignoresTimestamp = uploaded !== null && segment.maxTimestampMs > nowMs
      return nowMs - (ignoresTimestamp ? segment.arrivedMs : ageStartMs(segment, config)) > config.retentionMs
    })
  }

  const rollsExpired = uploaded?.rollsExpired === true && count === segments.length
  if (uploaded !== null) {
    const droppable = countFrom(
      input,
      0,
      ({ nextOffset }) => nextOffset <= Math.max(uploaded.endOffset, logStartOffset),
    )
    // On a nearly full disk, drop half of the uploaded segments per round, because that may free enough space.
    count = Math.min(droppable, Math.max(count, input.isDiskNearlyFull ? Math.ceil(droppable / 2) : 0))
  }

  const firstKept = segments[count]
  const start = firstKept?.baseOffset ?? segments[lastIndex]?.nextOffset ?? logStartOffset
  return {
    deleteCount: count,
    rollsFirst: count === segments.length || rollsExpired,
    logStartOffset: Math.max(logStartOffset, count > 0 ? start : logStartOffset),
  }
}
