/** Prints rows as a table, one JSON document, or JSON lines. Offsets are JSON numbers. */

import { escapeControls } from '../common/escape-controls.ts'
import { countOf, sizeText } from '../formats/amounts.ts'
import { TextTable } from '../formats/text-table.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { listLine, withAccount } from './unfinished-work.ts'

export { countOf, escapeControls, sizeText }

export type OutputFormat = 'table' | 'json' | 'jsonl'

export type Cell = string | number | boolean | null
/** A table shows only the fields that its columns name. JSON has all that are not undefined. */
export type Row = Readonly<Record<string, Cell | object | undefined>>

/** JSON leaves DEL, C1 and bidirectional controls raw. Their escapes parse to the same strings. */
export function jsonText(value: unknown, format: OutputFormat = 'jsonl'): string {
  if (format !== 'json') return escapeControls(JSON.stringify(value))
  return JSON.stringify(value, null, 2).replace(/[^\n]+/g, escapeControls)
}

type TableLayout = (rows: readonly Row[], hasHeader: boolean) => string

/** A column is numeric if it is so in `firstRows`. */
function tableLayout(firstRows: readonly Row[], fields: readonly string[]): TableLayout {
  const columns = fields.map((field) => ({
    name: field.replace(/([a-z])([A-Z])/g, '$1-$2').toUpperCase(),
    isNumeric:
      firstRows.length > 0 && firstRows.every((row) => typeof row[field] === 'number' || row[field] === null),
  }))
  const layout = new TextTable(columns, { separator: '  ', underlinesHeader: false, columnWidthMax: 256 })
  return (rows, hasHeader) => {
    const cells = rows.map((row) => fields.map((field) => String(row[field] ?? '-')))
    return `${layout.lines(cells, hasHeader).join('\n')}\n`
  }
}

export function table(rows: readonly Row[], columns: readonly string[]): string {
  return tableLayout(rows, columns)(rows, true)
}

/** Prints any number of rows in bounded memory. A table's columns widen when a later page needs it. */
export async function printPages(
  terminal: Terminal,
  format: OutputFormat,
  pages: AsyncIterable<readonly Row[]> | Iterable<readonly Row[]>,
  columns: readonly string[],
): Promise<void> {
  let layout: TableLayout | undefined
  let isFirst = true
  for await (const rows of pages) {
    if (rows.length === 0) continue
    if (format === 'table') {
      layout ??= tableLayout(rows, columns)
      await terminal.write(layout(rows, isFirst))
    } else if (format === 'json')
      await terminal.write(`${isFirst ? '[' : ','}${jsonText(rows, format).slice('['.length, -'\n]'.length)}`)
    else await terminal.write(rows.map((row) => `${jsonText(row)}\n`).join(''))
    isFirst = false
  }
  if (format === 'json') await terminal.write(isFirst ? '[]\n' : '\n]\n')
  else if (format === 'table' && isFirst) await terminal.write(table([], columns))
}

export function printRows(
  terminal: Terminal,
  format: OutputFormat,
  rows: readonly Row[],
  columns: readonly string[],
): Promise<void> {
  return printPages(terminal, format, [rows], columns)
}

/** Reports one outcome: as sentences, one per line, or as a JSON object. */
export function printResult(
  terminal: Terminal,
  format: OutputFormat,
  sentences: string | readonly string[],
  fields: Row,
): Promise<void> {
  const lines = format === 'table' ? [sentences].flat().map(escapeControls) : [jsonText(fields, format)]
  return terminal.write(`${lines.join('\n')}\n`)
}

export interface Outcome {
  readonly text: string | readonly string[]
  readonly fields: Row
}

/**
 * Changes each item in turn and reports the outcomes, as an array with `-o json`. If a change fails or a signal stops
 * it, the outcomes before it are still reported, and the error names the remaining items.
 */
export async function printEach<Item>(
  terminal: Terminal,
  format: OutputFormat,
  items: readonly Item[],
  change: (item: Item) => Promise<Outcome>,
  nameOf: (item: Item) => string = defaultName,
): Promise<void> {
  const rows: Row[] = []
  let doneCount = 0
  const changeAll = async (signal?: AbortSignal): Promise<void> => {
    for (const item of items) {
      signal?.throwIfAborted()
      const { text: sentences, fields } = await change(item)
      signal?.throwIfAborted()
      doneCount++
      if (format === 'json') rows.push(fields)
      else await printResult(terminal, format, sentences, fields)
    }
  }
  const account = (): string[] => {
    const rest = items.slice(doneCount).map(nameOf)
    return [
      `${doneCount} of ${items.length} done.`,
      ...listLine('Failed or not confirmed', rest.slice(0, 1)),
      ...listLine('Not begun', rest.slice(1)),
      'To continue, repeat the command for these.',
    ]
  }

  try {
    await (items.length > 1 ? withAccount(terminal, account, changeAll) : changeAll())
  } finally {
    if (rows.length > 0) await printRows(terminal, format, rows, [])
  }
}

function defaultName(item: unknown): string {
  return typeof item === 'string' ? item : JSON.stringify(item)
}

export function warn(terminal: Terminal, message: string): void {
  terminal.writeError(`${terminal.errorIsTerminal ? CLEAR_LINE : ''}Warning: ${escapeControls(message)}\n`)
}

/** Writes lines to standard error. */
export function printNotes(terminal: Terminal, lines: readonly string[]): void {
  if (lines.length > 0) terminal.writeError(`${lines.map(escapeControls).join('\n')}\n`)
}

/** Lets the next progress line overwrite the previous one in a terminal. */
export const CLEAR_LINE = '\r\x1b[K'
