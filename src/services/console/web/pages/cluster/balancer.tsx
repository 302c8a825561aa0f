/** The balancer's plan and progress. */
import { Play, Square } from 'lucide-react'
import type { BalancerView, BrokerShare } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { bytes, count, countOf, partitionName } from '../../lib/format.ts'
import { Action, FormDialog } from '../../ui/dialogs.tsx'
import { Badge, Card, Meter } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const MOVE_COLUMNS: readonly Column<BalancerView['moves'][number]>[] = [
  { title: 'Partition', value: partitionName },
  {
    title: 'Replicas',
    kind: 'code',
    cell: ({ before, after }) => `${before.join(', ')} → ${after.join(', ')}`,
  },
  { title: 'Reason', isOptional: true, value: ({ reason }) => reason },
  {
    title: 'Size',
    kind: 'number',
    width: 110,
    isOptional: true,
    value: ({ sizeBytes }) => sizeBytes,
    cell: ({ sizeBytes }) => bytes(sizeBytes),
  },
  {
    title: 'State',
    width: 110,
    cell: ({ isRunning }) => (
      <Badge tone={isRunning ? 'info' : undefined}>{isRunning ? 'Running' : 'Planned'}</Badge>
    ),
  },
]

function shareColumns({ brokers }: BalancerView): Column<BalancerView['brokers'][number]>[] {
  const column = (
    title: string,
    field: keyof BrokerShare,
    format: typeof count,
  ): Column<(typeof brokers)[number]> => ({
    title,
    kind: 'number',
    isOptional: field === 'bytes',
    cell: ({ before, after }) => (
      <Meter share={before[field] / Math.max(...brokers.map((one) => one.before[field]))}>
        {format(before[field])}
        {format(after[field]) !== format(before[field]) && ` → ${format(after[field])}`}
      </Meter>
    ),
  })
  return [
    { title: 'Broker', width: 110, cell: ({ id }) => `Broker ${id}` },
    column('Replicas', 'replicas', count),
    column('Preferred leaders', 'leaders', count),
    column('Data', 'bytes', bytes),
    {
      title: 'Busy',
      kind: 'number',
      cell: ({ busyPercent }) =>
        busyPercent === null ? 'Unknown' : <Meter share={busyPercent / 100}>{busyPercent} %</Meter>,
    },
  ]
}

function BalancerDialog({
  action,
  clientMoves = null,
}: {
  readonly action: 'run' | 'stop'
  readonly clientMoves?: string | null
}) {
  const isRun = action === 'run'
  return (
    <FormDialog
      title={isRun ? 'Balance the cluster?' : 'Stop balancing the cluster?'}
      submitLabel={isRun ? 'Balance' : 'Stop'}
      onSubmit={async () => {
        await command(`balancer/${action}`, {})
        return isRun ? 'The balancer is running' : 'The balancer starts no further moves'
      }}
    >
      <p>
        {isRun
          ? 'The balancer executes its plan, which copies replicas between brokers.'
          : 'This withdraws the request to balance.'}
      </p>
      {clientMoves !== null && <p>{clientMoves}</p>}
    </FormDialog>
  )
}

function Status({ balancer }: { readonly balancer: BalancerView }) {
  const { isEnabled, isRequested, runningCount, plannedCount, remainingBytes, clientMoves } = balancer
  const isBalanced = runningCount + plannedCount === 0
  return (
    <>
      <Badge tone={isEnabled ? 'info' : undefined}>{isEnabled ? 'Automatic' : 'Manual'}</Badge>
      <span className="muted end" role="status">
        {isBalanced
          ? `No ${clientMoves === null ? 'moves' : 'moves of replicas'} are planned`
          : `${countOf(runningCount, 'move')} running, ${count(plannedCount)} planned, ${bytes(remainingBytes)} left to copy`}
      </span>
      {isRequested && (
        <Action label="Stop" icon={Square} needs="cluster:alter" dialog={<BalancerDialog action="stop" />} />
      )}
      {!isRequested && ((!isEnabled && plannedCount > 0) || clientMoves !== null) && (
        <Action
          label="Balance now"
          icon={Play}
          variant="primary"
          needs="cluster:alter"
          dialog={<BalancerDialog action="run" clientMoves={clientMoves} />}
        />
      )}
    </>
  )
}

export function BalancerCard() {
  const query = useApi('balancer', {}, { refreshMs: 2_000 })
  return (
    <Card title="Balancer" tools={query.data && <Status balancer={query.data} />}>
      <Loaded query={query}>
        {(balancer) => (
          <>
            {balancer.obstacles.length + balancer.places.length > 0 && (
              <Notice tone="info">
                {[...balancer.obstacles, ...balancer.places].map((note) => (
                  <p key={note}>{note}</p>
                ))}
              </Notice>
            )}
            <Table
              label="Shares now and after the plan"
              rows={balancer.brokers}
              columns={shareColumns(balancer)}
              keyOf={({ id }) => id}
              empty={null}
            />
            {balancer.moves.length > 0 && (
              <Table
                label="Moves"
                rows={balancer.moves}
                columns={MOVE_COLUMNS}
                keyOf={partitionName}
                empty={null}
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}
