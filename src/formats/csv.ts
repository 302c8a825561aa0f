/** Writes CSV (RFC 4180) in which a spreadsheet takes every name as text. */
import { escapeControls } from '../common/escape-controls.ts'

/** Quotes do not keep a spreadsheet from running a formula, or from converting a number, date or boolean. */
const NOT_TEXT =
  /^\s*[=+\-@']|^[\d.][\d.e-]*$|^(true|false)$|^(\d+-)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*-?\d+$/i

/** Without an exponent. `toLocaleString` would build such a formatter for each number. */
const DECIMAL = new Intl.NumberFormat('en-US', { useGrouping: false, maximumFractionDigits: 6 })

function field(cell: unknown): string {
  if (typeof cell === 'number') return Number.isSafeInteger(cell) ? String(cell) : DECIMAL.format(cell)
  if (cell === null || cell === undefined) return ''
  const text = escapeControls(String(cell))
  return `"${NOT_TEXT.test(text) ? "'" : ''}${text.replaceAll('"', '""')}"`
}

export function csvLine(cells: readonly unknown[]): string {
  return `${cells.map(field).join()}\n`
}

export function csv(rows: readonly Readonly<Record<string, unknown>>[], columns: readonly string[]): string {
  return `${columns.join()}\n${rows.map((row) => csvLine(columns.map((column) => row[column]))).join('')}`
}
