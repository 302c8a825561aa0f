/** `POST /inserts-stream`: a line with the target, and then a row per line. Each row is acknowledged once it is stored. */

import type { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { excerpt } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { isJsonObject, type Json } from '../../../serde/json.ts'
import { type Exchange, RESPONDED } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { isObject, parseJsonBody } from '../../common/http/json-body.ts'
import type { Rights } from '../../common/security/rights.ts'
import { requireSource } from '../catalog/catalog.ts'
import type { Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { SQL_LENGTH_MAX } from '../limits.ts'
import { type InsertedRow, insertableColumn, insertedRow } from '../planner/insert-values.ts'
import { authorizeInserting } from '../server/authorization.ts'
import { Cursor } from '../syntax/cursor.ts'
import { jsonReader, readJson } from '../types/json-readers.ts'
import type { Field, SqlType } from '../types/sql-types.ts'
import type { Services } from './context.ts'
import { createRoutes, errorBody } from './errors.ts'
import { DELIMITED } from './query-routes.ts'
import { JsonStream, lifetimeOf } from './streaming.ts'

const NEWLINE = 0x0a

const acknowledgement = s.named(
  'InsertAcknowledgement',
  s.object({
    status: s.choice(['ok', 'error']),
    seq: s.natural,
    '@type': s.optional(s.string),
    error_code: s.optional(s.integer),
    message: s.optional(s.string),
  }),
)

/** The lines that each chunk completes. */
async function* linesOf(body: Readable): AsyncGenerator<Buffer[]> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of body.iterator({ destroyOnReturn: false })) {
    rest = Buffer.concat([rest, chunk as Buffer])
    const lines: Buffer[] = []
    for (let end = rest.indexOf(NEWLINE); end >= 0; end = rest.indexOf(NEWLINE)) {
      lines.push(rest.subarray(0, end))
      rest = rest.subarray(end + 1)
    }
    yield lines
    if (rest.length > SQL_LENGTH_MAX)
      throw new HttpError(41_300, `A line is longer than ${SQL_LENGTH_MAX} bytes.`)
  }
  yield [rest]
}

/** A topic's records may have more fields than a struct. An inserted row would lose them. */
function checkFields(json: Json | undefined, type: SqlType, column: string): void {
  if (type.kind === 'ARRAY' && Array.isArray(json))
    for (const item of json) checkFields(item, type.item, column)
  if (json === undefined || !isJsonObject(json)) return
  if (type.kind === 'MAP') for (const item of Object.values(json)) checkFields(item, type.value, column)
  if (type.kind !== 'STRUCT') return

  const named = (wanted: string): Field | undefined => type.fields.find(({ name }) => name === wanted)
  for (const [property, item] of Object.entries(json)) {
    const field = named(property) ?? named(property.toUpperCase())
    if (field === undefined) throw new SqlError(`Column ${column} has no field ${excerpt(property)}`)
    checkFields(item, field.type, column)
  }
}

/** A name is in upper case unless it has quotes, or a column has exactly that name. */
function rowOf(json: Json, source: Source): InsertedRow {
  if (!isJsonObject(json)) throw new SqlError('A row must be a JSON object')
  const values = Object.entries(json).map(([written, value]) => {
    const isExact = source.columns.some(({ name }) => name === written)
    const { name, type } = insertableColumn(
      source,
      isExact ? written : (/^([`"])(.*)\1$/.exec(written)?.[2] ?? written.toUpperCase()),
    )
    checkFields(value, type, name)
    return [name, jsonReader(type)(value)] as const
  })
  return insertedRow(source, new Map(values))
}

interface Target {
  readonly source: Source
  insert(json: Json): Promise<unknown>
}

async function openTarget(line: Buffer, { engine }: Services, rights: Rights): Promise<Target> {
  const options = parseJsonBody(line)
  if (!isObject(options) || typeof options.target !== 'string')
    throw new HttpError(40_000, 'The first line must be a JSON object with a "target".')
  const source = requireSource(await engine.commands.catchUp(), new Cursor(options.target).peek().text)
  await authorizeInserting(source, rights)
  const write = await engine.openWriter(source)
  return { source, insert: (json) => write(rowOf(json, source)) }
}

/** Stops at the first invalid row. Returns the acknowledgements, and whether all rows were stored. */
async function insertAll(
  lines: readonly Buffer[],
  insert: (json: Json) => Promise<unknown>,
  firstSeq: number,
  log: Log,
): Promise<{ acks: string[]; isOk: boolean }> {
  const failed = (seq: number, error: unknown): object => ({
    status: 'error',
    seq,
    ...errorBody(error, log).body,
  })
  const outcomes: (object | Promise<object>)[] = []
  for (const line of lines) {
    const seq = firstSeq + outcomes.length
    try {
      outcomes.push(
        insert(parseJsonBody(line, readJson) as Json).then(
          () => ({ status: 'ok', seq }),
          (error: unknown) => failed(seq, error),
        ),
      )
    } catch (error) {
      outcomes.push(failed(seq, error))
      break
    }
  }
  const acks = await Promise.all(outcomes)
  return { acks: acks.map((ack) => JSON.stringify(ack)), isOk: acks.every((ack) => !('message' in ack)) }
}

async function insertStream(
  { request, reply }: Exchange,
  services: Services,
  log: Log,
): Promise<typeof RESPONDED> {
  const isArray = request.headers.accept === 'application/json'
  const encoding = { type: isArray ? 'application/json' : DELIMITED, isArray }
  const { rights } = callerOf(request)
  let target: Target | undefined
  let stream: JsonStream | undefined
  let seq = 0

  try {
    for await (const all of linesOf(request.raw)) {
      const lines = all.filter((line) => line.toString().trim() !== '')
      if (target === undefined && lines.length === 0) continue
      target ??= await openTarget(lines.shift() as Buffer, services, rights)
      stream ??= new JsonStream(reply, encoding, services.engine.world.clock, lifetimeOf(reply).signal)

      // The request may outlast the right.
      await authorizeInserting(target.source, rights)
      const { acks, isOk } = await insertAll(lines, target.insert, seq, log)
      seq += acks.length
      await stream.write(acks)
      if (!isOk) break
    }
    if (stream === undefined) throw new HttpError(40_000, 'The body is empty.')
    stream.end()
  } catch (error) {
    if (stream === undefined) throw error
    if (!request.raw.destroyed || request.raw.complete)
      stream.end([JSON.stringify({ status: 'error', seq, ...errorBody(error, log).body })])
  } finally {
    request.raw.resume()
  }
  return RESPONDED
}

export async function addInsertsRoute(parent: FastifyInstance, services: Services, log: Log): Promise<void> {
  await parent.register(async (app) => {
    app.removeAllContentTypeParsers()
    app.addContentTypeParser(/^application\/(json|vnd\.ksql)/, (_request, body, done) => done(null, body))
    createRoutes(app)
      .requiring('request')
      .add(
        'POST /inserts-stream',
        {
          id: 'insertRows',
          summary: 'Insert rows, each of which is acknowledged when it is stored',
          body: s.described(
            'The first line. Each further line is a row, as an object.',
            s.object({ target: s.string }),
          ),
          readsOwnBody: true,
          response: s.described('In the delimited form, each item is a line.', s.array(acknowledgement)),
          produces: ['application/json', DELIMITED],
        },
        (exchange) => insertStream(exchange, services, log),
      )
  })
}
