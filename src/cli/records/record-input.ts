/** Turns the input of `produce` into records, and warns where the input may not be what it was taken for. */

import type { RecordHeaders } from '../../client/index.ts'
import { encodingByMark } from '../../common/text-file.ts'
import { utf8Of } from '../../formats/bytes.ts'
import { type InputRecord, NotARecordError, parseRecord } from '../../formats/record-json.ts'
import { bomLength, detectLineEnd } from '../../formats/text-layout.ts'
import { printable } from './bytes.ts'
import type { DecimalMark } from './csv-cells.ts'
import type { TypedCodecs } from './field-codec.ts'
import { guessOtherFormat } from './format-guess.ts'
import { jsonObjectsOf, piecesOf, wholeOf } from './split.ts'
import { decodedInput, peek } from './text-input.ts'

export interface InputFlags {
  /** `-` is standard input. */
  readonly file: string
  readonly input: 'lines' | 'json' | 'jsonl' | 'csv' | 'whole'
  /** The user has not named `input`. */
  readonly isInputDefault?: boolean
  readonly inputEncoding: string
  readonly delimiter?: Buffer
  readonly keySeparator?: Buffer
  readonly key?: string
  readonly keyColumn?: string
  readonly headerRow?: number
  readonly decimalMark?: DecimalMark
  readonly header?: RecordHeaders
  readonly partition?: number
  readonly keepPartition?: boolean
  readonly nullOnEmpty?: boolean
  readonly skipEmpty?: boolean
  readonly skip?: number
}

const GUESSED_BYTES_MAX = 4_096
const LINE_FEED = Buffer.of(0x0a)
const CARRIAGE_RETURN = Buffer.of(0x0d)
const SUSPICIOUS: Readonly<Record<string, string>> = {
  '\r': "contains a carriage return; if that ends your lines, use --delimiter '\\r'",
  '\n': 'contains a line feed, though earlier lines ended with a carriage return',
  '\x1a': 'contains Ctrl-Z, the end-of-file mark of DOS',
  '\ufeff': 'contains a byte order mark, as when files are concatenated',
}
const SUSPICIOUS_CHARACTER = new RegExp(`[${Object.keys(SUSPICIOUS).join('')}]`)

/** Throws for a line that is no text. UTF-16 without a mark would pass for UTF-8, but for its NUL bytes. */
function suspicionOf(line: Buffer): string | undefined {
  const text = utf8Of(line)
  if (text === null || text.includes('\0'))
    throw new Error(
      'not text in UTF-8; name its encoding, as in --input-encoding windows-1252 or utf-16le, or send its bytes with --input-encoding binary',
    )
  return SUSPICIOUS[SUSPICIOUS_CHARACTER.exec(text)?.[0] ?? '']
}

function checkFlags({ input, delimiter, keySeparator, keepPartition, ...flags }: InputFlags): void {
  if (input === 'csv' && keySeparator !== undefined)
    throw new Error('--input csv takes its keys from --key-column, not --key-separator')
  if (input !== 'lines' && input !== 'csv' && (delimiter ?? keySeparator) !== undefined)
    throw new Error(`--input ${input} cannot be combined with --delimiter or --key-separator`)
  if (keepPartition && !input.startsWith('json')) throw new Error('--keep-partition requires --input json')
  if (input !== 'csv' && (flags.keyColumn ?? flags.headerRow ?? flags.decimalMark) !== undefined)
    throw new Error('--key-column, --header-row and --decimal-mark require --input csv')
}

export class RecordInput {
  /** What `position` counts. */
  readonly unit: 'line' | 'row' | 'record'
  /** The number of the line or record that was read last, or that is being read. */
  position = 0
  readonly #flags: InputFlags
  readonly #codecs: TypedCodecs
  readonly #topic: string
  readonly #onWarning: (message: string) => void
  readonly #warnings = new Set<string>()
  /** Null once the format needs no more guessing. */
  #firstLines: string[] | null

  constructor(flags: InputFlags, codecs: TypedCodecs, topic: string, onWarning: (message: string) => void) {
    checkFlags(flags)
    const isLines = flags.input === 'lines' && flags.delimiter === undefined
    this.unit = flags.input === 'csv' ? 'row' : isLines ? 'line' : 'record'
    this.#firstLines = isLines && flags.isInputDefault && !flags.skip && !flags.keySeparator ? [] : null
    this.#flags = flags
    this.#codecs = codecs
    this.#topic = topic
    this.#onWarning = onWarning
  }

  /** Like `position`, but never among the lines that `--skip` omits. */
  get resumePosition(): number {
    return Math.max(this.position, (this.#flags.skip ?? 0) + 1)
  }

  async *read(source: AsyncIterable<Buffer>): AsyncGenerator<InputRecord> {
    const { input, key, header = [], partition, keepPartition, nullOnEmpty } = this.#flags
    const fixedKey = key === undefined ? null : await this.#codecs.key.toBytes(Buffer.from(key), this.#topic)
    this.position = 1
    for await (const record of input === 'csv' ? this.#parseRows(source) : this.#parsePieces(source)) {
      if (record !== null)
        yield {
          key: record.key ?? fixedKey,
          value: nullOnEmpty && record.value?.length === 0 ? null : record.value,
          headers: record.headers.length === 0 ? header : [...record.headers, ...header],
          partition: keepPartition ? record.partition : partition,
          timestampMs: record.timestampMs,
        }
      this.position++
    }
  }

  /** Yields null for a piece that is no record. */
  async *#parsePieces(source: AsyncIterable<Buffer>): AsyncGenerator<InputRecord | null> {
    const { input, skip = 0 } = this.#flags
    for await (const piece of await this.#split(source)) {
      if (this.position <= skip) yield null
      else if (input.startsWith('json'))
        yield parseRecord(piece, this.#codecs, this.#topic).catch(withInputHint)
      else yield this.#parse(piece)
    }
  }

  /** Yields null for a row that is no record, so that `position` is the row's number in a spreadsheet. */
  async *#parseRows(source: AsyncIterable<Buffer>): AsyncGenerator<InputRecord | null> {
    const { inputEncoding, delimiter, keyColumn, decimalMark, headerRow = 1, skip = 0 } = this.#flags
    const { csvRowsOf, isBlank } = await import('./csv-rows.ts')
    const { CsvTable } = await import('./csv-table.ts')
    const options = {
      keyColumn,
      decimalMark,
      keyType: keyColumn === undefined ? undefined : await this.#codecs.key.rowType?.(this.#topic),
      valueType: await this.#codecs.value.rowType?.(this.#topic),
      onWarning: (suspicion: string, position?: number) => this.#warnOnce(suspicion, position),
    }

    let table: InstanceType<typeof CsvTable> | undefined
    const text = decodedInput(source, inputEncoding)
    for await (const row of csvRowsOf(text, headerRow, delimiter?.toString())) {
      const isData = this.position >= headerRow && !row.cells.every(isBlank)
      if (isData && table && this.position > skip) yield this.#encode(table.textsOf(row, this.position))
      else {
        if (isData) table ??= new CsvTable(row, options)
        yield null
      }
    }
  }

  async #encode({ key, value }: { key: string | null; value: string }): Promise<InputRecord> {
    return {
      key: key === null ? null : await this.#codecs.key.toBytes(Buffer.from(key), this.#topic),
      value: await this.#codecs.value.toBytes(Buffer.from(value), this.#topic),
      headers: [],
    }
  }

  async #split(source: AsyncIterable<Buffer>): Promise<AsyncIterable<Buffer>> {
    const { input, inputEncoding, delimiter, file } = this.#flags
    const mayBeBinary = delimiter !== undefined && inputEncoding === 'auto'
    if (mayBeBinary) return piecesOf(await unmarked(source), delimiter)

    const text = decodedInput(
      source,
      input === 'whole' && inputEncoding === 'auto' ? 'binary' : inputEncoding,
    )
    if (input !== 'lines') return input === 'whole' ? wholeOf(text) : jsonObjectsOf(text)
    if (delimiter !== undefined) return piecesOf(text, delimiter)
    if (inputEncoding === 'binary') return piecesOf(text, LINE_FEED)
    // The first chunk of a pipe is too arbitrary to tell its line endings.
    if (file === '-') return piecesOf(text)
    const [head, all] = await peek(text)
    return piecesOf(all, detectLineEnd(head.toString('latin1')) === '\r' ? CARRIAGE_RETURN : undefined)
  }

  /** Returns null for a line that is skipped. */
  async #parse(piece: Buffer): Promise<InputRecord | null> {
    const { keySeparator, skipEmpty, nullOnEmpty, inputEncoding, file } = this.#flags
    if (this.unit === 'line' && inputEncoding !== 'binary') this.#warnOnce(suspicionOf(piece))
    const at = keySeparator === undefined ? -1 : piece.indexOf(keySeparator)
    if (skipEmpty && piece.length === 0) return null
    if (this.#codecs.value.isJson && !nullOnEmpty && at < 0 && piece.toString().trim() === '') return null
    if (keySeparator !== undefined && at < 0) {
      if (piece.toString().trim() === '') return null
      throw new Error(
        `no "${printable(keySeparator)}" between key and value: ${printable(piece).slice(0, 60)}`,
      )
    }
    this.#guessFormat(piece)
    if (this.unit === 'line' && piece.length === 0 && file !== '-' && !nullOnEmpty)
      this.#warnOnce('is empty; --skip-empty omits such lines')
    const text = keySeparator === undefined ? piece : piece.subarray(at + keySeparator.length)
    return {
      key: at < 0 ? null : await this.#codecs.key.toBytes(piece.subarray(0, at), this.#topic),
      value: nullOnEmpty && text.length === 0 ? null : await this.#codecs.value.toBytes(text, this.#topic),
      headers: [],
    }
  }

  #guessFormat(line: Buffer): void {
    if (this.#firstLines === null) return
    this.#firstLines.push(line.toString('utf8', 0, GUESSED_BYTES_MAX))
    const guess = guessOtherFormat(this.#flags.file, this.#firstLines)
    if (guess !== null) this.#onWarning(`the input ${guess}. --input lines omits this warning.`)
    if (guess !== null || this.#firstLines.length === 2) this.#firstLines = null
  }

  #warnOnce(suspicion: string | undefined, position = this.position): void {
    if (suspicion === undefined || this.#warnings.has(suspicion)) return
    this.#warnings.add(suspicion)
    this.#onWarning(`${this.unit} ${position} ${suspicion}. It is sent as it is.`)
  }
}

/** Binary records may start with the bytes of a byte order mark, and decoding would change them. */
async function unmarked(source: AsyncIterable<Buffer>): Promise<AsyncIterable<Buffer>> {
  const [head, all] = await peek(source)
  const encoding = encodingByMark(head)
  if (encoding === 'utf-8' && bomLength(head, encoding) === 0) return all
  throw new Error(
    `the input starts like a byte order mark; use --input-encoding ${encoding} for text, or binary to keep those bytes`,
  )
}

function withInputHint(error: unknown): never {
  if (!(error instanceof NotARecordError)) throw error
  throw new Error(`${error.message}. To send each line as a value, omit --input`)
}
