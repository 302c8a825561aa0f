/**
 * The partitions of one fetcher that want records, divided into those that may fetch and those that wait for a throttle.
 *
 * The throttle is applied before every request, so that step visits only the replicas that are catching up.
 */
import type { FollowedPartition } from './followed-partition.ts'
import type { FollowerThrottle } from './follower-throttle.ts'

export interface FetchableListener {
  /** The partition has left `ready`. */
  onRemoved(followed: FollowedPartition): void
  /** The throttle has returned the partition to `ready`. */
  onResumed(followed: FollowedPartition): void
}

export class FetchablePartitions {
  readonly #throttle: FollowerThrottle
  readonly #listener: FetchableListener
  readonly #ready = new Set<FollowedPartition>()
  readonly #throttled = new Set<FollowedPartition>()
  /** The partitions that a throttle may apply to. Null until a throttle is exceeded under the current image. */
  #candidates: Set<FollowedPartition> | null = null

  constructor(throttle: FollowerThrottle, listener: FetchableListener) {
    this.#throttle = throttle
    this.#listener = listener
  }

  get size(): number {
    return this.#ready.size + this.#throttled.size
  }

  get ready(): ReadonlySet<FollowedPartition> {
    return this.#ready
  }

  get throttled(): ReadonlySet<FollowedPartition> {
    return this.#throttled
  }

  add(followed: FollowedPartition): void {
    if (!this.#throttled.has(followed)) this.#ready.add(followed)
    if (this.#candidates !== null && this.#throttle.mayApplyTo(followed.partition))
      this.#candidates.add(followed)
  }

  delete(followed: FollowedPartition): void {
    this.#throttled.delete(followed)
    this.#candidates?.delete(followed)
    if (this.#ready.delete(followed)) this.#listener.onRemoved(followed)
  }

  onImageApplied(): void {
    this.#candidates = null
  }

  /** Moves partitions between `ready` and `throttled`. Returns the time until a throttle allows more, or 0. */
  applyThrottle(): number {
    const throttle = this.#throttle
    const { delayMs } = throttle
    for (const followed of this.#throttled) {
      if (throttle.mustWait(followed.partition)) continue
      this.#throttled.delete(followed)
      this.#ready.add(followed)
      this.#listener.onResumed(followed)
    }
    if (delayMs === 0) return 0

    this.#candidates ??= new Set(
      [...this.#ready, ...this.#throttled].filter(({ partition }) => throttle.mayApplyTo(partition)),
    )
    for (const followed of this.#candidates) {
      if (!this.#ready.has(followed) || !throttle.mustWait(followed.partition)) continue
      this.#ready.delete(followed)
      this.#throttled.add(followed)
      this.#listener.onRemoved(followed)
    }
    return delayMs
  }
}
