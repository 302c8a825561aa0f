/** `POST /ksql`. */

import type { Log } from '../../../runtime/log.ts'
import { type Routes, Verbatim } from '../../common/http/api/routes.ts'
import { callerOf } from '../../common/http/caller.ts'
import { splitStatements } from '../syntax/lexer.ts'
import { openSession, type Services, statementRequest } from './context.ts'
import { entities, type ResponseEntity } from './entities.ts'
import { errorBody, statementError } from './errors.ts'
import { executeStatement } from './statements.ts'
import { lifetimeOf } from './streaming.ts'

/** What an error response says about how far the request got. */
interface Progress {
  readonly progress: { statementText: string; readonly entities: ResponseEntity[] }
}

/** A connector's properties have passwords. */
function masked(text: string): string {
  return /^CREATE\s+(SOURCE|SINK)\s+CONNECTOR/i.test(text)
    ? text.replace(/(=\s*)'(?:[^']|'')*'/g, "$1'[string]'")
    : text
}

export function addStatementRoute(routes: Routes, services: Services, log: Log): void {
  const reporting = routes.around<Progress>(async (_call, next) => {
    const progress = { statementText: '', entities: [] }
    try {
      return await next({ progress })
    } catch (error) {
      const { status, body } = errorBody(error, log)
      return new Verbatim(JSON.stringify({ ...body, '@type': 'statement_error', ...progress }), status)
    }
  })

  reporting.add(
    'POST /ksql',
    {
      id: 'executeStatements',
      summary: 'Execute statements, in order',
      body: statementRequest,
      response: entities,
      error: statementError,
    },
    async ({ body, request, reply, progress }) => {
      const { sql, session } = await openSession(body, services)
      const context = { ...services, caller: callerOf(request), session, signal: lifetimeOf(reply).signal }
      const statements = splitStatements(sql)
      await services.engine.commands.catchUp()

      for (const { text: written } of statements) {
        progress.statementText = masked(written)
        const { statement, text } = session.parse(written, services.engine.catalog)
        const entity = await executeStatement(statement, text, context)
        if (entity !== null) progress.entities.push({ ...entity, statementText: masked(text), warnings: [] })
      }
      return progress.entities
    },
  )
}
