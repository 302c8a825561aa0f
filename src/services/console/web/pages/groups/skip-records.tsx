/** Moves a running group past the record at which it fails. */
import { useState } from 'react'
import { command, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
import { TextField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'

interface Place {
  readonly group: string
  readonly topic: string
  readonly partition: number
}

export function FindFailingRecord(place: Place) {
  const find = async (): Promise<string> => {
    await command('group/isolate', place)
    return `${place.group} has handled the records that it can`
  }
  return (
    <FormDialog
      title={`Find the record at which ${place.group} fails?`}
      submitLabel="Find it"
      onSubmit={find}
    >
      <p>
        The group gets one record at a time, until it fails at one. That can take a minute, and skips nothing.
      </p>
    </FormDialog>
  )
}

/** Without `offset`, only the application's log names the record. */
export function SkipRecords({
  offset: failingOffset,
  ...place
}: Place & { readonly offset: number | undefined }) {
  const [text, setText] = useState(String(failingOffset ?? ''))
  const isComplete = /^\d{1,15}$/.test(text)
  const input = { ...place, offset: Number(text) }
  const plan = useApi('group/skip-plan', input, { refreshMs: false, enabled: isComplete })
  const skip = async (): Promise<string> => {
    const { count, deadLetterTopic } = await command('group/skip', input)
    return count === 0
      ? `${place.group} was already past offset ${text}`
      : `Skipped ${countOf(count, 'record')}, kept in ${deadLetterTopic}`
  }

  return (
    <FormDialog
      title={`Skip a record for ${place.group}?`}
      submitLabel="Skip"
      isDestructive
      canSubmit={isComplete && !plan.isFetching && plan.data !== undefined}
      onSubmit={skip}
    >
      <TextField
        label="Up to and including offset"
        type="number"
        min={0}
        value={text}
        hint="The application can keep running. Send the dead letter again once it can handle it."
        onChange={({ target }) => setText(target.value)}
      />
      {isComplete && (
        <Loaded query={plan}>
          {([first]) => <Notice tone="warning">{visible(first?.preview ?? '')}</Notice>}
        </Loaded>
      )}
    </FormDialog>
  )
}
