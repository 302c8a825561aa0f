/**
 * `client.transform`: writes the handler's records and the consumed offsets in one transaction (KIP-447).
 *
 * The consumer holds a poll's records until the next poll, so no transaction is open during a rebalance. Every
 * transaction is repeated until its outcome is known. After an abort, the consumer returns to the first record that
 * was not committed.
 *
 * A refused write shows only later, when its input is no longer known. The records are then repeated, and this time each one's
 * writes are awaited, so that finding the input costs nothing until it is needed.
 */

import { nameFrame } from '../../common/await-chain.ts'
import { blameOf, blameOfHandler, withBlame } from '../../common/failures.ts'
import { partitionName } from '../../common/partitions.ts'
import { abortable } from '../abort.ts'
import { AbortableTransactionError, ClientError, type ClientErrorCode } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { Consumer } from '../consumer/consumer.ts'
import type { ConsumerBatch, ConsumerRecord } from '../consumer/consumer-record.ts'
import { Condition, isRetriableError } from '../group/condition.ts'
import { without } from '../group/partitions.ts'
import { refusalsIn } from '../producer/delivery-error.ts'
import { Producer, type Transaction } from '../producer/producer.ts'
import { ConsumerSpans } from '../tracing/consumer-spans.ts'
import type { OffsetToCommit } from '../types.ts'
import {
  blameOfFailure,
  ensureTopics,
  failedRecord,
  forwardingError,
  ProcessingError,
} from './failed-records.ts'
import { isTransient, type Lifetime } from './lifetime.ts'
import { type TransformOptions, topicNames } from './processing-options.ts'
import { ProgressWatch } from './progress-watch.ts'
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
  'INVALID_PRODUCER_ID_MAPPING',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
  'UNKNOWN_TOPIC_ID',
]

function isRecoverable(error: unknown): boolean {
  if (error instanceof AbortableTransactionError) return isRecoverable(error.cause)
  if (isTransient(error) || blameOf(error) === 'transient') return true
  return error instanceof ClientError && ABORT_CODES.includes(error.code)
}

/** Whether the broker or a serializer has refused one of the transaction's records. */
function isRefusal(error: unknown): error is AbortableTransactionError {
  return error instanceof AbortableTransactionError && blameOfHandler(error) === 'record'
}

function nextRecordOf({ batch, committedCount }: Cursor): ConsumerRecord {
  return batch.records[committedCount] as ConsumerRecord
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
  readonly #watch: ProgressWatch
  readonly #spans: ConsumerSpans
  /** A handler that failed may have written, so its record goes to the dead letter topic in the next transaction. */
  #rejected: { readonly record: ConsumerRecord; readonly error: unknown } | null = null
  #failures = 0
  /** The polled records that are not committed yet. */
  #cursors: readonly Cursor[] = []
  #awaitsWrites = false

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
    // The group fences an instance too, because each transaction commits offsets as its member.
    this.#producer = new Producer(cluster, { ...options.producer, transactionalId }, cluster.world.tracer, {
      survivesExpiry: true,
    })
    this.#spans = new ConsumerSpans(cluster.world.tracer, groupId)
    this.#watch = new ProgressWatch(cluster, options)
    this.#consumer = new Consumer(cluster, {
      ...options.consumer,
      groupId,
      topics,
      autoCommit: false,
      onReset: (reset) => this.#watch.onReset(reset),
    })
  }

  async run(): Promise<void> {
    const { stop: signal, abandon, frameName } = this.#lifetime
    nameFrame(this.#handle, frameName)
    const { deadLetter } = this.#options
    const checks = this.#watch.start(() => this.#cursors.map(nextRecordOf))
    try {
      await ensureTopics(this.#cluster, [], deadLetter, signal)
      // A predecessor's open transaction would otherwise keep the consumer from reading its offsets.
      await this.#producer.initTransactions({ signal })
      while (!signal.aborted) await this.#transform(await this.#consumer.poll({ signal }))
    } catch (error) {
      if (![signal, abandon].some(({ aborted, reason }) => aborted && error === reason)) throw error
    } finally {
      checks.cancel()
      await this.#producer.close({ signal: abandon })
      await this.#consumer.close()
    }
  }

  async #transform(batches: readonly ConsumerBatch[]): Promise<void> {
    const { stop, abandon } = this.#lifetime
    const { memberId } = this.#consumer.groupMetadata
    this.#cursors = batches.map((batch): Cursor => ({ batch, committedCount: 0 }))
    this.#awaitsWrites = false
    while (this.#cursors.length > 0 && !stop.aborted) {
      const cursors = this.#cursors
      const transaction = await this.#repeat(() => this.#producer.beginTransaction({ signal: abandon }))
      try {
        const counts = await this.#fill(transaction, cursors)
        if (counts === null) {
          await this.#repeat(() => transaction.abort({ signal: abandon }))
          continue
        }
        await this.#commit(transaction, counts, memberId)
        for (const [cursor, count] of counts) cursor.committedCount = count
        this.#cursors = cursors.filter(({ batch, committedCount }) => committedCount < batch.records.length)
        this.#failures = 0
      } catch (error) {
        // Only a commit whose outcome is still unknown throws a retriable error while stopping. It cannot abort.
        if (abandon.aborted || (stop.aborted && isRetriableError(error))) throw error
        await this.#repeat(() => transaction.abort({ signal: abandon }))
        if (isRecoverable(error)) return this.#rewind(cursors, error)
        if (!isRefusal(error) || this.#awaitsWrites) throw error
        this.#awaitsWrites = true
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
  readonly #handle = async (transaction: Transaction, record: ConsumerRecord): Promise<boolean> => {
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
      const handled = this.#spans.process(record, () =>
        this.#awaitsWrites ? this.#handleAndWait(transaction, decoded) : this.#handler(decoded, transaction),
      )
      await abortable(Promise.resolve(handled), abandon)
      return true
    } catch (thrown) {
      abandon.throwIfAborted()
      const refusal = await this.#refusalOf(transaction)
      if (refusal !== null && this.#options.deadLetter === undefined)
        throw new ProcessingError(
          record,
          refusal,
          `a write was refused; fix the cause, or set deadLetter to continue past it: ${refusal.message}`,
        )
      const error = refusal ?? thrown
      this.#deadLetterTopicFor(record, error)
      this.#rejected = { record, error }
      return false
    }
  }

  /** Also waits for the handler's writes, so that a failure of the transaction is this record's. */
  async #handleAndWait(transaction: Transaction, record: ConsumerRecord<Key, Value>): Promise<void> {
    const writes: Promise<unknown>[] = []
    const send = (...call: Parameters<Transaction['send']>): Promise<unknown> => {
      const write = transaction.send(...call)
      writes.push(write)
      return write
    }
    await this.#handler(record, { send: send as Transaction['send'] })
    await Promise.all(writes)
  }

  /** Null if the transaction has not failed. Throws a failure that may not be the current record's. */
  async #refusalOf(transaction: Transaction): Promise<Error | null> {
    try {
      // An empty write throws if the transaction has failed.
      await transaction.sendOffsets([], this.#consumer.groupMetadata)
      return null
    } catch (error) {
      if (this.#awaitsWrites && isRefusal(error)) return error.cause as Error
      throw error
    }
  }

  /** Throws if there is none, or if the record is not at fault. The caller repeats the record after a transient error. */
  #deadLetterTopicFor(record: ConsumerRecord, error: unknown): string {
    const { deadLetter } = this.#options
    const blame = blameOfFailure(error)
    if (blame === 'record' && deadLetter !== undefined) return deadLetter
    const failure = new ProcessingError(record, error)
    throw blame === 'transient' ? withBlame(failure, blame) : failure
  }

  async #sendToDeadLetter(transaction: Transaction, record: ConsumerRecord, error: unknown): Promise<void> {
    const { groupId } = this.#options
    const sentTo = this.#deadLetterTopicFor(record, error)
    await transaction
      .send(sentTo, failedRecord(record, groupId, 1, error), { signal: this.#lifetime.abandon })
      .catch((failure: unknown) => {
        // The transaction may have failed for an earlier record's write.
        throw refusalsIn(failure).length > 0 ? forwardingError(record, sentTo, failure) : failure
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
    for (const cursor of cursors) {
      const { batch } = cursor
      const { topic, partition, offset } = nextRecordOf(cursor)
      this.#watch.onRetry(nextRecordOf(cursor), error)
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
