/** Carries the errors of the background loops to the application's next `poll`. */
import type { ClientError } from '../client-error.ts'
import type { ClientWorld } from '../cluster.ts'
import { isRetriableError } from '../group/condition.ts'
import type { ConsumerConfig } from './consumer-options.ts'

/** A consumer that has never reached a broker probably has a wrong address. */
const FIRST_CONTACT_TIMEOUT_MS = 15_000

type RetryConfig = Pick<ConsumerConfig, 'groupId' | 'retryTimeoutMs'>

export class BackgroundErrors {
  readonly #world: ClientWorld
  readonly #config: RetryConfig
  readonly #onError: () => void
  /** The start of each activity's current run of failures. */
  readonly #failingSinceMs = new WeakMap<object, number>()
  #hasConnected = false
  #pending: { readonly error: unknown; readonly isFatal: boolean; readonly activity?: object } | null = null

  constructor(world: ClientWorld, config: RetryConfig, onError: () => void) {
    this.#world = world
    this.#config = config
    this.#onError = onError
  }

  clear(): void {
    this.#pending = null
  }

  /** The next `poll` throws the error, unless an earlier one is waiting. */
  report(error: unknown): void {
    if (this.#pending?.activity !== undefined) this.#pending = null
    this.#pending ??= { error, isFatal: false }
    this.#onError()
  }

  /** Every further `poll` throws the error. */
  reportFatal(error: unknown): void {
    if (!this.#pending?.isFatal) this.#pending = { error, isFatal: true }
    this.#onError()
  }

  /** Reports a retriable error only after `retryTimeoutMs`, and only if the activity has not recovered since. */
  onFailure(activity: object, error: unknown): void {
    if (isRetriableError(error) && !this.#hasTimedOut(activity, error)) return
    this.#pending ??= { error, isFatal: false, activity }
    this.#onError()
  }

  onConnected(): void {
    this.#hasConnected = true
  }

  onSuccess(activity: object): void {
    this.#failingSinceMs.delete(activity)
    if (this.#pending?.activity === activity) this.#pending = null
  }

  throwPending(): void {
    const pending = this.#pending
    if (pending === null) return
    if (!pending.isFatal) this.#pending = null
    throw pending.error
  }

  #hasTimedOut(activity: object, error: ClientError): boolean {
    const nowMs = this.#world.clock.monotonicMs()
    const sinceMs = this.#failingSinceMs.get(activity) ?? nowMs
    const defaultMs = this.#hasConnected ? Number.POSITIVE_INFINITY : FIRST_CONTACT_TIMEOUT_MS
    const hasTimedOut = nowMs - sinceMs >= (this.#config.retryTimeoutMs ?? defaultMs)
    this.#failingSinceMs.set(activity, hasTimedOut ? nowMs : sinceMs)
    this.#world.publish?.('consumer:retry', () => ({ groupId: this.#config.groupId ?? null, error }))
    return hasTimedOut
  }
}
