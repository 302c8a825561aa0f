/**
 * The state of a transactional producer (KIP-98, KIP-890).
 *
 * - After an `AbortableTransactionError`, the transaction can only abort.
 * - After a retriable error from `commit` or `abort`, the outcome is unknown. The same call, or the next `begin`,
 *   repeats the request.
 * - After a `ProducerFencedError` or any other error from the coordinator, the producer is unusable.
 *
 * The classic protocol uses one epoch for many transactions, so a delayed request can act on the next one. The
 * producer therefore bumps its epoch after a transaction in which a response was lost or a send failed.
 *
 * An idle producer bumps its epoch too, so that its transactional id does not expire. If it has expired all the same, the
 * coordinator has also forgotten whether the producer was fenced, and the producer is unusable.
 */
import { bestEffort, reportedElsewhere } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Timer } from '../../runtime/clock.ts'
import {
  AbortableTransactionError,
  brokerError,
  ClientError,
  type ClientErrorCode,
  ProducerFencedError,
} from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { OffsetToCommit, TopicPartition } from '../types.ts'
import type { ProducerEpoch } from './batch-encoder.ts'
import { failuresIn, RefusedSendError, toClientError } from './delivery-error.ts'
import type { EpochSource } from './producer-context.ts'
import type { ProducerConfig } from './producer-options.ts'
import type { Sender } from './sender.ts'
import {
  type ConsumerGroup,
  type ProducerSession,
  TransactionRequests,
  VERSIONS_MAX,
} from './transaction-requests.ts'

export interface TransactionState {
  phase: 'open' | 'committing' | 'aborting' | 'committed' | 'aborted'
  /** The classic protocol's additions to the transaction. */
  readonly partitions: Map<TopicPartition, 'wanted' | 'added'>
  readonly groups: Map<string, Promise<void>>
  isAddingPartitions: boolean
  /** Sends and coordinator requests. None of them rejects. */
  readonly pending: Set<Promise<unknown>>
  /** True once a request may have started the transaction on the coordinator. */
  mayHaveStarted: boolean
  failure: AbortableTransactionError | null
  /** The `commit` or `abort` call in progress. */
  ending: Promise<void> | null
}

const FATAL: readonly ClientErrorCode[] = [
  'INVALID_PRODUCER_ID_MAPPING',
  'PRODUCER_FENCED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  'UNSUPPORTED',
]

/** From this epoch on, a bump that also aborts a transaction uses up the epochs, and returns a new producer id. */
const EXHAUSTED_EPOCH = 32_765

function hasCode(error: unknown, code: ClientErrorCode): boolean {
  return error instanceof ClientError && error.code === code
}

function isFencing(error: unknown): boolean {
  return hasCode(error, 'PRODUCER_FENCED') || hasCode(error, 'INVALID_PRODUCER_EPOCH')
}

export class TransactionManager implements EpochSource {
  readonly #cluster: Cluster
  readonly #config: ProducerConfig
  readonly #subject: string
  readonly #requests: TransactionRequests
  readonly #sender: Sender
  #session: ProducerSession | null = null
  #bumping: Promise<void> | null = null
  #current: TransactionState | null = null
  #isBeginning = false
  #fatalError: ClientError | null = null
  #hasUnresolvedRequests = false
  /** The session may be outdated: a bump got no response, or the id has expired. */
  #isSessionStale = false
  #keepAliveTimer: Timer | null = null
  /** When the coordinator last confirmed the session. */
  #confirmedMs = 0

  constructor(cluster: Cluster, config: ProducerConfig, transactionalId: string, sender: Sender) {
    this.#cluster = cluster
    this.#config = config
    this.#subject = `transaction ${transactionalId}`
    this.#sender = sender
    const onResponseLost = (): void => {
      this.#hasUnresolvedRequests = true
    }
    this.#requests = new TransactionRequests(
      cluster,
      transactionalId,
      onResponseLost,
      config.retrySchedule?.outageMs,
    )
  }

  /** Throws before `init`. */
  get session(): ProducerSession {
    if (this.#session === null) throw this.#stateError('the producer is not initialized')
    return this.#session
  }

  /** True if the next `begin` requests a new epoch. */
  get needsEpochBump(): boolean {
    return this.#isSessionStale || (this.#hasUnresolvedRequests && this.#session?.protocol === 'classic')
  }

  get produceVersionMax(): number {
    return VERSIONS_MAX[this.session.protocol].produce
  }

  async init(): Promise<void> {
    if (this.#fatalError !== null) throw this.#fatalError
    if (this.#session !== null) return
    await this.#bumpEpoch().catch((error: unknown) => Promise.reject(this.#failProducer(error)))
    if (this.#fatalError === null)
      this.#keepAliveTimer ??= this.#cluster.repeat(this.#config.keepAliveMs / 2, () => this.#keepAlive())
  }

  /** Only a lost id is fatal. Another failure may be over by the next `begin`, which requests the epoch again. */
  #keepAlive(): void {
    if (this.#current !== null || this.#isBeginning || !this.#isRenewalDue) return
    this.#bumpEpoch().catch((error: unknown) => {
      if (isFencing(error) || hasCode(error, 'INVALID_PRODUCER_ID_MAPPING')) this.#failProducer(error)
    })
  }

  /** After half the time, because a check may come that much later. An empty transaction does not reach the coordinator. */
  get #isRenewalDue(): boolean {
    return this.#idleMs >= this.#config.keepAliveMs / 2
  }

  get #idleMs(): number {
    return this.#cluster.calendar.monotonicMs() - this.#confirmedMs
  }

  async begin(): Promise<TransactionState> {
    if (this.#fatalError !== null) throw this.#fatalError
    const previous = this.#current
    if (this.#isBeginning || previous?.phase === 'open' || previous?.ending)
      throw this.#stateError('the previous transaction has not ended; a producer runs one at a time')
    this.#isBeginning = true
    try {
      await this.init()
      if (previous !== null) await this.#finish(previous)
      if (this.needsEpochBump || this.#isRenewalDue)
        await this.#bumpEpoch().catch((error: unknown) => Promise.reject(this.#failProducer(error)))
    } finally {
      this.#isBeginning = false
    }
    this.#current = {
      phase: 'open',
      partitions: new Map(),
      groups: new Map(),
      isAddingPartitions: false,
      pending: new Set(),
      mayHaveStarted: false,
      failure: null,
      ending: null,
    }
    return this.#current
  }

  /** Runs a write as part of the transaction. Its failure also fails the commit, so the caller need not await it. */
  write<T>(transaction: TransactionState, work: () => Promise<T>): Promise<T> {
    const refusal =
      this.#fatalError ??
      (transaction.phase === 'open'
        ? transaction.failure
        : this.#stateError(`the transaction is ${transaction.phase}`))
    if (refusal === null) return this.#track(transaction, work())
    const refused = Promise.reject(refusal)
    // The commit reports it, so the caller need not await each send.
    if (transaction.phase === 'open') void reportedElsewhere(refused)
    return refused
  }

  async sendOffsets(
    transaction: TransactionState,
    offsets: readonly OffsetToCommit[],
    group: ConsumerGroup,
  ): Promise<void> {
    if (offsets.length === 0) return
    const { session } = this
    transaction.mayHaveStarted = true
    if (session.protocol === 'classic') {
      const addition =
        transaction.groups.get(group.groupId) ?? this.#requests.addOffsets(session, group.groupId)
      transaction.groups.set(group.groupId, addition)
      await addition
    }
    await this.#requests.commitOffsets(session, group, offsets)
  }

  /** Waits for the pending writes, and commits if all of them succeeded. */
  commit(transaction: TransactionState): Promise<void> {
    return this.#end(transaction, 'committing', async () => {
      try {
        if (transaction.failure !== null) throw transaction.failure
        await this.#sendEnd(transaction, true)
      } catch (error) {
        if (error !== transaction.failure && !hasCode(error, 'TRANSACTION_ABORTABLE'))
          throw this.#failProducer(error)
        transaction.phase = 'open'
        throw this.#failTransaction(transaction, error)
      }
    })
  }

  abort(transaction: TransactionState): Promise<void> {
    if (transaction.phase === 'aborted') return Promise.resolve()
    return this.#end(transaction, 'aborting', async () => {
      try {
        await this.#sendEnd(transaction, false)
      } catch (error) {
        // The failed request may have been the first, and then the coordinator has nothing to abort.
        const isEmpty =
          transaction.failure !== null && this.needsEpochBump && hasCode(error, 'INVALID_TXN_STATE')
        if (!isEmpty && !this.#survives(error)) throw this.#failProducer(error)
        transaction.phase = 'aborted'
        this.#current = null
      }
    })
  }

  /** Aborts an open transaction, so that it does not hold up consumers until its timeout. Never rejects. */
  async close(): Promise<void> {
    this.#keepAliveTimer?.cancel()
    if (this.#current?.ending) await reportedElsewhere(this.#current.ending)
    if (this.#current?.phase === 'open') await bestEffort(this.abort(this.#current))
    this.#fatalError ??= new ClientError('CLOSED', 'the producer is closed', false)
  }

  epochFor(partition: TopicPartition): ProducerSession | null {
    const transaction = this.#current
    // A failed batch may have used its sequence numbers, so no batch may follow it in this epoch.
    if (transaction === null || transaction.failure !== null) return null
    transaction.mayHaveStarted = true
    if (this.session.protocol !== 'classic' || transaction.partitions.get(partition) === 'added')
      return this.session
    transaction.partitions.set(partition, 'wanted')
    if (!transaction.isAddingPartitions) void this.#track(transaction, this.#addPartitions(transaction))
    return null
  }

  /** A transaction cannot change its epoch. The next one gets a new epoch from the coordinator. */
  retire({ producerId, producerEpoch }: ProducerEpoch): boolean {
    const isCurrent = producerId === this.session.producerId && producerEpoch === this.session.producerEpoch
    this.#hasUnresolvedRequests ||= isCurrent
    return !isCurrent
  }

  onBatchFailed(error: ClientError): void {
    if (this.#current !== null) this.#failTransaction(this.#current, error)
  }

  async #addPartitions(transaction: TransactionState): Promise<void> {
    transaction.isAddingPartitions = true
    // The sender's current run may want more partitions, and one request adds them all.
    await Promise.resolve()
    const wanted = [...transaction.partitions].flatMap(([partition, state]) =>
      state === 'wanted' ? [partition] : [],
    )
    await this.#requests.addPartitions(this.session, wanted)
    for (const partition of wanted) transaction.partitions.set(partition, 'added')
    transaction.isAddingPartitions = false
    this.#sender.wake()
  }

  #track<T>(transaction: TransactionState, work: Promise<T>): Promise<T> {
    const result = work.catch((error: unknown) => Promise.reject(this.#failTransaction(transaction, error)))
    const forget = (): boolean => transaction.pending.delete(settled)
    const settled: Promise<unknown> = result.then(forget, forget)
    transaction.pending.add(settled)
    return result
  }

  /** Repeats the EndTxn request whose outcome is unknown. */
  async #finish(transaction: TransactionState): Promise<void> {
    try {
      if (transaction.phase === 'committing') return await this.commit(transaction)
    } catch (error) {
      if (!(error instanceof AbortableTransactionError)) throw error
    }
    await this.abort(transaction)
  }

  #end(
    transaction: TransactionState,
    phase: 'committing' | 'aborting',
    send: () => Promise<void>,
  ): Promise<void> {
    if (this.#fatalError !== null) return Promise.reject(this.#fatalError)
    if (transaction.phase !== 'open' && transaction.phase !== phase)
      return Promise.reject(this.#stateError(`the transaction is ${transaction.phase}`))
    transaction.phase = phase
    const run = async (): Promise<void> => {
      await this.#sender.flush()
      while (transaction.pending.size > 0) await Promise.all(transaction.pending)
      if (this.#fatalError !== null) throw this.#fatalError
      await send()
    }
    transaction.ending ??= run().finally(() => {
      transaction.ending = null
    })
    return transaction.ending
  }

  async #sendEnd(transaction: TransactionState, committed: boolean): Promise<void> {
    if (transaction.mayHaveStarted)
      this.#confirm(await this.#requests.endTransaction(this.session, committed))
    transaction.phase = committed ? 'committed' : 'aborted'
    this.#current = null
  }

  #confirm(session: ProducerSession): void {
    this.#session = session
    this.#confirmedMs = this.#cluster.calendar.monotonicMs()
  }

  /** Concurrent callers share one request. */
  #bumpEpoch(): Promise<void> {
    this.#bumping ??= this.#requestEpoch().finally(() => {
      this.#bumping = null
    })
    return this.#bumping
  }

  async #requestEpoch(): Promise<void> {
    const { transactionTimeoutMs, forceClassicProtocol, survivesExpiry } = this.#config
    const before = this.#session
    this.#isSessionStale = before !== null
    const session = await this.#requests.initProducerId(transactionTimeoutMs, before)

    // The coordinator gives an unknown transactional id a new producer id, whichever one the request names.
    const hasExpired =
      before !== null && session.producerId !== before.producerId && before.producerEpoch < EXHAUSTED_EPOCH
    if (hasExpired && !survivesExpiry) throw brokerError(errorCode.INVALID_PRODUCER_ID_MAPPING, this.#subject)
    this.#confirm(forceClassicProtocol ? { ...session, protocol: 'classic' } : session)
    this.#hasUnresolvedRequests = false
    this.#isSessionStale = false
  }

  /** Whether `error` only reports an expired id, which the next `begin` renews. That fails if another producer has the id. */
  #survives(error: unknown): boolean {
    const survives = this.#config.survivesExpiry === true && hasCode(error, 'INVALID_PRODUCER_ID_MAPPING')
    this.#isSessionStale ||= survives
    return survives
  }

  /**
   * Records the failure of a write and returns the error for the caller. A partition's INVALID_PRODUCER_EPOCH is
   * abortable, as in the Java client: the abort then shows whether the producer is fenced.
   */
  #failTransaction(transaction: TransactionState, error: unknown): unknown {
    const cause = toClientError(error, this.#subject)
    if (FATAL.includes(cause.code) && !this.#survives(cause)) this.#failProducer(cause)
    if (transaction.failure === null) {
      this.#hasUnresolvedRequests = true
      transaction.failure = new AbortableTransactionError(cause)
      this.#sender.failWhere((batch) => batch.state !== 'in-flight', transaction.failure)
    }
    if (this.#fatalError !== null) return this.#fatalError
    if (failuresIn(error).length > 0) return new RefusedSendError(cause)
    return error === cause ? transaction.failure : error
  }

  /** Makes the producer unusable, unless the error is retriable. Returns the error for the caller. */
  #failProducer(error: unknown): unknown {
    if (!(error instanceof ClientError) || error.retriable) return error
    this.#keepAliveTimer?.cancel()
    if (this.#fatalError === null && error.code === 'INVALID_PRODUCER_ID_MAPPING')
      error.message += `. The transactional id has expired or has another producer. This one last used it ${Math.round(this.#idleMs / 1_000)} s ago. Unless another has taken over, create a new producer. Keep keepAliveMs below the brokers' transactional.id.expiration.ms.`
    this.#fatalError ??= isFencing(error) ? new ProducerFencedError(error) : error
    return this.#fatalError
  }

  #stateError(reason: string): ClientError {
    return new ClientError('INVALID_TXN_STATE', `${this.#subject}: ${reason}`, false)
  }
}
