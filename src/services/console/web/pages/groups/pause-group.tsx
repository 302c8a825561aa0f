/** Pauses and resumes a running group. */
import { useState } from 'react'
import type { GroupView } from '../../../api/views.ts'
import { command } from '../../lib/api.ts'
import { localTime, visible } from '../../lib/format.ts'
import { type Option, SelectField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Notice } from '../../ui/states.tsx'

const DURATIONS: readonly Option[] = [
  ['', 'Until it is resumed'],
  ['600000', '10 minutes'],
  ['3600000', '1 hour'],
  ['86400000', '1 day'],
]

interface GroupProps {
  readonly group: GroupView
}

function TopicField({
  topics,
  value,
  onChange,
}: {
  readonly topics: readonly string[]
  readonly value: string
  readonly onChange: (topic: string) => void
}) {
  return (
    <SelectField
      label="Topic"
      options={[['', 'All topics'], ...new Set(topics)]}
      value={value}
      onChange={({ target }) => onChange(target.value)}
    />
  )
}

export function PauseGroup({ group: { groupId, offsets } }: GroupProps) {
  const [topic, setTopic] = useState('')
  const [duration, setDuration] = useState('')
  const pause = async (): Promise<string> => {
    const durationMs = duration === '' ? undefined : Number(duration)
    await command('group/pause', { group: groupId, topic: topic || undefined, durationMs })
    return `${groupId} stops once its members have finished their records`
  }
  return (
    <FormDialog title={`Pause ${groupId}?`} submitLabel="Pause" onSubmit={pause}>
      <p>Its members stay connected. Records wait for as long as their topic keeps them.</p>
      <div className="row">
        <TopicField topics={offsets.map((one) => one.topic)} value={topic} onChange={setTopic} />
        <SelectField
          label="For"
          options={DURATIONS}
          value={duration}
          onChange={({ target }) => setDuration(target.value)}
        />
      </div>
    </FormDialog>
  )
}

export function ResumeGroup({ group: { groupId, pauses } }: GroupProps) {
  const [topic, setTopic] = useState('')
  const isWhole = pauses.some((one) => one.topic === null)
  const resume = async (): Promise<string> => {
    await command('group/resume', { group: groupId, topic: topic || undefined })
    return `Resumed ${groupId}`
  }
  return (
    <FormDialog title={`Resume ${groupId}?`} submitLabel="Resume" onSubmit={resume}>
      <TopicField
        topics={isWhole ? [] : pauses.flatMap((one) => one.topic ?? [])}
        value={topic}
        onChange={setTopic}
      />
    </FormDialog>
  )
}

export function PauseNotices({ group: { pauses, isPausing } }: GroupProps) {
  return pauses.map(({ topic, principal, sinceMs, untilMs }) => (
    <Notice key={topic} tone="warning">
      {visible(principal)} paused {topic ?? 'all topics'} on {localTime(sinceMs)}
      {untilMs !== null && `, until ${localTime(untilMs)}`}.
      {isPausing && ' A member has yet to finish its records.'}
    </Notice>
  ))
}
