/**
 * Streams, tables, queries and the editor.
 *
 * With the console's login, any statement could read or write a topic that the user may not. A user without the rights on the cluster
 * therefore calls the SQL server with their own login, or not at all.
 */

import { messageOf } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { RESPONDED } from '../../common/http/api/routes.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { QueryDescription } from '../../sql/console-entry.ts'
import {
  ClientSession,
  errorAt,
  keywordOf,
  querySections,
  type ScriptStatement,
  ScriptSyntaxError,
  SESSION_KEYWORDS,
  ServerError,
  type SqlClient,
  type StatementEvent,
  sectionsOf,
  textRow,
  typedStatements,
  UnreachableServerError,
} from '../../sql/console-entry.ts'
import { REPEATED_SCRIPT } from '../api/constants.ts'
import type { OutputOf } from '../api/endpoints.ts'
import type { QueryView, SqlRunEvent, SqlRunInput } from '../api/sql.ts'
import type { ScanSlots } from '../records/scan-slots.ts'
import type { Session } from '../sessions/session.ts'
import type { SqlAccess } from '../sessions/sql-access.ts'
import { fetchOverview, WITHHELD, withoutRecords } from './query-problems.ts'
import type { Call, Router } from './router.ts'
import { StreamedResponse } from './streamed-response.ts'

const TIMEOUT_MS = 10_000
/** TERMINATE returns once the query's internal topics are deleted. */
const CONTROL_TIMEOUT_MS = 60_000
const STATEMENTS_MAX = 1_000
const READING = ['SELECT', 'PRINT', 'SHOW', 'LIST', 'DESCRIBE', 'EXPLAIN', ...SESSION_KEYWORDS]
/** A statement without a keyword starts with a variable, which could be either. */
const DESTRUCTIVE = ['DROP', 'TERMINATE', 'SKIP', '']

interface Shared {
  readonly slots: ScanSlots
  readonly log: Log
}

/** A 401 must not end the user's session, which the broker has accepted. */
function rethrow(error: unknown, isUsersLogin: boolean): never {
  if (!(error instanceof ServerError) || error instanceof UnreachableServerError) throw error
  if (isUsersLogin && (error.status === 401 || error.status === 403))
    throw new HttpError(403, `The SQL server refused: ${error.message}`)
  throw new HttpError(error.status === 400 ? 404 : 502, error.message)
}

const isChange = ({ text }: ScriptStatement): boolean => !READING.includes(keywordOf(text))

/** Only a refusal, of the connection or of the request, shows that a statement was not executed. */
function wasRefused(error: unknown): boolean {
  if (error instanceof UnreachableServerError) return /\b(ECONNREFUSED|ENOTFOUND)\b/.test(error.message)
  return error instanceof ServerError && error.status >= 400 && error.status < 500
}

function allowedStatements(sql: string, isReadOnly: boolean): ScriptStatement[] {
  let statements: ScriptStatement[]
  try {
    statements = typedStatements(sql)
  } catch (error) {
    throw new HttpError(400, messageOf(error))
  }
  if (statements.length > STATEMENTS_MAX)
    throw new HttpError(400, `Run at most ${STATEMENTS_MAX} statements at once.`)
  if (isReadOnly && statements.some(isChange))
    throw new HttpError(403, `The console is in read-only mode, and runs only ${READING.join(', ')}.`)
  return statements
}

function eventOf(event: StatementEvent): SqlRunEvent {
  if (event.kind === 'entity') return { sections: sectionsOf(event.entity) }
  if (event.kind === 'warning') return { warning: event.warning }
  return event.kind === 'header' ? { header: event.header } : { rows: event.rows.map(textRow) }
}

async function run(
  call: Call<SqlRunInput>,
  statements: readonly ScriptStatement[],
  client: SqlClient,
  { slots, log }: Shared,
): Promise<void> {
  const { input, session, reply } = call
  const sql = new ClientSession(client)
  sql.properties.set('auto.offset.reset', input.from)
  const response = new StreamedResponse(reply, { 'content-type': 'application/x-ndjson' }, session)
  const lineOf = (event: SqlRunEvent): string => `${JSON.stringify(event)}\n`
  const confirm = statements.map(({ text }) => text).filter((text) => DESTRUCTIVE.includes(keywordOf(text)))
  if (confirm.length > 0 && !input.isConfirmed) return response.end(lineOf({ confirm }))

  const slot = slots.take(session, false)
  try {
    for (const [index, statement] of statements.entries())
      try {
        for await (const event of sql.execute(statement.text, response.signal))
          await response.write(lineOf(eventOf(event)))
        // Only its start, because values and properties can be secret.
        const start = /^[\w\s]{0,100}/.exec(statement.text)?.[0].trim()
        if (isChange(statement))
          log.info('Executed sql/run', { user: session.user, object: JSON.stringify({ statement: start }) })
        if (index + 1 < statements.length) await response.write(lineOf({ completed: index + 1 }))
      } catch (error) {
        const failure = errorAt(statement, response.signal.reason ?? error)
        const { message } = failure
        const isPlaced = statements.length === 1 || failure instanceof ScriptSyntaxError
        const isUnknown = isChange(statement) && !wasRefused(error)
        return response.end(
          lineOf({
            error: isPlaced ? message : `Line ${statement.line}: ${message}`,
            ...(isUnknown && { isUnknown }),
          }),
        )
      }
    response.end(lineOf({ executed: statements.length }))
  } finally {
    slot.close()
  }
}

const quoted = (id: string): string => `\`${id.replaceAll('`', '``')}\``

async function fetchDescription(
  { input, session }: Call<{ readonly id: string }>,
  client: SqlClient,
): Promise<QueryDescription> {
  const ksql = `EXPLAIN ${quoted(input.id)};`
  const [entity]: unknown[] = await client.statement({ ksql }, timeoutSignal(session.clock, TIMEOUT_MS))
  return (entity as { queryDescription: QueryDescription }).queryDescription
}

const LEFT_OUT = `Problems, errors and the processing log are left out. ${WITHHELD}`

function explanationOf(query: QueryDescription, maySeeRecords: boolean): OutputOf<'sql/query'> {
  return maySeeRecords
    ? querySections(query)
    : [...querySections(withoutRecords(query)), { lines: [LEFT_OUT] }]
}

function viewOf(query: QueryDescription, maySeeRecords: boolean): QueryView {
  const {
    problems = [],
    warnings = [],
    queryErrors,
    processingLog = [],
  } = maySeeRecords ? query : withoutRecords(query)
  const [facts, ...sections] = querySections(withoutRecords(query))
  const current = new Set(problems.map(({ message }) => message))
  return {
    state: query.state ?? 'RUNNING',
    canTerminate: query.sinks.length > 0,
    problems: problems.map(({ message, server }) =>
      server === undefined ? message : `On ${server}: ${message}`,
    ),
    skips: problems.flatMap(({ skip, message }) => (skip === undefined ? [] : { ...skip, message })),
    warnings: warnings
      .map(({ timestamp, message }) => ({ timestamp, message }))
      .sort((a, b) => a.timestamp - b.timestamp),
    pastErrors: queryErrors
      .map(({ timestamp, errorMessage: message }) => ({ timestamp, message }))
      .filter(({ message }) => !current.has(message)),
    processingLog,
    withheld: maySeeRecords ? null : LEFT_OUT,
    sections: facts === undefined ? sections : sections.toSpliced(1, 0, { ...facts, title: 'Details' }),
  }
}

/** Calls `read` with the login that shows the user what they may see. */
export async function readCatalog<Result>(
  router: Router,
  access: SqlAccess,
  session: Session,
  read: (client: SqlClient, maySeeRecords: boolean) => Promise<Result>,
): Promise<Result> {
  if (await session.rights.hasOnCluster('DESCRIBE_CONFIGS'))
    return await read(access.asConsole, await router.maySeeRecords(session)).catch((error) =>
      rethrow(error, false),
    )

  router.refuseIfMasked('SQL')
  // The server shows a user only the queries whose input they may read.
  return await read(await access.asUser(session), true).catch((error) => rethrow(error, true))
}

export function addSqlRoutes(router: Router, access: SqlAccess, shared: Shared): void {
  const add = router.requiring('request')
  const describing =
    <View>(present: (query: QueryDescription, maySeeRecords: boolean) => View) =>
    (call: Call<{ readonly id: string }>): Promise<View> =>
      readCatalog(router, access, call.session, async (client, maySeeRecords) =>
        present(await fetchDescription(call, client), maySeeRecords),
      )
  const control = async (ksql: string, session: Session): Promise<void> => {
    router.refuseIfMasked('Running SQL')
    const client = await access.forStatements(session)
    await client
      .statement({ ksql }, timeoutSignal(session.clock, CONTROL_TIMEOUT_MS))
      .catch((error) => rethrow(error, client !== access.asConsole))
  }

  add('sql', ({ session }) => readCatalog(router, access, session, fetchOverview))
  add('sql/query', describing(explanationOf))
  add('sql/query/status', describing(viewOf))
  add('sql/query/control', ({ input: { id, action }, session }) =>
    control(`${action} ${quoted(id)};`, session),
  )
  add('sql/query/skip', ({ input: { id, failure }, session }) =>
    control(`SKIP ${quoted(id)} '${failure.replaceAll("'", "''")}';`, session),
  )
  add('sql/plan', async ({ input }) =>
    allowedStatements(input.sql, router.cluster.isReadOnly).map((statement) => ({
      text: statement.text,
      line: statement.line,
      isChange: isChange(statement),
    })),
  )
  add('sql/run', async (call) => {
    // Chromium sends a POST again by itself, if a reused connection closes before the first byte of the response.
    if (!router.claimSubmission('sql/run', call))
      throw new HttpError(REPEATED_SCRIPT, 'The connection to the console was interrupted.')
    router.refuseIfMasked('Running SQL')
    const client = await access.forStatements(call.session)
    await run(call, allowedStatements(call.input.sql, router.cluster.isReadOnly), client, shared)
    return RESPONDED
  })
}
