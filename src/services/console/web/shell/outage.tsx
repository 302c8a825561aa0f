/** Says on every page that the cluster as a whole does not work. */
import { useState } from 'react'
import { useApi } from '../lib/api.ts'
import { Notice } from '../ui/states.tsx'

const REFRESH_MS = 3_000

export function OutageBanner() {
  const [isKnown, setKnown] = useState(true)
  const { data } = useApi('cluster/outage', {}, { refreshMs: isKnown && REFRESH_MS })
  // Each further request would only add a denial to the audit log.
  if (data !== undefined && data.isKnown !== isKnown) setKnown(data.isKnown)
  if (!data?.problem) return null
  return (
    <Notice tone="bad" title="The cluster is unavailable">
      {data.problem} Leaders and replicas are shown as they last were.
    </Notice>
  )
}
