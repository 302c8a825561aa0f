/** The overview's lists of what needs attention. */
import { Link } from 'wouter'
import type { GroupSummary, Trouble } from '../../../api/views.ts'
import { visible } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Badge, Card } from '../../ui/layout.tsx'
import { GroupTable } from '../groups/groups.tsx'
import { queryPath } from '../sql/graph.tsx'

const TROUBLE_MAX = 20
const GROUPS_MAX = 5
const SEVERITIES = ['bad', 'warning', 'info']

const KINDS: Readonly<Record<Trouble['kind'], { title: string; pathOf?: (name: string) => string }>> = {
  cluster: { title: 'Cluster' },
  service: { title: 'Service' },
  broker: { title: 'Broker', pathOf: (name) => pathOf('brokers', name) },
  topic: { title: 'Topic', pathOf: (name) => pathOf('topics', name) },
  connector: { title: 'Connector', pathOf: (name) => pathOf('connectors', name) },
  query: { title: 'Query', pathOf: queryPath },
}

function Item({ kind, name, severity, message }: Trouble) {
  const path = KINDS[kind].pathOf?.(name)
  const label = visible(kind === 'broker' ? `Broker ${name}` : name)
  return (
    <li>
      <span className="kind">
        <Badge tone={severity}>{KINDS[kind].title}</Badge>
      </span>
      <div>
        {path === undefined ? <b>{label}</b> : <Link href={path}>{label}</Link>}
        <p className="muted">{visible(message)}</p>
      </div>
    </li>
  )
}

export function TroubleCard({ trouble }: { readonly trouble: readonly Trouble[] }) {
  if (trouble.length === 0) return null
  const ordered = trouble.toSorted((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity))
  return (
    <Card title={ordered[0]?.severity === 'info' ? 'Services that are not running' : 'Problems'}>
      <ul className="events">
        {ordered.slice(0, TROUBLE_MAX).map((one) => (
          <Item key={JSON.stringify(one)} {...one} />
        ))}
        {trouble.length > TROUBLE_MAX && <li className="muted">and {trouble.length - TROUBLE_MAX} more</li>}
      </ul>
    </Card>
  )
}

export function LaggingGroups({ groups }: { readonly groups: readonly GroupSummary[] }) {
  const lagging = groups.filter(({ lag }) => lag).sort((a, b) => (b.lag ?? 0) - (a.lag ?? 0))
  if (lagging.length === 0) return null
  return (
    <Card title="Groups that lag most">
      <GroupTable groups={lagging.slice(0, GROUPS_MAX)} empty={null} />
    </Card>
  )
}
