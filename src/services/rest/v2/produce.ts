/** v2: produces a batch. Every record is validated before any is sent. */
import { ClientError } from '../../../client/client-error.ts'
import { DeliveryError, type ProducerRecord, type RecordMetadata } from '../../../client/producer/producer.ts'
import { HttpError } from '../../common/http/errors.ts'
import { mapRestError, restError } from '../errors.ts'
import type { Fields } from '../input.ts'
import { encodePlain, type Format, formatOfMediaType, SCHEMA_TYPE_OF } from '../records/formats.ts'
import { headersOf } from '../records/headers.ts'
import { framed, requireEncoders, type SchemaEncoders } from '../records/schema-encoder.ts'
import { type AddRoute, type Call, partitionIn, topicOf } from '../router.ts'

interface Column {
  readonly payloads: readonly (Buffer | null)[]
  /** Resolves to the schema's id, or to null without a schema. */
  register(): Promise<number | null>
}

/** Encodes the keys or the values of all records. */
async function encodeColumn(
  call: Call,
  format: Format,
  field: 'key' | 'value',
  records: readonly Fields[],
  encoders: SchemaEncoders | null,
): Promise<Column> {
  const encodeAll = (encode: (data: unknown, path: string) => Buffer): (Buffer | null)[] =>
    records.map((record) =>
      record.raw(field) === null ? null : encode(record.raw(field), record.pathOf(field)),
    )
  const schemaType = SCHEMA_TYPE_OF[format]
  const [id, text] = [call.body().integer(`${field}_schema_id`, 1), call.body().text(`${field}_schema`)]
  if (schemaType === undefined || (id === undefined && text === undefined)) {
    if (schemaType !== undefined && records.some((record) => record.raw(field) !== null))
      throw restError(
        `${field}SchemaMissing`,
        `Request includes ${field}s but does not include ${field}_schema or ${field}_schema_id.`,
      )
    return {
      payloads: encodeAll((data, path) => encodePlain(format, data, path)),
      register: async () => null,
    }
  }
  const encoder = await requireEncoders(encoders).of({
    schemaType,
    subject: `${call.path.requiredText('topic')}-${field}`,
    id,
    text,
  })
  return { payloads: encodeAll(encoder.encode), register: encoder.register }
}

/** An error that is the same for every record, such as a missing right, becomes the response's. */
async function send(
  { caller, signal }: Call,
  topic: string,
  records: readonly ProducerRecord[],
): Promise<readonly unknown[]> {
  if (!caller.producer.hasRoom) await caller.producer.ready({ signal: signal() })
  return await caller.producer.send(topic, records).catch((error: unknown) => {
    const results = error instanceof DeliveryError ? error.results : undefined
    const isRefusal = [401, 403, 404].includes(mapRestError(error)?.status ?? 0)
    if (results === undefined || (isRefusal && results.every((result) => result instanceof Error)))
      throw error
    return results
  })
}

function offsetBody(result: unknown) {
  if (result instanceof ClientError)
    return {
      partition: null,
      offset: null,
      error_code: result.retriable ? 50003 : 50002,
      error: result.message,
    }
  return {
    partition: (result as RecordMetadata).partition,
    offset: (result as RecordMetadata).offset,
    error_code: null,
    error: null,
  }
}

async function produce(call: Call, encoders: SchemaEncoders | null): Promise<unknown> {
  const { request, path } = call
  const type = request.headers['content-type'] ?? ''
  const format = formatOfMediaType(type) ?? (type.includes('vnd.kafka.v2') ? 'binary' : undefined)
  if (format === undefined)
    throw new HttpError(415, 'Content-Type must name a format, as application/vnd.kafka.json.v2+json does.')
  const records = call.body().objects('records')
  if (records.length === 0) throw restError('unprocessable', 'records must have at least one record.')
  const partitions = records.map((record) => path.integer('partition') ?? record.integer('partition'))
  const chosen = new Set(partitions.filter((partition) => partition !== undefined))
  const details = chosen.size > 0 ? await topicOf(call) : null
  if (details !== null) for (const partition of chosen) partitionIn(details, partition)
  const headers = records.map(headersOf)
  const [keys, values] = [
    await encodeColumn(call, format, 'key', records, encoders),
    await encodeColumn(call, format, 'value', records, encoders),
  ]
  const [keyId, valueId] = [await keys.register(), await values.register()]
  const results = await send(
    call,
    path.requiredText('topic'),
    partitions.map((partition, index) => ({
      key: framed(keyId, keys.payloads[index] ?? null),
      value: framed(valueId, values.payloads[index] ?? null),
      headers: headers[index],
      partition,
    })),
  )
  return { offsets: results.map(offsetBody), key_schema_id: keyId, value_schema_id: valueId }
}

export function addProduceRoutes(route: AddRoute, encoders: SchemaEncoders | null): void {
  route('POST /topics/:topic', 'Produce records', (call) => produce(call, encoders))
  route('POST /topics/:topic/partitions/:partition', 'Produce records to a partition', (call) =>
    produce(call, encoders),
  )
}
