/** The states of connectors and tasks. */
import type { ConnectorSummary } from '../../../api/connect.ts'
import { visible } from '../../lib/format.ts'
import { Badge, type Tone } from '../../ui/layout.tsx'

const TONES: Readonly<Record<string, Tone>> = {
  RUNNING: 'good',
  RESTARTING: 'warning',
  DEGRADED: 'bad',
  FAILED: 'bad',
  PAUSED: 'info',
}

export function StateBadge({ state }: { readonly state: string }) {
  return <Badge tone={TONES[state]}>{visible(state.charAt(0) + state.slice(1).toLowerCase())}</Badge>
}

/** Connect calls a connector running even if all its tasks have failed. */
export function overallState({ state, tasks }: ConnectorSummary): string {
  if (state !== 'RUNNING') return state
  const failedCount = tasks.filter((task) => task.state === 'FAILED').length
  if (failedCount > 0) return failedCount === tasks.length ? 'FAILED' : 'DEGRADED'
  return tasks.some((task) => task.state === 'RESTARTING') ? 'RESTARTING' : state
}

export const runningTasks = ({ tasks }: ConnectorSummary): string =>
  `${tasks.filter(({ state }) => state === 'RUNNING').length} of ${tasks.length}`

export const shortName = (plugin: string): string => plugin.slice(plugin.lastIndexOf('.') + 1)
