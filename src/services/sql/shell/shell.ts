/** `sluice sql`: runs statements from a terminal, the command line, files or standard input. */

import { homedir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { ChallengeLogin } from '../../../admin-tools/challenge-login.ts'
import { LOGIN_HINT } from '../../../admin-tools/login-hint.ts'
import { messageOf, toError } from '../../../common/errors.ts'
import { escapeControls } from '../../../common/escape-controls.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { ServerAddress, StreamingHttpClient } from '../../../runtime/http-client.ts'
import { NotSentError } from '../../../runtime/http-client.ts'
import { nodeHttpClient } from '../../../runtime/node/http/client.ts'
import { createNodeClock } from '../../../runtime/node/timers/clock.ts'
import type { Terminal } from '../../../runtime/terminal.ts'
import { ClientSession } from '../client/client-session.ts'
import { readOverview } from '../client/overview.ts'
import { ServerError, SqlClient } from '../client/sql-client.ts'
import { SqlError } from '../errors.ts'
import { tokenize } from '../syntax/lexer.ts'
import { keywordOf, readSql, type ScriptStatement, statementsOf, typedStatements } from '../syntax/script.ts'
import { Executor } from './executor.ts'
import { History } from './history.ts'
import { Prompt } from './prompt.ts'
import type { Screen } from './row-printers.ts'

export interface ShellOptions {
  readonly server: ServerAddress & { readonly login?: ChallengeLogin | undefined }
  /** In the order of the flags. Without any, it reads standard input. */
  readonly inputs: readonly ({ readonly sql: string } | { readonly file: string })[]
  readonly variables: Readonly<Record<string, string>>
  readonly isJson: boolean
}

/** What the shell needs beyond a `Terminal`. */
export interface ShellHost {
  readonly clock: Clock
  readonly http: StreamingHttpClient
  readonly stdin: NodeJS.ReadableStream
  readonly stdout: NodeJS.WritableStream & { readonly rows: number }
  readonly stderr: NodeJS.WritableStream
}

const HELP = `A statement ends with a semicolon. Tab completes, Ctrl-C ends a query, and Ctrl-D or exit leaves.

  SHOW STREAMS;  SHOW TABLES;  SHOW QUERIES;  SHOW TOPICS;  SHOW FUNCTIONS;
  DESCRIBE name;  DESCRIBE FUNCTION name;  EXPLAIN query_id;
  SELECT * FROM name;                    the rows so far
  SELECT * FROM name EMIT CHANGES;       the rows from now on
  SET 'auto.offset.reset' = 'earliest';  start queries at the oldest record
  DEFINE name = 'value';                 a variable
  RUN SCRIPT 'path';                     run a file
  SPOOL 'path';  SPOOL OFF;              also append the results to a file
`

async function statementsIn(
  input: ShellOptions['inputs'][number],
  terminal: Terminal,
): Promise<ScriptStatement[]> {
  if ('sql' in input) return typedStatements(input.sql)
  const isStandardInput = input.file === '-'
  const name = isStandardInput ? 'standard input' : input.file
  const sql = await readSql(name, isStandardInput ? () => buffer(terminal.readInput()) : undefined)
  const statements = statementsOf(sql, name)
  const last = statements.at(-1)
  if (last === undefined) throw new SqlError(`There are no statements in ${name}`)
  // Nothing runs, because the file may have been cut short.
  if (tokenize(last.text).at(-2)?.text !== ';')
    throw new SqlError(`${name}:${last.line}: The last statement has no semicolon`)
  return statements
}

async function runBatch(
  terminal: Terminal,
  executor: Executor,
  inputs: ShellOptions['inputs'],
): Promise<void> {
  const statements = (await Promise.all(inputs.map((input) => statementsIn(input, terminal)))).flat()

  const stop = new AbortController()
  terminal.onSignal('SIGINT', () => stop.abort(130))
  terminal.onSignal('SIGTERM', () => stop.abort(143))
  try {
    await executor.run(statements, stop.signal)
  } catch (error) {
    if (!stop.signal.aborted) throw error
    terminal.setExitCode(stop.signal.reason)
  }
}

function historyPathOf({
  SLUICE_SQL_HISTORY: path,
  XDG_STATE_HOME: state,
}: Terminal['environment']): string | null {
  if (path !== undefined) return path || null
  return join(state || join(homedir(), '.local', 'state'), 'sluice', 'sql-history')
}

async function runInteractive(
  terminal: Terminal,
  executor: Executor,
  client: SqlClient,
  host: ShellHost,
): Promise<void> {
  const report = (message: string): void =>
    terminal.writeError(`${message.replace(/[^\n]+/g, escapeControls)}\n`)
  const vocabulary = await readOverview(client)
  const history = new History(historyPathOf(terminal.environment), report)
  report(`Connected to ${client.origin}. Type help for help.`)
  const output = terminal.outputIsTerminal ? host.stdout : host.stderr
  const prompt = new Prompt({ input: host.stdin, output }, history)
  prompt.vocabulary = vocabulary

  for (let sql = await prompt.read(); sql !== null; sql = await prompt.read()) {
    if (/^\s*(exit|quit)\s*;?\s*$/i.test(sql)) break
    const stop = new AbortController()
    prompt.onInterrupt = () => stop.abort()
    let keywords: string[] = []
    try {
      const statements = typedStatements(sql)
      keywords = statements.map(({ text }) => keywordOf(text))
      history.add(sql)
      if (keywords.join() === 'HELP') await terminal.write(HELP)
      else await executor.run(statements, stop.signal)
    } catch (error) {
      const isQuery = keywords.every((keyword) => keyword === 'SELECT' || keyword === 'PRINT')
      if (!stop.signal.aborted) report(`Error: ${messageOf(error)}`)
      else report(isQuery ? 'Query ended.' : 'Interrupted. A statement that was sent may still take effect.')
    }

    if (keywords.length === 0) continue
    // In the background. If it fails, completion keeps the names that it has.
    readOverview(client).then(
      (overview) => Object.assign(prompt, { vocabulary: overview }),
      () => {},
    )
  }
  prompt.close()
}

function withRemedy(error: Error): Error {
  const cause = error instanceof ServerError ? error : error.cause
  if (!(cause instanceof ServerError)) return error
  if (cause.status === 401)
    return new Error(`${error.message}\n${LOGIN_HINT} For a token, set SLUICE_SQL_TOKEN.`)
  return cause.cause instanceof NotSentError
    ? new Error(`${error.message}. Run sluice sql start, or pass --server`)
    : error
}

function nodeHost(): ShellHost {
  return {
    clock: createNodeClock(),
    http: nodeHttpClient,
    // Only on use, because the first access opens the stream.
    get stdin() {
      return process.stdin
    },
    stdout: process.stdout,
    stderr: process.stderr,
  }
}

function screenOf({ outputIsTerminal, environment }: Terminal, { clock, stdout }: ShellHost): Screen | null {
  if (!outputIsTerminal || environment.TERM === 'dumb') return null
  return {
    clock,
    get rows() {
      return stdout.rows
    },
    write: (text) => stdout.write(text),
  }
}

export async function runShell(terminal: Terminal, options: ShellOptions, host = nodeHost()): Promise<void> {
  const http = options.server.login?.wrapStreaming(host.http) ?? host.http
  const client = new SqlClient(options.server, { clock: host.clock, http })
  const session = new ClientSession(client)
  for (const [name, value] of Object.entries(options.variables))
    session.variables.set(name.toUpperCase(), value)
  const executor = new Executor(terminal, session, options.isJson, screenOf(terminal, host))

  try {
    if (options.inputs.length > 0) await runBatch(terminal, executor, options.inputs)
    else if (terminal.inputIsTerminal) await runInteractive(terminal, executor, client, host)
    else await runBatch(terminal, executor, [{ file: '-' }])
  } catch (error) {
    throw withRemedy(toError(error))
  } finally {
    await executor.close()
  }
}
