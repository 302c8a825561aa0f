/** Reads statements from a terminal, with line editing, history and completion. */
import { createInterface, type Interface } from 'node:readline'
import { Writable } from 'node:stream'
import { escapeControls } from '../../../common/escape-controls.ts'
import { complete, NO_VOCABULARY, type Vocabulary } from '../client/completion.ts'
import { tokenize, UnterminatedError } from '../syntax/lexer.ts'
import { HISTORY_ENTRIES_MAX, type History } from './history.ts'

export interface Streams {
  readonly input: NodeJS.ReadableStream
  readonly output: NodeJS.WritableStream & { readonly columns?: number }
}

/** The shell's own commands need no semicolon. */
const COMMAND = /^\s*(exit|quit|help|spool\s+(off|'[^']*'))\s*$/i

function isComplete(sql: string): boolean {
  try {
    const last = tokenize(sql).at(-2)
    return last === undefined || (last.kind === 'symbol' && last.text === ';') || COMMAND.test(sql)
  } catch (error) {
    return !(error instanceof UnterminatedError)
  }
}

export class Prompt {
  vocabulary: Vocabulary = NO_VOCABULARY
  /** Ctrl-C calls it while no statement is being read. */
  onInterrupt: () => void = () => {}
  readonly #readline: Interface
  readonly #output: Streams['output']
  readonly #history: History
  /** Readline's list, which would otherwise get each line of a statement as an entry. */
  #recallable: string[]
  /** Lines that were typed or pasted while a statement ran. */
  readonly #typedAhead: string[] = []
  #onLine: ((line: string | null) => void) | null = null
  #sql = ''
  #isClosed = false

  constructor({ input, output }: Streams, history: History) {
    this.#output = output
    this.#history = history
    this.#recallable = [...history.entries]
    // An echo of keys would disturb the output of a running query.
    const echo = new Writable({
      write: (chunk, _encoding, done) => {
        if (this.#onLine !== null) output.write(chunk)
        done()
      },
    })
    Object.defineProperty(echo, 'columns', { get: () => output.columns || 80 })
    this.#readline = createInterface({
      input,
      output: echo,
      terminal: true,
      history: this.#recallable,
      historySize: HISTORY_ENTRIES_MAX,
      completer: (line: string) => this.#complete(line),
    })
      .on('line', (line) => (this.#onLine === null ? this.#typedAhead.push(line) : this.#onLine(line)))
      .on('history', (list) => {
        this.#recallable = list
      })
      .on('SIGINT', () => this.#interrupt())
      .on('close', () => {
        this.#isClosed = true
        this.#onLine?.(null)
      })
  }

  /** Reads lines until they end with a semicolon. Null after Ctrl-D. */
  async read(): Promise<string | null> {
    this.#sql = ''
    do {
      const line = await this.#readLine()
      if (line === null) return null
      this.#sql += `${line}\n`
    } while (!isComplete(this.#sql))
    return this.#sql
  }

  close(): void {
    this.#readline.close()
  }

  async #readLine(): Promise<string | null> {
    const prompt = this.#sql === '' ? 'sql> ' : '  -> '
    const typed = this.#typedAhead.shift()
    if (typed !== undefined) this.#output.write(`${prompt}${typed}\n`)
    if (typed !== undefined || this.#isClosed) return typed ?? null
    this.#recallable.splice(
      0,
      this.#recallable.length,
      ...this.#history.entries.slice(0, HISTORY_ENTRIES_MAX),
    )
    return await new Promise((resolve) => {
      this.#onLine = (line) => {
        this.#onLine = null
        resolve(line)
      }
      this.#readline.setPrompt(prompt)
      this.#readline.prompt(true)
    })
  }

  #interrupt(): void {
    this.#typedAhead.length = 0
    this.#readline.write(null, { ctrl: true, name: 'e' })
    if (this.#onLine === null) this.onInterrupt()
    else this.#output.write('^C\n')
    this.#sql = ''
    this.#readline.setPrompt('sql> ')
    this.#readline.write(null, { ctrl: true, name: 'u' })
  }

  #complete(line: string): [string[], string] {
    const sql = this.#sql + this.#readline.line
    const { word, options } = complete(sql, this.#sql.length + line.length, this.vocabulary)
    // Readline appends to the word, so an option has to start with it as it was typed.
    const fitting = options
      .filter((option) => option === escapeControls(option))
      .map((option) => (/[a-z]/.test(word) && !option.startsWith('`') ? option.toLowerCase() : option))
      .filter((option) => option.toUpperCase().startsWith(word.toUpperCase()))
    return [fitting.map((option) => word + option.slice(word.length)), word]
  }
}
