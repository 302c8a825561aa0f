/** The first page: the health verdict, what needs attention, the cluster in figures and charts, its brokers and its quorum. */

import type { HealthView, Trouble } from '../../../api/views.ts'
import { lastKnown, type Query, useApi, useHealth } from '../../lib/api.ts'
import { bytes, count, countOf, sumOf } from '../../lib/format.ts'
import { ChartCard } from '../../ui/chart.tsx'
import { Card, Figures, Page } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { BrokerTable, QuorumCard, RestartCard } from './brokers.tsx'
import { LaggingGroups, TroubleCard } from './trouble.tsx'

interface VerdictProps {
  readonly health: Query<HealthView>
  /** Undefined while it is not known. */
  readonly trouble: readonly Trouble[] | undefined
}

function Verdict({ health, trouble }: VerdictProps) {
  if (health.status === 'loading') return null
  if (health.status !== 'current')
    return (
      <Notice tone="bad" title="Health unknown">
        {health.reason}
      </Notice>
    )

  const { problems, basis } = health.value
  const scope = basis === 'visible topics' ? ' This covers only the topics that you may describe.' : ''
  if (problems.length > 0)
    return (
      <Notice tone="bad" title="Unhealthy">
        {problems.join(' ')}
        {scope}
      </Notice>
    )

  const troubleCount = trouble?.filter(({ severity }) => severity !== 'info').length
  const heading =
    troubleCount === undefined
      ? ({ tone: 'info', title: 'Topics and services are not checked yet' } as const)
      : troubleCount > 0
        ? ({ tone: 'warning', title: countOf(troubleCount, 'problem') } as const)
        : ({ tone: 'good', title: 'Healthy' } as const)
  return <Notice {...heading}>Every broker is up, and every replica is in sync.{scope}</Notice>
}

const upText = ({ brokers }: HealthView): string =>
  `${brokers.filter(({ isUp }) => isUp).length} of ${brokers.length}`

function Charts() {
  const { data } = useApi('cluster/charts', {})
  return (
    <div className="columns">
      <ChartCard title="Records per second" chart={data?.throughput} unit="rate" />
      <ChartCard title="Consumer lag" chart={data?.lag} unit="records" />
      <ChartCard title="Disk use" chart={data?.disk} unit="bytes" />
    </div>
  )
}

export function OverviewPage() {
  const query = useApi('cluster', {}, { refreshMs: 2_000 })
  const health = useHealth({ refreshMs: 2_000 })
  const groups = useApi('groups', {}, { refreshMs: 5_000 })
  const trouble = useApi('cluster/trouble', {}, { refreshMs: 5_000 })
  return (
    <Page
      title="Overview"
      actions={
        query.data && (
          <span className="muted">
            Cluster <code>{query.data.clusterId}</code>
          </span>
        )
      }
    >
      <Verdict health={health} trouble={trouble.status === 'current' ? trouble.value : undefined} />
      <TroubleCard trouble={lastKnown(trouble) ?? []} />
      <Loaded query={query}>
        {(cluster) => (
          <>
            <Figures
              items={{
                'Brokers up': (
                  <Loaded query={health} isInline>
                    {upText}
                  </Loaded>
                ),
                Topics: count(cluster.topicCount - cluster.serviceTopicCount),
                'Partitions, with internal ones': count(cluster.totalPartitionCount),
                Groups: (
                  <Loaded query={groups} isInline>
                    {(all) => count(all.filter(({ service }) => service === null).length)}
                  </Loaded>
                ),
                'Data on disk': bytes(sumOf(cluster.brokers, ({ sizeBytes }) => sizeBytes)),
              }}
            />
            <Charts />
            <LaggingGroups groups={groups.data ?? []} />
            <Card title="Brokers">
              <BrokerTable brokers={cluster.brokers} />
            </Card>
            <RestartCard />
            {health.data && health.data.basis !== 'visible topics' && <QuorumCard />}
          </>
        )}
      </Loaded>
    </Page>
  )
}
