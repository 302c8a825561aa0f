/** The states of connectors, tasks and queries. */
import type { ConnectorSummary } from '../../../api/connect.ts'
import { visible } from '../../lib/format.ts'
import { Badge, type Tone } from '../../ui/layout.tsx'

const TONES: Readonly<Record<string, Tone>> = {
  RUNNING: 'good',
  WARNING: 'warning',
  STALLED: 'warning',
  RESTARTING: 'warning',
  DEGRADED: 'bad',
  FAILED: 'bad',
  ERROR: 'bad',
  PAUSED: 'info',
}

export function StateBadge({ state }: { readonly state: string }) {
  return <Badge tone={TONES[state]}>{visible(state.charAt(0) + state.slice(1).toLowerCase())}</Badge>
}

export const runningTasks = ({ tasks }: ConnectorSummary): string =>
  `${tasks.filter(({ state }) => state === 'RUNNING').length} of ${tasks.length}`

export const shortName = (plugin: string): string => plugin.slice(plugin.lastIndexOf('.') + 1)
