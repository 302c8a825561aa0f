/** Resets a group's offsets to those that its preview shows. */
import { useEffect, useState } from 'react'
import type { ResetInput } from '../../../api/endpoints.ts'
import type { PlannedOffset } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { count, countOf, partitionName, visible } from '../../lib/format.ts'
import { type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const TARGETS: readonly Option[] = [
  ['earliest', 'The start'],
  ['latest', 'The end'],
  ['time', 'A time'],
  ['offset', 'An offset'],
  ['shift', 'A shift'],
]
const AMOUNT_FIELDS = {
  time: { label: 'Time', type: 'datetime-local', step: 1 },
  offset: { label: 'Offset', type: 'number', min: 0 },
  shift: { label: 'Records', type: 'number', placeholder: '-100' },
}

function effectOf({ offset, previousOffset }: PlannedOffset): string {
  if (previousOffset === null) return 'First offset'
  const change = offset - previousOffset
  return change === 0 ? 'No change' : `${change < 0 ? 'Repeats' : 'Skips'} ${count(Math.abs(change))}`
}

const COLUMNS: readonly Column<PlannedOffset>[] = [
  { title: 'Topic', value: ({ topic }) => topic },
  { title: 'Partition', kind: 'number', width: 80, value: ({ partition }) => partition },
  {
    title: 'Current offset',
    kind: 'number',
    width: 110,
    isOptional: true,
    value: ({ previousOffset }) => previousOffset,
  },
  { title: 'New offset', kind: 'number', width: 100, value: ({ offset }) => offset },
  { title: 'Effect', kind: 'number', width: 140, cell: effectOf },
]

/** A topic's name cannot contain a slash. */
function scopesOf(offsets: readonly { readonly topic: string; readonly partition: number }[]): Option[] {
  const topics = [...new Set(offsets.map(({ topic }) => topic))]
  return [
    ['', 'All but retry topics'],
    ...topics,
    ...offsets.map(
      (one): Option => [`${one.topic}/${one.partition}`, `${one.topic}, partition ${one.partition}`],
    ),
  ]
}

export function ResetOffsets({ groupId }: { readonly groupId: string }) {
  const { type, state, offsets = [] } = useApi('group', { group: groupId }).data ?? {}
  const [scope, setScope] = useState('')
  const [{ to, amount }, setTarget] = useState({ to: 'earliest' as ResetInput['to'], amount: '' })
  const [topic, partition] = scope.split('/')
  const field = to === 'earliest' || to === 'latest' ? null : AMOUNT_FIELDS[to]
  const at = to === 'time' ? new Date(amount).getTime() : Number(amount)
  const isComplete = field === null || (amount !== '' && Number.isInteger(at))
  const input = {
    group: groupId,
    topic: topic || undefined,
    partition: partition ? Number(partition) : undefined,
    to,
    at,
  }
  const plan = useApi('group/reset-plan', input, { refreshMs: false, enabled: isComplete })
  // A share group's preview is refused until its members have left.
  const { refetch } = plan
  const hasStopped = isComplete && type === 'share' && state === 'Empty'
  useEffect(() => {
    if (hasStopped) refetch()
  }, [hasStopped, refetch])
  const planned = isComplete && !plan.isFetching ? (plan.data?.offsets ?? []) : []
  const reset = async (): Promise<string> => {
    await command('group/reset', { group: groupId, offsets: planned })
    return `Reset ${countOf(planned.length, 'offset')} of ${groupId}`
  }
  return (
    <FormDialog
      title={`Reset the offsets of ${groupId}`}
      shape="wide"
      submitLabel="Reset offsets"
      isDestructive
      canSubmit={planned.length > 0}
      onSubmit={reset}
    >
      {type === 'share' && (
        <Notice tone="warning">
          Every record from the new start offset on is delivered again, also if it was accepted or rejected.
        </Notice>
      )}
      <div className="row">
        <SelectField
          label="Partitions"
          options={scopesOf(offsets)}
          value={scope}
          onChange={({ target }) => setScope(target.value)}
        />
        <SelectField
          label="Move to"
          options={TARGETS}
          value={to}
          onChange={({ target }) => setTarget({ to: target.value as ResetInput['to'], amount: '' })}
        />
        {field && (
          <TextField
            {...field}
            value={amount}
            onChange={({ target }) => setTarget({ to, amount: target.value })}
          />
        )}
      </div>
      {isComplete &&
        plan.data?.warnings.map((warning) => (
          <Notice key={warning} tone="warning">
            {visible(warning)}
          </Notice>
        ))}
      {isComplete && (
        <div className="card">
          <Loaded query={plan}>
            {({ offsets: rows }) => (
              <Table
                label="Preview"
                rows={rows}
                columns={COLUMNS}
                keyOf={partitionName}
                empty={<Empty title="No offsets" />}
                isPlain
              />
            )}
          </Loaded>
        </div>
      )}
    </FormDialog>
  )
}
