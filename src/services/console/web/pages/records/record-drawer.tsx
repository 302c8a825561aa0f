/** One record in full. */
import { Copy, Pencil, Undo2 } from 'lucide-react'
import type { Payload, PayloadFormat, RecordPosition, RecordView } from '../../../api/records.ts'
import type { TopicView } from '../../../api/views.ts'
import { useApi } from '../../lib/api.ts'
import { bytes, indentJson, localTime, visible } from '../../lib/format.ts'
import { Button } from '../../ui/controls.tsx'
import { Action, Dialog } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Badge } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { ProduceDialog } from './produce.tsx'
import { SendBackDialog } from './transfer.tsx'

export const FORMAT_NAMES: Readonly<Record<PayloadFormat, string>> = {
  text: 'Text',
  json: 'JSON',
  binary: 'Binary',
  avro: 'Avro',
  protobuf: 'Protobuf',
  'json-schema': 'JSON Schema',
}

function hexDump(hex: string): string {
  const lines = (hex.match(/.{1,32}/g) ?? []).map((line, index) => {
    const pairs = line.match(/../g) ?? []
    const ascii = String.fromCharCode(...pairs.map((pair) => Number.parseInt(pair, 16))).replace(
      /[^ -~]/g,
      '.',
    )
    return `${(index * 16).toString(16).padStart(6, '0')}  ${pairs.join(' ').padEnd(47)}  ${ascii}`
  })
  return lines.join('\n')
}

function PayloadSection({ title, payload }: { readonly title: string; readonly payload: Payload | null }) {
  const { format = 'text', text = '', schemaId, message, problem } = payload ?? {}
  const isJson = format !== 'text' && format !== 'binary'
  // Browsers offer the clipboard only on localhost and over TLS.
  const canCopy = payload !== null && 'clipboard' in navigator
  return (
    <section className="part">
      <header>
        <h3>{title}</h3>
        <Badge>{payload === null ? 'null' : FORMAT_NAMES[format]}</Badge>
        {schemaId !== undefined && <span className="muted">{`Schema ${schemaId} ${message ?? ''}`}</span>}
        <span className="end" />
        {canCopy && (
          <Button
            label={`Copy the ${title.toLowerCase()}`}
            icon={Copy}
            iconOnly
            onClick={() => navigator.clipboard.writeText(text)}
          />
        )}
      </header>
      {problem && <Notice tone="warning">{problem}</Notice>}
      {payload && (
        <Editor
          label={title}
          language={isJson ? 'json' : 'text'}
          value={isJson ? indentJson(text) : format === 'binary' ? hexDump(text) : text}
        />
      )}
    </section>
  )
}

function Headers({ headers }: Pick<RecordView, 'headers'>) {
  return (
    <section className="part">
      <header>
        <h3>Headers</h3>
        {headers.length === 0 && <Badge>none</Badge>}
      </header>
      <dl className="pairs">
        {[...headers.entries()].map(([position, { key, value }]) => (
          <div key={position}>
            <dt>{visible(key)}</dt>
            <dd>
              {value?.format === 'binary' && <Badge>Binary</Badge>}{' '}
              {value === null ? <i>null</i> : visible(value.text)}
            </dd>
          </div>
        ))}
      </dl>
    </section>
  )
}

export function RecordDrawer({
  topic,
  position,
  onClose,
}: {
  readonly topic: TopicView
  readonly position: RecordPosition
  readonly onClose: () => void
}) {
  const query = useApi('record', { topic: topic.name, ...position, readable: true }, { refreshMs: false })
  return (
    <Dialog
      title={`Offset ${position.offset} of ${topic.name}-${position.partition}`}
      shape="drawer"
      onClose={onClose}
    >
      <Loaded query={query}>
        {(record) => (
          <>
            <div className="dialog-body">
              <p className="muted">{`${localTime(record.timestampMs)} · ${record.timestampMs} ms · ${bytes(record.sizeBytes)}`}</p>
              <PayloadSection title="Key" payload={record.key} />
              <PayloadSection title="Value" payload={record.value} />
              <Headers headers={record.headers} />
            </div>
            <footer>
              {record.sourceTopic !== null && (
                <Action
                  label={`Send back to ${record.sourceTopic}`}
                  icon={Undo2}
                  dialog={<SendBackDialog topic={topic.name} records={[record]} />}
                />
              )}
              <Action
                label="Edit and resend"
                icon={Pencil}
                dialog={<ProduceDialog topic={topic} original={record} />}
              />
            </footer>
          </>
        )}
      </Loaded>
    </Dialog>
  )
}
