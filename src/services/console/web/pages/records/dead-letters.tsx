/** Sends dead letters again. The server remembers which it has sent. */
import { useState } from 'react'
import type { RecordPosition } from '../../../api/records.ts'
import { command, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
import { navigate, urlWith } from '../../lib/location.ts'
import { SelectField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'

interface SendBackProps {
  readonly topic: string
  readonly topicId: string
  /** The default is every letter of the topic, also those that the page does not show. */
  readonly records?: readonly RecordPosition[] | undefined
}

/** The letters that are left out are only marked. */
function submitLabelOf(plan: { readonly count: number; readonly sendCount: number } | undefined): string {
  if (!plan?.count) return 'Send'
  return plan.sendCount === 0 ? 'Mark as sent' : `Send ${countOf(plan.sendCount, 'letter')}`
}

export function SendBackDialog({ topic, topicId, records }: SendBackProps) {
  const [to, setTo] = useState('')
  const topics = useApi('topics', {}, { refreshMs: false }).data ?? []
  const others = topics.flatMap(({ name, isInternal, service }) =>
    name === topic || isInternal || service !== null ? [] : name,
  )
  const input = {
    topic,
    topicId,
    to: to || undefined,
    letters: records?.map(({ partition, offset }) => `${partition}-${offset}`).join(),
  }
  const plan = useApi('dead-letters/plan', input, { refreshMs: false })
  const send = async (): Promise<string> => {
    const { count } = await command('dead-letters/resend', { ...input, ends: plan.data?.ends ?? [] })
    navigate(urlWith({ record: '' }), { replace: true })
    return `Sent ${countOf(count, 'dead letter')} again`
  }

  return (
    <FormDialog
      title={`Send ${records ? countOf(records.length, 'dead letter') : 'all unsent dead letters'} of ${topic} again?`}
      submitLabel={submitLabelOf(plan.data)}
      canSubmit={!plan.isFetching && Boolean(plan.data?.count)}
      onSubmit={send}
    >
      <SelectField
        label="To"
        options={[['', "Each letter's source"], ...others]}
        value={to}
        onChange={({ target }) => setTo(target.value)}
      />
      <Loaded query={plan}>
        {({ preview }) => (
          <Notice tone="info">
            {preview.length === 0 && 'Every letter has been sent.'}
            {preview.map((line) => (
              <p key={line}>{visible(line)}</p>
            ))}
          </Notice>
        )}
      </Loaded>
      <p className="muted">
        Each record is sent once, and its letter stays in {topic}. It keeps its error headers unless it
        returns to its source.
      </p>
    </FormDialog>
  )
}
