/** What a request's statements are executed with. */

import * as s from '../../common/http/api/schema.ts'
import type { HttpCaller } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Engine } from '../server/engine.ts'
import type { TransientQueries } from '../server/transient-queries.ts'
import { Session } from '../session.ts'
import type { ConnectorStatements } from './connectors.ts'

export interface Services {
  readonly engine: Engine
  readonly transient: TransientQueries
  readonly connect: ConnectorStatements
}

export interface StatementContext extends Services {
  readonly caller: HttpCaller
  readonly session: Session
  /** Aborts when the client has left. */
  readonly signal: AbortSignal
}

const text = s.rewritten((value) => (typeof value === 'string' ? value : undefined), s.optional(s.string))
const values = s.withDefault(s.record(s.scalar), {})

/** `/ksql` and `/query` name the fields differently from `/query-stream`, and clients mix them up. */
export const statementRequest = s.named(
  'StatementRequest',
  s.object({
    ksql: s.described('The SQL.', text),
    sql: s.described('Another name for ksql.', text),
    streamsProperties: values,
    properties: s.described('Another name for streamsProperties.', values),
    sessionVariables: values,
    commandSequenceNumber: s.described(
      'The server first applies the commands up to this one.',
      s.withDefault(
        s.custom(s.integer.json, 'a number', (value) => Number(value)),
        -1,
      ),
    ),
  }),
)

export type StatementRequest = s.Infer<typeof statementRequest>

export async function openSession(
  request: StatementRequest,
  { engine }: Services,
): Promise<{ sql: string; session: Session }> {
  const sql = request.ksql ?? request.sql
  if (sql === undefined)
    throw new HttpError(40_000, 'The body must be a JSON object with the statement in "ksql" or "sql".')

  const session = new Session(engine.config.defaults)
  for (const [name, value] of [request.streamsProperties, request.properties].flatMap(Object.entries))
    session.set({ scope: 'property', name, value })
  for (const [name, value] of Object.entries(request.sessionVariables))
    session.set({ scope: 'variable', name, value })

  if (request.commandSequenceNumber >= engine.catalog.sequence) await engine.commands.catchUp()
  return { sql, session }
}
