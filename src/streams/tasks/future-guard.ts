/** Watches for event times far in the future. Such a record stays in its windows until the clock gets there. */
import type { ConsumerRecord } from '../../client/index.ts'
import { FutureTimestampError } from '../errors.ts'

export interface FutureOptions {
  /** A record whose event time is further ahead of the clock has failed. */
  readonly maxFutureMs?: number | undefined
  wallMs(): number
  /** Receives a record that was accepted, although it is more than `FUTURE_WARNING_MS` ahead. */
  onFuture?(raw: ConsumerRecord): void
}

/** More than the skew of clocks that are synchronized at all. */
export const FUTURE_WARNING_MS = 60_000

export class FutureGuard {
  readonly #options: FutureOptions
  /** Timestamps up to this one are fine, so most records need no look at the clock. */
  #horizonMs = -1

  constructor(options: FutureOptions) {
    this.#options = options
  }

  /** Returns the error of a record that is past the bound. */
  check(raw: ConsumerRecord, timestampMs: number): Error | null {
    if (timestampMs <= this.#horizonMs) return null
    const { maxFutureMs } = this.#options
    this.#horizonMs = this.#options.wallMs() + (maxFutureMs ?? FUTURE_WARNING_MS)
    if (timestampMs <= this.#horizonMs) return null

    if (maxFutureMs !== undefined) return new FutureTimestampError(maxFutureMs)
    this.#options.onFuture?.(raw)
    return null
  }
}
