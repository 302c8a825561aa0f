/** Says on every page that the cluster as a whole does not work. */
import { useApi } from '../lib/api.ts'
import { Notice } from '../ui/states.tsx'

export function OutageBanner() {
  const problem = useApi('cluster/outage', {}).data?.problem
  if (!problem) return null
  return (
    <Notice tone="bad" title="The cluster is unavailable">
      {problem} Leaders and replicas are shown as they last were.
    </Notice>
  )
}
