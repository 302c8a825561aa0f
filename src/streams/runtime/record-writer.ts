/** Sends an instance's outputs and changelogs, and commits them with its offsets: in one transaction, or one after the other. */

import {
  AbortableTransactionError,
  ClientError,
  type Consumer,
  type GroupMetadata,
  type PartitionOffset,
  type ProducerRecord,
  type RecordMetadata,
  type Transaction,
} from '../../client/index.ts'
import { type Cluster, isTransient, Producer } from '../../client/internal.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import type { StreamsConfig } from './options.ts'

/** Arrays of this size keep the producer's buffer bounded. */
const CHUNK_LENGTH = 500

/** A new producer recovers from these. A transaction that timed out is fenced too. */
const TRANSACTION_CODES: readonly string[] = [
  'TRANSACTION_ABORTABLE',
  'INVALID_TXN_STATE',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'PRODUCER_FENCED',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
]

/** Whether repeating the uncommitted work can succeed. */
export function isRecoverable(error: unknown): error is Error {
  if (error instanceof AbortableTransactionError) return isRecoverable(error.cause)
  return isTransient(error) || (error instanceof ClientError && TRANSACTION_CODES.includes(error.code))
}

/** After any failure, close it and create another. That one aborts or completes the open transaction when it initializes. */
export class RecordWriter {
  readonly #producer: Producer
  readonly #isExactlyOnce: boolean
  #transaction: Transaction | null = null
  #sends: Promise<unknown>[] = []

  constructor(cluster: Cluster, config: StreamsConfig, instanceId: string) {
    const { applicationId, isExactlyOnce, transactionTimeoutMs } = config
    const { transactionTimeoutMs: _, ...options } = config.producer ?? {}
    const transactional = isExactlyOnce && {
      transactionalId: `${applicationId}-${instanceId}`,
      transactionTimeoutMs,
    }
    this.#producer = new Producer(cluster, { ...options, ...transactional })
    this.#isExactlyOnce = isExactlyOnce
    // At once, because readers wait for the predecessor's transaction. A failure shows again with the first send.
    if (isExactlyOnce) void reportedElsewhere(this.#producer.initTransactions())
  }

  get hasUncommitted(): boolean {
    return this.#transaction !== null || this.#sends.length > 0
  }

  /** Resolves when the records are buffered. `onSent` receives the last one's offset. */
  async send(
    topic: string,
    records: readonly ProducerRecord[],
    onSent?: (offset: number) => void,
  ): Promise<void> {
    const target = (await this.#begin()) ?? this.#producer
    for (let start = 0; start < records.length; start += CHUNK_LENGTH) {
      if (!this.#producer.hasRoom) await this.#producer.ready()
      const isLast = start + CHUNK_LENGTH >= records.length
      const sent = target
        .send(topic, records.slice(start, start + CHUNK_LENGTH))
        .then((results: readonly RecordMetadata[]) => {
          if (isLast) onSent?.(results.at(-1)?.offset ?? -1)
        })
      // `flush` rejects with a failure.
      void reportedElsewhere(sent)
      this.#sends.push(sent)
    }
  }

  /** Rejects if a send has failed. */
  async flush(): Promise<void> {
    await Promise.all(this.#sends.splice(0))
  }

  /** `member` is the identity under which the tasks were assigned, so that the coordinator fences a former owner (KIP-447). */
  async commit(
    offsets: readonly PartitionOffset[],
    member: GroupMetadata,
    consumer: Consumer,
  ): Promise<void> {
    const transaction = await this.#begin()
    if (transaction === null) return await consumer.commit(offsets)
    await transaction.sendOffsets(offsets, member)
    await transaction.commit()
    this.#transaction = null
  }

  /** Does not wait for the sends in progress. */
  close(): Promise<void> {
    return this.#producer.close({ signal: AbortSignal.abort() })
  }

  /** Spares readers the wait for the transaction's timeout. */
  async abort(): Promise<void> {
    await this.#transaction?.abort()
  }

  async #begin(): Promise<Transaction | null> {
    if (this.#isExactlyOnce) this.#transaction ??= await this.#producer.beginTransaction()
    return this.#transaction
  }
}
