/** Lays out rows as aligned text. Every cell is escaped here, so that no record can act on the terminal. */

import { escapeControls } from '../../../formats/escape-controls.ts'
import { padCell, textWidth } from '../../../formats/text-width.ts'
import type { ResultColumn, Section } from '../client/responses.ts'

/** A longer cell is printed in full, but does not pad the other rows to its length. */
const COLUMN_WIDTH_MAX = 80

export class TextTable {
  readonly #columns: readonly ResultColumn[]
  readonly #widths: number[]

  constructor(columns: readonly ResultColumn[]) {
    this.#columns = columns
    this.#widths = columns.map(({ name }) => textWidth(escapeControls(name)))
  }

  /** A column widens when a row needs it, and never narrows. */
  lines(rows: readonly (readonly string[])[], hasHeader: boolean): string[] {
    const escaped = rows.map((row) => row.map(escapeControls))
    for (const row of escaped)
      for (const [index, cell] of row.entries())
        this.#widths[index] = Math.max(this.#widths[index] ?? 0, Math.min(COLUMN_WIDTH_MAX, textWidth(cell)))
    const header = [
      this.#columns.map(({ name }) => escapeControls(name)),
      this.#widths.map((width) => '-'.repeat(width)),
    ]
    return [...(hasHeader ? header : []), ...escaped].map((row) => this.#line(row))
  }

  #line(cells: readonly string[]): string {
    const padded = cells.map((cell, index) =>
      padCell(cell, this.#widths[index] ?? 0, this.#columns[index]?.isNumeric === true),
    )
    return padded.join(' | ').trimEnd()
  }
}

export function sectionLines(section: Section): string[] {
  const title = section.title === undefined ? [] : [escapeControls(section.title)]
  if ('lines' in section)
    return [...title, ...section.lines.map((line) => escapeControls(line.replaceAll('\t', '  ')))]
  const table = new TextTable(section.columns.map((name) => ({ name, isNumeric: false })))
  return [...title, ...table.lines(section.rows, true)]
}
