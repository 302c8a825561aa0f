/** The overview's lists of what needs attention. */
import { Link } from 'wouter'
import type { PipelineStep } from '../../../api/pipelines.ts'
import type { GroupSummary, Trouble } from '../../../api/views.ts'
import { useApi } from '../../lib/api.ts'
import { count, sumOf, visible } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Badge, Card } from '../../ui/layout.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { GROUP_COLUMNS } from '../groups/groups.tsx'
import { NameLink } from '../links.tsx'
import { queryPath, StepLink, useSteps } from '../pipelines/steps.tsx'

const TROUBLE_MAX = 20
const GROUPS_MAX = 5
const SEVERITIES = ['bad', 'warning', 'info']

const KINDS: Readonly<Record<Trouble['kind'], { title: string; pathOf?: (name: string) => string }>> = {
  cluster: { title: 'Cluster' },
  service: { title: 'Service' },
  broker: { title: 'Broker', pathOf: (name) => pathOf('brokers', name) },
  topic: { title: 'Topic', pathOf: (name) => pathOf('topics', name) },
  group: { title: 'Group', pathOf: (name) => pathOf('groups', name) },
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
    <Card title={ordered[0]?.severity === 'info' ? 'Services that are not checked' : 'Problems'}>
      <ul className="events">
        {ordered.slice(0, TROUBLE_MAX).map((one) => (
          <Item key={JSON.stringify(one)} {...one} />
        ))}
        {trouble.length > TROUBLE_MAX && <li className="muted">and {trouble.length - TROUBLE_MAX} more</li>}
      </ul>
    </Card>
  )
}

type LagRow = GroupSummary & { readonly step: PipelineStep | undefined }

const LAG_COLUMNS: readonly Column<LagRow>[] = [
  {
    title: 'Name',
    value: ({ groupId, step }) => step?.name ?? groupId,
    cell: ({ groupId, step }) =>
      step ? <StepLink step={step} /> : <NameLink page="groups" name={groupId} />,
  },
  { title: 'Kind', width: 110, isOptional: true, value: ({ step }) => step?.kind ?? 'group' },
  ...GROUP_COLUMNS.filter(({ title }) =>
    ['State', 'Topics', 'Members', 'Total lag', 'Oldest unread'].includes(title),
  ),
]

/** It has the sample of the lag's chart, with the groups of queries, so that the two add up. */
export function LaggingGroups({ groups }: { readonly groups: readonly GroupSummary[] }) {
  const { lags = [], lag: chart } = useApi('cluster/charts', {}).data ?? {}
  const stepsByGroup = new Map([...useSteps().values()].map((step) => [step.groupId, step]))
  const rows = lags.slice(0, GROUPS_MAX).flatMap(({ groupId, lag }): LagRow[] => {
    const group = groups.find((one) => one.groupId === groupId)
    const step = stepsByGroup.get(groupId)
    // The lag in a topic that a sink no longer reads is only its group's.
    const hasOldTopics =
      step?.kind === 'sink' && group?.topics.some((topic) => !step.inputs.includes(`topic ${topic}`))
    return group ? [{ ...group, lag, step: hasOldTopics ? undefined : step }] : []
  })
  if (rows.length === 0) return null

  // The chart has a gap while a group's lag is unknown.
  const total = chart?.series[0]?.values.at(-1) ?? null
  const rest = (total ?? 0) - (sumOf(rows, ({ lag }) => lag) ?? 0)
  const summary = `${count(total)} in all${rest > 0 ? `, with ${count(rest)} in other groups` : ''}`
  return (
    <Card title="Groups that lag most" tools={total !== null && <span className="muted end">{summary}</span>}>
      <Table label="Groups" rows={rows} columns={LAG_COLUMNS} keyOf={({ groupId }) => groupId} empty={null} />
    </Card>
  )
}
