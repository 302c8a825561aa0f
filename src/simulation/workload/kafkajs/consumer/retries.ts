/** The errors of a kafkajs consumer, and the retry loop that kafkajs nests at each of its layers. */
import { type ErrorName, errorName } from '../../../../protocol/errors.ts'
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import type { World } from '../../../../runtime/world.ts'

export type FailureType =
  | ErrorName
  | 'connection closed'
  | 'connection refused'
  | 'connection timeout'
  | 'request timeout'
  | 'broker not found'
  | 'brokers changed'
  | 'no brokers'
  | 'topic grown'
  | 'coordinator not found'
  /** A retry loop has wrapped the failure, which hides its type from the layers above. */
  | 'wrapped'

export interface RetryOptions {
  readonly retries: number
  readonly maxRetryTimeMs: number
}

export const INITIAL_RETRY_MS = 300
export const DEFAULT_RETRY: RetryOptions = { retries: 5, maxRetryTimeMs: 30_000 }

/** The errors of a consumer's requests that kafkajs lists as retriable. */
const RETRIABLE: readonly ErrorName[] = [
  'CORRUPT_MESSAGE',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'LEADER_NOT_AVAILABLE',
  'NOT_LEADER_OR_FOLLOWER',
  'REQUEST_TIMED_OUT',
  'REPLICA_NOT_AVAILABLE',
  'NETWORK_EXCEPTION',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
  'KAFKA_STORAGE_ERROR',
  'LISTENER_NOT_FOUND',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'OFFSET_NOT_AVAILABLE',
  'UNSTABLE_OFFSET_COMMIT',
]

export class Failure extends Error {
  readonly type: FailureType
  readonly isRetriable: boolean
  /** After a crash with this failure, the consumer restarts that much later. With null it stays stopped. */
  readonly restartMs: number | null

  constructor(
    type: FailureType,
    message: string = type,
    isRetriable = true,
    restartMs = isRetriable ? INITIAL_RETRY_MS : null,
  ) {
    super(message)
    this.type = type
    this.isRetriable = isRetriable
    this.restartMs = restartMs
  }
}

/** Rethrows any other error, which is a bug of the simulator. */
export function asFailure(error: unknown): Failure {
  if (error instanceof Failure) return error
  throw error
}

/** kafkajs discards a whole response at its first error. */
export function throwFirstError(api: string, results: readonly { readonly errorCode: number }[]): void {
  const failed = results.find(({ errorCode }) => errorCode !== 0)
  if (failed === undefined) return
  const name = errorName(failed.errorCode)
  throw new Failure(name, `${api}: ${name}`, RETRIABLE.includes(name))
}

export function needsRejoin({ type }: Failure): boolean {
  return type === 'REBALANCE_IN_PROGRESS' || type === 'NOT_COORDINATOR' || type === 'ILLEGAL_GENERATION'
}

export class Retrier {
  readonly #world: Pick<World, 'clock' | 'random'>
  readonly #options: RetryOptions

  constructor(world: Pick<World, 'clock' | 'random'>, options: RetryOptions) {
    this.#world = world
    this.#options = options
  }

  /** A failure that `isHandled` rejects passes unchanged. The others are retried if they are retriable, and wrapped in the end. */
  async run<T>(attempt: () => Promise<T>, isHandled: (failure: Failure) => boolean): Promise<T> {
    const { retries, maxRetryTimeMs } = this.#options
    let delayMs = this.#jitter(INITIAL_RETRY_MS)
    for (let count = 0; ; count++) {
      try {
        return await attempt()
      } catch (error) {
        const failure = asFailure(error)
        if (!isHandled(failure)) throw failure
        if (!failure.isRetriable)
          throw new Failure('wrapped', failure.message, false, failure.restartMs && INITIAL_RETRY_MS)
        if (count === retries) throw new Failure('wrapped', failure.message, false, delayMs)
      }
      await pause(this.#world.clock, delayMs)
      delayMs = Math.min(2 * this.#jitter(delayMs), maxRetryTimeMs)
    }
  }

  #jitter(ms: number): number {
    return Math.ceil((ms * (80 + this.#world.random.below(41))) / 100)
  }
}

/** Callers that arrive while `work` is running share its result. */
export function shared(work: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | null = null
  return () => {
    running ??= work().finally(() => {
      running = null
    })
    return running
  }
}
