/** The first page: the health verdict, what needs attention, the cluster in figures and charts, its brokers and its quorum. */

import type { ClusterView, Trouble } from '../../../api/views.ts'
import { useApi } from '../../lib/api.ts'
import { bytes, count, countOf, sumOf } from '../../lib/format.ts'
import { ChartCard } from '../../ui/chart.tsx'
import { Card, Figures, Page } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { BrokerTable, QuorumCard } from './brokers.tsx'
import { LaggingGroups, TroubleCard } from './trouble.tsx'

interface VerdictProps {
  readonly cluster: ClusterView
  readonly trouble: readonly Trouble[]
}

function Verdict({ cluster: { problems, isPartial }, trouble }: VerdictProps) {
  const scope = isPartial ? ' This covers only the topics that you may describe.' : ''
  if (problems.length > 0)
    return (
      <Notice tone="bad" title="Unhealthy">
        {problems.join(' ')}
        {scope}
      </Notice>
    )

  const troubleCount = trouble.filter(({ severity }) => severity !== 'info').length
  return (
    <Notice
      tone={troubleCount > 0 ? 'warning' : 'good'}
      title={troubleCount > 0 ? countOf(troubleCount, 'problem') : 'Healthy'}
    >
      Every broker is up, and every replica is in sync.{scope}
    </Notice>
  )
}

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
  const groups = useApi('groups', {}, { refreshMs: 5_000 }).data
  const trouble = useApi('cluster/trouble', {}, { refreshMs: 5_000 }).data ?? []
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
      <Loaded query={query}>
        {(cluster) => (
          <>
            {query.error === null && <Verdict cluster={cluster} trouble={trouble} />}
            <TroubleCard trouble={trouble} />
            <Figures
              items={{
                'Brokers up': `${cluster.brokers.filter(({ isUp }) => isUp).length} of ${cluster.brokers.length}`,
                Topics: count(cluster.topicCount - cluster.serviceTopicCount),
                'Partitions, with internal ones': count(cluster.totalPartitionCount),
                Groups: count(groups?.filter(({ service }) => service === null).length ?? null),
                'Data on disk': bytes(sumOf(cluster.brokers, ({ sizeBytes }) => sizeBytes)),
              }}
            />
            <Charts />
            <LaggingGroups groups={groups ?? []} />
            <Card title="Brokers">
              <BrokerTable brokers={cluster.brokers} />
            </Card>
            {!cluster.isPartial && <QuorumCard />}
          </>
        )}
      </Loaded>
    </Page>
  )
}
