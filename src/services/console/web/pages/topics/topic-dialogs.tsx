/** Creating, growing, emptying and deleting a topic. */

import { versionOf } from '../../../api/constants.ts'
import type { TopicSummary } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
import { navigate, pathOf } from '../../lib/location.ts'
import { TextArea, TextField } from '../../ui/controls.tsx'
import { ConfirmDialog, FormDialog, type FormValues } from '../../ui/dialogs.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { ServiceWarning } from '../internal.tsx'
import { onRecordsWritten } from '../records/use-scan.ts'

function parseConfigs(text: string): Record<string, string> {
  const lines = text.split(/[\r\n]+/).filter((line) => line.trim() !== '')
  return Object.fromEntries(
    lines.map((line) => {
      const [, name, value] = /^\s*([^=\s]+)\s*=(.*)$/.exec(line) ?? []
      if (value === undefined) throw new Error(`The config "${line}" is not of the form name=value.`)
      return [name, value.trim()]
    }),
  )
}

export function CreateTopic() {
  const create = async (values: FormValues): Promise<string> => {
    const topic = values('topic').trim()
    const [partitions, replicationFactor] = ['partitions', 'replicas'].map(
      (name) => Number(values(name)) || undefined,
    )
    await command('topic/create', {
      topic,
      partitions,
      replicationFactor,
      configs: parseConfigs(values('configs')),
    })
    navigate(pathOf('topics', topic))
    return `Created topic ${topic}`
  }
  return (
    <FormDialog title="Create a topic" submitLabel="Create" onSubmit={create}>
      <TextField
        label="Name"
        name="topic"
        required
        maxLength={249}
        hint="Letters, digits, dots, underscores and dashes."
      />
      <div className="row">
        <TextField label="Partitions" name="partitions" type="number" min={1} placeholder="Broker default" />
        <TextField
          label="Replication factor"
          name="replicas"
          type="number"
          min={1}
          placeholder="Broker default"
        />
      </div>
      <TextArea
        label="Configs"
        name="configs"
        placeholder={'cleanup.policy=compact\nretention.ms=7d'}
        hint="One name=value per line."
      />
    </FormDialog>
  )
}

export function AddPartitions({ topic: { name, partitionCount } }: { readonly topic: TopicSummary }) {
  const plan = useApi('topic/growth-plan', { topic: name }, { refreshMs: false })
  const add = async (values: FormValues): Promise<string> => {
    const count = Number(values('count'))
    await command('topic/add-partitions', { topic: name, count })
    return `Topic ${name} has ${countOf(count, 'partition')}`
  }
  return (
    <FormDialog
      title={`Add partitions to ${name}`}
      submitLabel="Add"
      canSubmit={!plan.isFetching}
      onSubmit={add}
    >
      <TextField
        label="New total"
        name="count"
        type="number"
        required
        min={partitionCount + 1}
        defaultValue={partitionCount + 1}
      />
      <Loaded query={plan}>
        {(losses) => (
          <Notice tone="warning">
            {losses.length === 0
              ? 'This cannot be undone, and it changes the partition that a key goes to.'
              : losses.map((line) => <p key={line}>{visible(line)}</p>)}
          </Notice>
        )}
      </Loaded>
    </FormDialog>
  )
}

/** What the topic holds as the dialog opens. */
function usePreview(topic: string, deletes?: true) {
  const query = useApi('topic/losses', { topic, deletes }, { refreshMs: false })
  const { losses, topicId, ends = null } = query.data ?? {}
  return { losses: { ...query, data: losses }, seen: topicId === undefined ? null : versionOf(topicId), ends }
}

export function EmptyTopic({ topic: { name, service } }: { readonly topic: TopicSummary }) {
  const { losses, seen, ends } = usePreview(name)
  const empty = async (): Promise<string> => {
    const { count } = await command('topic/empty', { topic: name, seen, ends })
    onRecordsWritten()
    return `Emptied topic ${name}${count > 0 ? `, except for ${countOf(count, 'record')} that arrived after the count` : ''}`
  }
  return (
    <ConfirmDialog
      title={`Empty topic ${name}?`}
      submitLabel="Empty"
      typedName={name}
      losses={losses}
      warning={<ServiceWarning service={service} />}
      onSubmit={empty}
    >
      All its records are deleted, also those that no group has read. Its configs stay, and its offsets
      continue.
    </ConfirmDialog>
  )
}

export function DeleteTopic({ topic: { name, service } }: { readonly topic: TopicSummary }) {
  const { losses, seen } = usePreview(name, true)
  const remove = async (): Promise<string> => {
    const { warnings } = await command('topic/delete', { topic: name, seen })
    navigate('/topics')
    return [`Deleted topic ${name}`, ...warnings].join(', but ')
  }
  return (
    <ConfirmDialog
      title={`Delete topic ${name}?`}
      submitLabel="Delete"
      typedName={name}
      losses={losses}
      warning={<ServiceWarning service={service} />}
      onSubmit={remove}
    >
      All its records are deleted. This cannot be undone.
    </ConfirmDialog>
  )
}
