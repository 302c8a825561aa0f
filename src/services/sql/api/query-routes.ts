/** `POST /query` and `POST /query-stream`, which send the same rows in different forms. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Log } from '../../../runtime/log.ts'
import { HttpError } from '../../common/http/errors.ts'
import { isObject } from '../../common/http/json-body.ts'
import { SqlError } from '../errors.ts'
import type { QueryResult, ResultRow } from '../server/results.ts'
import { splitStatements } from '../syntax/lexer.ts'
import { jsonWriter } from '../types/json-writers.ts'
import { printField, printType } from '../types/sql-types.ts'
import { openSession, type Services } from './context.ts'
import { errorBody } from './errors.ts'
import { JsonStream, lifetimeOf } from './streaming.ts'

export const DELIMITED = 'application/vnd.ksqlapi.delimited.v1'
const VERSION_1 = 'application/vnd.ksql.v1+json'

interface Encoding {
  readonly type: string
  readonly isArray: boolean
  readonly header: readonly string[]
  rows(batch: readonly ResultRow[]): string[]
  ending(message: string): string[]
  error(body: object): string
}

function valuesWriter({ columns }: QueryResult): (row: ResultRow) => string {
  const writers = columns.map(({ type }) => jsonWriter(type, 'text'))
  return ({ values }) => `[${writers.map((write, index) => write(values[index] ?? null)).join()}]`
}

function version1(result: QueryResult, type: string): Encoding {
  if (result.kind === 'print')
    return {
      type: 'text/plain; charset=utf-8',
      isArray: false,
      header: [],
      rows: (batch) => batch.map(({ values }) => String(values[0])),
      ending: () => [],
      error: JSON.stringify,
    }
  const write = valuesWriter(result)
  const schema = result.columns.map((column) => printField(column) + (column.isKey ? ' KEY' : '')).join(', ')
  return {
    type,
    isArray: true,
    // `keyColumns` is an addition, with which a client can update a table's rows in place.
    header: [JSON.stringify({ header: { queryId: result.id, schema, keyColumns: result.keyColumns } })],
    rows: (batch) =>
      batch.map((row) => `{"row":{"columns":${write(row)}${row.isTombstone ? ',"tombstone":true' : ''}}}`),
    ending: (finalMessage) => (result.kind === 'table-pull' ? [] : [JSON.stringify({ finalMessage })]),
    error: (errorMessage) => JSON.stringify({ errorMessage }),
  }
}

/** It has no way to send a tombstone. Clients tell a push query by its id. */
function version2(result: QueryResult, isArray: boolean): Encoding {
  const { id, kind, columns } = result
  const write = valuesWriter(result)
  return {
    type: isArray ? 'application/json' : DELIMITED,
    isArray,
    header: [
      JSON.stringify({
        queryId: kind.endsWith('pull') ? null : id,
        columnNames: columns.map(({ name }) => name),
        columnTypes: columns.map(({ type }) => printType(type)),
      }),
    ],
    rows: (batch) => batch.filter(({ isTombstone }) => !isTombstone).map(write),
    ending: () => [],
    error: JSON.stringify,
  }
}

async function start(
  request: FastifyRequest,
  services: Services,
  stop: AbortController,
): Promise<QueryResult> {
  if (request.headers.accept?.includes('protobuf'))
    throw new HttpError(40_600, 'Results are sent only as JSON.')
  const { sql, session } = await openSession(request.body, services)
  const [first, second] = splitStatements(sql)
  if (first === undefined || second !== undefined) throw new SqlError('Send exactly one statement')
  const { statement, text } = session.parse(first.text, services.engine.catalog)
  if (statement.kind !== 'query' && statement.kind !== 'print')
    throw new SqlError('This route takes SELECT and PRINT. Send other statements to /ksql.')
  return await services.transient.start(statement, text, session.config, stop)
}

async function respond(
  reply: FastifyReply,
  result: QueryResult,
  encoding: Encoding,
  stop: AbortController,
  log: Log,
): Promise<void> {
  const batches = result.batches[Symbol.asyncIterator]()
  // A pull query usually fails before its first rows, and can then still get an error status.
  let next = result.kind.endsWith('pull') ? await batches.next() : null
  const stream = new JsonStream(reply, encoding.type, encoding.isArray, stop.signal)
  let count = 0
  let pending = encoding.header
  try {
    if (next === null) {
      reply.raw.flushHeaders?.()
      await stream.write(pending)
      pending = []
    }
    for (next ??= await batches.next(); !next.done; next = await batches.next()) {
      count += next.value.length
      await stream.write([...pending, ...encoding.rows(next.value)])
      pending = []
    }
    // A pull query that was cut short must not look complete.
    if (stop.signal.aborted && result.kind.endsWith('pull'))
      throw new HttpError(50_303, 'The query was terminated.')
    stream.end([...pending, ...encoding.ending(count === result.limit ? 'Limit Reached' : 'Query Completed')])
  } catch (error) {
    stream.end([...pending, encoding.error(errorBody(error, log).body)])
  } finally {
    stop.abort()
    await batches.return?.()
  }
}

export function addQueryRoutes(app: FastifyInstance, services: Services, log: Log): void {
  const route = (path: string, encodingOf: (result: QueryResult, accept: string) => Encoding): void => {
    app.post(path, async (request, reply) => {
      const stop = lifetimeOf(reply)
      try {
        const result = await start(request, services, stop)
        await respond(reply, result, encodingOf(result, request.headers.accept ?? ''), stop, log)
      } catch (error) {
        const { status, body } = errorBody(error, log)
        const statementText = isObject(request.body) ? (request.body.ksql ?? request.body.sql) : undefined
        if (!reply.sent)
          await reply
            .code(status)
            .send(
              body.error_code === 40_001
                ? { ...body, '@type': 'statement_error', statementText, entities: [] }
                : body,
            )
      }
    })
  }
  route('/query', (result, accept) =>
    version1(result, accept.includes(VERSION_1) ? VERSION_1 : 'application/json'),
  )
  route('/query-stream', (result, accept) =>
    accept.includes(VERSION_1)
      ? version1(result, VERSION_1)
      : version2(result, !accept.includes(DELIMITED) && accept.includes('application/json')),
  )
  app.post('/close-query', async ({ body }, reply) => {
    const id = isObject(body) ? body.queryId : undefined
    if (typeof id !== 'string' || !services.transient.terminate(id))
      throw new HttpError(40_000, 'No push query with this queryId runs on this server.')
    return await reply.send()
  })
}
