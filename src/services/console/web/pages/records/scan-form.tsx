/** The form that selects records. It keeps the selection in the URL. */
import { Search, SlidersHorizontal } from 'lucide-react'
import { type ChangeEvent, useState } from 'react'
import type { Decoder, ScanInput } from '../../../api/records.ts'
import type { TopicDetails, TopicView } from '../../../api/views.ts'
import { navigate, urlWith, useParameters } from '../../lib/location.ts'
import { Button, Checkbox, type Option, SelectField, TextField } from '../../ui/controls.tsx'

const STARTS: readonly Option[] = [
  ['newest', 'Newest first'],
  ['live', 'Live'],
  ['oldest', 'Oldest first'],
  ['offset', 'From an offset'],
  ['time', 'From a time'],
]
const MODES = {
  text: { label: 'Text to find', placeholder: 'In the key, the value or a header' },
  filter: { label: 'Filter (CEL)', placeholder: 'value.status == "failed"' },
}
const DECODER_NAMES: Readonly<Record<Decoder, string>> = {
  auto: 'Automatic',
  text: 'Text',
  binary: 'Hexadecimal',
  int32: '32-bit integer',
  int64: '64-bit integer',
  float: 'Float',
  double: 'Double',
}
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
    // A live view has no such field.
    until: parameters.get('from') === 'live' ? undefined : number('until'),
    partition: number('partition'),
    search: parameters.get('text') || undefined,
    filter: parameters.get('filter') || undefined,
    keyDecoder: (parameters.get('keys') || undefined) as Decoder | undefined,
    valueDecoder: (parameters.get('values') || undefined) as Decoder | undefined,
    withFields: parameters.has('fields'),
    uncommitted: parameters.has('uncommitted'),
    readable: true,
  }
}

export function partitionOptions({ partitions }: TopicView, none: string): Option[] {
  return [['', none], ...partitions.map(({ partition }) => String(partition))]
}

function fieldTime(ms: number): string {
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toJSON()?.slice(0, 19) ?? ''
}

export function TimeField({
  ms = Date.now() - HOUR_MS,
  ...props
}: {
  readonly ms?: number | undefined
  readonly name: string
}) {
  return (
    <TextField label="Time" type="datetime-local" step={1} required defaultValue={fieldTime(ms)} {...props} />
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
    until: text('until') && String(new Date(text('until')).getTime()),
    partition: text('partition'),
    text: text('mode') === 'text' ? text('query') : '',
    filter: text('mode') === 'filter' ? text('query') : '',
    keys: text('keys').replace('auto', ''),
    values: text('values').replace('auto', ''),
    fields: text('fields') && 'true',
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

interface Draft {
  readonly from: ScanInput['from']
  readonly mode: keyof typeof MODES
  readonly query: string
}

function draftOf({ from, search, filter }: ScanInput): Draft {
  return { from, mode: filter === undefined ? 'text' : 'filter', query: filter ?? search ?? '' }
}

function ViewOptions({
  topic,
  input,
  onChange,
}: {
  readonly topic: TopicDetails
  readonly input: ScanInput
  readonly onChange: (event: ChangeEvent<HTMLInputElement | HTMLSelectElement>) => void
}) {
  const decoding = { options: Object.entries(DECODER_NAMES), disabled: topic.isMasked, onChange }
  return (
    <>
      <SelectField label="Keys as" name="keys" value={input.keyDecoder ?? 'auto'} {...decoding} />
      <SelectField label="Values as" name="values" value={input.valueDecoder ?? 'auto'} {...decoding} />
      <Checkbox label="Fields as columns" name="fields" checked={input.withFields} onChange={onChange} />
      <Checkbox
        label="Include uncommitted records"
        name="uncommitted"
        checked={input.uncommitted}
        onChange={onChange}
      />
    </>
  )
}

function SearchFields({
  draft,
  onChange,
}: {
  readonly draft: Draft
  readonly onChange: (draft: Draft) => void
}) {
  return (
    <>
      <SelectField
        label="Search by"
        name="mode"
        options={[
          ['text', 'Text'],
          ['filter', 'CEL'],
        ]}
        value={draft.mode}
        onChange={({ target }) => onChange({ ...draft, mode: target.value as Draft['mode'] })}
      />
      <TextField
        {...MODES[draft.mode]}
        name="query"
        isCode
        value={draft.query}
        onChange={({ target }) => onChange({ ...draft, query: target.value })}
      />
    </>
  )
}

/** `onRepeat` is called if the user searches again without a change. */
export function ScanForm({
  topic,
  input,
  onRepeat,
}: {
  readonly topic: TopicDetails
  readonly input: ScanInput
  readonly onRepeat: () => void
}) {
  const [draft, setDraft] = useState(draftOf(input))
  // Only a narrow screen folds the form, which would fill it.
  const [isFolded, setFolded] = useState(draft.query === '')
  const [applied, setApplied] = useState(input)
  // The back button changes the input too.
  if (JSON.stringify(applied) !== JSON.stringify(input)) {
    setApplied(input)
    setDraft({ ...draftOf(input), ...(!input.filter && !input.search && { mode: draft.mode }) })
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
      data-folded={isFolded || undefined}
      onSubmit={(event) => {
        event.preventDefault()
        submit(event.currentTarget)
      }}
    >
      <Button
        label="Search and options"
        icon={SlidersHorizontal}
        variant="quiet"
        data-unfolds
        onClick={() => setFolded(false)}
      />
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
      <SearchFields draft={draft} onChange={setDraft} />
      <Button type="submit" label="Search" icon={Search} />
      <div className="scan-options">
        {draft.from !== 'live' && (
          <TextField
            key={input.until}
            label="Until"
            name="until"
            type="datetime-local"
            step={1}
            defaultValue={input.until === undefined ? '' : fieldTime(input.until)}
          />
        )}
        <ViewOptions topic={topic} input={input} onChange={({ target }) => submit(target.form)} />
        {draft.mode === 'filter' && <Examples />}
      </div>
    </form>
  )
}
