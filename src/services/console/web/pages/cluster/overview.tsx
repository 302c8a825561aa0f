/** The first page: the health verdict, the cluster in figures and charts, its brokers and its quorum. */
import type { ClusterView } from '../../../api/views.ts'
import { useApi } from '../../lib/api.ts'
import { bytes, count, sumOf } from '../../lib/format.ts'
import { ChartCard } from '../../ui/chart.tsx'
import { Card, Figures, Page } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { BrokerTable, QuorumCard } from './brokers.tsx'

function Verdict({ cluster: { problems, isPartial } }: { readonly cluster: ClusterView }) {
  const scope = isPartial ? ' This covers only the topics that you may describe.' : ''
  return problems.length === 0 ? (
    <Notice tone="good" title="Healthy">
      Every broker is up, and every replica is in sync.{scope}
    </Notice>
  ) : (
    <Notice tone="bad" title="Unhealthy">
      {problems.join(' ')}
      {scope}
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
  const groupCount = useApi('groups', {}, { refreshMs: 10_000 }).data?.length ?? null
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
            {query.error === null && <Verdict cluster={cluster} />}
            <Figures
              items={{
                'Brokers up': `${cluster.brokers.filter(({ isUp }) => isUp).length} of ${cluster.brokers.length}`,
                Topics: count(cluster.topicCount),
                Partitions: count(cluster.partitionCount),
                Groups: count(groupCount),
                'Data on disk': bytes(sumOf(cluster.brokers, ({ sizeBytes }) => sizeBytes)),
              }}
            />
            <Charts />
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
