/** A transactional producer that records every operation and its result in the history. */
import {
  AbortableTransactionError,
  ClientError,
  type ProducerOptions,
  type Transaction,
} from '../../../client/index.ts'
import { type Cluster, type ConsumerGroup, Producer, TransactionRequests } from '../../../client/internal.ts'
import type {
  RecordedTransaction,
  TransactionalWrite,
  TransactionHistory,
} from '../../transaction-history.ts'
import { LEDGER } from '../topics.ts'

export type PlannedWrite = Pick<TransactionalWrite, 'topic' | 'partition' | 'label' | 'key'>

export class RecordingProducer {
  readonly #cluster: Cluster
  readonly #history: TransactionHistory
  readonly #process: string
  readonly #transactionalId: string
  readonly #producer: Producer
  #open: Transaction | null = null
  #count = 0

  constructor(cluster: Cluster, history: TransactionHistory, process: string, options: ProducerOptions) {
    this.#cluster = cluster
    this.#history = history
    this.#process = process
    this.#transactionalId = options.transactionalId ?? ''
    this.#producer = new Producer(cluster, options)
  }

  async init(): Promise<void> {
    await this.#producer.initTransactions()
    const { producerId, producerEpoch } = this.#producer.transactionSession
    this.#history.inits.push({
      transactionalId: this.#transactionalId,
      producerId,
      producerEpoch,
      endedMs: this.#nowMs,
    })
  }

  /**
   * Runs `work` in a transaction. Commits if it returns true, and aborts if it returns false or the transaction
   * becomes abortable. Throws if the producer is fenced or the outcome is unknown.
   */
  async transact(work: (transaction: RecordedTransaction) => Promise<boolean>): Promise<RecordedTransaction> {
    this.#open = await this.#producer.beginTransaction()
    const { producerId, producerEpoch, protocol } = this.#producer.transactionSession
    const transaction: RecordedTransaction = {
      name: `${this.#process}:${this.#count++}`,
      process: this.#process,
      transactionalId: this.#transactionalId,
      protocol,
      producerId,
      producerEpoch,
      writes: [],
      offsets: [],
      reads: [],
      ends: [],
      repeatedEnds: [],
    }
    this.#history.transactions.push(transaction)
    try {
      await this.#end(transaction, await work(transaction))
    } catch (error) {
      if (!(error instanceof AbortableTransactionError)) throw error
      await this.#end(transaction, false)
    }
    return transaction
  }

  /** Sends one batch per partition, concurrently. */
  async send(transaction: RecordedTransaction, planned: readonly PlannedWrite[]): Promise<void> {
    const writes = planned.map((write) => ({ ...write, invokedMs: this.#nowMs, offset: -1 }))
    transaction.writes.push(...writes)
    const batches = Map.groupBy(writes, ({ topic, partition }) => `${topic}-${partition}`)
    await Promise.all([...batches.values()].map((batch) => this.#sendBatch(batch)))
  }

  async sendOffsets(
    transaction: RecordedTransaction,
    group: ConsumerGroup,
    positions: readonly { readonly partition: number; readonly offset: number }[],
  ): Promise<void> {
    const offsets = positions.map(({ partition, offset }) => ({
      partition,
      offset,
      invokedMs: this.#nowMs,
      isAcknowledged: false,
    }))
    transaction.offsets.push(...offsets)
    await this.#current.sendOffsets(
      offsets.map(({ partition, offset }) => ({ topic: LEDGER, partition, offset })),
      group,
    )
    for (const offset of offsets) offset.isAcknowledged = true
  }

  /**
   * Sends EndTxn again for the transaction that has just ended. Throws if a response was lost, because with the
   * classic protocol that request could end the next transaction.
   */
  async repeatEnd(transaction: RecordedTransaction, isCommit: boolean): Promise<void> {
    // A delayed request may have started another transaction in the same epoch.
    if (this.#producer.transactionSession.needsEpochBump) return
    let isResponseLost = false
    const requests = new TransactionRequests(this.#cluster, this.#transactionalId, () => {
      isResponseLost = true
    })
    try {
      await requests.endTransaction(transaction, isCommit)
      transaction.repeatedEnds.push({ isCommit, error: null })
    } catch (error) {
      if (!(error instanceof ClientError) || error.retriable) throw error
      transaction.repeatedEnds.push({ isCommit, error: error.code })
    }
    if (isResponseLost) throw new ClientError('TIMED_OUT', 'a repeated EndTxn request may still arrive', true)
  }

  async #sendBatch(writes: readonly TransactionalWrite[]): Promise<void> {
    const records = writes.map(({ partition, key, label }) => ({
      partition,
      key: key === null ? null : Buffer.from(key),
      value: Buffer.from(`${label} `),
    }))
    const results = await this.#current.send(writes[0]?.topic ?? '', records)
    for (const [index, write] of writes.entries()) write.offset = results[index]?.offset ?? -1
  }

  async #end(transaction: RecordedTransaction, isCommit: boolean): Promise<void> {
    const end = { isCommit, invokedMs: this.#nowMs, isAcknowledged: false }
    transaction.ends.push(end)
    await (isCommit ? this.#current.commit() : this.#current.abort())
    end.isAcknowledged = true
  }

  get #current(): Transaction {
    if (this.#open === null) throw new Error('no transaction has begun')
    return this.#open
  }

  get #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
