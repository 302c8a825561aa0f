/** Switches between the console's clusters. Each has its own login, so a switch loads the page afresh. */
import type { SessionView } from '../../api/views.ts'
import { visible } from '../lib/format.ts'
import { CLUSTER_PATH } from '../lib/location.ts'
import { type Option, SelectField } from '../ui/controls.tsx'

export function ClusterField({ clusters }: Pick<SessionView, 'clusters'>) {
  if (clusters.length < 2) return null
  return (
    <SelectField
      label="Cluster"
      options={clusters.map(({ name, path }): Option => [path, visible(name)])}
      value={CLUSTER_PATH}
      onChange={({ target }) => location.assign(`${target.value}/`)}
    />
  )
}
