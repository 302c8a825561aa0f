/** Serializes a task's output records, and holds them in order until they are sent. */

import type { ProducerRecord } from '../../client/index.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import type { Span } from '../../runtime/tracing/tracer.ts'
import type { StreamRecord } from '../record.ts'
import { NULL_GROUP_PARTITION, type Sink, topicOf } from '../topology/graph.ts'

export interface Output {
  readonly topic: string
  readonly record: ProducerRecord
}

/** An output whose serializer is asynchronous. A failure gives a function that reports it, and may return a dead letter. */
type Pending = Promise<Output | (() => Output | null)>

export interface OutboxOptions {
  readonly applicationId: string
  partitionCountOf(topic: string): number
  /** Throws `RefusedWriteError`. */
  checkWrite?(topic: string, record: ProducerRecord): void
}

export class Outbox {
  readonly #options: OutboxOptions
  readonly #topics = new Map<Sink, string>()
  #outputs: (Output | Pending)[] = []
  #hasPending = false

  constructor(options: OutboxOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#outputs.length
  }

  push(output: Output): void {
    this.#outputs.push(output)
  }

  /** `onLateFailure` is for a serializer that rejects after this call has returned. */
  add(
    sink: Sink,
    { key, value, timestampMs, headers }: StreamRecord,
    parentSpan: Span | null,
    onLateFailure: () => (error: unknown) => Output | null,
  ): void {
    const topic =
      typeof sink.topic === 'string'
        ? this.#topicOf(sink, sink.topic)
        : sink.topic({ key, value, timestampMs, headers })
    const fixedPartition = key === null && sink.hasNullGroup ? NULL_GROUP_PARTITION : undefined
    const partition = sink.partitioner ? this.#partitionOf(sink, topic, key, value) : fixedPartition
    const keyBytes = key === null ? null : sink.key.serialize(key, { topic, field: 'key' })
    // If the value's serializer throws, the record fails with that error.
    if (keyBytes instanceof Promise) void reportedElsewhere(keyBytes)
    const valueBytes = value === null ? null : sink.value.serialize(value, { topic, field: 'value' })
    if (!(keyBytes instanceof Promise || valueBytes instanceof Promise)) {
      this.#outputs.push(
        this.#checked(topic, {
          key: keyBytes,
          value: valueBytes,
          partition,
          timestampMs,
          headers,
          parentSpan,
        }),
      )
      return
    }

    const report = onLateFailure()
    this.#hasPending = true
    this.#outputs.push(
      Promise.all([keyBytes, valueBytes]).then(
        (both) => {
          try {
            return this.#checked(topic, {
              key: both[0],
              value: both[1],
              partition,
              timestampMs,
              headers,
              parentSpan,
            })
          } catch (error) {
            return () => report(error)
          }
        },
        (error: unknown) => () => report(error),
      ),
    )
  }

  /** Removes and returns everything. It is asynchronous only if a serializer was. */
  take(): Output[] | Promise<Output[]> {
    const outputs = this.#outputs
    const hasPending = this.#hasPending
    this.#outputs = []
    this.#hasPending = false
    if (!hasPending) return outputs as Output[]
    return Promise.all(outputs).then((settled) =>
      settled.flatMap((one) => (typeof one === 'function' ? (one() ?? []) : one)),
    )
  }

  #checked(topic: string, record: ProducerRecord): Output {
    this.#options.checkWrite?.(topic, record)
    return { topic, record }
  }

  #topicOf(sink: Sink, name: string): string {
    const topic = this.#topics.get(sink) ?? topicOf(this.#options.applicationId, name)
    this.#topics.set(sink, topic)
    return topic
  }

  #partitionOf({ partitioner }: Sink, topic: string, key: unknown, value: unknown): number {
    const count = this.#options.partitionCountOf(topic)
    const partition = partitioner?.(key as never, value as never, count) ?? -1
    if (Number.isInteger(partition) && partition >= 0 && partition < count) return partition
    throw new RangeError(`the partitioner returned ${partition}, but ${topic} has ${count} partitions`)
  }
}
