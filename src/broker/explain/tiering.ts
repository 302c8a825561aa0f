/** As the leader of a tiered partition: what keeps its records in each tier, and what a failing object store means for it. */
import type { TierState } from '../../coordination/tiering/tier-state.ts'
import { durationText } from '../../protocol/durations.ts'
import type { RetentionCause, TieringCause } from '../../protocol/extensions/explain.ts'
import {
  planRetention,
  type RetainedSegment,
  type RetentionInput,
} from '../../storage/cleanup/retention-plan.ts'
import type { TieringConfig } from '../../storage/log/log-config.ts'
import { oldestAgeStartMs } from '../../storage/tiering/total-retention.ts'
import { explainLimits, explainRetention } from './retention.ts'

interface Finding {
  readonly cause: RetentionCause | TieringCause
  readonly message: string
}

export interface TieringFacts {
  readonly state: TierState
  readonly tiering: TieringConfig
  /** Of the local log, with the retention of both tiers. */
  readonly input: RetentionInput
  readonly lastStableOffset: number
  /** The leader's last failure with the object store, or null. */
  readonly problem: string | null
  /** `remote.log.manager.task.interval.ms` */
  readonly taskIntervalMs: number
}

const sizeOf = (segments: readonly RetainedSegment[]): number =>
  segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)

function explainProblem({ problem, state, input }: TieringFacts): Finding[] {
  if (problem === null) return []
  const history =
    state.startOffset < input.logStartOffset
      ? `, and the offsets ${state.startOffset} to ${input.logStartOffset - 1}, which only the store has, cannot be read`
      : ''
  const message =
    `Tiered storage fails on the leader: ${problem.replace(/\.$/, '')}. ` +
    `While the store is down, the disks fill up${history}. ` +
    `Reads from offset ${input.logStartOffset} on are not affected, nor are writes until a disk is full`
  return [{ cause: 'tiering-failing', message }]
}

function explainUploads({ state, tiering, input, lastStableOffset }: TieringFacts): Finding[] {
  const waiting = input.segments.slice(0, -1).filter(({ nextOffset }) => nextOffset > state.endOffset)
  const [first] = waiting
  if (first === undefined) return []

  const subject = `${waiting.length} closed segment(s) of ${sizeOf(waiting)} bytes stay on disk`
  if (!tiering.copies)
    return [{ cause: 'tiering-copy-disabled', message: `${subject}, because remote.log.copy.disable=true` }]
  if (first.nextOffset > lastStableOffset) {
    const message = `${subject}, because only segments below the last stable offset ${lastStableOffset} are uploaded`
    return [{ cause: 'tiering-unstable', message }]
  }
  return [{ cause: 'tiering-pending', message: `${subject} until they are uploaded` }]
}

function explainLocalRetention({ state, tiering, input }: TieringFacts): Finding[] {
  const { segments } = input
  const [oldest] = segments
  if (oldest === undefined || oldest.nextOffset === oldest.baseOffset) return []
  const isUploaded = oldest.nextOffset <= state.endOffset
  // `explainUploads` has the reason.
  if (!isUploaded && segments.length > 1) return []

  const limits = `local.retention.ms (${tiering.retentionMs}) and local.retention.bytes (${tiering.retentionBytes})`
  const isDue = planRetention({ ...input, config: { ...input.config, ...tiering } }).deleteCount > 0
  const fate = isDue
    ? 'is uploaded, and the next retention check drops it'
    : `is uploaded, but within ${limits}`
  const text = isUploaded ? fate : 'is the active segment, which is uploaded only after it was closed'
  const message =
    `The leader's disk holds ${sizeOf(segments)} bytes, and tiered storage ${state.sizeBytes}. ` +
    `The oldest local segment (offsets ${oldest.baseOffset} to ${oldest.nextOffset - 1}) ${text}`
  return [{ cause: 'retention-local', message }]
}

function explainTotalRetention({ state, input, taskIntervalMs }: TieringFacts): Finding[] {
  if (state.segmentCount === 0)
    return explainRetention(input, taskIntervalMs).map((finding) =>
      finding.cause === 'retention-due' ? { ...finding, cause: 'retention-tiered-due' } : finding,
    )

  const { config, nowMs, segments } = input
  const subject = `The oldest segment in tiered storage (up to offset ${state.oldestEndOffset - 1})`
  const newestMs = oldestAgeStartMs(state, config)
  const hasExpired = config.deletes && config.retentionMs >= 0 && nowMs - newestMs > config.retentionMs
  if (hasExpired || state.oldestEndOffset <= state.startOffset) {
    const message = `${subject} is due, and retention runs every ${durationText(taskIntervalMs)}`
    return [{ cause: 'retention-tiered-due', message }]
  }

  // Only the manifest has the size of each segment, and the store may be down.
  const totalBytes =
    state.sizeBytes + sizeOf(segments.filter(({ baseOffset }) => baseOffset >= state.endOffset))
  const bySize = `retention.bytes deletes it once the later segments hold ${config.retentionBytes} bytes. With it, both tiers hold ${totalBytes}`
  const [cause, text] = explainLimits(input, { newestMs, isActive: false, bySize })
  return [{ cause, message: `${subject} ${text}` }]
}

export function explainTiering(facts: TieringFacts): Finding[] {
  return [explainProblem, explainUploads, explainLocalRetention, explainTotalRetention].flatMap((explain) =>
    explain(facts),
  )
}
