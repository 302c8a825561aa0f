/**
 * A consumer of one topic that behaves like that of kafkajs 2.2 with `eachMessage`, and with automatic commits or none:
 * 1. Each broker in the cached metadata has a fetcher, which waits until one shared worker has handled its batches. A fetcher
 *    without partitions sleeps for `maxWaitMs` and sends a heartbeat.
 * 2. A failure stops all fetchers. Failures are counted until a heartbeat or commit calls for a rejoin, however far apart they are.
 * 3. When the retries run out, the consumer crashes, and restarts with a new member id.
 *
 * It omits ApiVersions, preferred replicas and throttling. `kafkajs-consumer.test.ts` compares it with the library.
 */
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import type { Batch, Message } from './batch.ts'
import { BrokerPool, ConnectionClosed, type ConsumerWorld, type PoolOptions } from './broker-pool.ts'
import { Member, type MemberOptions } from './member.ts'
import { asFailure, Failure, needsRejoin, Retrier, type RetryOptions } from './retries.ts'

export interface ConsumerOptions extends PoolOptions, MemberOptions {
  readonly retry: RetryOptions
  readonly eachMessage: (message: Message) => Promise<void>
  /** A failure that stopped the fetchers. */
  readonly onFailure?: (failure: Failure) => void
  readonly onCrash?: (failure: Failure) => void
}

export class KafkajsConsumer {
  readonly #world: ConsumerWorld
  readonly #options: ConsumerOptions
  readonly #retrier: Retrier
  readonly #pool: BrokerPool
  readonly #stopping = new AbortController()
  #worker: Promise<unknown> = Promise.resolve()

  constructor(world: ConsumerWorld, options: ConsumerOptions) {
    this.#world = world
    this.#options = options
    this.#retrier = new Retrier(world, options.retry)
    this.#pool = new BrokerPool(world, options, this.#retrier)
  }

  /** Resolves after `stop`, or after a crash from which kafkajs does not restart. */
  async run(): Promise<void> {
    while (this.#isRunning) {
      const failure = await this.#runMember().catch(asFailure)
      if (failure instanceof ConnectionClosed) this.#pool.remove(failure)
      this.#pool.disconnect()
      if (failure === undefined) return

      this.#options.onCrash?.(failure)
      if (failure.restartMs === null) return
      await pause(this.#world.clock, failure.restartMs, this.#stopping.signal)
    }
  }

  stop(): void {
    this.#stopping.abort()
  }

  get #isRunning(): boolean {
    return !this.#stopping.signal.aborted
  }

  async #runMember(): Promise<undefined> {
    const member = new Member(this.#world.clock, this.#pool, this.#retrier, this.#options)
    await this.#pool.refreshIfExpired()
    await member.join()

    const consumeUntilRejoin = async (): Promise<void> => {
      const failure = await this.#consume(member)
      if (failure === null) return
      this.#options.onFailure?.(failure)
      if (!needsRejoin(failure) && failure.type !== 'UNKNOWN_MEMBER_ID') throw failure
      await member.join(failure)
    }
    try {
      while (this.#isRunning) await this.#retrier.run(consumeUntilRejoin, ({ type }) => type !== 'no brokers')
    } finally {
      await member.leave()
    }
  }

  /** Returns the first failure of a fetcher once all of them have stopped, or null after `stop`. */
  async #consume(member: Member): Promise<Failure | null> {
    const brokerIds = this.#pool.brokerIds
    if (brokerIds.length === 0) return new Failure('no brokers')
    const failures: Failure[] = []
    const isFetching = (): boolean => this.#isRunning && failures.length === 0
    /** The partitions whose batches wait for the worker. Another fetcher drops its batches of those. */
    const queued = new Set<number>()

    const runFetcher = async (brokerId: number): Promise<void> => {
      while (isFetching()) {
        const currentIds = this.#pool.brokerIds
        if (currentIds.length > 0 && currentIds.join() !== brokerIds.join())
          throw new Failure('brokers changed')
        const fetched = await member.fetch(brokerId)
        if (fetched.length === 0) await this.#heartbeat(member)
        if (!isFetching()) return

        const batches = fetched.filter(({ partition }) => !queued.has(partition))
        for (const { partition } of batches) queued.add(partition)
        const outcomes = await Promise.all(batches.map((batch) => this.#enqueue(member, batch)))
        for (const { partition } of batches) queued.delete(partition)
        for (const outcome of outcomes) if (outcome !== undefined) throw outcome
      }
    }
    await Promise.all(
      brokerIds.map((id) => runFetcher(id).catch((error: unknown) => failures.push(asFailure(error)))),
    )

    const [first = null] = failures
    return first?.type === 'brokers changed' ? await this.#consume(member) : first
  }

  /** The worker goes on with the next batch after a failure. */
  #enqueue(member: Member, batch: Batch): Promise<Failure | undefined> {
    const outcome = this.#worker.then(() => this.#handle(member, batch)).catch(asFailure)
    this.#worker = outcome
    return outcome
  }

  async #handle(member: Member, { partition, messages, lastOffset }: Batch): Promise<undefined> {
    if (!this.#isRunning) return
    for (const message of messages) {
      if (!this.#isRunning) break
      await this.#options.eachMessage(message)
      member.assignment.markProcessed(partition, message.offset)
      await this.#heartbeat(member)
      if (this.#options.isPaused?.()) break
    }

    if (messages.length > 0) await member.assignment.commit()
    else if (lastOffset !== null) member.assignment.markProcessed(partition, lastOffset)
    await this.#heartbeat(member)
  }

  async #heartbeat(member: Member): Promise<void> {
    try {
      await member.heartbeatIfDue()
    } catch (error) {
      if (needsRejoin(asFailure(error))) await member.assignment.commit()
      throw error
    }
  }
}
