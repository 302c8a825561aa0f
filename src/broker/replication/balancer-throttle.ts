/**
 * Limits how fast this broker copies the replicas that the balancer moves to it.
 *
 * Only the records that existed when the copy started count. The replica then catches up with later writes at full
 * speed, so a partition that is written faster than the limit still completes its move.
 */
import { markOf, marksOf } from '../../coordination/balancer/marks.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { TokenBuckets } from '../../coordination/quotas/token-buckets.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Settings } from '../config/settings.ts'
import type { Partition } from '../partitions/partition.ts'

export class BalancerThrottle {
  image: MetadataImage | null = null
  readonly #nodeId: number
  readonly #clock: Clock
  readonly #settings: Pick<Settings, 'number'>
  readonly #bucket = new TokenBuckets(1)
  /** The leader's high watermark at the first response. */
  readonly #backlogEnds = new WeakMap<Partition, number>()
  #resumesMs = 0

  constructor(nodeId: number, clock: Clock, settings: Pick<Settings, 'number'>) {
    this.#nodeId = nodeId
    this.#clock = clock
    this.#settings = settings
  }

  /** The time until the limit allows more bytes, or 0. */
  get delayMs(): number {
    return this.#resumesMs === 0 ? 0 : Math.max(0, Math.ceil(this.#resumesMs - this.#clock.monotonicMs()))
  }

  mustWait(partition: Partition): boolean {
    return this.delayMs > 0 && this.#isCopying(partition)
  }

  record(partition: Partition, sizeBytes: number, leaderHighWatermark: bigint): void {
    if (sizeBytes === 0 || !this.#isCopying(partition)) return
    if (!this.#backlogEnds.has(partition)) this.#backlogEnds.set(partition, Number(leaderHighWatermark))
    const nowMs = this.#clock.monotonicMs()
    const quota = { bucket: '', perSecond: this.#settings.number('balancer.throttle.bytes.per.second') }
    this.#resumesMs = nowMs + this.#bucket.charge(quota, sizeBytes, nowMs)
  }

  #isCopying(partition: Partition): boolean {
    const { addingReplicas = [], isr } = partition.assigned
    if (this.image === null || !addingReplicas.includes(this.#nodeId) || isr.includes(this.#nodeId))
      return false
    const hasBacklog =
      partition.log.logEndOffset < (this.#backlogEnds.get(partition) ?? Number.POSITIVE_INFINITY)
    return hasBacklog && markOf(marksOf(this.image, partition.topicId), partition.index) === 'moving'
  }
}
