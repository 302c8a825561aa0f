/** A picture of the replicas on each broker, and the balancer. */

import type { PartitionLayout, PlacementView } from '../../../api/views.ts'
import { useApi, useFeature } from '../../lib/api.ts'
import { count, countOf } from '../../lib/format.ts'
import { useParameter } from '../../lib/location.ts'
import { SearchBox } from '../../ui/controls.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { InternalCheckbox, useShowsInternal } from '../internal.tsx'
import { NameLink } from '../links.tsx'
import { BalancerCard } from './balancer.tsx'
import { BrokerState } from './brokers.tsx'

const ROLES = { leader: 'Leader', follower: 'In sync', lagging: 'Out of sync', offline: 'Offline' }

function roleOf({ leader, isr }: PartitionLayout, broker: number): keyof typeof ROLES {
  if (leader === null) return 'offline'
  return leader === broker ? 'leader' : isr.includes(broker) ? 'follower' : 'lagging'
}

/** A square that shows the partition's number, or the broker's. */
export function Replica({
  layout,
  broker,
  shows,
  isUp = true,
}: {
  readonly layout: PartitionLayout
  readonly broker: number
  readonly shows: 'partition' | 'broker'
  /** Of the broker. Without a quorum, a dead one stays in the ISR. */
  readonly isUp?: boolean
}) {
  const role = isUp ? roleOf(layout, broker) : 'offline'
  const label = `Partition ${layout.partition} on broker ${broker}: ${ROLES[role].toLowerCase()}`
  return (
    <span className="replica" data-role={role} role="img" aria-label={label} title={label}>
      {shows === 'broker' ? broker : layout.partition}
    </span>
  )
}

export function ReplicaLegend() {
  return (
    <ul className="legend end">
      {Object.entries(ROLES).map(([role, title]) => (
        <li key={role}>
          <i className="replica" data-role={role} />
          {title}
        </li>
      ))}
    </ul>
  )
}

function Placement({ placement: { brokers, topics, topicCount } }: { readonly placement: PlacementView }) {
  if (topics.length === 0) return <Empty title="No topics" />
  return (
    <div className="placement">
      <table aria-label="Replicas by broker" style={{ minWidth: 150 * (brokers.length + 1) }}>
        <thead>
          <tr>
            <th scope="col">Topic</th>
            {brokers.map(({ id, isUp, replicaCount }) => (
              <th key={id} scope="col">
                <b>Broker {id}</b> {countOf(replicaCount, 'replica')} {!isUp && <BrokerState isUp={false} />}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {topics.map(({ name, partitions, partitionCount }) => (
            <tr key={name}>
              <th scope="row">
                <NameLink page="topics" name={name} />
                {partitionCount > partitions.length && (
                  <p className="muted">{`${partitions.length} of ${count(partitionCount)} partitions`}</p>
                )}
              </th>
              {brokers.map(({ id, isUp }) => (
                <td key={id}>
                  {partitions
                    .filter(({ replicas }) => replicas.includes(id))
                    .map((layout) => (
                      <Replica
                        key={layout.partition}
                        layout={layout}
                        broker={id}
                        shows="partition"
                        isUp={isUp}
                      />
                    ))}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {topicCount > topics.length && (
        <footer className="muted">
          {topics.length} of {count(topicCount)} topics: those with problems, and the largest. Search to see
          others.
        </footer>
      )}
    </div>
  )
}

export function ReplicasPage() {
  const [search] = useParameter('search')
  const query = useApi(
    'cluster/placement',
    { search, hidesInternal: !useShowsInternal() },
    { keepPrevious: true },
  )
  const hasBalancer = useFeature('balancer')
  return (
    <Page title="Replicas">
      <Card
        tools={
          <>
            <SearchBox label="Search topics" />
            <InternalCheckbox noun="topics" />
            <ReplicaLegend />
          </>
        }
      >
        <Loaded query={query}>{(placement) => <Placement placement={placement} />}</Loaded>
      </Card>
      {hasBalancer && <BalancerCard />}
    </Page>
  )
}
