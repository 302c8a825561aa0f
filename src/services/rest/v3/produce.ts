/** v3: streaming produce. Each record gets one line, in order, and a bad record does not stop the stream. */

import { once } from 'node:events'
import type { OutgoingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { TopicDetails } from '../../../client/index.ts'
import { toError } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { errorBody } from '../../common/http/api/openapi.ts'
import { RESPONDED } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { parseJsonBody } from '../../common/http/json-body.ts'
import type { Caller } from '../callers.ts'
import { mapRestError, restError } from '../errors.ts'
import { restLimits } from '../limits.ts'
import { encodePlain, FORMATS, parseExactly, SCHEMA_TYPE_OF } from '../records/formats.ts'
import { headers, withTraceContext } from '../records/headers.ts'
import { framed, requireEncoders, type SchemaEncoders } from '../records/schema-encoder.ts'
import { fetchTopic, partitionIn } from '../router.ts'
import { splitObjects } from './json-stream.ts'
import type { ClusterCall, ClusterRoutes } from './resources.ts'

interface Part {
  readonly payload: Buffer | null
  readonly type: string | undefined
  readonly subject?: string
  register(): Promise<number | null>
}

const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/

const time = s.custom({ type: 'string', format: 'date-time' }, 'a time', (text) => {
  if (typeof text !== 'string') return undefined
  if (ISO_TIME.test(text) && Date.parse(text) >= 0) return Date.parse(text)
  throw restError('badRequest', 'timestamp must be a time with a zone, such as 2030-01-31T12:00:00Z.')
})
const timestamp: s.Schema<number> = {
  json: s.union(time, s.natural).json,
  read: (value, path) => (typeof value === 'string' ? time : s.natural).read(value, path),
}

const contents = s.object({
  type: s.optional(s.choice(FORMATS.map((format) => format.toUpperCase()))),
  data: s.unknown,
})
const schemaChoice = s.object({
  subject: s.optional(s.string),
  subject_name_strategy: s.described('Without subject, it must be TOPIC_NAME.', s.optional(s.string)),
  schema_id: s.optional(s.between(1)),
  schema: s.optional(s.string),
  schema_version: s.optional(s.between(1)),
})

/** Clients fill the fields of `schemaChoice` with zeros for the plain types, so those are read only when they apply. */
const part = s.named(
  'RecordPart',
  s.custom(s.object({ ...contents.fields, ...schemaChoice.fields }).json, 'a JSON object', (value, path) => ({
    ...contents.read(value, path),
    path,
    readChoice: () => schemaChoice.read(value, path),
  })),
)
const streamedRecord = s.object({
  partition_id: s.optional(s.natural),
  headers,
  timestamp: s.optional(timestamp),
  key: s.optional(part),
  value: s.optional(part),
})

const storedPart = s.optional(
  s.object({
    type: s.optional(s.string),
    subject: s.optional(s.string),
    schema_id: s.optional(s.integer),
    size: s.integer,
  }),
)
const delivery = s.object({
  error_code: s.integer,
  cluster_id: s.string,
  topic_name: s.string,
  partition_id: s.integer,
  offset: s.integer,
  timestamp: s.string,
  key: storedPart,
  value: storedPart,
})

/** Without a type, the data is encoded with a registered schema. */
async function encodePart(
  given: s.Infer<typeof part> | undefined,
  defaultSubject: string,
  { rights }: Caller,
  encoders: SchemaEncoders | null,
): Promise<Part> {
  const format = FORMATS.find((one) => one === given?.type?.toLowerCase())
  const plain = { type: given?.type, register: async () => null }
  if (given === undefined || given.data === null) return { ...plain, payload: null }
  if (format !== undefined && SCHEMA_TYPE_OF[format] === undefined)
    return { ...plain, payload: encodePlain(format, given.data, `${given.path}.data`) }

  const choice = given.readChoice()
  // The other strategies need the record's name, which `subject` can supply.
  if (choice.subject === undefined)
    s.optional(s.choice(['TOPIC_NAME'])).read(
      choice.subject_name_strategy,
      `${given.path}.subject_name_strategy`,
    )

  const subject = choice.subject ?? defaultSubject
  const { schemaType, encode, register } = await requireEncoders(encoders).of(
    {
      schemaType: format && SCHEMA_TYPE_OF[format],
      subject,
      id: choice.schema_id,
      text: choice.schema,
      version: choice.schema_version,
    },
    rights,
  )
  const type = schemaType === 'JSON' ? 'JSONSCHEMA' : schemaType
  return { payload: encode(given.data, `${given.path}.data`), type, subject, register }
}

/** Resolves when the record is in the producer, so that records keep their order. `delivered` has its result. */
async function sendRecord(
  call: ClusterCall,
  topic: TopicDetails,
  bytes: Buffer,
  encoders: SchemaEncoders | null,
): Promise<{ delivered: Promise<s.Infer<typeof delivery>> }> {
  const record = streamedRecord.read(parseJsonBody(bytes, parseExactly), '')
  const { partition_id: partition, timestamp: timestampMs } = record
  if (partition !== undefined) partitionIn(topic, partition)

  const parts = [
    await encodePart(record.key, `${topic.name}-key`, call.caller, encoders),
    await encodePart(record.value, `${topic.name}-value`, call.caller, encoders),
  ]
  const [key, value] = await Promise.all(
    parts.map(async ({ payload, register, type, subject }) => {
      const id = await register()
      const stored = framed(id, payload)
      return {
        stored,
        result:
          stored === null ? undefined : { type, subject, schema_id: id ?? undefined, size: stored.length },
      }
    }),
  )

  const { producer } = call.caller
  if (!producer.hasRoom) await producer.ready()
  const sent = producer.send(topic.name, {
    key: key?.stored,
    value: value?.stored ?? null,
    partition,
    headers: withTraceContext(record.headers, call.request),
    timestampMs,
  })
  const names = { error_code: 200, cluster_id: call.clusterId, topic_name: topic.name }
  return {
    delivered: sent.then(({ partition: partition_id, offset, timestampMs: timeMs }) => ({
      ...names,
      partition_id,
      offset,
      timestamp: new Date(timeMs).toISOString(),
      key: key?.result,
      value: value?.result,
    })),
  }
}

async function produceStream(
  call: ClusterCall,
  topic: TopicDetails,
  encoders: SchemaEncoders | null,
  log: Log,
): Promise<typeof RESPONDED> {
  const { request, reply } = call
  const signal = call.signal()
  const response = reply.hijack().raw.writeHead(200, reply.getHeaders() as OutgoingHttpHeaders)
  const failure = (error: unknown): object => {
    const known =
      error instanceof s.InvalidField ? restError('badRequest', error.message) : mapRestError(error)
    if (known === null && !signal.aborted)
      log.error('Failed to produce a record', { error: toError(error).stack })
    // In a stream, the original reports every invalid record as 400.
    return {
      error_code: known?.status === 422 ? 400 : (known?.errorCode ?? 500),
      message: known?.message ?? 'Internal Server Error',
    }
  }

  let written: Promise<unknown> = Promise.resolve()
  let count = 0
  const report = (result: Promise<object>): void => {
    const line = result.catch(failure)
    written = written.then(async () => response.write(`${JSON.stringify(await line)}\r\n`))
  }

  try {
    const chunks = (request.body as Readable | undefined)?.iterator({ destroyOnReturn: false }) ?? request.raw
    for await (const bytes of splitObjects(chunks, restLimits.bodyBytesMax)) {
      signal.throwIfAborted()
      const { delivered } = await sendRecord(call, topic, bytes, encoders).catch((error: unknown) => ({
        delivered: Promise.resolve(failure(error)),
      }))
      report(delivered)
      if (++count % restLimits.streamedRecordsInFlightMax === 0) await written
      if (response.writableLength > restLimits.streamedResultBytesMax)
        await once(response, 'drain', { signal })
    }
  } catch (error) {
    report(Promise.reject(error))
    // The rest is discarded, so that a client that is still sending can read the result.
    request.raw.resume()
  }

  await written
  response.end()
  return RESPONDED
}

/** The route's scope must pass the request's stream as its body. */
export function addStreamingProduce(routes: ClusterRoutes, encoders: SchemaEncoders | null, log: Log): void {
  routes.add(
    'POST /topics/:topic/records',
    {
      id: 'produceStream',
      summary: 'Produce a stream of records',
      body: streamedRecord,
      readsOwnBody: true,
      response: s.union(delivery, errorBody),
    },
    async (call) => produceStream(call, await fetchTopic(call), encoders, log),
  )
}
