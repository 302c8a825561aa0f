/** Decides what a source's failed record leads to: a skip, the halt of its source partition, or the end of the task. */

import { ClientError } from '../../../client/index.ts'
import { isTruncate, TruncateError } from '../api/debezium.ts'
import type { SourcePartition, SourceRecord, SourceTask } from '../api/index.ts'
import { describeFields, sourcePartitionKey } from '../api/records.ts'
import { printExactJson } from '../converters/exact-json.ts'
import { contextHeaders, deadLetterTopicOf } from './dead-letters.ts'
import type { EncodedRecord, Step } from './pipeline.ts'
import { SourceBatch } from './source-batch.ts'
import type { TaskEnvironment } from './task-environment.ts'

/** The record may have failed for its size, and its dead letter must not. */
const DEAD_LETTER_VALUE_BYTES_MAX = 256 * 1024

/** A compacted topic refuses every record of a source that has no keys. Kafka names that cause only in its message. */
function reconsider(record: SourceRecord, encoded: EncodedRecord | null | undefined, error: Error): Error {
  if (!(error instanceof ClientError) || !/compacted topic/i.test(error.message)) return error
  if (isTruncate(record))
    return new TruncateError('has no key, and so cannot go to a compacted topic', 'Set skipped.operations=t')
  if (record.keySchema != null || record.key !== undefined || encoded?.key != null) return error
  return new Error(`${error.message}. The source's records have none; add the ValueToKey transform`)
}

function deadLetterValueOf(value: unknown): string | Uint8Array | null {
  if (value === null || value === undefined) return null
  const kept = typeof value === 'string' || value instanceof Uint8Array ? value : printExactJson(value)
  return Buffer.byteLength(kept) <= DEAD_LETTER_VALUE_BYTES_MAX ? kept : null
}

export class SourceFailures {
  readonly #env: TaskEnvironment
  /** The keys of the halted partitions. */
  readonly #halted = new Set<string>()
  /** The batches whose offsets are not collected yet, oldest first. */
  readonly #pending: SourceBatch[] = []

  constructor(env: TaskEnvironment) {
    this.#env = env
  }

  /** Call `release` for each batch, in order. */
  admit(records: readonly SourceRecord[]): SourceBatch {
    const batch = new SourceBatch(records)
    if (this.#halted.size > 0) batch.discard(this.#halted)
    this.#pending.push(batch)
    return batch
  }

  release(): void {
    this.#pending.shift()
  }

  resume(partition: SourcePartition): void {
    this.#halted.delete(sourcePartitionKey(partition))
    this.#env.run.health.onResumed(describeFields(partition))
  }

  /** Throws if the task must end. */
  handle(task: SourceTask, batch: SourceBatch, index: number, step: Step, error: Error): void {
    if (batch.isDiscarded(index)) return
    const record = batch.records[index] as SourceRecord
    const { topic, sourcePartition: partition, sourceOffset: offset } = record
    const place =
      task.describe?.(record) ?? `A record for topic ${topic}${offset ? ` at ${describeFields(offset)}` : ''}`
    const failure = this.#env.errors.judge(place, step, reconsider(record, batch.encoded[index], error))
    if (failure === null) {
      batch.skip(index, this.#deadLetterOf(record, batch.encoded[index] ?? record, step, error))
      return
    }
    if (partition === undefined || task.onHalted === undefined) throw failure

    const keys = new Set([sourcePartitionKey(partition)])
    // A task that derives its offsets can resume at any record.
    batch.discard(keys, task.offsetsOf ? index : batch.resumeIndex(keys, index))
    for (const later of this.#pending.slice(this.#pending.indexOf(batch) + 1)) later.discard(keys)
    this.#halted.add(sourcePartitionKey(partition))

    this.#env.run.health.onHalted(describeFields(partition), failure)
    task.onHalted(partition, record, failure)
  }

  /** A source's record has no place in Kafka to look it up, so its dead letter always has the headers. */
  #deadLetterOf(
    { topic, sourcePartition, sourceOffset }: SourceRecord,
    { value }: { readonly value: unknown },
    step: Step,
    error: Error,
  ): EncodedRecord | null {
    const deadLetterTopic = deadLetterTopicOf(this.#env)
    if (deadLetterTopic === '') return null

    const key = sourcePartitionKey(sourcePartition ?? {})
    const origin = { topic, 'source.partition': key, 'source.offset': sourcePartitionKey(sourceOffset ?? {}) }
    const headers = contextHeaders(this.#env, origin, step, error)
    return { topic: deadLetterTopic, key, value: deadLetterValueOf(value), headers }
  }
}
