/** Decides which queries and connectors need attention, for the overview, the lists and the graph alike. */
import type { ConnectorSummary } from '../api/connect.ts'
import type { PipelineStep } from '../api/pipelines.ts'
import type { SqlOverview } from '../api/sql.ts'

type Attention = PipelineStep['attention']

/** After this, a drop or a warning stays in the counts and on the object's page, but no longer hides new trouble on the overview. */
const RECENT_MS = 24 * 3_600_000

const CONNECTOR_SEVERITIES = new Map<string, NonNullable<Attention>['severity']>([
  ['FAILED', 'bad'],
  ['DEGRADED', 'bad'],
  ['STALLED', 'bad'],
  ['RESTARTING', 'warning'],
  ['WARNING', 'warning'],
])

export function connectorAttention(
  { overall, tasks, figures, problem }: ConnectorSummary,
  nowMs: number,
): Attention {
  const severity = CONNECTOR_SEVERITIES.get(overall)
  const failedCount = tasks.filter(({ state }) => state === 'FAILED').length
  if (severity !== undefined && failedCount > 0)
    return { severity, message: `${failedCount} of ${tasks.length} tasks failed. ${problem ?? ''}`.trim() }

  const { skippedCount = 0, lastSkippedMs = 0, lastSkipped } = figures ?? {}
  const hasSkipped = skippedCount > 0 && nowMs - lastSkippedMs < RECENT_MS
  const reasons = [
    ...(severity === undefined ? [] : [problem ?? `Its state is ${overall}.`]),
    ...(hasSkipped && problem === undefined
      ? [
          `It has skipped ${skippedCount.toLocaleString('en-US')} record${skippedCount === 1 ? '' : 's'}.`,
          ...(lastSkipped ? [`The last: ${lastSkipped}`] : []),
        ]
      : []),
  ]
  return reasons.length === 0 ? null : { severity: severity ?? 'warning', message: reasons.join(' ') }
}

export function queryAttention(
  { state, problem, lastWarning }: SqlOverview['queries'][number],
  nowMs: number,
): Attention {
  if (state === 'ERROR' || problem)
    return { severity: state === 'ERROR' ? 'bad' : 'warning', message: problem || `Its state is ${state}.` }
  const isRecent = lastWarning !== undefined && nowMs - lastWarning.timestamp < RECENT_MS
  return isRecent ? { severity: 'warning', message: lastWarning.message } : null
}
