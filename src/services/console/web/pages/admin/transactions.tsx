/** The open transactions, and those that hang. */

import { Ban } from 'lucide-react'
import { Link } from 'wouter'
import type { HangingTransaction, TopicPartition, TransactionView } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { countOf, duration, partitionName, UNKNOWN } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Action, ConfirmDialog } from '../../ui/dialogs.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

/** The search covers every partition. */
const HANGING_REFRESH_MS = 10_000

function PartitionLink({ topic, partition }: TopicPartition) {
  return (
    <Link href={`${pathOf('topics', topic)}?partition=${partition}&uncommitted=true`}>
      {partitionName({ topic, partition })}
    </Link>
  )
}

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
          <PartitionLink {...one} />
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
        needs="transaction:abort"
        on={transaction.transactionalId}
        dialog={<Abort {...transaction} />}
      />
    ),
  },
]

const idleMsOf = ({ lastTimestampMs }: HangingTransaction): number => Date.now() - lastTimestampMs

const placeOf = (transaction: HangingTransaction): string =>
  `offset ${transaction.startOffset} of ${partitionName(transaction)}`

function AbortHanging(transaction: HangingTransaction) {
  const { topic, partition, startOffset } = transaction
  const losses = useApi('transaction/hanging-losses', { topic, partition, startOffset }, { refreshMs: false })
  const abort = async (): Promise<string> => {
    await command('transaction/abort-hanging', { topic, partition, startOffset })
    return `Aborted the transaction at ${placeOf(transaction)}`
  }
  return (
    <ConfirmDialog
      title={`Abort the transaction at ${placeOf(transaction)}?`}
      submitLabel="Abort"
      losses={losses}
      onSubmit={abort}
    >
      It is aborted in this partition only. Consumers with read_committed then go on.
    </ConfirmDialog>
  )
}

const HANGING_COLUMNS: readonly Column<HangingTransaction>[] = [
  { title: 'Partition', value: partitionName, cell: (row) => <PartitionLink {...row} /> },
  { title: 'First offset', kind: 'number', width: 120, value: ({ startOffset }) => startOffset },
  {
    title: 'Producer id',
    kind: 'number',
    width: 190,
    isOptional: true,
    value: ({ producerId }) => producerId,
  },
  {
    title: 'Last write',
    kind: 'number',
    width: 130,
    isOptional: true,
    value: idleMsOf,
    cell: (row) => `${duration(idleMsOf(row))} ago`,
  },
  {
    title: 'Actions',
    kind: 'actions',
    width: 56,
    cell: (row) => (
      <Action
        label={`Abort at ${placeOf(row)}`}
        icon={Ban}
        iconOnly
        needs="cluster:alter"
        dialog={<AbortHanging {...row} />}
      />
    ),
  },
]

function Hanging({ rows }: { readonly rows: readonly HangingTransaction[] }) {
  if (rows.length === 0) return null
  return (
    <Card title="Transactions that no coordinator lists">
      <Notice tone="warning">
        If you may describe every transactional id, these hang, and read_committed consumers wait until they
        are aborted. Otherwise they may still be running.
      </Notice>
      <Table
        label="Hanging transactions"
        rows={rows}
        columns={HANGING_COLUMNS}
        keyOf={placeOf}
        empty={null}
      />
    </Card>
  )
}

export function TransactionsPage() {
  const query = useApi('transactions', {})
  const hanging = useApi('transactions/hanging', {}, { refreshMs: HANGING_REFRESH_MS })
  const hasNoOthers = hanging.data?.transactions.length === 0 && hanging.data.uncheckedCount === 0
  const empty = (
    <Empty title={hasNoOthers ? 'No open transactions' : 'No coordinator lists an open transaction'}>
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
      <Loaded query={hanging}>
        {({ transactions, uncheckedCount }) => (
          <>
            <Hanging rows={transactions} />
            {uncheckedCount > 0 && (
              <Notice tone="info">
                Not checked for hanging transactions: {countOf(uncheckedCount, 'partition')}. That needs READ
                on the topic, and a leader that responds.
              </Notice>
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}
