/** The spans of records that an application receives or handles. */
import type { Span, Tracer } from '../../runtime/tracing/tracer.ts'
import type { ConsumerRecord } from '../consumer/consumer-record.ts'
import { describeOperation, errorTypeOf, positionAttributes, tombstoneAttributes } from './conventions.ts'

type AnyRecord = ConsumerRecord<unknown, unknown>

export class ConsumerSpans {
  readonly #tracer: Tracer | undefined
  readonly #groupId: string | undefined

  constructor(tracer: Tracer | undefined, groupId: string | undefined) {
    this.#tracer = tracer
    this.#groupId = groupId
  }

  /** Marks the delivery of one record, in the record's trace. */
  onRecord(record: AnyRecord): void {
    this.#start('poll', record)?.end()
  }

  /** Returns the start time for `onBatches`. The span is created only then, because an empty poll has none. */
  startPoll(): number | undefined {
    return this.#tracer?.isEnabled ? this.#tracer.nowMs() : undefined
  }

  /** Records a poll that has delivered records. A span has only one parent, so it links to their traces. */
  onBatches(
    batches: readonly { readonly records: readonly AnyRecord[] }[],
    startMs: number | undefined,
  ): void {
    if (!this.#tracer?.isEnabled || batches.length === 0) return
    const records = batches.flatMap((batch) => batch.records)
    const topics = new Set(records.map(({ topic }) => topic))
    const operation = describeOperation('poll', topics.size === 1 ? records[0]?.topic : undefined, {
      'messaging.consumer.group.name': this.#groupId,
      'messaging.batch.message_count': records.length,
    })
    const links = records.map(({ headers }) => headers)
    this.#tracer.startSpan({ ...operation, parent: 'active', links, startMs })?.end()
  }

  /** The caller ends the span. */
  startProcess(record: AnyRecord): Span | null {
    return this.#start('process', record)
  }

  /** Runs `handle` in a span that lasts until its result settles. */
  process(record: AnyRecord, handle: () => unknown): unknown {
    const span = this.startProcess(record)
    return span === null ? handle() : runToEnd(span, handle)
  }

  #start(operation: 'poll' | 'process', record: AnyRecord): Span | null {
    if (!this.#tracer?.isEnabled) return null
    const { topic, partition, offset, value, headers } = record
    const attributes = {
      'messaging.consumer.group.name': this.#groupId,
      ...positionAttributes(partition, offset),
      ...tombstoneAttributes(value),
    }
    return this.#tracer.startSpan({
      ...describeOperation(operation, topic, attributes),
      // The span that was active when the loop started would collect records without end.
      parent: null,
      continues: headers,
      links: [headers],
    })
  }
}

async function runToEnd(span: Span, handle: () => unknown): Promise<unknown> {
  try {
    return await span.run(handle)
  } catch (error) {
    span.fail(errorTypeOf(error))
    throw error
  } finally {
    span.end()
  }
}
