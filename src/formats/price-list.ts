/**
 * Reads the price file of `sluice usage` and the console: CSV as editors and spreadsheets save it.
 *
 * A misread price becomes a wrong invoice, so anything ambiguous is an error that names the line.
 */

import { parse } from 'csv-parse/sync'
import type { UsageRow } from '../client/index.ts'
import { messageOf } from '../common/errors.ts'
import { escapeControls } from '../common/escape-controls.ts'
import { decodeText } from '../common/text-file.ts'

const PRICE_COLUMNS = ['per_gib_in', 'per_gib_out', 'per_gib_month'] as const
/** Needed only for topics with tiered storage. */
const REMOTE_COLUMN = 'per_gib_month_remote'
const COLUMNS: readonly string[] = ['topic', ...PRICE_COLUMNS, REMOTE_COLUMN]
const DELIMITERS = [',', ';', '\t', '|']
const GIB = 2 ** 30
/** A twelfth of a year, so that an hour costs the same in every month. */
const MONTH_HOURS = 730

type Prices = Readonly<Record<(typeof PRICE_COLUMNS)[number], number> & { [REMOTE_COLUMN]?: number }>

/** By topic name, or by a prefix followed by `*`. */
export type PriceList = ReadonlyMap<string, Prices>

interface Line {
  readonly number: number
  readonly cells: readonly string[]
}

const quoted = (text: string): string => `"${escapeControls(text.slice(0, 300))}"`
const columnName = (cell: string): string => cell.toLowerCase().replace(/[\s-]+/g, '_')
const isHeader = ({ cells }: Line): boolean => cells.some((cell) => columnName(cell) === PRICE_COLUMNS[0])

function splitLines(text: string, delimiter: string): Line[] {
  const lines: Line[] = []
  parse(text, {
    delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    bom: true,
    comment: '#',
    comment_no_infix: true,
    relax_column_count: true,
    relax_quotes: true,
    on_record(record: string[], { lines: number }) {
      const cells = record.map((cell) => cell.trim())
      if (cells.some((cell) => cell !== '')) lines.push({ number, cells })
      return null
    },
  })
  return lines
}

/** The delimiter is the one that reveals the header. Lines above the header, such as a title, are skipped. */
function findTable(text: string): { delimiter: string; header: Line; rows: Line[] } {
  let syntaxError: unknown = null
  for (const delimiter of DELIMITERS) {
    try {
      const lines = splitLines(text, delimiter)
      const [header, ...rows] = lines.slice(Math.max(0, lines.findIndex(isHeader)))
      if (header === undefined || !isHeader(header)) continue
      const misplaced = lines.find(
        ({ number, cells }) =>
          number < header.number && cells.filter((cell) => /^[\d.,]+$/.test(cell)).length > 1,
      )
      if (misplaced === undefined) return { delimiter, header, rows }
      syntaxError = new Error(`line ${misplaced.number} has prices, but is above the header`)
    } catch (error) {
      syntaxError ??= error
    }
  }
  throw (
    syntaxError ?? new Error(`there is no header line. It must be CSV with the columns ${COLUMNS.join(', ')}`)
  )
}

/** A column with numbers may be a price or a discount, and without `topic` a column of text may be its misspelling. */
function findNotes(names: readonly string[], rows: readonly Line[]): string[] {
  const hasNumbers = (index: number): boolean =>
    rows.some(({ cells }) => /^[^\p{L}]*\d[^\p{L}]*$/u.test(cells[index] ?? ''))
  if (!names.includes('topic')) return []
  return names.filter((name, index) => name !== '' && !COLUMNS.includes(name) && !hasNumbers(index))
}

function checkHeader(names: readonly string[]): void {
  for (const [index, name] of names.entries()) {
    if (name !== '' && !COLUMNS.includes(name))
      throw new Error(`unknown column ${quoted(name)}. The columns are ${COLUMNS.join(', ')}`)
    if (name !== '' && names.indexOf(name) !== index) throw new Error(`the column ${name} appears twice`)
  }
  const missing = PRICE_COLUMNS.find((name) => !names.includes(name))
  if (missing !== undefined) throw new Error(`the column ${missing} is missing. Use 0 for what is free`)
}

function parsePrice(text: string, column: string, delimiter: string): number {
  const value = Number(text.replace(',', '.'))
  if (!/^(\d+([.,]\d*)?|[.,]\d+)(e[+-]?\d+)?$/i.test(text) || !Number.isFinite(value))
    throw new Error(
      `${column} is ${quoted(text)}. Write a number such as 0.05 or 0, without a sign, currency or thousands separator`,
    )
  // Where the delimiter is a comma, a point is always the decimal mark.
  if (/^[1-9]\d{0,2}[.,]\d{3}$/.test(text) && !(delimiter === ',' && text.includes('.')))
    throw new Error(
      `${column} is ${quoted(text)}, which is ambiguous. Write ${text}0 or ${text.replace(/[.,]/, '')}`,
    )
  return value
}

function parseRow(cells: readonly string[], names: readonly string[], delimiter: string): [string, Prices] {
  const stray = cells.find((cell, index) => cell !== '' && !names[index])
  if (stray !== undefined)
    throw new Error(
      `${quoted(stray)} is in no column. With commas between cells, write decimals with a point`,
    )
  const cellOf = (name: string): string => cells[names.indexOf(name)] ?? ''
  const topic = names.includes('topic') ? cellOf('topic') : '*'
  if (topic === '' || !/^[\w.-]*\*?$/.test(topic))
    throw new Error(`the topic ${quoted(topic)} is neither a name nor a prefix followed by *`)
  const columns = names.includes(REMOTE_COLUMN) ? [...PRICE_COLUMNS, REMOTE_COLUMN] : PRICE_COLUMNS
  const prices = columns.map((name) => [name, parsePrice(cellOf(name), name, delimiter)])
  return [topic, Object.fromEntries(prices) as Prices]
}

function atLine(number: number, read: () => void): void {
  try {
    read()
  } catch (error) {
    throw new Error(`line ${number}: ${messageOf(error)}`)
  }
}

export function parsePriceList(bytes: Buffer, onWarning?: (message: string) => void): PriceList {
  if (bytes.toString('latin1', 0, 4) === 'PK\x03\x04')
    throw new Error('it is a workbook or an archive. Save it as CSV')
  const { delimiter, header, rows } = findTable(decodeText(bytes))
  const names = header.cells.map(columnName)
  const notes = findNotes(names, rows)
  atLine(header.number, () => checkHeader(names.filter((name) => !notes.includes(name))))
  for (const name of notes) onWarning?.(`the column ${quoted(name)} is ignored`)

  const list = new Map<string, Prices>()
  for (const { number, cells } of rows)
    atLine(number, () => {
      const [topic, prices] = parseRow(cells, names, delimiter)
      if (list.has(topic)) throw new Error(`the topic ${topic} already has prices`)
      list.set(topic, prices)
    })
  if (list.size === 0) throw new Error('there are no prices below the header')
  return list
}

/** The line that names the topic, or else the one with its longest prefix. */
function lineFor(list: PriceList, topic: string): string | null {
  if (list.has(topic)) return topic
  for (let length = topic.length; length >= 0; length--) {
    const pattern = `${topic.slice(0, length)}*`
    if (list.has(pattern)) return pattern
  }
  return null
}

export function isPriced(list: PriceList, { topic, remoteByteHours }: UsageRow): boolean {
  const prices = list.get(lineFor(list, topic) ?? '')
  return prices !== undefined && (remoteByteHours === 0 || REMOTE_COLUMN in prices)
}

export function costOf(list: PriceList, row: UsageRow): number {
  const { topic, bytesIn, bytesOut, storedByteHours, remoteByteHours } = row
  const prices = list.get(lineFor(list, topic) ?? '')
  if (prices === undefined)
    throw new Error(
      `the price file has no line for the topic ${quoted(topic)}. Add one, or one for the topic *`,
    )
  if (!isPriced(list, row))
    throw new Error(
      `the topic ${quoted(topic)} has bytes in tiered storage, for which the price file has no price. Add the column ${REMOTE_COLUMN}`,
    )

  const remotePrice = prices[REMOTE_COLUMN] ?? 0
  const stored = (storedByteHours * prices.per_gib_month + remoteByteHours * remotePrice) / MONTH_HOURS
  return (bytesIn * prices.per_gib_in + bytesOut * prices.per_gib_out + stored) / GIB
}

/** Such a line may have a typo, or a name that a spreadsheet has turned into a number. Its topic then gets other prices. */
export function unusedLines(list: PriceList, rows: readonly UsageRow[]): string[] {
  const used = new Set(rows.map(({ topic }) => lineFor(list, topic)))
  return [...list.keys()].filter((pattern) => pattern !== '*' && !used.has(pattern))
}
