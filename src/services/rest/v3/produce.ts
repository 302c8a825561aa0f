/** v3: streaming produce. Each record gets one line, in order, and a bad record does not stop the stream. */
import { once } from 'node:events'
import type { OutgoingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { TopicDetails } from '../../../client/admin/topics.ts'
import type { Log } from '../../../runtime/log.ts'
import { parseJsonBody } from '../../common/http/json-body.ts'
import { mapRestError, restError } from '../errors.ts'
import { Fields, parseExactly } from '../input.ts'
import { restLimits } from '../limits.ts'
import { encodePlain, FORMATS, SCHEMA_TYPE_OF } from '../records/formats.ts'
import { headersOf } from '../records/headers.ts'
import { framed, requireEncoders, type SchemaEncoders } from '../records/schema-encoder.ts'
import { partitionIn, topicOf } from '../router.ts'
import { splitObjects } from './json-stream.ts'
import type { AddClusterRoute, ClusterCall } from './resources.ts'

interface Part {
  readonly payload: Buffer | null
  readonly type: string | undefined
  readonly subject?: string
  register(): Promise<number | null>
}

const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/

/** Without a type, the data is encoded with a registered schema. */
async function encodePart(
  part: Fields | undefined,
  defaultSubject: string,
  encoders: SchemaEncoders | null,
): Promise<Part> {
  const format = part?.choice('type', FORMATS)
  const data = part?.raw('data') ?? null
  const plain = { type: format?.toUpperCase(), register: async () => null }
  if (part === undefined || data === null) return { ...plain, payload: null }
  if (format !== undefined && SCHEMA_TYPE_OF[format] === undefined)
    return { ...plain, payload: encodePlain(format, data, part.pathOf('data')) }
  // The other strategies need the record's name, which `subject` can supply.
  if (part.text('subject') === undefined) part.choice('subject_name_strategy', ['TOPIC_NAME'])
  const subject = part.text('subject') ?? defaultSubject
  const choice = {
    subject,
    id: part.integer('schema_id', 1),
    text: part.text('schema'),
    version: part.integer('schema_version', 1),
  }
  const { schemaType, encode, register } = await requireEncoders(encoders).of({
    ...choice,
    schemaType: format && SCHEMA_TYPE_OF[format],
  })
  return {
    payload: encode(data, part.pathOf('data')),
    type: schemaType === 'JSON' ? 'JSONSCHEMA' : schemaType,
    subject,
    register,
  }
}

function timestampOf(record: Fields): number | undefined {
  const text = record.raw('timestamp')
  if (typeof text !== 'string') return record.integer('timestamp')
  if (ISO_TIME.test(text) && Date.parse(text) >= 0) return Date.parse(text)
  throw restError('badRequest', 'timestamp must be a time with a zone, such as 2030-01-31T12:00:00Z.')
}

/** Resolves when the record is in the producer, so that records keep their order. `delivered` has its result. */
async function sendRecord(
  call: ClusterCall,
  topic: TopicDetails,
  bytes: Buffer,
  encoders: SchemaEncoders | null,
): Promise<{ delivered: Promise<object> }> {
  const record = new Fields(parseJsonBody(bytes, parseExactly))
  const [partition, headers, timestampMs] = [
    record.integer('partition_id'),
    headersOf(record),
    timestampOf(record),
  ]
  if (partition !== undefined) partitionIn(topic, partition)
  const parts = [
    await encodePart(record.object('key'), `${topic.name}-key`, encoders),
    await encodePart(record.object('value'), `${topic.name}-value`, encoders),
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
    headers,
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

async function produceStream(call: ClusterCall, encoders: SchemaEncoders | null, log: Log): Promise<void> {
  const { request, reply } = call
  const topic = await topicOf(call)
  const signal = call.signal()
  const response = reply.hijack().raw.writeHead(200, reply.getHeaders() as OutgoingHttpHeaders)
  const failure = (error: unknown): object => {
    const known = mapRestError(error)
    if (known === null && !signal.aborted)
      log.error('Failed to produce a record', { error: (error as Error).stack })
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
}

/** The route's scope must pass the request's stream as its body. */
export function addStreamingProduce(route: AddClusterRoute, encoders: SchemaEncoders | null, log: Log): void {
  route('POST /topics/:topic/records', 'Produce a stream of records', (call) =>
    produceStream(call, encoders, log),
  )
}
