/** Produces a new record, an edited copy of one, or an edit in place of a dead letter. */

import { Plus, X } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import type {
  ContentsInput,
  Payload,
  PayloadInput,
  RecordPosition,
  RecordView,
} from '../../../api/records.ts'
import type { TopicSchema, TopicView } from '../../../api/views.ts'
import { command, lastKnown, useApi, useFeature, useFeatures } from '../../lib/api.ts'
import { indentJson } from '../../lib/format.ts'
import { navigate, urlWith } from '../../lib/location.ts'
import { Button, type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { Dialog, FormDialog, type FormValues } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Loaded, Loading, Notice } from '../../ui/states.tsx'
import { partitionOptions } from './scan-form.tsx'
import { onRecordsWritten } from './use-scan.ts'

interface Header {
  readonly id: number
  readonly key: string
  readonly value: PayloadInput | null
}

const ENCODINGS: readonly Option[] = [
  ['text', 'Text'],
  ['json', 'JSON'],
  ['binary', 'Binary, in hex'],
  ['null', 'Null'],
]
const SCHEMA_ENCODINGS: readonly Option[] = [
  ['readable', 'Registry schema, as JSON'],
  ['schema', "Registry schema, in the format's own JSON encoding"],
]

const usesSchema = ({ encoding }: PayloadInput): boolean => encoding === 'readable' || encoding === 'schema'

/** Unless the user edits it, it encodes to the same bytes. */
function inputOf(payload: Payload | null): PayloadInput | null {
  if (payload === null) return null
  const { format, text, schemaId, message } = payload
  if (format === 'text' || format === 'json' || format === 'binary') return { encoding: format, text }
  return { encoding: 'readable', text: indentJson(text), schemaId, message }
}

function sampleOf(schema: TopicSchema | null | undefined): PayloadInput | null {
  return schema
    ? { encoding: 'readable', text: indentJson(schema.sample ?? ''), subject: schema.subject }
    : null
}

interface PayloadFieldProps {
  readonly label: 'Key' | 'Value'
  readonly topic: string
  readonly value: PayloadInput | null
  readonly onChange: (value: PayloadInput | null) => void
}

function SubjectField({ label, value, onChange }: PayloadFieldProps & { readonly value: PayloadInput }) {
  const subjects = useApi('subjects', {}, { refreshMs: false }).data ?? []
  const { schemaId, subject = '', encoding, text } = value
  const current: Option = [subject, schemaId === undefined ? subject : `As the original (schema ${schemaId})`]
  return (
    <SelectField
      label={`${label} subject`}
      options={[current, ...subjects.filter((name) => name !== subject)]}
      value={subject}
      onChange={({ target }) => onChange({ encoding, text, subject: target.value })}
    />
  )
}

function PayloadField(props: PayloadFieldProps) {
  const { label, topic, value, onChange } = props
  const hasRegistry = useFeature('registry')
  const choose = (encoding: PayloadInput['encoding'] | 'null'): void =>
    onChange(
      encoding === 'null'
        ? null
        : { encoding, text: value?.text ?? '', subject: `${topic}-${label.toLowerCase()}` },
    )
  return (
    <section className="part" data-tall={label === 'Value' || undefined}>
      <div className="row">
        <SelectField
          label={`${label} encoding`}
          options={hasRegistry ? [...ENCODINGS, ...SCHEMA_ENCODINGS] : ENCODINGS}
          value={value?.encoding ?? 'null'}
          onChange={({ target }) => choose(target.value as PayloadInput['encoding'])}
        />
        {value && usesSchema(value) ? <SubjectField {...props} value={value} /> : <span />}
      </div>
      {value && (
        <Editor
          label={label}
          language={value.encoding === 'json' || usesSchema(value) ? 'json' : 'text'}
          value={value.text}
          onChange={(text) => onChange({ ...value, text })}
        />
      )}
    </section>
  )
}

function HeaderFields({
  headers,
  onChange,
}: {
  readonly headers: readonly Header[]
  readonly onChange: (headers: Header[]) => void
}) {
  const change = (changed: Header): void =>
    onChange(headers.map((one) => (one.id === changed.id ? changed : one)))
  const add = (): void =>
    onChange([
      ...headers,
      { id: (headers.at(-1)?.id ?? 0) + 1, key: '', value: { encoding: 'text', text: '' } },
    ])
  return (
    <section className="part">
      {headers.map((header, index) => {
        const encoding = header.value?.encoding === 'binary' ? 'binary' : 'text'
        return (
          <div className="row" key={header.id}>
            <TextField
              label={`Header ${index + 1}`}
              isCode
              value={header.key}
              onChange={({ target }) => change({ ...header, key: target.value })}
            />
            <TextField
              label={`Value of header ${index + 1}${encoding === 'binary' ? ', in hex' : ''}`}
              isCode
              placeholder={header.value === null ? 'null' : ''}
              value={header.value?.text ?? ''}
              onChange={({ target }) => change({ ...header, value: { encoding, text: target.value } })}
            />
            <Button
              label={`Remove header ${index + 1}`}
              icon={X}
              iconOnly
              onClick={() => onChange(headers.filter((one) => one !== header))}
            />
          </div>
        )
      })}
      <div>
        <Button label="Add a header" icon={Plus} onClick={add} />
      </div>
    </section>
  )
}

interface Start {
  readonly key: PayloadInput | null
  readonly value: PayloadInput | null
  readonly headers?: RecordView['headers']
  readonly partition?: number
  readonly warning?: string | undefined
}

/** The fields of a record's key, value and headers, and what they hold. `topic` names the subjects. */
function useContents(topic: string, start: Start): [ContentsInput, ReactNode] {
  const [key, setKey] = useState(start.key)
  const [value, setValue] = useState(start.value)
  const [headers, setHeaders] = useState<Header[]>(
    start.headers?.map((header, id) => ({ id, key: header.key, value: inputOf(header.value) })) ?? [],
  )
  const fields = (
    <>
      <PayloadField label="Key" topic={topic} value={key} onChange={setKey} />
      <PayloadField label="Value" topic={topic} value={value} onChange={setValue} />
      <HeaderFields headers={headers} onChange={setHeaders} />
    </>
  )
  return [{ key, value, headers }, fields]
}

function ProduceForm({ topic, start }: { readonly topic: TopicView; readonly start: Start }) {
  const [contents, fields] = useContents(topic.name, start)
  const produce = async (values: FormValues): Promise<string> => {
    const partition = values('partition') === '' ? undefined : Number(values('partition'))
    const written = await command('records/produce', { topic: topic.name, partition, ...contents })
    navigate(urlWith({ record: '' }), { replace: true })
    onRecordsWritten()
    const outcome = `Produced offset ${written.offset} of ${topic.name}-${written.partition}`
    return [outcome, ...(written.warnings ?? [])].join('. Warning: ')
  }
  return (
    <FormDialog title={`Produce to ${topic.name}`} shape="wide" submitLabel="Produce" onSubmit={produce}>
      {start.warning && <Notice tone="warning">{start.warning}</Notice>}
      {fields}
      <div className="row">
        <SelectField
          label="Partition"
          name="partition"
          options={partitionOptions(topic, 'Chosen by the key')}
          defaultValue={start.partition ?? ''}
        />
        <span />
      </div>
    </FormDialog>
  )
}

interface LetterFormProps {
  readonly topic: string
  readonly topicId: string
  readonly letter: RecordPosition
  readonly source: string
  readonly start: Start
}

function LetterForm({ topic, topicId, letter, source, start }: LetterFormProps) {
  const [contents, fields] = useContents(source, start)
  const send = async (): Promise<string> => {
    const { warnings } = await command('dead-letters/replace', { topic, topicId, letter, ...contents })
    navigate(urlWith({ record: '' }), { replace: true })
    return [`Sent the edited record to ${source}`, ...warnings].join('. Warning: ')
  }
  return (
    <FormDialog title={`Send an edited record to ${source}`} shape="wide" submitLabel="Send" onSubmit={send}>
      <p className="muted">
        Every group that reads {source} gets it in place of the dead letter, which then counts as sent.
      </p>
      {fields}
    </FormDialog>
  )
}

/** It starts from a sample of the topic's schemas. */
export function ProduceDialog({ topic }: { readonly topic: TopicView }) {
  const features = useFeatures()
  const hasRegistry = lastKnown(features)?.includes('registry') ?? false
  const { data, error, isFetchedAfterMount } = useApi(
    'topic/schemas',
    { topic: topic.name },
    { refreshMs: false, enabled: hasRegistry },
  )
  if (features.status === 'loading' || (hasRegistry && !isFetchedAfterMount))
    return (
      <Dialog title={`Produce to ${topic.name}`}>
        <Loading />
      </Dialog>
    )

  const start: Start = {
    key: sampleOf(data?.key),
    value: sampleOf(data?.value) ?? { encoding: 'text', text: '' },
    warning: error ? `It is not known whether the topic has a schema. ${error.message}` : undefined,
  }
  return <ProduceForm topic={topic} start={start} />
}

/** It loads the record without the list's decoders, which need not keep its bytes. */
export function ResendDialog({
  topic,
  position: { partition, offset },
}: {
  readonly topic: TopicView
  readonly position: RecordPosition
}) {
  const query = useApi(
    'record',
    { topic: topic.name, partition, offset, readable: true },
    { refreshMs: false },
  )
  // A cached record may be that of an earlier topic of this name.
  const record = query.isFetchedAfterMount ? lastKnown(query) : undefined
  if (record === undefined)
    return (
      <Dialog title={`Produce to ${topic.name}`}>
        <Loaded query={query}>{() => null}</Loaded>
      </Dialog>
    )

  const { key, value, headers, sourceTopic } = record
  const start = { key: inputOf(key), value: inputOf(value), headers, partition }
  if (sourceTopic === null) return <ProduceForm topic={topic} start={start} />
  return (
    <LetterForm
      topic={topic.name}
      topicId={topic.topicId}
      letter={{ partition, offset }}
      source={sourceTopic}
      start={{ ...start, headers: headers.filter(({ isFailure }) => !isFailure) }}
    />
  )
}
