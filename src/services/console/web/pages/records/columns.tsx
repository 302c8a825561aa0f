/** The columns of the list of records. The value is one column, or one for each chosen field. */
import { ChevronDown, ChevronRight } from 'lucide-react'
import { Link } from 'wouter'
import type { Payload, RecordPreview } from '../../../api/records.ts'
import { bytes, localTime, UNKNOWN, visible, windowText } from '../../lib/format.ts'
import { urlWith, useParameter } from '../../lib/location.ts'
import { Button, Checkbox } from '../../ui/controls.tsx'
import { JsonText } from '../../ui/json-text.tsx'
import { Badge } from '../../ui/layout.tsx'
import type { Column } from '../../ui/table.tsx'
import { FORMAT_NAMES } from './record-contents.tsx'

const FIELDS_AT_FIRST = 4
const FIELDS_OFFERED_MAX = 100
/** In pixels. A character is one of the table's code font. */
const WIDTHS = {
  character: 7.6,
  keyPadding: 44,
  badge: 70,
  keyMax: 185,
  valueMin: 360,
  valueBesideCauseMin: 150,
}

export const idOf = ({ partition, offset }: RecordPreview): string => `${partition}-${offset}`

export interface FieldChoice {
  readonly offered: readonly string[]
  readonly chosen: readonly string[]
  choose(paths: readonly string[]): void
}

/** The choice is in the URL, one path per line. */
export function useFieldChoice(records: readonly RecordPreview[]): FieldChoice {
  const [parameter, setParameter] = useParameter('columns')
  const named = parameter === '' ? [] : parameter.split('\n')
  const found = new Set(records.flatMap(({ fields = [] }) => fields.map(({ path }) => path)))
  const chosen = found.size > 0 && named.length > 0 ? named : [...found].slice(0, FIELDS_AT_FIRST)
  return {
    offered: [...new Set([...[...found].slice(0, FIELDS_OFFERED_MAX), ...chosen])],
    chosen,
    choose: (paths) => setParameter(paths.join('\n')),
  }
}

export function FieldChooser({ choice: { offered, chosen, choose } }: { readonly choice: FieldChoice }) {
  if (offered.length === 0) return null
  return (
    <fieldset className="field-chooser">
      <legend className="hidden-label">Columns</legend>
      {offered.map((path) => (
        <Checkbox
          key={path}
          label={visible(path)}
          checked={chosen.includes(path)}
          disabled={chosen.length === 1 && chosen[0] === path}
          onChange={({ target }) =>
            choose(offered.filter((one) => (one === path ? target.checked : chosen.includes(one))))
          }
        />
      ))}
    </fieldset>
  )
}

function isPlain({ format }: Payload): boolean {
  return ['text', 'json', 'number'].includes(format)
}

function Preview({ payload }: { readonly payload: Payload | null }) {
  if (payload === null) return <i className="muted">null</i>
  if (payload.window)
    return (
      <div className="windowed-key">
        <span>{visible(payload.window.key.text)}</span>{' '}
        <time title="The window">{windowText(payload.window)}</time>
      </div>
    )
  const text = visible(payload.text.replace(/\s+/g, ' '))
  const isJson = payload.format !== 'text' && payload.format !== 'binary'
  return (
    <div className="two-lines" data-json={isJson || undefined}>
      {!isPlain(payload) && <Badge>{FORMAT_NAMES[payload.format]}</Badge>}{' '}
      {isJson ? <JsonText text={text} /> : text}
    </div>
  )
}

/** A value without fields, such as a tombstone, stands in the first of them. */
function fieldColumn(path: string, index: number): Column<RecordPreview> {
  return {
    id: `field ${path}`,
    title: visible(path),
    kind: 'code',
    cell({ fields = [], value }) {
      if (fields.length === 0 && index === 0) return <Preview payload={value} />
      return visible(fields.findLast((field) => field.path === path)?.text ?? UNKNOWN)
    },
  }
}

const CAUSE_COLUMN: Column<RecordPreview> = {
  title: 'Cause',
  width: 200,
  isOptional: true,
  priority: 5,
  cell: ({ cause = '' }) => <div className="two-lines">{visible(cause)}</div>,
}

function keyWidth(records: readonly RecordPreview[]): number {
  const widthOf = ({ key }: RecordPreview): number =>
    key?.window
      ? WIDTHS.keyMax
      : (key?.text ?? 'null').length * WIDTHS.character + (key === null || isPlain(key) ? 0 : WIDTHS.badge)
  const widest = records.reduce((max, record) => Math.max(max, widthOf(record)), 4 * WIDTHS.character)
  return Math.min(WIDTHS.keyMax, Math.ceil(widest) + WIDTHS.keyPadding)
}

/** The key and the value get the width. An expanded record shows what a narrow table leaves out. */
export function recordColumns(
  records: readonly RecordPreview[],
  fields: readonly string[],
  expanded: ReadonlySet<string>,
  onToggle: (id: string) => void,
  leading: readonly Column<RecordPreview>[],
): Column<RecordPreview>[] {
  const toggle = (record: RecordPreview) => (
    <Button
      label={`Expand offset ${record.offset} of partition ${record.partition}`}
      icon={expanded.has(idOf(record)) ? ChevronDown : ChevronRight}
      iconOnly
      data-covers-row
      aria-expanded={expanded.has(idOf(record))}
      onClick={() => onToggle(idOf(record))}
    />
  )
  const link = (record: RecordPreview) => (
    <Link
      href={urlWith({ record: idOf(record) })}
      aria-label={`Offset ${record.offset} of partition ${record.partition}`}
    >
      {record.offset}
    </Link>
  )
  const hasCauses = records.some(({ cause }) => cause !== undefined)
  const value: Column<RecordPreview> = {
    title: 'Value',
    kind: 'code',
    widthMin: hasCauses ? WIDTHS.valueBesideCauseMin : WIDTHS.valueMin,
    cell: (record) => <Preview payload={record.value} />,
  }
  return [
    { title: 'Details', kind: 'actions', width: 40, cell: toggle },
    ...leading,
    {
      title: 'Time',
      width: 205,
      isOptional: true,
      priority: 1,
      cell: ({ timestampMs }) => <time>{localTime(timestampMs)}</time>,
    },
    {
      title: 'Partition',
      kind: 'number',
      width: 80,
      isOptional: true,
      priority: 2,
      cell: ({ partition }) => partition,
    },
    { title: 'Offset', kind: 'number', width: 90, isOptional: true, priority: 3, cell: link },
    {
      title: 'Key',
      kind: 'code',
      width: keyWidth(records),
      // A phone has room for a dead letter's value only without it.
      isOptional: hasCauses,
      priority: 4,
      cell: ({ key }) => <Preview payload={key} />,
    },
    ...(fields.length === 0 ? [value] : fields.map(fieldColumn)),
    ...(hasCauses ? [CAUSE_COLUMN] : []),
    // It claims more than it takes, so that it appears only beside a wide value.
    {
      title: 'Size',
      kind: 'number',
      width: 90,
      widthMin: 170,
      isOptional: true,
      cell: ({ sizeBytes }) => bytes(sizeBytes),
    },
  ]
}
