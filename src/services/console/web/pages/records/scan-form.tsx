/** The form that selects records. It keeps the selection in the URL. */
import { Search } from 'lucide-react'
import { useState } from 'react'
import type { ScanInput } from '../../../api/records.ts'
import type { TopicView } from '../../../api/views.ts'
import { localTime } from '../../lib/format.ts'
import { navigate, urlWith, useParameters } from '../../lib/location.ts'
import { Button, Checkbox, type Option, SelectField, TextField } from '../../ui/controls.tsx'

const STARTS: readonly Option[] = [
  ['newest', 'Newest first'],
  ['live', 'Live'],
  ['oldest', 'Oldest first'],
  ['offset', 'From an offset'],
  ['time', 'From a time'],
]
const EXAMPLES = [
  ['text.contains("timeout")', 'The value as text'],
  ['value.total > 100 && value.status == "paid"', 'Fields of JSON, Avro and Protobuf'],
  ['value.placed > timestamp("2026-01-01T00:00:00Z")', 'A field that holds a time'],
  ['key.startsWith("user-")', 'The key'],
  ['headers["source"] == "web"', 'A header'],
  ['value.items.exists(i, i.quantity > 2)', 'An element of a list'],
  ['timestamp > timestamp("2026-01-01T00:00:00Z")', 'Also partition and offset'],
] as const
const HOUR_MS = 3_600_000

export function useScanInput(topic: string): ScanInput {
  const parameters = useParameters()
  const number = (name: string) => (parameters.has(name) ? Number(parameters.get(name)) : undefined)
  return {
    topic,
    from: (parameters.get('from') ?? 'newest') as ScanInput['from'],
    at: number('at'),
    partition: number('partition'),
    filter: parameters.get('filter') || undefined,
    uncommitted: parameters.has('uncommitted'),
    readable: true,
  }
}

export function partitionOptions({ partitions }: TopicView, none: string): Option[] {
  return [['', none], ...partitions.map(({ partition }) => String(partition))]
}

export function TimeField({
  ms = Date.now() - HOUR_MS,
  ...props
}: {
  readonly ms?: number | undefined
  readonly name: string
}) {
  return (
    <TextField
      label="Time"
      type="datetime-local"
      step={1}
      required
      defaultValue={localTime(ms).slice(0, 19).replace(' ', 'T')}
      {...props}
    />
  )
}

function urlOfForm(form: HTMLFormElement): string {
  const data = new FormData(form)
  const text = (name: string): string => String(data.get(name) ?? '').trim()
  return urlWith({
    from: text('from') === 'newest' ? '' : text('from'),
    at:
      text('from') === 'time'
        ? String(new Date(text('time')).getTime())
        : text('from') === 'offset'
          ? text('offset')
          : '',
    partition: text('partition'),
    filter: text('filter'),
    uncommitted: text('uncommitted') && 'true',
  })
}

function Examples() {
  return (
    <details className="examples">
      <summary>Filter examples</summary>
      <dl>
        {EXAMPLES.map(([filter, meaning]) => (
          <div key={filter}>
            <dt>
              <code>{filter}</code>
            </dt>
            <dd>{meaning}</dd>
          </div>
        ))}
      </dl>
    </details>
  )
}

/** `onRepeat` is called if the user searches again without a change. */
export function ScanForm({
  topic,
  input,
  onRepeat,
}: {
  readonly topic: TopicView
  readonly input: ScanInput
  readonly onRepeat: () => void
}) {
  const [draft, setDraft] = useState(input)
  const [applied, setApplied] = useState(input)
  // The back button changes the input too.
  if (JSON.stringify(applied) !== JSON.stringify(input)) {
    setApplied(input)
    setDraft(input)
  }
  const at = input.from === draft.from ? input.at : undefined
  const submit = (form: HTMLFormElement | null): void => {
    const url = urlOfForm(form as HTMLFormElement)
    if (url === urlWith({})) onRepeat()
    else navigate(url)
  }
  return (
    <form
      className="scan-form"
      onSubmit={(event) => {
        event.preventDefault()
        submit(event.currentTarget)
      }}
    >
      <SelectField
        label="Start"
        name="from"
        options={STARTS}
        value={draft.from}
        onChange={({ target }) => {
          setDraft({ ...draft, from: target.value as ScanInput['from'] })
          if (!['offset', 'time'].includes(target.value)) submit(target.form)
        }}
      />
      {draft.from === 'offset' && (
        <TextField
          key={at}
          label="Offset"
          name="offset"
          type="number"
          min={0}
          required
          defaultValue={at ?? 0}
        />
      )}
      {draft.from === 'time' && <TimeField key={at} name="time" ms={at} />}
      <SelectField
        label="Partition"
        name="partition"
        options={partitionOptions(topic, 'All')}
        value={input.partition ?? ''}
        onChange={({ target }) => submit(target.form)}
      />
      <TextField
        label="Filter (CEL)"
        name="filter"
        isCode
        placeholder='value.status == "failed"'
        value={draft.filter ?? ''}
        onChange={({ target }) => setDraft({ ...draft, filter: target.value })}
      />
      <Button type="submit" label="Search" icon={Search} />
      <div className="scan-options">
        <Examples />
        <Checkbox
          label="Include uncommitted records"
          name="uncommitted"
          checked={input.uncommitted}
          onChange={({ target }) => submit(target.form)}
        />
      </div>
    </form>
  )
}
