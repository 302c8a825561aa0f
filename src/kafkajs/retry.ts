/** kafkajs's `retry` option: a count of retries with exponential back-off. */
import type { ClientWorld } from '../client/internal.ts'
import { KafkaJSNumberOfRetriesExceeded } from './errors.ts'
import { environmentVariable } from './node/environment.ts'
import { numberOption } from './options.ts'

export interface RetryOptions {
  /** Default: 5. */
  retries?: number
  /** The first delay in milliseconds. Default: 300. */
  initialRetryTime?: number
  /** Each delay is this many times the previous one. Default: 2. */
  multiplier?: number
  /** The longest delay. Default: 30,000. */
  maxRetryTime?: number
  /** The share by which a delay varies at random. Default: 0.2. */
  factor?: number
  /** Decides whether a consumer restarts after its retries. */
  restartOnFailure?: (error: Error) => Promise<boolean>
}

const DEFAULTS = { retries: 5, initialRetryTime: 300, multiplier: 2, maxRetryTime: 30_000, factor: 0.2 }
const TEST_DEFAULTS = {
  retries: 15,
  initialRetryTime: 50,
  multiplier: 1.5,
  maxRetryTime: 1_000,
  factor: 0.02,
}
/** The delay stops growing here at the latest, which keeps it finite. */
const GROWTH_STEPS_MAX = 64

export class RetryPolicy {
  readonly #options = { ...(environmentVariable('NODE_ENV') === 'test' ? TEST_DEFAULTS : DEFAULTS) }
  readonly #random: ClientWorld['random']

  constructor(options: RetryOptions, random: ClientWorld['random']) {
    this.#random = random
    for (const name of Object.keys(DEFAULTS) as (keyof typeof DEFAULTS)[])
      this.#options[name] = numberOption(options[name], this.#options[name])
  }

  /** May be Infinity. */
  get retries(): number {
    return this.#options.retries
  }

  /** The sum of all delays, for work that the client retries by time. May be Infinity. */
  get totalMs(): number {
    const steps = Math.min(this.retries, GROWTH_STEPS_MAX)
    let totalMs = (this.retries - steps) * Math.max(1, this.#meanDelayMs(steps))
    for (let step = 0; step < steps; step++) totalMs += this.#meanDelayMs(step)
    return Math.ceil(totalMs)
  }

  /** The delay after a failure. `retryCount` counts the earlier retries. */
  delayMs(retryCount: number): number {
    const deviation = this.#random.below(2_001) / 1_000 - 1
    return Math.ceil(this.#meanDelayMs(retryCount) * (1 + deviation * this.#options.factor))
  }

  /** The error for work whose last retry has failed with `cause`. */
  exhausted(cause: unknown): KafkaJSNumberOfRetriesExceeded {
    const retryCount = this.retries
    return new KafkaJSNumberOfRetriesExceeded(cause as Error, {
      retryCount,
      retryTime: this.delayMs(retryCount),
    })
  }

  #meanDelayMs(retryCount: number): number {
    const { initialRetryTime, multiplier, maxRetryTime } = this.#options
    return Math.min(maxRetryTime, initialRetryTime * multiplier ** Math.min(retryCount, GROWTH_STEPS_MAX))
  }
}
