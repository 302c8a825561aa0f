/** What a request's statements are executed with. */
import { HttpError } from '../../common/http/errors.ts'
import { isObject } from '../../common/http/json-body.ts'
import type { Engine } from '../server/engine.ts'
import type { TransientQueries } from '../server/transient-queries.ts'
import { Session } from '../session.ts'
import type { ConnectClient } from './connectors.ts'

export interface Services {
  readonly engine: Engine
  readonly transient: TransientQueries
  readonly connect: ConnectClient
}

export interface StatementContext extends Services {
  readonly session: Session
  /** Aborts when the client has left. */
  readonly signal: AbortSignal
}

function entriesOf(body: Readonly<Record<string, unknown>>, field: string): [string, string][] {
  const given = body[field] ?? {}
  if (!isObject(given)) throw new HttpError(40_000, `${field} must be an object.`)
  return Object.entries(given).map(([name, value]) => {
    if (typeof value === 'object')
      throw new HttpError(40_000, `The values of ${field} must be strings, numbers or booleans.`)
    return [name, String(value)]
  })
}

/** `/ksql` and `/query` name the fields differently from `/query-stream`, and clients mix them up. */
export async function openSession(
  body: unknown,
  { engine }: Services,
): Promise<{ sql: string; session: Session }> {
  const sql = isObject(body) ? (body.ksql ?? body.sql) : undefined
  if (!isObject(body) || typeof sql !== 'string')
    throw new HttpError(40_000, 'The body must be a JSON object with the statement in "ksql" or "sql".')
  const session = new Session(engine.config.defaults)
  for (const [name, value] of [...entriesOf(body, 'streamsProperties'), ...entriesOf(body, 'properties')])
    session.set({ scope: 'property', name, value })
  for (const [name, value] of entriesOf(body, 'sessionVariables'))
    session.set({ scope: 'variable', name, value })
  if (Number(body.commandSequenceNumber ?? -1) >= engine.catalog.sequence) await engine.commands.catchUp()
  return { sql, session }
}
