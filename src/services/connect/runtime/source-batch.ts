/** The records of one poll, from their conversion until their offsets are stored. */

import { DeliveryError, type Producer, type Transaction } from '../../../client/index.ts'
import { failuresIn } from '../../../client/internal.ts'
import type { RecordMetadata, SourcePartition, SourceRecord } from '../api/index.ts'
import { sourcePartitionKey } from '../api/records.ts'
import type { OffsetEntry } from '../storage/offset-state.ts'
import type { EncodedRecord } from './pipeline.ts'

/** The producer refuses a send far beyond its buffer, so a large poll is sent in parts. */
const SEND_BYTES_MAX = 1024 * 1024

/** Consecutive records of one topic, which one call sends. */
export interface Part {
  readonly topic: string
  /** The index of its first record in the batch. */
  readonly start: number
  readonly records: EncodedRecord[]
  bytes: number
}

/** A record that the broker has refused, for itself or for its topic. */
export interface Rejection {
  readonly index: number
  readonly error: Error
}

/** What became of the sends of a batch. */
export interface Outcome {
  readonly rejections: readonly Rejection[]
  /** The errors that no single record or topic explains. In a transaction, a rejection causes them too. */
  readonly errors: readonly unknown[]
}

export class SourceBatch {
  readonly records: readonly SourceRecord[]
  /** Null for a record that is not sent: it was filtered out, skipped or discarded. */
  encoded: (EncodedRecord | null)[] = []
  readonly results: (RecordMetadata | null)[]
  /** By the index of a skipped record. */
  readonly #deadLetters = new Map<number, EncodedRecord>()
  /** The records of halted partitions. Their offsets are never stored. */
  readonly #discarded = new Set<number>()
  #sends: Promise<void>[] = []
  #rejections: Rejection[] = []
  #errors: unknown[] = []

  constructor(records: readonly SourceRecord[]) {
    this.records = records
    this.results = new Array<RecordMetadata | null>(records.length).fill(null)
  }

  get writtenCount(): number {
    return this.results.reduce((count, result) => count + (result === null ? 0 : 1), 0)
  }

  isDiscarded(index: number): boolean {
    return this.#discarded.size > 0 && this.#discarded.has(index)
  }

  skip(index: number, deadLetter: EncodedRecord | null): void {
    this.encoded[index] = null
    if (deadLetter !== null) this.#deadLetters.set(index, deadLetter)
  }

  /** They must be written before the batch's offsets are. A discarded record is read again, and fails again then. */
  deadLetters(): EncodedRecord[] {
    return [...this.#deadLetters].flatMap(([index, record]) => (this.isDiscarded(index) ? [] : [record]))
  }

  /** Discards the records of these partitions from `start` on. */
  discard(partitionKeys: ReadonlySet<string>, start = 0): void {
    const isOwn = matcherOf(partitionKeys)
    for (let index = start; index < this.records.length; index++)
      if (isOwn(this.records[index]?.sourcePartition)) this.#discarded.add(index)
  }

  /**
   * The index after the partition's last record before `index` that has an offset. A task resumes there, so it would repeat the
   * records in between.
   */
  resumeIndex(partitionKeys: ReadonlySet<string>, index: number): number {
    const isOwn = matcherOf(partitionKeys)
    const hasOffset = ({ sourcePartition, sourceOffset }: SourceRecord): boolean =>
      sourceOffset !== undefined && isOwn(sourcePartition)
    return this.records.slice(0, index).findLastIndex(hasOffset) + 1
  }

  /** Forgets the outcome of earlier sends, and returns what is to be sent now. */
  takeParts(): Part[] {
    this.results.fill(null)
    this.#sends = []
    this.#rejections = []
    this.#errors = []
    for (const index of this.#discarded) this.encoded[index] = null

    const parts: Part[] = []
    let part: Part | null = null
    // An index loop, because `entries()` allocates for every record.
    for (let index = 0; index < this.encoded.length; index++) {
      const record = this.encoded[index] ?? null
      if (record === null) {
        part = null
        continue
      }
      if (part === null || part.topic !== record.topic || part.bytes >= SEND_BYTES_MAX) {
        part = { topic: record.topic, start: index, records: [], bytes: 0 }
        parts.push(part)
      }
      part.records.push(record)
      part.bytes += (record.value?.length ?? 0) + (record.key?.length ?? 0)
    }
    return parts
  }

  /** `onError` receives at once what will be among the outcome's `errors`. */
  send(
    target: Producer | Transaction,
    { topic, start, records }: Part,
    onError?: (error: unknown) => void,
  ): void {
    const keep = (results: readonly (RecordMetadata | Error)[]): void => {
      for (let index = 0; index < results.length; index++) {
        const result = results[index] ?? null
        if (!(result instanceof Error)) this.results[start + index] = result
      }
    }
    const onFailed = (error: unknown): void => {
      const rejections = failuresIn(error)
      const results = (error instanceof DeliveryError && error.results) || []
      keep(results)
      this.#rejections.push(...rejections.map(({ index, error }) => ({ index: start + index, error })))

      const explained = new Set(rejections.map(({ index }) => index))
      const other = results.find((result, index) => result instanceof Error && !explained.has(index))
      if (rejections.length > 0 && other === undefined) return
      this.#errors.push(other ?? error)
      onError?.(other ?? error)
    }
    this.#sends.push(target.send(topic, records).then(keep, onFailed))
  }

  /** Never rejects. The rejections are in the order of their records. */
  async outcome(): Promise<Outcome> {
    await Promise.all(this.#sends)
    return { rejections: this.#rejections.toSorted((a, b) => a.index - b.index), errors: this.#errors }
  }

  /** The last offset of each partition. */
  offsets(): OffsetEntry[] {
    const latest = new Map<object, OffsetEntry>()
    // Backwards, so that only the last offset of each partition is looked at.
    for (let index = this.records.length - 1; index >= 0; index--) {
      const { sourcePartition: partition, sourceOffset: offset } = this.records[index] as SourceRecord
      if (partition && offset && !latest.has(partition) && !this.isDiscarded(index))
        latest.set(partition, { partition, offset })
    }
    return [...latest.values()].reverse()
  }
}

/** Tasks reuse a partition's object, so its key is computed once. */
function matcherOf(partitionKeys: ReadonlySet<string>): (partition: SourcePartition | undefined) => boolean {
  const verdicts = new Map<SourcePartition, boolean>()
  return (partition) => {
    if (partition === undefined) return false
    if (!verdicts.has(partition)) verdicts.set(partition, partitionKeys.has(sourcePartitionKey(partition)))
    return verdicts.get(partition) === true
  }
}
