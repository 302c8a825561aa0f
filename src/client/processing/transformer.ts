/**
 * `client.transform`: writes the handler's records and the consumed offsets in one transaction (KIP-447).
 *
 * The consumer holds a poll's records until the next poll, so no transaction is open during a rebalance. Every
 * transaction is repeated until its outcome is known. After an abort, the consumer returns to the first record that
 * was not committed.
 */
import { abortable } from '../abort.ts'
import { AbortableTransactionError, ClientError, type ClientErrorCode } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { Consumer } from '../consumer/consumer.ts'
import type { ConsumerBatch, ConsumerRecord } from '../consumer/consumer-record.ts'
import { Condition, isRetriableError } from '../group/condition.ts'
import { partitionName, without } from '../group/partitions.ts'
import { Producer, type Transaction } from '../producer/producer.ts'
import type { OffsetToCommit } from '../types.ts'
import { ensureTopics, failedRecord, ProcessingError } from './failed-records.ts'
import { isTransient, type Lifetime } from './lifetime.ts'
import { type TransformOptions, topicNames } from './processing-options.ts'
import { type RecordReader, recordReader } from './record-reader.ts'

/** A record may be handled more than once, but only one attempt's writes commit. */
export type TransformHandler<Key, Value> = (
  record: ConsumerRecord<Key, Value>,
  transaction: Pick<Transaction, 'send'>,
) => unknown

/** A polled batch, and how many of its records are committed. */
interface Cursor {
  readonly batch: ConsumerBatch
  committedCount: number
}

const COMMIT_INTERVAL_MS = 100

/** A new transaction recovers from these. */
const ABORT_CODES: readonly ClientErrorCode[] = [
  'TRANSACTION_ABORTABLE',
  'INVALID_TXN_STATE',
  'INVALID_PRODUCER_EPOCH',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
  'UNKNOWN_TOPIC_ID',
]

function isRecoverable(error: unknown): boolean {
  const cause = error instanceof AbortableTransactionError ? error.cause : error
  if (cause instanceof AbortableTransactionError) return isRecoverable(cause)
  return isTransient(cause) || (cause instanceof ClientError && ABORT_CODES.includes(cause.code))
}

function offsetAfter(
  { topic, topicId, partition, records, nextOffset, leaderEpoch }: ConsumerBatch,
  count: number,
): OffsetToCommit {
  const last = records[count - 1] as ConsumerRecord
  return count === records.length
    ? { topic, topicId, partition, offset: nextOffset, leaderEpoch }
    : { topic, topicId, partition, offset: last.offset + 1, leaderEpoch: last.leaderEpoch }
}

export class Transformer<Key, Value> {
  readonly #cluster: Cluster
  readonly #options: TransformOptions<Key, Value>
  readonly #handler: TransformHandler<Key, Value>
  readonly #lifetime: Lifetime
  readonly #read: RecordReader<Key, Value>
  readonly #consumer: Consumer
  readonly #producer: Producer
  readonly #backoff: Condition
  /** A handler that failed may have written, so its record goes to the dead letter topic in the next transaction. */
  #rejected: { readonly record: ConsumerRecord; readonly error: unknown } | null = null
  #failures = 0

  constructor(
    cluster: Cluster,
    options: TransformOptions<Key, Value>,
    handler: TransformHandler<Key, Value>,
    lifetime: Lifetime,
  ) {
    const { groupId, transactionalId } = options
    const topics = topicNames(options) ?? (options.topics as RegExp)
    this.#cluster = cluster
    this.#options = options
    this.#handler = handler
    this.#lifetime = lifetime
    this.#read = recordReader(options)
    this.#backoff = new Condition(cluster.world.clock)
    this.#producer = new Producer(cluster, { ...options.producer, transactionalId })
    this.#consumer = new Consumer(cluster, { ...options.consumer, groupId, topics, autoCommit: false })
  }

  async run(): Promise<void> {
    const { stop: signal, abandon } = this.#lifetime
    const { deadLetter } = this.#options
    try {
      await ensureTopics(this.#cluster, deadLetter === undefined ? [] : [deadLetter], signal)
      // A predecessor's open transaction would otherwise keep the consumer from reading its offsets.
      await this.#producer.initTransactions({ signal })
      while (!signal.aborted) await this.#transform(await this.#consumer.poll({ signal }))
    } catch (error) {
      if (![signal, abandon].some(({ aborted, reason }) => aborted && error === reason)) throw error
    } finally {
      await this.#producer.close({ signal: abandon })
      await this.#consumer.close()
    }
  }

  async #transform(batches: readonly ConsumerBatch[]): Promise<void> {
    const { stop, abandon } = this.#lifetime
    const { memberId } = this.#consumer.groupMetadata
    let cursors = batches.map((batch): Cursor => ({ batch, committedCount: 0 }))
    while (cursors.length > 0 && !stop.aborted) {
      const transaction = await this.#repeat(() => this.#producer.beginTransaction({ signal: abandon }))
      try {
        const counts = await this.#fill(transaction, cursors)
        if (counts === null) {
          await this.#repeat(() => transaction.abort({ signal: abandon }))
          continue
        }
        await this.#commit(transaction, counts, memberId)
        for (const [cursor, count] of counts) cursor.committedCount = count
        cursors = cursors.filter(({ batch, committedCount }) => committedCount < batch.records.length)
        this.#failures = 0
      } catch (error) {
        // Only a commit whose outcome is still unknown throws a retriable error while stopping. It cannot abort.
        if (abandon.aborted || (stop.aborted && isRetriableError(error))) throw error
        await this.#repeat(() => transaction.abort({ signal: abandon }))
        if (!isRecoverable(error)) throw error
        return this.#rewind(cursors, error)
      }
    }
  }

  /** Handles records until the commit is due. Returns how far each cursor got, or null if the transaction must start over. */
  async #fill(transaction: Transaction, cursors: readonly Cursor[]): Promise<Map<Cursor, number> | null> {
    const { clock } = this.#cluster.world
    const commitAtMs = clock.monotonicMs() + (this.#options.commitIntervalMs ?? COMMIT_INTERVAL_MS)
    const counts = new Map<Cursor, number>()
    for (const cursor of cursors) {
      for (const record of cursor.batch.records.slice(cursor.committedCount)) {
        const rejected = this.#rejected?.record === record ? this.#rejected : null
        if (rejected !== null) await this.#sendToDeadLetter(transaction, record, rejected.error)
        else if (!(await this.#handle(transaction, record))) return null
        counts.set(cursor, (counts.get(cursor) ?? cursor.committedCount) + 1)
        // Committing after a rejected record keeps the next failure from repeating all this work again.
        if (rejected !== null || clock.monotonicMs() >= commitAtMs || this.#lifetime.stop.aborted)
          return counts
      }
    }
    return counts
  }

  /** Returns false if the handler rejected the record. */
  async #handle(transaction: Transaction, record: ConsumerRecord): Promise<boolean> {
    const { abandon } = this.#lifetime
    if (!this.#producer.hasRoom) await this.#producer.ready({ signal: abandon })
    let decoded: ConsumerRecord<Key, Value>
    try {
      decoded = await this.#read(record)
    } catch (error) {
      await this.#sendToDeadLetter(transaction, record, error)
      return true
    }
    try {
      await abortable(Promise.resolve(this.#handler(decoded, transaction)), abandon)
      return true
    } catch (error) {
      abandon.throwIfAborted()
      // An empty write throws if the transaction has failed. The handler's error is then not the record's fault.
      await transaction.sendOffsets([], this.#consumer.groupMetadata)
      if (this.#options.deadLetter === undefined) throw new ProcessingError(record, error)
      this.#rejected = { record, error }
      return false
    }
  }

  async #sendToDeadLetter(transaction: Transaction, record: ConsumerRecord, error: unknown): Promise<void> {
    const { groupId, deadLetter: sentTo } = this.#options
    if (sentTo === undefined) throw new ProcessingError(record, error)
    await transaction.send(sentTo, failedRecord(record, groupId, 1, error), {
      signal: this.#lifetime.abandon,
    })
    const { topic, partition, offset } = record
    this.#cluster.world.publish?.('processing:failure', () => ({
      groupId,
      topic,
      partition,
      offset,
      attempt: 1,
      error,
      sentTo,
    }))
  }

  async #commit(
    transaction: Transaction,
    counts: ReadonlyMap<Cursor, number>,
    memberId: string,
  ): Promise<void> {
    const signal = this.#lifetime.abandon
    const offsets = [...counts].map(([{ batch }, count]) => offsetAfter(batch, count))
    const group = this.#consumer.groupMetadata
    // The coordinator checks the member and its generation, but not which partitions it owns.
    if (group.memberId !== memberId || without(offsets, this.#consumer.assignment).length > 0) {
      const names = offsets.map(partitionName).join(', ')
      throw new ClientError(
        'ILLEGAL_GENERATION',
        `group ${group.groupId} no longer assigns ${names} to this member`,
        false,
      )
    }
    await transaction.sendOffsets(offsets, group, { signal })
    await this.#repeat(() => transaction.commit({ signal }))
  }

  async #rewind(cursors: readonly Cursor[], error: unknown): Promise<void> {
    const { groupId, transactionalId } = this.#options
    this.#cluster.world.publish?.('processing:abort', () => ({ groupId, transactionalId, error }))
    const owned = new Set(this.#consumer.assignment.map(partitionName))
    for (const { batch, committedCount } of cursors) {
      const { topic, partition, offset } = batch.records[committedCount] as ConsumerRecord
      if (owned.has(partitionName(batch)))
        this.#consumer.seek({ topic, topicId: batch.topicId, partition, offset })
    }
    await this.#backoff.wait(this.#cluster.retryDelayMs(++this.#failures), this.#lifetime.stop)
  }

  /** Repeats a call to the coordinator after retriable errors, until the processing stops. */
  async #repeat<T>(call: () => Promise<T>): Promise<T> {
    const { stop } = this.#lifetime
    for (let failures = 1; ; failures++) {
      try {
        return await call()
      } catch (error) {
        if (!isRetriableError(error) || stop.aborted) throw error
        await this.#backoff.wait(this.#cluster.retryDelayMs(failures), stop)
      }
    }
  }
}
