/** The three ways to print a query's rows: as JSON lines, as a growing table, and as a table that updates in place. */

import { escapeControls } from '../../../common/escape-controls.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import { printJson } from '../../../serde/json.ts'
import { textRow } from '../client/client-session.ts'
import { cellText, LiveRows } from '../client/live-rows.ts'
import type { QueryWarning, ResultHeader, TextRow } from '../client/responses.ts'
import type { JsonRow } from '../client/sql-client.ts'
import { sqlTable } from './tables.ts'

export type Print = (lines: readonly string[]) => Promise<void>

export interface RowPrinter {
  add(rows: readonly JsonRow[]): Promise<void>
  end(): Promise<void>
  /** Called before another line is written to the screen. */
  readonly interrupt?: () => void
}

export interface Screen {
  readonly clock: Clock
  readonly rows: number
  write(text: string): unknown
}

/** A pull query's rows are aligned in pages of this many. */
const PAGE_ROWS = 1_000
const LIVE_ROWS_MAX = 1_000
const REDRAW_MS = 100

const cellsOf = (row: TextRow): string[] => row.cells.map((_, index) => cellText(row, index))
const countOf = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

export function jsonPrinter({ columns }: ResultHeader, print: Print): RowPrinter {
  const lineOf = (row: JsonRow): string => {
    const fields = columns.map(
      ({ name }, index) => `${JSON.stringify(name)}:${printJson(row.columns[index] ?? null)}`,
    )
    // JSON leaves DEL, C1 and bidirectional controls raw. Their escapes parse to the same strings.
    return escapeControls(`{${fields.join()}${row.tombstone ? ',"@tombstone":true' : ''}}`)
  }
  return { add: (rows) => print(rows.map(lineOf)), end: () => Promise.resolve() }
}

export function tablePrinter({ columns, isPush }: ResultHeader, print: Print): RowPrinter {
  const table = sqlTable(columns)
  let pending: string[][] = []
  let count = 0
  const flush = (): Promise<void> => {
    const lines = table.lines(pending, count === 0)
    count += pending.length
    pending = []
    return print(lines)
  }
  return {
    async add(rows) {
      for (const row of rows) pending.push(cellsOf(textRow(row)))
      if (isPush || pending.length >= PAGE_ROWS) await flush()
    },
    async end() {
      await flush()
      await print([`(${countOf(count, 'row')})`])
    },
  }
}

/** While the query runs it shows the rows that fit the screen, and at the end all that it has kept. */
export function livePrinter(header: ResultHeader, print: Print, screen: Screen): RowPrinter {
  const table = sqlTable(header.columns)
  const live = new LiveRows(header, LIVE_ROWS_MAX)
  let drawnLines = 0
  let drawnChanges = -1
  const erase = (): string => (drawnLines === 0 ? '' : `\r\x1b[${drawnLines}A\x1b[J`)

  const linesOf = (rowsMax: number): string[] => {
    const { entries, isPartial, received } = live
    const shown = entries.slice(-rowsMax).map(([, row]) => cellsOf(row))
    const scope = isPartial || shown.length < entries.length ? 'the last ' : ''
    return [
      ...table.lines(shown, true),
      `(${scope}${countOf(shown.length, 'row')}, after ${countOf(received, 'change')})`,
    ]
  }

  const draw = (): void => {
    if (drawnChanges === live.received) return
    const lines = linesOf(Math.max(1, (screen.rows || 24) - 4))
    // Without wrapping each row takes one line, so the next frame knows how far to move up.
    screen.write(`${erase()}\x1b[?7l${lines.join('\n')}\n\x1b[?7h`)
    drawnLines = lines.length
    drawnChanges = live.received
  }

  const timer = repeat(screen.clock, REDRAW_MS, draw)
  return {
    add(rows) {
      for (const row of rows) live.add(textRow(row))
      return Promise.resolve()
    },
    interrupt() {
      screen.write(erase())
      drawnLines = 0
      drawnChanges = -1
    },
    end() {
      timer.cancel()
      screen.write(erase())
      return print(linesOf(LIVE_ROWS_MAX))
    },
  }
}

/** Warnings follow the result. A push query has no end, so it also shows the first of each kind at once. */
export class WarningPrinter {
  isLive = false
  readonly #write: (line: string) => void
  readonly #unprinted = new Map<string, string | null>()

  constructor(write: (line: string) => void) {
    this.#write = write
  }

  add({ kind, message }: QueryWarning, interrupt?: () => void): void {
    const printsNow = this.isLive && !this.#unprinted.has(kind)
    this.#unprinted.set(kind, printsNow ? null : message)
    if (!printsNow) return
    interrupt?.()
    this.#print(message)
  }

  end(): void {
    for (const message of this.#unprinted.values()) if (message !== null) this.#print(message)
  }

  #print(message: string): void {
    this.#write(`Warning: ${escapeControls(message)}\n`)
  }
}
