/**
 * Writes to a service's topic, one decision at a time, each based on everything that was written before it.
 *
 * All instances share one transactional id, which makes that true whoever believes to be the leader:
 *
 * 1. A writer initializes the id. That fences every earlier writer, and aborts what it had not committed.
 * 2. It reads the topic to its end. No other writer can add to it from now on without fencing this one.
 * 3. It decides, commits, and waits until its own reader has applied the records.
 *
 * After any failure it starts again at 1, which also settles a commit whose outcome is unknown. If the id had only expired,
 * it does so at once, and the caller sees no failure.
 */

import { type Client, ClientError, type Producer } from '../../client/index.ts'
import { abortable } from '../../client/internal.ts'
import { messageOf, reportedElsewhere } from '../../common/errors.ts'
import { closeQuietly } from '../../common/resources.ts'
import type { TopicReader } from './topic-reader.ts'

export interface StateRecord {
  readonly key: string
  readonly value: string | null
}

export interface Decision<Result> {
  readonly records: readonly StateRecord[]
  readonly result: Result
}

/** The write may or may not have committed. */
export class WriteError extends Error {
  override readonly name = 'WriteError'
}

export class TooManyWritesError extends Error {
  override readonly name = 'TooManyWritesError'
}

const WAITING_WRITES_MAX = 1_000
/** Bounds how long the transaction of a dead writer holds readers back if no other writer takes over. */
const TRANSACTION_TIMEOUT_MS = 30_000

/** The transactional id has expired while the writer was idle. */
function isExpiry(error: unknown): boolean {
  const cause = error instanceof WriteError ? error.cause : null
  return cause instanceof ClientError && cause.code === 'INVALID_PRODUCER_ID_MAPPING'
}

export class FencedWriter {
  readonly #client: Client
  readonly #reader: TopicReader
  readonly #target: { readonly topic: string; readonly transactionalId: string }
  #session: { readonly producer: Producer; readonly term: AbortSignal } | null = null
  #queue: Promise<unknown> = Promise.resolve()
  #waitingCount = 0

  constructor(client: Client, reader: TopicReader, target: { topic: string; transactionalId: string }) {
    this.#client = client
    this.#reader = reader
    this.#target = target
  }

  /**
   * Runs `decide` on the current state and stores its records. What `decide` throws is passed on.
   * `term` identifies this instance's leadership: another instance may have written since an earlier one.
   */
  async write<Result>(
    term: AbortSignal,
    deadline: AbortSignal,
    decide: () => Promise<Decision<Result>> | Decision<Result>,
  ): Promise<Result> {
    if (this.#waitingCount >= WAITING_WRITES_MAX)
      throw new TooManyWritesError(`More than ${WAITING_WRITES_MAX} writes are waiting`)
    this.#waitingCount++
    const attempt = async (): Promise<Result> => {
      const producer = await this.#guarded(() => this.#open(term, deadline))
      const { records, result } = await decide()
      if (records.length > 0) await this.#guarded(() => this.#commit(producer, records, deadline))
      return result
    }
    const written = this.#queue.then(attempt).catch((error: unknown) => {
      if (!isExpiry(error)) throw error
      return attempt()
    })
    this.#queue = reportedElsewhere(written).finally(() => this.#waitingCount--)
    return await written
  }

  /** Does not wait for a transaction in progress, which the next writer settles. */
  close(): void {
    this.#abandonSession()
  }

  async #guarded<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      this.#abandonSession()
      throw new WriteError(messageOf(error), { cause: error })
    }
  }

  #abandonSession(): void {
    const producer = this.#session?.producer
    void closeQuietly({ close: () => producer?.close({ signal: AbortSignal.abort() }) })
    this.#session = null
  }

  async #open(term: AbortSignal, deadline: AbortSignal): Promise<Producer> {
    term.throwIfAborted()
    deadline.throwIfAborted()
    if (this.#session?.term === term) return this.#session.producer
    this.#abandonSession()
    const { transactionalId } = this.#target
    const producer = this.#client.producer({ transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS })
    this.#session = { producer, term }
    await abortable(producer.initTransactions(), deadline)
    await this.#reader.catchUp(deadline, 'read_uncommitted')
    return producer
  }

  async #commit(producer: Producer, records: readonly StateRecord[], deadline: AbortSignal): Promise<void> {
    const committed = producer.transaction((transaction) =>
      transaction.send(this.#target.topic, [...records]),
    )
    const results = await abortable(committed, deadline)
    await this.#reader.reach((results.at(-1)?.offset ?? 0) + 1, deadline)
  }
}
