/** Percentiles of any number of latencies in constant memory. A percentile is at most 1 % above the true one. */

const GROWTH = 1.01
const LOG_GROWTH = Math.log(GROWTH)
const LATENCY_MS_MIN = 0.001
/** The last bucket is beyond an hour. */
const BUCKET_COUNT = 2_300

export class LatencyHistogram {
  count = 0
  maxMs = 0
  #sumMs = 0
  readonly #buckets = new Float64Array(BUCKET_COUNT)

  get meanMs(): number {
    return this.#sumMs / Math.max(1, this.count)
  }

  add(latencyMs: number): void {
    const bucket = Math.ceil(Math.log(Math.max(1, latencyMs / LATENCY_MS_MIN)) / LOG_GROWTH)
    const index = Math.min(BUCKET_COUNT - 1, bucket)
    this.#buckets[index] = (this.#buckets[index] as number) + 1
    this.count++
    this.#sumMs += latencyMs
    this.maxMs = Math.max(this.maxMs, latencyMs)
  }

  percentileMs(percent: number): number {
    let below = 0
    for (const [index, count] of this.#buckets.entries()) {
      below += count
      if (below >= (this.count * percent) / 100) return Math.min(this.maxMs, LATENCY_MS_MIN * GROWTH ** index)
    }
    return this.maxMs
  }
}
