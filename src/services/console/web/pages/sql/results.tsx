/** The rows of a query, and the tables and text of other responses. */

import type { ResultColumn, Section } from '../../../../sql/browser-entry.ts'
import { cellText } from '../../../../sql/browser-entry.ts'
import { countOf, visible } from '../../lib/format.ts'
import { Card } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import type { QueryRows } from './runs.ts'

const CELL_LENGTH_MAX = 2_000

interface GridProps {
  readonly label: string
  readonly columns: readonly ResultColumn[]
  readonly rows: readonly (readonly [id: string | number, cells: readonly string[]])[]
}

/** Unlike `Table`, it takes any number of columns, and scrolls sideways. */
function Grid({ label, columns, rows }: GridProps) {
  const kindOf = ({ isNumeric }: ResultColumn) => (isNumeric ? 'number' : undefined)
  const shortened = (text = '') =>
    text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <div className="sql-grid" tabIndex={0}>
      <table className="table" aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.name} scope="col" data-kind={kindOf(column)}>
                {visible(column.name)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([id, cells]) => (
            <tr key={id}>
              {columns.map((column, index) => (
                <td key={column.name} data-kind={kindOf(column)}>
                  {visible(shortened(cells[index]))}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

export function Rows({ header, live, warnings }: QueryRows) {
  const rows = live.entries.map(
    ([id, row]) => [id, row.cells.map((_, index) => cellText(row, index))] as const,
  )
  const isFeed = header.isPush && header.keyColumns === null
  const summary = `${live.isPartial ? 'The last ' : ''}${countOf(rows.length, 'row')}`
  const detail =
    header.keyColumns !== null
      ? `, after ${countOf(live.received, 'change')}`
      : isFeed
        ? ', newest first'
        : ''
  return (
    <Card title="Rows" tools={<span className="muted end">{summary + detail}</span>}>
      {[...warnings].map(([kind, message]) => (
        <Notice key={kind} tone="warning">
          {visible(message)}
        </Notice>
      ))}
      <Grid label="Rows" columns={header.columns} rows={isFeed ? rows.toReversed() : rows} />
    </Card>
  )
}

export function Sections({ sections }: { readonly sections: readonly Section[] }) {
  return [...sections.entries()].map(([position, section]) => (
    <Card key={position} title={visible(section.title ?? '')}>
      {'lines' in section ? (
        <pre className="sql-text">{section.lines.map(visible).join('\n')}</pre>
      ) : (
        <Grid
          label={section.title ?? 'Response'}
          columns={section.columns.map((name) => ({ name, isNumeric: false }))}
          rows={[...section.rows.entries()]}
        />
      )}
    </Card>
  ))
}
