/** Lays out rows as aligned text. Every cell is escaped here, so that no record can act on the terminal. */
import { escapeControls } from '../common/escape-controls.ts'

export interface TableColumn {
  readonly name: string
  /** Numbers are aligned to the right. */
  readonly isNumeric: boolean
}

export interface TableStyle {
  readonly separator: string
  readonly underlinesHeader: boolean
  /** A longer cell is printed in full, but does not pad the other rows to its length. */
  readonly columnWidthMax: number
}

const WIDE = /[\p{Emoji_Presentation}\p{Ideographic}\u3000-\u30ff\uac00-\ud7a3\uff01-\uff60]/gu

/** In a terminal, an ideograph takes two columns and a combining mark none. */
function textWidth(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  return [...text.replace(/[\p{Mn}\p{Cf}]/gu, '')].length + (text.match(WIDE)?.length ?? 0)
}

export class TextTable {
  readonly #columns: readonly TableColumn[]
  readonly #style: TableStyle
  readonly #widths: number[]

  constructor(columns: readonly TableColumn[], style: TableStyle) {
    this.#columns = columns
    this.#style = style
    this.#widths = columns.map(({ name }) => textWidth(escapeControls(name)))
  }

  /** Call for each page of rows. A column widens when a row needs it, and never narrows. */
  lines(rows: readonly (readonly string[])[], hasHeader: boolean): string[] {
    const { columnWidthMax, underlinesHeader } = this.#style
    const escaped = rows.map((row) => row.map(escapeControls))
    for (const row of escaped)
      for (const [index, cell] of row.entries())
        this.#widths[index] = Math.max(this.#widths[index] ?? 0, Math.min(columnWidthMax, textWidth(cell)))

    const header = [this.#columns.map(({ name }) => escapeControls(name))]
    if (underlinesHeader) header.push(this.#widths.map((width) => '-'.repeat(width)))
    return [...(hasHeader ? header : []), ...escaped].map((row) => this.#line(row))
  }

  #line(cells: readonly string[]): string {
    const padded = cells.map((cell, index) => {
      const padding = ' '.repeat(Math.max(0, (this.#widths[index] ?? 0) - textWidth(cell)))
      return this.#columns[index]?.isNumeric ? padding + cell : cell + padding
    })
    return padded.join(this.#style.separator).trimEnd()
  }
}
