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
import { type Cluster, isTransient, Producer, refusalsIn, traceSend } from '../../client/internal.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import { blameOf } from '../../common/failures.ts'
import type { Tracer } from '../../runtime/tracing/tracer.ts'
import type { WriteLimits } from '../topics/write-limits.ts'
import type { StreamsConfig } from './options.ts'

type OnSent = (sent: readonly RecordMetadata[]) => void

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
  // An input was created again, which the instance is about to notice.
  'UNKNOWN_TOPIC_ID',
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
  readonly #limits: WriteLimits
  readonly #tracer: Tracer | undefined
  /** The broker has refused a record, which `limits` now knows. Repeating the work then fails that record's input. */
  hasNewRefusal = false

  constructor(cluster: Cluster, config: StreamsConfig, instanceId: string, limits: WriteLimits) {
    const { applicationId, isExactlyOnce, transactionTimeoutMs } = config
    const { transactionTimeoutMs: _, ...options } = config.producer ?? {}
    const transactional = isExactlyOnce && {
      transactionalId: `${applicationId}-${instanceId}`,
      transactionTimeoutMs,
    }
    this.#producer = new Producer(cluster, { ...options, ...transactional })
    this.#isExactlyOnce = isExactlyOnce
    this.#limits = limits
    this.#tracer = cluster.world.tracer
    // At once, because readers wait for the predecessor's transaction. A failure shows again with the first send.
    if (isExactlyOnce) void reportedElsewhere(this.#producer.initTransactions())
  }

  get hasUncommitted(): boolean {
    return this.#transaction !== null || this.#sends.length > 0
  }

  /** Why a send has been retried since the last commit. */
  get retryError(): Error | null {
    return this.#producer.lastRetryError
  }

  /** Resolves when the records are buffered. */
  sendOutputs(topic: string, records: readonly ProducerRecord[], onSent: OnSent): Promise<void> {
    return this.#send(topic, records, this.#tracer, onSent)
  }

  /** `onSent` receives the offsets, in parts. A changelog record stands for many inputs, so it belongs to no trace. */
  sendChangelog(topic: string, records: readonly ProducerRecord[], onSent?: OnSent): Promise<void> {
    return this.#send(topic, records, undefined, onSent)
  }

  /** Rejects if a send has failed. */
  async flush(): Promise<void> {
    const sends = this.#sends.splice(0)
    await Promise.all(sends).catch(async (error: unknown) => {
      // Only the send that holds a refused record names it, and others may fail first.
      if (blameOf(error) === 'record') await Promise.allSettled(sends)
      throw error
    })
    this.#producer.lastRetryError = null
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

  async #send(
    topic: string,
    records: readonly ProducerRecord[],
    tracer: Tracer | undefined,
    onSent?: OnSent,
  ): Promise<void> {
    const target = (await this.#begin()) ?? this.#producer
    const send = (chunk: readonly ProducerRecord[]): Promise<RecordMetadata[]> => target.send(topic, chunk)
    for (let start = 0; start < records.length; start += CHUNK_LENGTH) {
      if (!this.#producer.hasRoom) await this.#producer.ready()
      const chunk = records.slice(start, start + CHUNK_LENGTH)
      const sending = tracer?.isEnabled
        ? traceSend(tracer, topic, chunk, (traced) => send(this.#fitting(topic, traced, chunk)))
        : send(chunk)
      const sent = sending.then(onSent, (error: unknown) => {
        for (const refusal of refusalsIn(error))
          if (this.#limits.of(topic).remember(chunk[refusal.index] as ProducerRecord, refusal.error))
            this.hasNewRefusal = true
        throw error
      })
      // `flush` rejects with a failure.
      void reportedElsewhere(sent)
      this.#sends.push(sent)
    }
  }

  /** A record that its trace headers could push over the topic's limit is sent as it was. */
  #fitting(
    topic: string,
    traced: readonly ProducerRecord[],
    originals: readonly ProducerRecord[],
  ): ProducerRecord[] {
    const limits = this.#limits.of(topic)
    return traced.map((record, index) =>
      limits.surelyFits(record) ? record : (originals[index] as ProducerRecord),
    )
  }

  async #begin(): Promise<Transaction | null> {
    if (this.#isExactlyOnce) this.#transaction ??= await this.#producer.beginTransaction()
    return this.#transaction
  }
}
