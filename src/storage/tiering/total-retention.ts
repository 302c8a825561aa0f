/** Applies `retention.ms` and `retention.bytes` to both tiers of a partition, counting each offset once. Does no I/O. */
import type { RemoteSegment } from '../../protocol/stored/tier.ts'
import {
  ageStartMs,
  planRetention,
  type RetainedSegment,
  type RetentionInput,
} from '../cleanup/retention-plan.ts'

export interface UploadedRange {
  readonly startOffset: number
  readonly endOffset: number
  readonly segmentCount: number
  readonly sizeBytes: number
  readonly oldestMs: number
  readonly oldestArrivedMs?: number | undefined
  readonly oldestEndOffset: number
}

/** The time from which retention counts the age of the first uploaded segment, or an earlier one. */
export function oldestAgeStartMs(
  { oldestMs, oldestArrivedMs = oldestMs }: UploadedRange,
  config: RetentionInput['config'],
): number {
  return ageStartMs({ maxTimestampMs: oldestMs, arrivedMs: oldestArrivedMs }, config)
}

/** Whether the manifest is worth reading. The `RetentionInput` describes the leader's local log. */
export function mayExpire(range: UploadedRange, { nowMs, config, segments }: RetentionInput): boolean {
  if (range.segmentCount === 0 || range.oldestEndOffset <= range.startOffset) return true
  const sizeBytes = segments.reduce((sum, segment) => sum + segment.sizeBytes, range.sizeBytes)
  const isTooOld = config.retentionMs >= 0 && nowMs - oldestAgeStartMs(range, config) > config.retentionMs
  return isTooOld || (config.retentionBytes >= 0 && sizeBytes > config.retentionBytes)
}

/** Returns the partition's new log start offset. `uploaded` are the segments of the committed manifest. */
export function planTotalRetention(
  { startOffset, endOffset }: UploadedRange,
  uploaded: readonly RemoteSegment[],
  local: RetentionInput,
): number {
  const remote = uploaded.map((segment) => ({
    baseOffset: segment.baseOffset,
    nextOffset: segment.endOffset,
    sizeBytes: segment.recordBytes,
    maxTimestampMs: segment.maxTimestampMs,
    arrivedMs: segment.arrivedMs,
  }))
  // The active segment stays in the list even if it is empty, because it marks the end.
  const rest = local.segments
    .filter((segment, index, all) => segment.nextOffset > endOffset || index === all.length - 1)
    .map((segment) => (segment.baseOffset < endOffset ? partAbove(segment, endOffset, remote) : segment))

  const plan = planRetention({ ...local, logStartOffset: startOffset, segments: [...remote, ...rest] })
  return Math.min(plan.logStartOffset, Math.max(startOffset, local.highWatermark))
}

/** Replicas roll at different offsets. The size errs on the low side, so that nothing within `retention.bytes` is deleted. */
function partAbove(
  segment: RetainedSegment,
  offset: number,
  remote: readonly RetainedSegment[],
): RetainedSegment {
  const overlapping = remote.filter(({ nextOffset }) => nextOffset > segment.baseOffset)
  const sizeBytes = overlapping.reduce((rest, one) => rest - one.sizeBytes, segment.sizeBytes)
  return {
    ...segment,
    baseOffset: offset,
    sizeBytes: segment.nextOffset > offset ? Math.max(1, sizeBytes) : 0,
  }
}
