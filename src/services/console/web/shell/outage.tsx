/** Says on every page that the cluster as a whole does not work. */
import { useState } from 'react'
import { useHealth } from '../lib/api.ts'
import { Notice } from '../ui/states.tsx'

const REFRESH_MS = 3_000

export function OutageBanner() {
  const [hasReport, setHasReport] = useState(true)
  const health = useHealth({ refreshMs: hasReport && REFRESH_MS })
  // Each further request would only add a denial to the audit log.
  if (health.data && (health.data.basis === 'report') !== hasReport) setHasReport(!hasReport)

  // With an `error`, it is the console that has failed.
  const isSilent = health.status === 'failed' && health.error === null
  const problem = isSilent
    ? `No broker responds: ${health.reason.replace(/\.$/, '')}.`
    : health.data?.quorumProblem
  if (!problem) return null
  return (
    <Notice tone="bad" title="The cluster is unavailable">
      {problem} Leaders and replicas are shown as they last were.
    </Notice>
  )
}
