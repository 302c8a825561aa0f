/** The records that tasks, transforms and converters exchange. */
import type { ConsumerRecord } from '../../../client/index.ts'
import type { Data, Schema } from './schema.ts'

export interface Header {
  readonly key: string
  readonly value: Data
  readonly schema?: Schema | null | undefined
}

export interface ConnectRecord {
  readonly topic: string
  readonly partition?: number | undefined
  readonly timestampMs?: number | undefined
  readonly key?: Data | undefined
  readonly keySchema?: Schema | null | undefined
  /** Null is a tombstone. */
  readonly value: Data
  readonly valueSchema?: Schema | null | undefined
  readonly headers?: readonly Header[] | undefined
}

/** Stored as JSON. An integer is read back as a number if it is safe, and otherwise as a bigint. */
export type SourceOffset = Readonly<Record<string, string | number | bigint | boolean | null>>

/** What an offset belongs to, such as `{ table: 'orders' }`. Reuse the object: the worker compares by identity first. */
export type SourcePartition = SourceOffset

export interface SourceRecord extends ConnectRecord {
  readonly sourcePartition?: SourcePartition | undefined
  /**
   * Where to resume after this record. It is stored once all records of its poll and of earlier polls are acknowledged, so only
   * the last record of each source partition in a poll needs one.
   */
  readonly sourceOffset?: SourceOffset | undefined
  /**
   * Marks a row that cannot be read, in place of its record. Nothing is written for it, and a DataError follows `errors.tolerance`.
   * The message says which row it is. `value` may hold its text for the dead letter topic.
   */
  readonly error?: Error | undefined
  /** The id that `topic` must have. The topic is then never created, and a later topic of that name receives nothing. */
  readonly topicId?: string | undefined
}

export interface SinkRecord extends ConnectRecord {
  readonly partition: number
  readonly offset: number
  /** The id of `original.topic`, which changes when that is deleted and created again. Undefined if the broker has no ids. */
  readonly topicId?: string | undefined
  readonly key: Data
  readonly keySchema: Schema | null
  /** The key ends with bytes that its converter cannot read, such as a window. So records with different keys may have the same `key`. */
  readonly hasKeySuffix?: boolean | undefined
  readonly valueSchema: Schema | null
  readonly headers: readonly Header[]
  /** As it was consumed. A transform may change `topic`, so track offsets by `original.topic`. It retains its whole fetch. */
  readonly original: ConsumerRecord
}

/** Equal for partitions with the same fields in any order. */
export function sourcePartitionKey(partition: SourcePartition): string {
  const fields = Object.entries(partition).sort(([a], [b]) => (a < b ? -1 : 1))
  const text = (value: unknown): string => (typeof value === 'bigint' ? String(value) : JSON.stringify(value))
  return `{${fields.map(([name, value]) => `${text(name)}:${text(value)}`).join(',')}}`
}

/** Such as `table=orders`. */
export function describeFields(fields: SourcePartition): string {
  return Object.entries(fields)
    .map((field) => field.join('='))
    .join()
}
