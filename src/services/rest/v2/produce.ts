/** v2: produces a batch. Every record is validated before any is sent. */
import {
  ClientError,
  DeliveryError,
  type ProducerRecord,
  type RecordMetadata,
} from '../../../client/index.ts'
import type { Routes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { mapRestError, restError } from '../errors.ts'
import {
  encodePlain,
  FORMAT_TYPES,
  type Format,
  formatOfMediaType,
  SCHEMA_TYPE_OF,
} from '../records/formats.ts'
import { headers, withTraceContext } from '../records/headers.ts'
import { framed, requireEncoders, type SchemaEncoders } from '../records/schema-encoder.ts'
import { type Call, fetchTopic, ofPartition, partitionIn } from '../router.ts'

const schemas = {
  key_schema: s.optional(s.string),
  key_schema_id: s.optional(s.between(1)),
  value_schema: s.optional(s.string),
  value_schema_id: s.optional(s.between(1)),
}
const contents = { key: s.unknown, value: s.unknown, headers }
const batch = s.object({
  ...schemas,
  records: s.array(s.object({ ...contents, partition: s.optional(s.natural) })),
})
const partitionBatch = s.object({ ...schemas, records: s.array(s.object(contents)) })

const outcome = s.object({
  partition: s.nullable(s.integer),
  offset: s.nullable(s.integer),
  error_code: s.nullable(s.integer),
  error: s.nullable(s.string),
})
const response = s.named(
  'ProducedBatch',
  s.object({
    offsets: s.array(outcome),
    key_schema_id: s.nullable(s.integer),
    value_schema_id: s.nullable(s.integer),
  }),
)

interface ProduceCall extends Call {
  readonly format: Format
  readonly params: { readonly topic: string; readonly partition?: number }
  readonly body: s.Infer<typeof batch>
}

interface Column {
  readonly payloads: readonly (Buffer | null)[]
  /** Resolves to the schema's id, or to null without a schema. */
  register(): Promise<number | null>
}

/** Encodes the keys or the values of all records. */
async function encodeColumn(
  { format, params, body, caller }: ProduceCall,
  field: 'key' | 'value',
  encoders: SchemaEncoders | null,
): Promise<Column> {
  const encodeAll = (encode: (data: unknown, path: string) => Buffer): (Buffer | null)[] =>
    body.records.map(({ [field]: data }, index) =>
      data === null ? null : encode(data, `records[${index}].${field}`),
    )
  const schemaType = SCHEMA_TYPE_OF[format]
  const id = body[`${field}_schema_id`]
  const text = body[`${field}_schema`]

  if (schemaType !== undefined && (id !== undefined || text !== undefined)) {
    const encoder = await requireEncoders(encoders).of(
      {
        schemaType,
        subject: `${params.topic}-${field}`,
        id,
        text,
      },
      caller.rights,
    )
    return { payloads: encodeAll(encoder.encode), register: encoder.register }
  }

  if (schemaType !== undefined && body.records.some((record) => record[field] !== null))
    throw restError(
      `${field}SchemaMissing`,
      `Request includes ${field}s but does not include ${field}_schema or ${field}_schema_id.`,
    )
  return { payloads: encodeAll((data, path) => encodePlain(format, data, path)), register: async () => null }
}

/** An error that is the same for every record, such as a missing right, becomes the response's. */
async function send(
  { caller, signal, params }: ProduceCall,
  records: readonly ProducerRecord[],
): Promise<readonly unknown[]> {
  if (!caller.producer.hasRoom) await caller.producer.ready({ signal: signal() })
  return await caller.producer.send(params.topic, records).catch((error: unknown) => {
    const results = error instanceof DeliveryError ? error.results : undefined
    const isRefusal = [401, 403, 404].includes(mapRestError(error)?.status ?? 0)
    if (results === undefined || (isRefusal && results.every((result) => result instanceof Error)))
      throw error
    return results
  })
}

function offsetBody(result: unknown): s.Infer<typeof outcome> {
  if (result instanceof ClientError)
    return {
      partition: null,
      offset: null,
      error_code: result.retriable ? 50003 : 50002,
      error: result.message,
    }
  const { partition, offset } = result as RecordMetadata
  return { partition, offset, error_code: null, error: null }
}

async function produce(
  call: ProduceCall,
  encoders: SchemaEncoders | null,
): Promise<s.Infer<typeof response>> {
  const { records } = call.body
  if (records.length === 0) throw restError('unprocessable', 'records must have at least one record.')

  const partitions = records.map((record) => call.params.partition ?? record.partition)
  const chosen = new Set(partitions.filter((partition) => partition !== undefined))
  const details = chosen.size > 0 ? await fetchTopic(call) : null
  if (details !== null) for (const partition of chosen) partitionIn(details, partition)

  // Both columns are encoded first, so that a bad value registers no schema of keys.
  const keys = await encodeColumn(call, 'key', encoders)
  const values = await encodeColumn(call, 'value', encoders)
  const keyId = await keys.register()
  const valueId = await values.register()

  const results = await send(
    call,
    records.map((record, index) => ({
      key: framed(keyId, keys.payloads[index] ?? null),
      value: framed(valueId, values.payloads[index] ?? null),
      headers: withTraceContext(record.headers, call.request),
      partition: partitions[index],
    })),
  )
  return { offsets: results.map(offsetBody), key_schema_id: keyId, value_schema_id: valueId }
}

export function addProduceRoutes(routes: Routes<Call>, encoders: SchemaEncoders | null): void {
  const formatted = routes.around<{ format: Format }>(({ request }, next) => {
    const type = request.headers['content-type'] ?? ''
    const format = formatOfMediaType(type) ?? (type.includes('vnd.kafka.v2') ? 'binary' : undefined)
    if (format !== undefined) return next({ format })
    throw new HttpError(415, 'Content-Type must name a format, as application/vnd.kafka.json.v2+json does.')
  })
  const shared = { consumes: FORMAT_TYPES, response }

  formatted.add(
    'POST /topics/:topic',
    { id: 'produce', summary: 'Produce records', body: batch, ...shared },
    (call) => produce(call, encoders),
  )
  formatted.add(
    'POST /topics/:topic/partitions/:partition',
    {
      id: 'produceToPartition',
      summary: 'Produce records to a partition',
      ...ofPartition,
      body: partitionBatch,
      ...shared,
    },
    (call) => produce(call, encoders),
  )
}
