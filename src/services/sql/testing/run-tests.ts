/** `sluice sql test`: runs each test of some files in a sandbox of its own. */
import { messageOf } from '../../../common/errors.ts'
import { escapeControls } from '../../../common/escape-controls.ts'
import type { Terminal } from '../../../runtime/terminal.ts'
import { RecordError } from '../../../streams/errors.ts'
import { isUserError, SqlError } from '../errors.ts'
import { FunctionLibrary } from '../functions/library.ts'
import { loadFunctions } from '../functions/user-defined.ts'
import { keywordOf, readSql, runStatements, type ScriptStatement } from '../syntax/script.ts'
import { AssertionFailure, Assertions } from './assertions.ts'
import { Sandbox } from './sandbox.ts'
import { parseTestFile, type SqlTest } from './test-file.ts'

const LOG_ENTRIES_SHOWN = 3

export interface TestOptions {
  readonly files: readonly string[]
  readonly extensionDir?: string | undefined
  readonly variables: Readonly<Record<string, string>>
}

class TestRun {
  readonly notes: string[] = []
  readonly sandbox: Sandbox
  readonly #assertions: Assertions

  constructor(functions: FunctionLibrary, variables: TestOptions['variables']) {
    this.sandbox = new Sandbox(functions)
    this.#assertions = new Assertions(this.sandbox)
    for (const [name, value] of Object.entries(variables))
      this.sandbox.session.set({ scope: 'variable', name, value })
  }

  /** Returns why the test failed, or null. */
  async problemOf(file: string, setup: readonly ScriptStatement[], test: SqlTest): Promise<string | null> {
    const { statements, expectedError, expectedMessage } = test
    const last = statements.at(-1)
    if (last === undefined) return `${file}:${test.line}: The test has no statements`
    // Only the last statement may fail, so that a typo before it does not pass for the expected error.
    const early = await this.#errorOf([...setup, ...statements.slice(0, -1)])
    if (early !== null) return early.message

    const error = await this.#errorOf([last])
    if (expectedError === undefined && expectedMessage === undefined) return error?.message ?? null
    if (error === null) return `${file}:${last.line}: Expected an error, but the statement succeeded`

    const { cause } = error
    if (!isUserError(cause) && !(cause instanceof RecordError)) return error.message
    if (expectedMessage !== undefined)
      return cause.message.includes(expectedMessage)
        ? null
        : `${error.message}\nexpected a message with: ${expectedMessage}`
    return cause instanceof AssertionFailure === /assertion/i.test(expectedError ?? '') ? null : error.message
  }

  #errorOf(statements: readonly ScriptStatement[]): Promise<Error | null> {
    return runStatements(statements, this.sandbox.session.variables, (each) => this.#execute(each)).then(
      () => null,
      (error: Error) => error,
    )
  }

  async #execute({ text, file, line }: ScriptStatement): Promise<void> {
    const statement = await this.sandbox.execute(text)
    if (statement === null) return
    if (statement.kind === 'assert-values') await this.#assertions.values(statement)
    else if (statement.kind === 'assert-source') this.#assertions.source(statement.expected)
    else if (statement.kind === 'create-connector' || statement.kind === 'drop-connector')
      this.notes.push(`${file}:${line}: Skipped connector ${statement.name}`)
    else if (statement.kind === 'query')
      throw new SqlError(
        'A test cannot run a bare SELECT. Use CREATE ... AS SELECT, and ASSERT VALUES on its result.',
      )
    else throw new SqlError(`This ${keywordOf(text)} statement needs a server, so a test cannot run it`)
  }
}

async function libraryOf(directory: string | undefined): Promise<FunctionLibrary> {
  try {
    return new FunctionLibrary(directory === undefined ? [] : await loadFunctions(directory))
  } catch (error) {
    throw new Error(`--extension-dir: ${messageOf(error)}`)
  }
}

export async function runTests(terminal: Terminal, options: TestOptions): Promise<void> {
  const functions = await libraryOf(options.extensionDir)
  const counts = { passed: 0, failed: 0 }
  const report = (title: string, problem: string | null, notes: readonly string[] = []): Promise<void> => {
    counts[problem === null ? 'passed' : 'failed']++
    const details = [...(problem?.split('\n') ?? []), ...notes].map((line) => `     ${line}`)
    const lines = [`${problem === null ? 'ok  ' : 'FAIL'} ${title}`, ...details]
    return terminal.write(`${lines.map(escapeControls).join('\n')}\n`)
  }

  for (const file of options.files)
    try {
      const { setup, tests } = parseTestFile(await readSql(file), file)
      for (const test of tests) {
        const run = new TestRun(functions, options.variables)
        const problem = await run.problemOf(file, setup, test)
        const logged = run.sandbox.processingLog
          .slice(0, LOG_ENTRIES_SHOWN)
          .map((entry) => `processing log: ${entry}`)
        await report(`${file}: ${test.name}`, problem, [...run.notes, ...logged])
      }
    } catch (error) {
      if (!(error instanceof SqlError)) throw error
      await report(file, error.message)
    }

  await terminal.write(`\n${counts.passed} passed, ${counts.failed} failed\n`)
  if (counts.failed > 0) terminal.setExitCode(1)
}
