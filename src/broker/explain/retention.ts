/** Why retention has not deleted the oldest segment of a log. */
import { durationText } from '../../protocol/durations.ts'
import type { RetentionCause } from '../../protocol/extensions/explain.ts'
import { ageStartMs, planRetention, type RetentionInput } from '../../storage/cleanup/retention-plan.ts'

interface Finding {
  readonly cause: RetentionCause
  readonly message: string
}

interface OldestSegment {
  readonly newestMs: number
  readonly isActive: boolean
  /** Says why `retention.bytes` keeps it. */
  readonly bySize: string
}

/** Clocks differ a little, so only a timestamp further ahead is remarkable. */
const CLOCK_SKEW_MS = 60_000

function explainPlan(
  input: RetentionInput,
  checkIntervalMs: number,
): readonly [RetentionCause, string] | null {
  const isDue = (assuming: Partial<RetentionInput>): boolean =>
    planRetention({ ...input, ...assuming }).deleteCount > 0
  const highWatermark = Number.POSITIVE_INFINITY
  if (isDue({})) return ['retention-due', `is due, and retention runs every ${durationText(checkIntervalMs)}`]
  if (isDue({ highWatermark }))
    return ['retention-uncommitted', `is due, but reaches past the high watermark ${input.highWatermark}`]
  if (isDue({ dueOffset: Number.POSITIVE_INFINITY }))
    return ['retention-delayed', 'stays, because delivery.delay.ms still holds back records']
  if (isDue({ highWatermark, isCorrupt: false }))
    return ['retention-corrupt', 'is due, but the log is corrupt']
  return null
}

/** Why the configs keep a segment that is not due. */
export function explainLimits(
  { config, nowMs }: RetentionInput,
  { newestMs, isActive, bySize }: OldestSegment,
): readonly [RetentionCause, string] {
  if (!config.deletes)
    return [
      'retention-compact-only',
      'stays, because cleanup.policy does not include delete. A tombstone deletes a key',
    ]
  if (config.retentionMs < 0 && config.retentionBytes < 0)
    return ['retention-unlimited', 'stays, because retention.ms and retention.bytes are both -1']
  if (config.retentionMs < 0) return ['retention-within-size', `stays, because ${bySize}`]
  const ageMs = nowMs - newestMs
  const expiry = `expires in ${durationText(config.retentionMs - ageMs)}${config.retentionBytes < 0 ? '' : `, and ${bySize}`}`
  if (ageMs < -CLOCK_SKEW_MS)
    return [
      'retention-future-timestamp',
      `has a timestamp ${durationText(-ageMs)} in the future, so it ${expiry}`,
    ]
  const age = `Its newest record is ${durationText(Math.max(0, ageMs))} old by its ${config.retentionBasis}, so it ${expiry}`
  return isActive
    ? ['retention-active-segment', `is the active segment, and every write postpones its deletion. ${age}`]
    : ['retention-not-expired', `is deleted as a whole. ${age}`]
}

/** Empty for an empty log. */
export function explainRetention(input: RetentionInput, checkIntervalMs: number): Finding[] {
  const [oldest, ...later] = input.segments
  if (oldest === undefined || oldest.nextOffset === oldest.baseOffset) return []
  // Its records were deleted on request, and the segment stays only until it rolls.
  if (later.length === 0 && oldest.nextOffset <= input.logStartOffset) return []

  const restBytes = later.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  const [cause, text] =
    explainPlan(input, checkIntervalMs) ??
    explainLimits(input, {
      newestMs: ageStartMs(oldest, input.config),
      isActive: later.length === 0,
      bySize: `the later segments hold ${restBytes} of the ${input.config.retentionBytes} bytes of retention.bytes`,
    })
  const message = `The oldest segment (offsets ${oldest.baseOffset} to ${oldest.nextOffset - 1}) ${text}`
  return [{ cause, message }]
}
