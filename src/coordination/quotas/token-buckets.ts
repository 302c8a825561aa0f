/**
 * Token buckets by name. A bucket starts full and may go into debt, because work is charged after it is done.
 *
 * A full bucket is the same as a new one, so it can be forgotten. That bounds the memory for clients that invent names.
 */
import { coordinationLimits } from '../limits.ts'

export interface Quota {
  /** Clients with the same name share a bucket. */
  readonly bucket: string
  readonly perSecond: number
}

interface Bucket {
  tokens: number
  updatedMs: number
  perSecond: number
}

const SWEEP_SIZE_MIN = 1_000

export class TokenBuckets {
  readonly #burstSeconds: number
  readonly #buckets = new Map<string, Bucket>()
  #sweepSize = SWEEP_SIZE_MIN

  /** A bucket holds the tokens of `burstSeconds`. */
  constructor(burstSeconds: number) {
    this.#burstSeconds = burstSeconds
  }

  get size(): number {
    return this.#buckets.size
  }

  /** Negative while the bucket is in debt. */
  available(quota: Quota, nowMs: number): number {
    return this.#refilled(quota, nowMs).tokens
  }

  /** Returns the milliseconds until the debt is repaid, or 0. Debt beyond `debtSecondsMax` is forgiven. */
  charge(quota: Quota, amount: number, nowMs: number, debtSecondsMax = Number.POSITIVE_INFINITY): number {
    const bucket = this.#refilled(quota, nowMs)
    bucket.tokens = Math.max(bucket.tokens - amount, -quota.perSecond * debtSecondsMax)
    return bucket.tokens >= 0 ? 0 : (-bucket.tokens / quota.perSecond) * 1_000
  }

  #refilled({ bucket: name, perSecond }: Quota, nowMs: number): Bucket {
    let bucket = this.#buckets.get(name)
    if (bucket === undefined) {
      if (this.#buckets.size >= this.#sweepSize) this.#sweep(nowMs)
      bucket = { tokens: Number.POSITIVE_INFINITY, updatedMs: nowMs, perSecond }
      this.#buckets.set(name, bucket)
    }
    bucket.perSecond = perSecond
    bucket.tokens = this.#tokensAt(bucket, nowMs)
    bucket.updatedMs = nowMs
    return bucket
  }

  #tokensAt({ tokens, updatedMs, perSecond }: Bucket, nowMs: number): number {
    return Math.min(perSecond * this.#burstSeconds, tokens + ((nowMs - updatedMs) / 1_000) * perSecond)
  }

  /** Forgets the full buckets, and then the oldest until half of the limit is free. */
  #sweep(nowMs: number): void {
    for (const [name, bucket] of this.#buckets)
      if (this.#tokensAt(bucket, nowMs) >= bucket.perSecond * this.#burstSeconds) this.#buckets.delete(name)
    for (const name of this.#buckets.keys()) {
      if (this.#buckets.size <= coordinationLimits.quotaBucketsMax / 2) break
      this.#buckets.delete(name)
    }
    this.#sweepSize = Math.max(SWEEP_SIZE_MIN, 2 * this.#buckets.size)
  }
}
