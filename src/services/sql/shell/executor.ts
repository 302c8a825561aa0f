/** Executes the shell's statements, and prints their results. */
import { type FileHandle, open } from 'node:fs/promises'
import { escapeControls } from '../../../common/escape-controls.ts'
import type { Terminal } from '../../../runtime/terminal.ts'
import type { ClientSession } from '../client/client-session.ts'
import type { Entity, ResultHeader } from '../client/responses.ts'
import { sectionsOf } from '../client/sections.ts'
import { SqlError } from '../errors.ts'
import { substituteVariables, tokenize } from '../syntax/lexer.ts'
import { keywordOf, runStatements, type ScriptStatement } from '../syntax/script.ts'
import {
  jsonPrinter,
  livePrinter,
  type Print,
  type RowPrinter,
  type Screen,
  tablePrinter,
  WarningPrinter,
} from './row-printers.ts'
import { sectionLines } from './tables.ts'

export class Executor {
  readonly #terminal: Terminal
  readonly #session: ClientSession
  readonly #isJson: boolean
  /** Null unless the output is a terminal that can move its cursor. */
  readonly #screen: Screen | null
  #spool: FileHandle | null = null

  constructor(terminal: Terminal, session: ClientSession, isJson: boolean, screen: Screen | null) {
    this.#terminal = terminal
    this.#session = session
    this.#isJson = isJson
    this.#screen = screen
  }

  /** Rejects at the first error, and when `signal` aborts. */
  run(statements: readonly ScriptStatement[], signal: AbortSignal): Promise<void> {
    return runStatements(statements, this.#session.variables, ({ text }) =>
      keywordOf(text) === 'SPOOL' ? this.#setSpool(text) : this.#execute(text, signal),
    )
  }

  async close(): Promise<void> {
    await this.#spool?.close()
    this.#spool = null
  }

  async #execute(text: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    let printer: RowPrinter | undefined
    const warnings = new WarningPrinter((line) => this.#terminal.writeError(line))
    try {
      for await (const event of this.#session.execute(text, signal))
        if (event.kind === 'entity') await this.#print(this.#entityLines(event.entity))
        else if (event.kind === 'header') {
          printer = this.#printerFor(event.header)
          warnings.isLive = event.header.isPush
        } else if (event.kind === 'rows') await printer?.add(event.rows)
        else warnings.add(event.warning, printer?.interrupt)
    } finally {
      await printer?.end()
      warnings.end()
    }
  }

  #entityLines(entity: Entity): string[] {
    if (this.#isJson) return [escapeControls(JSON.stringify(entity))]
    return sectionsOf(entity).flatMap((section, index) => [
      ...(index > 0 ? [''] : []),
      ...sectionLines(section),
    ])
  }

  #printerFor(header: ResultHeader): RowPrinter {
    if (header.isPush && this.#screen !== null) this.#terminal.writeError('Press Ctrl-C to end the query.\n')
    if (this.#isJson) return jsonPrinter(header, this.#print)
    return header.keyColumns !== null && this.#screen !== null
      ? livePrinter(header, this.#print, this.#screen)
      : tablePrinter(header, this.#print)
  }

  readonly #print: Print = async (lines) => {
    if (lines.length === 0) return
    const text = `${lines.join('\n')}\n`
    await Promise.all([this.#terminal.write(text), this.#spool?.appendFile(text)])
  }

  async #setSpool(text: string): Promise<void> {
    const [, target, end] = tokenize(substituteVariables(text, this.#session.variables))
    const isOff = target?.kind === 'word' && target.text === 'OFF'
    if (!(isOff || target?.kind === 'string') || !(end?.text === ';' || end?.kind === 'end'))
      throw new SqlError("Expected SPOOL 'path'; or SPOOL OFF;")
    await this.close()
    if (!isOff) this.#spool = await open(target.text, 'a', 0o600)
  }
}
