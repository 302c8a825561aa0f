/** `POST /query` and `POST /query-stream`, which send the same rows in different forms. */

import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import { type Exchange, RESPONDED, type Routes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { isObject } from '../../common/http/json-body.ts'
import { SqlError } from '../errors.ts'
import { protobufMessages } from '../formats/serializers.ts'
import type { QueryResult, ResultRow } from '../server/results.ts'
import { splitStatements } from '../syntax/lexer.ts'
import { jsonWriter } from '../types/json-writers.ts'
import { printField, printType } from '../types/sql-types.ts'
import { openSession, type Services, type StatementRequest, statementRequest } from './context.ts'
import { apiError, errorBody, statementError } from './errors.ts'
import { JsonStream, lifetimeOf } from './streaming.ts'

export const DELIMITED = 'application/vnd.ksqlapi.delimited.v1'
const VERSION_1 = 'application/vnd.ksql.v1+json'
/** JSON too, in which each row is a Protobuf message in base64. */
const PROTOBUF = 'application/vnd.ksql.v1+protobuf'
const WARNING_INTERVAL_MS = 1_000

const values = s.array(s.unknown)
const warning = s.named('QueryWarning', s.object({ kind: s.string, count: s.natural, message: s.string }))
const queryOptions = {
  warnings: s.described(
    "Sends items with a warning, which ksqlDB's clients do not expect. Each replaces the last of its kind.",
    s.flag,
  ),
}
const version1Item = s.named(
  'QueryItem',
  s.object({
    header: s.optional(
      s.object({
        queryId: s.string,
        schema: s.string,
        protobufSchema: s.optional(s.string),
        keyColumns: s.optional(s.array(s.natural)),
      }),
    ),
    row: s.optional(
      s.object({
        columns: s.optional(values),
        protobufBytes: s.optional(s.string),
        tombstone: s.optional(s.boolean),
      }),
    ),
    warning: s.optional(warning),
    finalMessage: s.optional(s.string),
    warnings: s.optional(s.array(warning)),
    errorMessage: s.optional(apiError),
  }),
)
const version2Header = s.named(
  'QueryHeader',
  s.object({ queryId: s.nullable(s.string), columnNames: s.array(s.string), columnTypes: s.array(s.string) }),
)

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

/** How a row is written in the items of version 1, and what the header says of that. */
interface RowFormat {
  readonly protobufSchema?: string
  field(row: ResultRow): string
}

function jsonRows(result: QueryResult): RowFormat {
  const write = valuesWriter(result)
  return { field: (row) => `"columns":${write(row)}` }
}

function protobufRows({ columns }: QueryResult): RowFormat {
  const { schema, serialize } = protobufMessages(columns)
  return {
    protobufSchema: schema,
    field: ({ values }) => `"protobufBytes":"${serialize(values).toString('base64')}"`,
  }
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

  const { protobufSchema, field } = (type === PROTOBUF ? protobufRows : jsonRows)(result)
  const schema = result.columns.map((column) => printField(column) + (column.isKey ? ' KEY' : '')).join(', ')
  return {
    type,
    isArray: true,
    // `keyColumns` is an addition, with which a client can update a table's rows in place.
    header: [
      JSON.stringify({
        header: { queryId: result.id, schema, protobufSchema, keyColumns: result.keyColumns },
      }),
    ],
    rows: (batch) =>
      batch.map((row) => `{"row":{${field(row)}${row.isTombstone ? ',"tombstone":true' : ''}}}`),
    ending(finalMessage) {
      // Every client ignores a field that it does not know.
      const warnings = result.warnings?.all.length ? result.warnings.all : undefined
      return result.kind === 'table-pull' ? [] : [JSON.stringify({ finalMessage, warnings })]
    },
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
  body: StatementRequest,
  services: Services,
  stop: AbortController,
): Promise<QueryResult> {
  const { sql, session } = await openSession(body, services)
  const [first, second] = splitStatements(sql)
  if (first === undefined || second !== undefined) throw new SqlError('Send exactly one statement')
  const { statement, text } = session.parse(first.text, services.engine.catalog)
  if (statement.kind !== 'query' && statement.kind !== 'print')
    throw new SqlError('This route takes SELECT and PRINT. Send other statements to /ksql.')
  return await services.transient.start(statement, {
    text,
    config: session.config,
    caller: callerOf(request),
    stop,
  })
}

/** Each call returns the items for the warnings that have changed since the last. */
function warningItems({ warnings }: QueryResult): () => string[] {
  const sent = new Map<string, number>()
  return () => {
    const changed = warnings?.all.filter(({ kind, count }) => sent.get(kind) !== count) ?? []
    for (const { kind, count } of changed) sent.set(kind, count)
    return changed.map((warning) => JSON.stringify({ warning }))
  }
}

async function respond(
  reply: FastifyReply,
  result: QueryResult,
  encoding: Encoding & { readonly newWarnings: (() => string[]) | null },
  stop: AbortController,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): Promise<void> {
  const batches = result.batches[Symbol.asyncIterator]()
  // A pull query usually fails before its first rows, and can then still get an error status.
  let next = result.kind.endsWith('pull') ? await batches.next() : null

  const stream = new JsonStream(reply, encoding, clock, stop.signal)
  let count = 0
  let pending = encoding.header
  const { newWarnings } = encoding
  // A query that can read no record has no batch to send them with.
  const timer = newWarnings && repeat(clock, WARNING_INTERVAL_MS, () => stream.writeNow(newWarnings()))
  const end = (items: readonly string[]): void => {
    timer?.cancel()
    stream.end([...pending, ...(newWarnings?.() ?? []), ...items])
  }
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
    if (stop.signal.reason instanceof HttpError) throw stop.signal.reason
    // A pull query that was cut short must not look complete.
    if (stop.signal.aborted && result.kind.endsWith('pull'))
      throw new HttpError(50_303, 'The query was terminated.')
    end(encoding.ending(count === result.limit ? 'Limit Reached' : 'Query Completed'))
  } catch (error) {
    end([encoding.error(errorBody(error, log).body)])
  } finally {
    stop.abort()
    await batches.return?.()
  }
}

/** A mistake in the statement is reported with its text. */
function reportingErrors(routes: Routes, log: Log): Routes {
  return routes.around(async ({ request, reply }, next) => {
    try {
      return await next({})
    } catch (error) {
      const { status, body } = errorBody(error, log)
      if (reply.sent) return RESPONDED
      const statementText = isObject(request.body) ? (request.body.ksql ?? request.body.sql) : undefined
      const details = body.error_code === 40_001 && {
        '@type': 'statement_error',
        statementText,
        entities: [],
      }
      void reply.code(status).send({ ...body, ...details })
      return RESPONDED
    }
  })
}

export function addQueryRoutes(routes: Routes, services: Services, log: Log): void {
  const { clock } = services.engine.world
  const reporting = reportingErrors(routes, log)
  const running =
    (encodingOf: (result: QueryResult, accept: string) => Encoding) =>
    async ({
      request,
      reply,
      body,
      query,
    }: Exchange & {
      readonly body: StatementRequest
      readonly query: { readonly warnings: boolean }
    }): Promise<typeof RESPONDED> => {
      const stop = lifetimeOf(reply)
      const result = await start(request, body, services, stop)
      const accept = request.headers.accept ?? ''
      const encoding = accept.includes(PROTOBUF) ? version1(result, PROTOBUF) : encodingOf(result, accept)
      const newWarnings = query.warnings ? warningItems(result) : null
      await respond(reply, result, { ...encoding, newWarnings }, stop, { clock, log })
      return RESPONDED
    }

  reporting.add(
    'POST /query',
    {
      id: 'query',
      summary: 'Run one SELECT or PRINT, and stream its result as an array',
      query: queryOptions,
      body: statementRequest,
      response: s.described('PRINT responds with lines of text instead.', s.array(version1Item)),
      produces: ['application/json', VERSION_1, PROTOBUF, 'text/plain'],
      error: statementError,
    },
    running((result, accept) =>
      version1(result, accept.includes(VERSION_1) ? VERSION_1 : 'application/json'),
    ),
  )
  reporting.add(
    'POST /query-stream',
    {
      id: 'queryStream',
      summary: 'Run one SELECT or PRINT, and stream a header and its rows',
      query: queryOptions,
      body: statementRequest,
      response: s.described(
        'In the delimited form, each item is a line.',
        s.array(s.union(version2Header, values, apiError, version1Item)),
      ),
      produces: ['application/json', DELIMITED, VERSION_1, PROTOBUF, 'text/plain'],
      error: statementError,
    },
    running((result, accept) =>
      accept.includes(VERSION_1)
        ? version1(result, VERSION_1)
        : version2(result, !accept.includes(DELIMITED) && accept.includes('application/json')),
    ),
  )
  routes.add(
    'POST /close-query',
    { id: 'closeQuery', summary: 'End a push query', body: s.object({ queryId: s.string }), statuses: [200] },
    async ({ body, request }) => {
      if (!(await services.transient.terminate(body.queryId, callerOf(request))))
        throw new HttpError(40_000, 'No push query with this queryId runs on this server.')
    },
  )
}
