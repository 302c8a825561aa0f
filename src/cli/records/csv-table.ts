/** Turns the rows of `produce --input csv` into JSON objects, whose fields the header names. */
import { messageOf } from '../../common/errors.ts'
import type { CellType, RowType } from '../../serde/readable/cell-type.ts'
import { cellJson, type DecimalMark, type NumberStyle, ROUNDED_NUMBER } from './csv-cells.ts'
import { type CsvRow, isBlank } from './csv-rows.ts'

export interface TableOptions {
  /** Undefined without a schema. */
  readonly keyType: RowType | undefined
  readonly valueType: RowType | undefined
  readonly keyColumn: string | undefined
  readonly decimalMark: DecimalMark | undefined
  /** The default position is that of the present row. */
  onWarning(suspicion: string, position?: number): void
}

interface Column {
  readonly index: number
  /** As in the header. */
  readonly name: string
  /** As in the schema. */
  readonly field: string
  readonly type: CellType
}

/** Without a schema, a guess at the type would turn the postcode 01234 into a number. */
const TEXT: CellType = { kind: 'string', isNullable: false }

const TOTAL_LABEL = /^((grand |sub-?)?totals?|totale|totaal|sum|summe|gesamt(summe)?):?$/i
const NUMBER = /^\s*[+-]?\d[\d.,]*\s*$/

const simplified = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, '')

/** "Order ID" finds order_id. Returns `name` itself unless exactly one is similar. */
function closestName(name: string, candidates: Iterable<string>): string {
  const similar = [...candidates].filter((candidate) => simplified(candidate) === simplified(name))
  return similar.length === 1 ? (similar[0] as string) : name
}

/** The codec refuses a column that finds no field. */
function columnOf(name: string, index: number, fields: RowType['fields'] | undefined): Column {
  const field = closestName(name, fields?.keys() ?? [])
  return { index, name, field, type: fields?.get(field) ?? TEXT }
}

export class CsvTable {
  readonly #options: TableOptions
  readonly #style: NumberStyle
  readonly #names: readonly string[]
  readonly #columns: readonly Column[]
  readonly #key: Column | undefined
  /** Null after the second row. */
  #firstRow: { readonly cells: readonly string[]; readonly position: number } | null | undefined

  constructor(header: CsvRow, options: TableOptions) {
    const { valueType, decimalMark } = options
    if (valueType?.fields === null) throw new Error("the value's schema has no fields for the columns")
    this.#options = options
    this.#style = { decimalMark, isCommaSeparated: header.delimiter === ',' }
    this.#names = header.cells.map((cell) => cell.trim())
    this.#columns = this.#names
      .map((name, index) => columnOf(name, index, valueType?.fields))
      .filter(({ name }) => name !== '')

    for (const [field, columns] of Map.groupBy(this.#columns, ({ field }) => field))
      if (columns.length > 1) throw new Error(`the header has the column ${JSON.stringify(field)} twice`)
    this.#key = this.#keyColumn()
  }

  /** The key and the value, as the text that their codecs take. */
  textsOf({ cells }: CsvRow, position: number): { readonly key: string | null; readonly value: string } {
    this.#check(cells)
    this.#warnOfAnnotations(cells, position)
    return { key: this.#keyText(cells), value: this.#objectJson(this.#columns, cells) }
  }

  #keyColumn(): Column | undefined {
    const { keyColumn, keyType } = this.#options
    if (keyColumn === undefined) return undefined
    const name = closestName(keyColumn, this.#names)
    const index = this.#names.indexOf(name)
    if (index < 0) throw new Error(`--key-column: the header has no column ${JSON.stringify(keyColumn)}`)
    const column = columnOf(name, index, keyType?.fields)
    return keyType?.fields === null ? { ...column, type: keyType } : column
  }

  #check(cells: readonly string[]): void {
    const stray = cells.findIndex((cell, index) => !this.#names[index] && !isBlank(cell))
    if (stray >= 0)
      throw new Error(
        `cell ${stray + 1} has no name in the header; quote a cell that contains the delimiter, or use --header-row if a title is above the header`,
      )
    const missing = this.#columns.find(({ index }) => index >= cells.length)
    if (missing) throw new Error(`it ends before the column ${JSON.stringify(missing.name)}`)
    if (this.#columns.every(({ name, index }) => cells[index]?.trim() === name))
      throw new Error('it repeats the header, as when files are concatenated')
  }

  /** A row of units or totals cannot be told from data for certain, so it is not left out. */
  #warnOfAnnotations(cells: readonly string[], position: number): void {
    const { onWarning } = this.#options
    if (TOTAL_LABEL.test(cells.find((cell) => !isBlank(cell))?.trim() ?? ''))
      onWarning('looks like a row of totals')

    const first = this.#firstRow
    this.#firstRow = first === undefined ? { cells, position } : null
    if (!first || first.cells.some((cell) => NUMBER.test(cell))) return
    if (cells.some((cell, index) => NUMBER.test(cell) && !isBlank(first.cells[index] ?? '')))
      onWarning('looks like a row of units: it has text above the numbers of the next row', first.position)
  }

  #keyText(cells: readonly string[]): string | null {
    const { keyType } = this.#options
    const cell = this.#key && cells[this.#key.index]
    if (!this.#key || !cell) return null
    if (keyType === undefined) return cell
    return keyType.fields ? this.#objectJson([this.#key], cells) : (this.#cellJson(this.#key, cells) ?? null)
  }

  #objectJson(columns: readonly Column[], cells: readonly string[]): string {
    const members: string[] = []
    for (const column of columns) {
      const json = this.#cellJson(column, cells)
      if (json !== undefined) members.push(`${JSON.stringify(column.field)}:${json}`)
    }
    return `{${members.join(',')}}`
  }

  #cellJson({ index, name, type }: Column, cells: readonly string[]): string | undefined {
    const cell = cells[index] as string
    if (type.kind === 'string' && ROUNDED_NUMBER.test(cell))
      this.#options.onWarning(
        `has a number in column ${JSON.stringify(name)} that a spreadsheet may have rounded`,
      )
    try {
      return cellJson(cell, type, this.#style)
    } catch (error) {
      throw new Error(`column ${JSON.stringify(name)}: ${messageOf(error)}`)
    }
  }
}
