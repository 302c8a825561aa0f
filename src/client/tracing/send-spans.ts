/** Gives each record of a send a span, and that span's context as headers. */
import type { Carrier, Span, Tracer } from '../../runtime/tracing/tracer.ts'
import { DeliveryError, deliveryErrorOf } from '../producer/delivery-error.ts'
import { type AnyRecord, checkHeaders, type RecordMetadata } from '../producer/records.ts'
import { describeOperation, errorTypeOf, positionAttributes, tombstoneAttributes } from './conventions.ts'

type Records = AnyRecord | readonly AnyRecord[]

interface TracedRecord {
  readonly record: AnyRecord
  readonly span: Span | null
}

function startSend(tracer: Tracer, topic: string, record: AnyRecord): TracedRecord {
  let headers: Carrier
  try {
    headers = record.headers === undefined ? [] : checkHeaders(topic, record.headers)
  } catch {
    // The send reports an invalid record.
    return { record, span: null }
  }

  // A spread alone would miss the getters of a class.
  const { key, value, partition, timestampMs, parentSpan } = record
  const span = tracer.startSpan({
    ...describeOperation('send', topic, tombstoneAttributes(value)),
    parent: parentSpan === undefined ? 'active' : parentSpan,
    continues: headers,
  })
  if (span === null) return { record, span }
  return { record: { ...record, key, value, partition, timestampMs, headers: span.inject(headers) }, span }
}

function endDelivered(span: Span | null, { partition, offset }: RecordMetadata): void {
  span?.end(positionAttributes(partition, offset))
}

/** The other records of a failed send may have been delivered. */
function endAfterFailure(span: Span | null, index: number, error: unknown): void {
  const own = deliveryErrorOf(error)?.results?.[index]
  if (own !== undefined && !(own instanceof DeliveryError)) {
    endDelivered(span, own)
    return
  }

  span?.fail(errorTypeOf(own ?? error))
  span?.end()
}

/** Calls `send` at once, with copies of the records. `send` must reject instead of throwing. */
export async function traceSend<Given extends Records, Result extends RecordMetadata | RecordMetadata[]>(
  tracer: Tracer,
  topic: string,
  records: Given,
  send: (records: Given) => Promise<Result>,
): Promise<Result> {
  const list: readonly AnyRecord[] = Array.isArray(records) ? records : [records]
  const traced = Array.from(list, (record) => startSend(tracer, topic, record))
  const copies = traced.map(({ record }) => record)

  let result: Result
  try {
    result = await send((Array.isArray(records) ? copies : copies[0]) as Given)
  } catch (error) {
    for (const [index, { span }] of traced.entries()) endAfterFailure(span, index, error)
    throw error
  }

  const results: readonly RecordMetadata[] = Array.isArray(result) ? result : [result]
  for (const [index, { span }] of traced.entries()) endDelivered(span, results[index] as RecordMetadata)
  return result
}
