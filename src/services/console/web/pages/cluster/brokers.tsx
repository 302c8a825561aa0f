/** The brokers, the metadata quorum, and the page of one broker. */

import { Link } from 'wouter'
import { VOLUME_WARNING_SHARE } from '../../../api/constants.ts'
import type { BrokerView, QuorumView } from '../../../api/views.ts'
import { useApi, useHealth } from '../../lib/api.ts'
import { bytes, count, duration, UNKNOWN } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Badge, Card, Figures, Meter, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { Configs } from '../configs.tsx'

export function BrokerState({ isUp }: { readonly isUp: boolean }) {
  return <Badge tone={isUp ? 'good' : 'bad'}>{isUp ? 'Up' : 'Down'}</Badge>
}

function VolumeUse({ broker: { totalBytes, usableBytes } }: { readonly broker: BrokerView }) {
  if (totalBytes === null || usableBytes === null) return UNKNOWN
  const share = 1 - usableBytes / totalBytes
  return (
    <Meter share={share} tone={share > VOLUME_WARNING_SHARE ? 'warning' : undefined}>
      {bytes(usableBytes)} free
    </Meter>
  )
}

const BROKER_COLUMNS: readonly Column<BrokerView>[] = [
  {
    title: 'Broker',
    width: 110,
    value: ({ id }) => id,
    cell: ({ id }) => <Link href={pathOf('brokers', id)}>Broker {id}</Link>,
  },
  {
    title: 'State',
    width: 90,
    value: ({ isUp }) => Number(isUp),
    cell: ({ isUp }) => <BrokerState isUp={isUp} />,
  },
  { title: 'Address', kind: 'code', value: ({ address }) => address },
  { title: 'Rack', width: 110, isOptional: true, value: ({ rack }) => rack },
  { title: 'Leaders', kind: 'number', width: 90, isOptional: true, value: ({ leaderCount }) => leaderCount },
  {
    title: 'Replicas',
    kind: 'number',
    width: 90,
    isOptional: true,
    value: ({ replicaCount }) => replicaCount,
  },
  {
    title: 'Data',
    kind: 'number',
    width: 110,
    isOptional: true,
    value: ({ sizeBytes }) => sizeBytes,
    cell: ({ sizeBytes }) => bytes(sizeBytes),
  },
  {
    title: 'Volume',
    kind: 'number',
    width: 220,
    isOptional: true,
    value: ({ usableBytes }) => usableBytes,
    cell: (broker) => <VolumeUse broker={broker} />,
  },
]

const HOST_COLUMN: Column<BrokerView> = { title: 'Host', width: 130, value: ({ hostId }) => hostId ?? null }

/** The server lists the brokers of a host together. */
export function BrokerTable({ brokers }: { readonly brokers: readonly BrokerView[] }) {
  return (
    <Table
      label="Brokers"
      rows={brokers}
      columns={brokers.some(({ hostId }) => hostId) ? [HOST_COLUMN, ...BROKER_COLUMNS] : BROKER_COLUMNS}
      keyOf={({ id }) => id}
      empty={<Empty title="No brokers" />}
    />
  )
}

function quorumColumns({ highWatermark }: QuorumView): Column<QuorumView['members'][number]>[] {
  return [
    { title: 'Node', width: 110, value: ({ id }) => id, cell: ({ id }) => `Node ${id}` },
    {
      title: 'Role',
      value: ({ role }) => role,
      cell: ({ role }) => <Badge tone={role === 'leader' ? 'info' : undefined}>{role}</Badge>,
    },
    { title: 'Log end offset', kind: 'number', isOptional: true, value: ({ logEndOffset }) => logEndOffset },
    {
      title: 'Lag',
      kind: 'number',
      value: ({ logEndOffset }) => (logEndOffset === null ? null : Math.max(0, highWatermark - logEndOffset)),
    },
    {
      title: 'Last fetch',
      kind: 'number',
      isOptional: true,
      cell: ({ role, lastFetchTimeMs }) =>
        role === 'leader' || lastFetchTimeMs === null
          ? UNKNOWN
          : `${duration(Date.now() - lastFetchTimeMs)} ago`,
    },
  ]
}

export function QuorumCard() {
  const query = useApi('cluster/quorum', {})
  return (
    <Card
      title="Metadata quorum"
      tools={query.data && <span className="muted end">Leader epoch {query.data.leaderEpoch}</span>}
    >
      <Loaded query={query}>
        {(quorum) => (
          <Table
            label="Quorum members"
            rows={quorum.members}
            columns={quorumColumns(quorum)}
            keyOf={({ id, role }) => role + id}
            empty={null}
          />
        )}
      </Loaded>
    </Card>
  )
}

/** An old verdict is not shown, because a restart that was safe a minute ago may now stop the cluster. */
export function RestartCard({ only }: { readonly only?: number }) {
  const brokers = useHealth().data?.brokers.filter(({ id }) => id === (only ?? id)) ?? []
  const rows = brokers.flatMap(({ id, isUp, restart }) => (isUp && restart ? [{ id, ...restart }] : []))
  if (rows.length === 0) return null
  return (
    <Card title="Safe to restart">
      <ul className="events">
        {rows.map(({ id, isSafe, interruptsWrites, verdict }) => (
          <li key={id}>
            <span className="kind">
              <Badge tone={isSafe ? (interruptsWrites ? 'warning' : 'good') : 'bad'}>Broker {id}</Badge>
            </span>
            <div>{verdict}</div>
          </li>
        ))}
      </ul>
    </Card>
  )
}

export function BrokersPage() {
  const query = useApi('cluster', {})
  return (
    <Page title="Brokers">
      <Card>
        <Loaded query={query}>{({ brokers }) => <BrokerTable brokers={brokers} />}</Loaded>
      </Card>
      <RestartCard />
      <QuorumCard />
    </Page>
  )
}

export function BrokerPage({ name }: { readonly name: string }) {
  const broker = useApi('cluster', {}).data?.brokers.find(({ id }) => String(id) === name)
  return (
    <Page
      title={`Broker ${name}`}
      parent={{ title: 'Brokers', path: '/brokers' }}
      badges={broker && <BrokerState isUp={broker.isUp} />}
    >
      <Figures
        items={{
          Address: broker?.address ?? UNKNOWN,
          Leaders: count(broker?.leaderCount ?? null),
          Replicas: count(broker?.replicaCount ?? null),
          Data: bytes(broker?.sizeBytes ?? null),
          'Free space': bytes(broker?.usableBytes ?? null),
        }}
      />
      {broker && <RestartCard only={broker.id} />}
      <Configs type="broker" name={name} />
    </Page>
  )
}
