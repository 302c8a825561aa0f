/** The key, the value and the headers of a record, in full. */
import { Copy } from 'lucide-react'
import { Link } from 'wouter'
import type { Payload, PayloadFormat, RecordView } from '../../../api/records.ts'
import { indentJson, visible, windowText } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Button } from '../../ui/controls.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Badge } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'

export const FORMAT_NAMES: Readonly<Record<PayloadFormat, string>> = {
  text: 'Text',
  json: 'JSON',
  binary: 'Binary',
  number: 'Number',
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

export function PayloadSection({
  title,
  topic,
  payload,
}: {
  readonly title: string
  readonly topic: string
  readonly payload: Payload | null
}) {
  const { format = 'text', text = '', schemaId, message, problem, window } = payload ?? {}
  const isJson = format !== 'text' && format !== 'binary'
  // Browsers offer the clipboard only on localhost and over TLS.
  const canCopy = payload !== null && 'clipboard' in navigator
  return (
    <section className="part">
      <header>
        <h3>{title}</h3>
        <Badge>{payload === null ? 'null' : FORMAT_NAMES[format]}</Badge>
        {schemaId !== undefined && (
          <Link href={`${pathOf('topics', topic, 'schema')}?id=${schemaId}`}>Schema {schemaId}</Link>
        )}
        {message && <span className="muted">{message}</span>}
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
      {window && (
        <p className="muted">
          It ends like a windowed key: <code>{visible(window.key.text)}</code> in the window from{' '}
          {windowText(window)}.
        </p>
      )}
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

export function Headers({ headers }: Pick<RecordView, 'headers'>) {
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
