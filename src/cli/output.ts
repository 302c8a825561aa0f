/** Prints rows as a table, one JSON document, or JSON lines. Offsets are JSON numbers. */
import type { Terminal } from '../runtime/terminal.ts'

export type OutputFormat = 'table' | 'json' | 'jsonl'

export type Cell = string | number | boolean | null
export type Row = Readonly<Record<string, Cell>>

export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/**
 * Clients choose names such as group and transactional ids. Control characters in them could forge table rows or
 * send commands to the operator's terminal.
 */
export function escapeControls(name: string): string {
  return name.replace(
    /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

function text(cell: Cell | undefined): string {
  if (cell === null || cell === undefined) return '-'
  return escapeControls(String(cell))
}

/** Numeric columns are right-aligned. */
export function table(rows: readonly Row[], columns: readonly string[]): string {
  const header = columns.map((column) => column.replace(/([a-z])([A-Z])/g, '$1-$2').toUpperCase())
  const cells = rows.map((row) => columns.map((column) => text(row[column])))
  const widths = header.map((name, index) =>
    Math.max(name.length, ...cells.map((row) => row[index]?.length ?? 0)),
  )
  const numeric = columns.map(
    (column) =>
      rows.length > 0 && rows.every((row) => typeof row[column] === 'number' || row[column] === null),
  )
  const line = (row: readonly string[]): string =>
    row
      .map((cell, index) =>
        numeric[index] ? cell.padStart(widths[index] ?? 0) : cell.padEnd(widths[index] ?? 0),
      )
      .join('  ')
      .trimEnd()
  return `${[header, ...cells].map(line).join('\n')}\n`
}

export async function printRows(
  terminal: Terminal,
  format: OutputFormat,
  rows: readonly Row[],
  columns: readonly string[],
): Promise<void> {
  switch (format) {
    case 'table':
      await terminal.write(table(rows, columns))
      return
    case 'json':
      await terminal.write(`${JSON.stringify(rows, null, 2)}\n`)
      return
    case 'jsonl':
      for (const row of rows) await terminal.write(`${JSON.stringify(row)}\n`)
  }
}

/** Lets the next progress line overwrite the previous one in a terminal. */
export const CLEAR_LINE = '\r\x1b[K'
