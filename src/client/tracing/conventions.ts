/** Names and attributes of spans, by OpenTelemetry's messaging conventions. They omit the record's key, which is content. */
import type { SpanAttributes, SpanOptions } from '../../runtime/tracing/tracer.ts'
import { ClientError } from '../client-error.ts'

const OPERATIONS = {
  send: { type: 'send', kind: 'PRODUCER' },
  poll: { type: 'receive', kind: 'CLIENT' },
  process: { type: 'process', kind: 'CONSUMER' },
} as const

/** `topic` is undefined if the records are from several. */
export function describeOperation(
  operation: keyof typeof OPERATIONS,
  topic: string | undefined,
  attributes: SpanAttributes,
): Pick<SpanOptions, 'name' | 'kind' | 'attributes'> {
  const { type, kind } = OPERATIONS[operation]
  return {
    name: topic === undefined ? operation : `${operation} ${topic}`,
    kind,
    attributes: {
      'messaging.system': 'kafka',
      'messaging.operation.name': operation,
      'messaging.operation.type': type,
      'messaging.destination.name': topic,
      ...attributes,
    },
  }
}

/** An offset of -1 is unknown. */
export function positionAttributes(partition: number, offset: number): SpanAttributes {
  return {
    'messaging.destination.partition.id': String(partition),
    'messaging.kafka.offset': offset < 0 ? undefined : offset,
  }
}

export function tombstoneAttributes(value: unknown): SpanAttributes {
  return { 'messaging.kafka.message.tombstone': value === null || undefined }
}

export function errorTypeOf(error: unknown): string {
  if (error instanceof ClientError) return error.code
  return error instanceof Error ? error.name : '_OTHER'
}
