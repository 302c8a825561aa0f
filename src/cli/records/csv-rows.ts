/** Splits CSV into rows as it arrives. The header, or a `sep=` line above it, reveals the delimiter. */
import { type CsvError, Parser } from 'csv-parse'

export interface CsvRow {
  readonly cells: readonly string[]
  /** Undefined if the header has one column. */
  readonly delimiter: string | undefined
}

interface Layout {
  readonly delimiter: string | undefined
  /** A space follows every delimiter of the header, as people type it. */
  readonly isPadded: boolean
  /** The size of the `sep=` line. */
  readonly skipBytes: number
}

const DELIMITERS = [',', ';', '\t', '|']
/** A quote that is never closed would otherwise pull the rest of the input into memory. */
const ROW_BYTES_MAX = 16 * 2 ** 20
const HEAD_BYTES_MAX = 2 ** 20
const SEP_LINE = /^"?sep=([^\r\n])"?[,;\t]*(?:\r\n|\n|\r)/i
const ROW = /([^"\r\n]*(?:"[^"]*"[^"\r\n]*)*)(?:\r\n|\n|\r)/gy
/** Workbooks of Excel since 2007 and of LibreOffice, and those of older versions. */
const WORKBOOK_MARKS = ['PK\x03\x04', '\xd0\xcf\x11\xe0']

const TITLE_ROWS_MAX = 50

/** The parser's own messages quote the content. */
const PROBLEMS: Readonly<Record<string, string>> = {
  CSV_QUOTE_NOT_CLOSED: 'a quote is not closed',
  INVALID_OPENING_QUOTE:
    'a quote stands inside an unquoted cell; quote the cell, and double the quotes in it',
  CSV_INVALID_CLOSING_QUOTE: 'text follows a closing quote; double the quotes inside a cell',
}

export function isBlank(text: string): boolean {
  // Some DOS tools end a file with Ctrl-Z.
  return text.trim() === '' || text === '\x1a'
}

/** The most frequent candidate outside quotes. */
function detectDelimiter(header: string): string | undefined {
  const [first, second] = DELIMITERS.map((delimiter) => ({
    delimiter,
    count: header.split(delimiter).length - 1,
  }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count)
  if (first && first.count === second?.count)
    throw new Error(
      `the header may be separated by ${JSON.stringify(first.delimiter)} or ${JSON.stringify(second.delimiter)}; name one with --delimiter`,
    )
  return first?.delimiter
}

/** `head` has a character per byte. Returns null if it ends before the header does. */
function layoutOf(head: string, headerRow: number, named: string | undefined): Layout | null {
  if (WORKBOOK_MARKS.some((mark) => head.startsWith(mark)))
    throw new Error('the input is a workbook or an archive; save it as CSV')
  const [sepLine = '', declared] = SEP_LINE.exec(head) ?? []
  const header = Array.from(head.slice(sepLine.length).matchAll(ROW), ([, row = '']) => row)
    .slice(headerRow - 1)
    .find((row) => /[^\s",;|]/.test(row))
    ?.replace(/"[^"]*"/g, '""')
  if (header === undefined) return null
  if (header.includes('\0'))
    throw new Error('the header has NUL bytes; name the encoding, as in --input-encoding utf-16le')

  const delimiter = named ?? declared ?? detectDelimiter(header)
  const [, ...later] = delimiter === undefined ? [] : header.split(delimiter)
  const isPadded = later.length > 0 && later.every((name) => name.startsWith(' '))
  return { delimiter, isPadded, skipBytes: sepLine.length }
}

class RowParser {
  readonly #parser: Parser
  readonly #rows: CsvRow[] = []
  readonly #decoder = new TextDecoder('utf-8', { fatal: true })
  #isUtf8 = true
  #pendingBytes = 0

  constructor({ delimiter, isPadded }: Layout) {
    this.#parser = new Parser({
      // With a single column, any delimiter makes a row too long. The "header" may be a title.
      delimiter: delimiter ?? DELIMITERS,
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      trim: isPadded,
      // A stream would discard the rows that it has buffered when a later one fails.
      on_record: (cells: string[]) => void this.#rows.push({ cells, delimiter }),
    })
    // The callbacks of `write` and `end` receive the same error.
    this.#parser.on('error', () => {})
  }

  /** Null ends the input. Yields the rows before an invalid one, and then throws. */
  async *parse(chunk: Buffer | null): AsyncGenerator<CsvRow> {
    const error = await new Promise((resolve) =>
      chunk === null ? this.#parser.end(resolve) : this.#parser.write(chunk, resolve),
    )
    this.#pendingBytes = this.#rows.length > 0 ? 0 : this.#pendingBytes + (chunk?.length ?? 0)
    this.#checkEncoding(chunk)
    for (const row of this.#rows.splice(0)) {
      if (!this.#isUtf8 && row.cells.some((cell) => cell.includes('\ufffd')))
        throw new Error('not valid UTF-8; name the encoding, as in --input-encoding windows-1252')
      yield row
    }

    if (error) throw new Error(PROBLEMS[(error as CsvError).code] ?? 'not valid CSV; check its quotes')
    if (this.#pendingBytes > ROW_BYTES_MAX)
      throw new Error(`longer than the limit of ${ROW_BYTES_MAX} bytes; a quote may not be closed`)
  }

  /** The parser replaces invalid bytes with U+FFFD, which valid text may contain too. */
  #checkEncoding(chunk: Buffer | null): void {
    try {
      if (this.#isUtf8) this.#decoder.decode(chunk ?? undefined, { stream: chunk !== null })
    } catch {
      this.#isUtf8 = false
    }
  }
}

/** A title or a comment would pass for the header of a single column, and the lines below it for its rows. */
async function* refuseTitle(firstRows: AsyncIterable<CsvRow>, headerRow: number): AsyncGenerator<CsvRow> {
  const rows: CsvRow[] = []
  let failure: unknown
  try {
    for await (const row of firstRows) rows.push(row)
  } catch (error) {
    failure = error
  }

  const cellCounts = rows
    .slice(headerRow - 1, headerRow + TITLE_ROWS_MAX)
    .map(({ cells }) => cells.filter((cell) => !isBlank(cell)).length)
  const wider = cellCounts.findIndex((count) => count > 1)
  if (wider >= 0 && cellCounts.find((count) => count > 0) === 1)
    throw new Error(
      `the header has one cell, but row ${headerRow + wider} has ${cellCounts[wider]}; use --header-row ${headerRow + wider} if that is the header, or quote a cell that contains the delimiter`,
    )
  yield* rows
  if (failure !== undefined) throw failure
}

/** Yields every row that a spreadsheet would show, blank ones too. */
export async function* csvRowsOf(
  input: AsyncIterable<Buffer>,
  headerRow: number,
  delimiter: string | undefined,
): AsyncGenerator<CsvRow> {
  let head = Buffer.alloc(0)
  let parser: RowParser | undefined
  for await (const chunk of input) {
    if (parser) {
      yield* parser.parse(chunk)
      continue
    }
    head = Buffer.concat([head, chunk])
    const layout = layoutOf(head.toString('latin1', 0, HEAD_BYTES_MAX), headerRow, delimiter)
    if (layout) {
      parser = new RowParser(layout)
      yield* refuseTitle(parser.parse(head.subarray(layout.skipBytes)), headerRow)
    } else if (head.length > HEAD_BYTES_MAX) break
  }

  if (parser) return yield* parser.parse(null)
  // As in the other formats, an empty input has no records.
  if (head.length <= HEAD_BYTES_MAX && head.toString().trim() === '') return
  // A header without a line end is a table without rows.
  if (head.length > HEAD_BYTES_MAX || !layoutOf(`${head.toString('latin1')}\n`, headerRow, delimiter))
    throw new Error('found no header: the rows are blank, a quote is not closed, or the header exceeds 1 MiB')
}
