/** Combines the operator's throttle (KIP-73) and the balancer's for the replica fetchers. */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Partition } from '../partitions/partition.ts'
import { ReplicationThrottle } from '../partitions/replication-throttle.ts'
import { BalancerThrottle } from './balancer-throttle.ts'
import type { FetcherEnvironment } from './fetcher-environment.ts'

export class FollowerThrottle {
  readonly #nodeId: number
  readonly #configured: ReplicationThrottle
  readonly #moves: BalancerThrottle

  constructor({ nodeId, world, settings }: FetcherEnvironment) {
    this.#nodeId = nodeId
    this.#configured = new ReplicationThrottle('follower', nodeId, world.clock)
    this.#moves = new BalancerThrottle(nodeId, world.clock, settings)
  }

  applyConfigs(image: MetadataImage): void {
    this.#configured.applyConfigs(image)
    this.#moves.image = image
  }

  /** The time until the next throttled partition may fetch again, or 0 if none has to wait. */
  get delayMs(): number {
    const configuredMs = this.#configured.delayMs
    const movesMs = this.#moves.delayMs
    return Math.min(configuredMs, movesMs) || Math.max(configuredMs, movesMs)
  }

  /** Neither throttle applies to an ISR member. The result changes only with the metadata image. */
  mayApplyTo(partition: Partition): boolean {
    return !partition.assigned.isr.includes(this.#nodeId)
  }

  mustWait(partition: Partition): boolean {
    return this.#configured.mustWait(partition, this.#nodeId) || this.#moves.mustWait(partition)
  }

  record(partition: Partition, sizeBytes: number, leaderHighWatermark: bigint): void {
    this.#configured.record(partition, this.#nodeId, sizeBytes)
    this.#moves.record(partition, sizeBytes, leaderHighWatermark)
  }
}
