/** The open transactions. */

import { Ban } from 'lucide-react'
import { Link } from 'wouter'
import type { TransactionView } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { duration, partitionName, UNKNOWN } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Action, ConfirmDialog } from '../../ui/dialogs.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

function Abort({ transactionalId, startTimeMs }: TransactionView) {
  const abort = async (): Promise<string> => {
    await command('transaction/abort', { transactionalId, startTimeMs })
    return `Aborted the transaction of ${transactionalId}`
  }
  return (
    <ConfirmDialog
      title={`Abort the transaction of ${transactionalId}?`}
      submitLabel="Abort"
      onSubmit={abort}
    >
      Its records are discarded. Its producer is fenced, and must restart. Nothing happens if it has ended by
      now.
    </ConfirmDialog>
  )
}

const ageOf = ({ startTimeMs }: TransactionView): number | null =>
  startTimeMs === null ? null : Date.now() - startTimeMs

const COLUMNS: readonly Column<TransactionView>[] = [
  { title: 'Transactional id', value: ({ transactionalId }) => transactionalId },
  {
    title: 'State',
    width: 150,
    isOptional: true,
    value: ({ state }) => state,
    cell: ({ state }) => <Badge tone="info">{state}</Badge>,
  },
  {
    title: 'Partitions',
    isOptional: true,
    value: ({ partitions }) => partitions.map(partitionName).join(', '),
    cell: ({ partitions }) =>
      partitions.map((one, index) => (
        <span key={partitionName(one)}>
          {index > 0 && ', '}
          <Link href={`${pathOf('topics', one.topic)}?partition=${one.partition}&uncommitted=true`}>
            {partitionName(one)}
          </Link>
        </span>
      )),
  },
  {
    title: 'Producer id',
    kind: 'number',
    width: 120,
    isOptional: true,
    value: ({ producerId }) => producerId,
  },
  {
    title: 'Open for',
    kind: 'number',
    width: 110,
    value: ageOf,
    cell: (row) => (row.startTimeMs === null ? UNKNOWN : duration(ageOf(row) ?? 0)),
  },
  {
    title: 'Timeout',
    kind: 'number',
    width: 100,
    isOptional: true,
    cell: ({ timeoutMs }) => duration(timeoutMs),
  },
  {
    title: 'Actions',
    kind: 'actions',
    width: 56,
    cell: (transaction) => (
      <Action
        label={`Abort ${transaction.transactionalId}`}
        icon={Ban}
        iconOnly
        dialog={<Abort {...transaction} />}
      />
    ),
  },
]

export function TransactionsPage() {
  const query = useApi('transactions', {})
  const empty = (
    <Empty title="No open transactions">
      <p>While one is open, read_committed consumers wait at its first offset.</p>
    </Empty>
  )
  return (
    <Page title="Transactions">
      <Card>
        <Loaded query={query}>
          {(rows) => (
            <Table
              label="Open transactions"
              rows={rows}
              columns={COLUMNS}
              keyOf={({ transactionalId }) => transactionalId}
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
