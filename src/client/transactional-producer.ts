/**
 * Writes records and consumer offsets atomically (KIP-98, KIP-890).
 *
 * Call `init` once, then `begin`, any number of `send` and `sendOffsets`, and `commit` or `abort`.
 * - After an `AbortableTransactionError`, abort the transaction.
 * - After a retriable error from `commit` or `abort`, the outcome is unknown. Repeat the same call.
 * - After a `ProducerFencedError` or any other error from the coordinator, the producer is unusable.
 *
 * The classic protocol uses one epoch for many transactions, so a delayed request can act on the next one. The
 * producer therefore bumps its epoch after a transaction in which a response was lost or a send failed.
 */
import {
  AbortableTransactionError,
  ClientError,
  type ClientErrorCode,
  ProducerFencedError,
} from './client-error.ts'
import type { Cluster } from './cluster.ts'
import {
  type Identity,
  type OutgoingRecord,
  Producer,
  type ProducerOptions,
  type SentBatch,
} from './producer.ts'
import {
  type ConsumerGroup,
  type PartitionOffset,
  type ProducerSession,
  TransactionRequests,
  VERSIONS_MAX,
} from './transaction-requests.ts'

export interface TransactionalProducerOptions extends Omit<ProducerOptions, 'acks' | 'idempotent'> {
  readonly transactionalId: string
  /** The coordinator aborts a transaction that stays open for longer. The default is one minute. */
  readonly transactionTimeoutMs?: number
  /** Uses the classic protocol even if the cluster's `transaction.version` is 2 or higher. */
  readonly forceClassicProtocol?: boolean
}

interface Transaction {
  state: 'open' | 'committing' | 'aborting'
  /** The classic protocol's AddPartitionsToTxn and AddOffsetsToTxn requests, by partition or group. */
  readonly additions: Map<string, Promise<void>>
  readonly inFlight: Set<Promise<unknown>>
  /** True once a request may have started the transaction on the coordinator. */
  mayHaveStarted: boolean
  failure: AbortableTransactionError | null
}

const TRANSACTION_TIMEOUT_MS = 60_000
const FATAL: readonly ClientErrorCode[] = [
  'INVALID_PRODUCER_ID_MAPPING',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  'UNSUPPORTED',
]

export class TransactionalProducer {
  readonly #options: TransactionalProducerOptions
  readonly #requests: TransactionRequests
  readonly #producer: Producer
  #session: (ProducerSession & Identity) | null = null
  #transaction: Transaction | null = null
  #fatalError: ClientError | null = null
  #hasUnresolvedRequests = false

  constructor(cluster: Cluster, options: TransactionalProducerOptions) {
    const { transactionalId } = options
    this.#options = options
    this.#requests = new TransactionRequests(cluster, transactionalId, () => {
      this.#hasUnresolvedRequests = true
    })
    this.#producer = new Producer(
      cluster,
      { ...options, acks: -1, idempotent: true },
      {
        transactionalId,
        produceVersionMax: () => VERSIONS_MAX[this.session.protocol].produce,
        addPartition: (topic, partition) => this.#addPartition(topic, partition),
        onBatchFailed: (error) => this.#failTransaction(error),
      },
    )
  }

  /** The current producer id, epoch and protocol. Throws before `init`. */
  get session(): ProducerSession {
    return this.#identity
  }

  /** True if the next `begin` requests a new epoch. */
  get needsEpochBump(): boolean {
    return this.#hasUnresolvedRequests && this.#session?.protocol === 'classic'
  }

  /** Fences earlier producers with the same transactional id, and ends their open transaction. */
  async init(): Promise<void> {
    if (this.#session !== null) throw this.#stateError('the producer is already initialized')
    await this.#requestEpoch()
  }

  async begin(): Promise<void> {
    if (this.#fatalError !== null) throw this.#fatalError
    if (this.#session === null) throw this.#stateError('call init first')
    if (this.#transaction !== null) throw this.#stateError('the previous transaction has not ended')
    if (this.needsEpochBump) await this.#requestEpoch()
    this.#transaction = {
      state: 'open',
      additions: new Map(),
      inFlight: new Set(),
      mayHaveStarted: false,
      failure: null,
    }
  }

  send(topic: string, records: readonly OutgoingRecord[]): Promise<SentBatch[]> {
    return this.#inTransaction(() => this.#producer.send(topic, records))
  }

  /** The offsets become the group's committed offsets if the transaction commits. */
  sendOffsets(group: ConsumerGroup, offsets: readonly PartitionOffset[]): Promise<void> {
    return this.#inTransaction(async () => {
      if (offsets.length === 0) return
      await this.#add(`group ${group.groupId}`, () => this.#requests.addOffsets(this.session, group.groupId))
      await this.#requests.commitOffsets(this.session, group, offsets)
    })
  }

  /** Waits for the sends in flight, and commits if all of them succeeded. */
  async commit(): Promise<void> {
    const transaction = await this.#flush('committing')
    try {
      if (transaction.failure !== null) throw transaction.failure
      await this.#end(transaction, true)
    } catch (error) {
      if (error !== transaction.failure && !hasCode(error, 'TRANSACTION_ABORTABLE'))
        throw this.#failProducer(error)
      transaction.state = 'open'
      throw this.#failTransaction(error)
    }
  }

  async abort(): Promise<void> {
    const transaction = await this.#flush('aborting')
    try {
      await this.#end(transaction, false)
    } catch (error) {
      // The failed request may have been the first, and then the coordinator has nothing to abort.
      const isEmpty =
        transaction.failure !== null && this.needsEpochBump && hasCode(error, 'INVALID_TXN_STATE')
      if (!isEmpty) throw this.#failProducer(error)
      this.#transaction = null
    }
  }

  get #identity(): ProducerSession & Identity {
    if (this.#session === null) throw this.#stateError('call init first')
    return this.#session
  }

  get #current(): Transaction {
    if (this.#fatalError !== null) throw this.#fatalError
    if (this.#transaction === null) throw this.#stateError('call begin first')
    return this.#transaction
  }

  async #requestEpoch(): Promise<void> {
    const { transactionTimeoutMs = TRANSACTION_TIMEOUT_MS, forceClassicProtocol = false } = this.#options
    try {
      const session = await this.#requests.initProducerId(transactionTimeoutMs, this.#session)
      const protocol = forceClassicProtocol ? 'classic' : session.protocol
      this.#session = { ...session, protocol, sequences: new Map() }
      this.#hasUnresolvedRequests = false
    } catch (error) {
      throw this.#failProducer(error)
    }
  }

  async #inTransaction<T>(work: () => Promise<T>): Promise<T> {
    const { state, failure, inFlight } = this.#current
    if (state !== 'open') throw this.#stateError(`the transaction is ${state}`)
    if (failure !== null) throw failure
    const running = work().catch((error: unknown) => Promise.reject(this.#failTransaction(error)))
    inFlight.add(running)
    try {
      return await running
    } finally {
      inFlight.delete(running)
    }
  }

  async #addPartition(topic: string, partition: number): Promise<Identity> {
    await this.#add(`partition ${topic}-${partition}`, () =>
      this.#requests.addPartition(this.session, topic, partition),
    )
    return this.#identity
  }

  /** Sends `request` once per transaction and key, if the protocol requires it. */
  async #add(key: string, request: () => Promise<void>): Promise<void> {
    const transaction = this.#current
    // A failed batch may have used its sequence numbers, so no batch may follow it in this epoch.
    if (transaction.failure !== null) throw transaction.failure
    transaction.mayHaveStarted = true
    if (this.session.protocol !== 'classic') return
    const addition = transaction.additions.get(key) ?? request()
    transaction.additions.set(key, addition)
    await addition
  }

  async #flush(state: 'committing' | 'aborting'): Promise<Transaction> {
    const transaction = this.#current
    if (transaction.state !== 'open' && transaction.state !== state)
      throw this.#stateError(`the transaction is ${transaction.state}`)
    transaction.state = state
    await Promise.allSettled(transaction.inFlight)
    return this.#current
  }

  async #end({ mayHaveStarted }: Transaction, committed: boolean): Promise<void> {
    if (mayHaveStarted) {
      const next = await this.#requests.endTransaction(this.session, committed)
      if (next !== this.#session) this.#session = { ...next, sequences: new Map() }
    }
    this.#transaction = null
  }

  /**
   * Records the failure of a write and returns the error for the caller. A partition's INVALID_PRODUCER_EPOCH is
   * abortable, as in the Java client: the abort then shows whether the producer is fenced.
   */
  #failTransaction(error: unknown): unknown {
    if (this.#fatalError !== null) return this.#fatalError
    const cause =
      error instanceof ClientError ? error : new ClientError('UNKNOWN_SERVER_ERROR', String(error), false)
    if (cause.code === 'PRODUCER_FENCED' || FATAL.includes(cause.code)) return this.#failProducer(cause)
    this.#hasUnresolvedRequests = true
    const transaction = this.#current
    transaction.failure ??= new AbortableTransactionError(cause)
    return error === cause ? transaction.failure : error
  }

  /** Makes the producer unusable, unless the error is retriable. Returns the error for the caller. */
  #failProducer(error: unknown): unknown {
    if (!(error instanceof ClientError) || error.retriable) return error
    const isFenced = error.code === 'PRODUCER_FENCED' || error.code === 'INVALID_PRODUCER_EPOCH'
    this.#fatalError ??= isFenced ? new ProducerFencedError(error) : error
    return this.#fatalError
  }

  #stateError(reason: string): ClientError {
    return new ClientError(
      'INVALID_TXN_STATE',
      `transaction ${this.#options.transactionalId}: ${reason}`,
      false,
    )
  }
}

function hasCode(error: unknown, code: ClientErrorCode): boolean {
  return error instanceof ClientError && error.code === code
}
