/**
 * Assigns each followed partition to a fetcher for its leader. A fetcher exists as long as it has partitions.
 */

import { emptyImage, type MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { SlabPool } from '../network/slab-pool.ts'
import type { EpochOutcome, EpochQuery } from '../partitions/moved-acks.ts'
import type { Partition } from '../partitions/partition.ts'
import type { ReplicaFollowing } from '../partitions/replica-following.ts'
import type { BrokerChannel } from '../peers/broker-channel.ts'
import { interBrokerEndpoint } from '../peers/inter-broker-endpoint.ts'
import { createEpochChannel } from './epoch-queries.ts'
import type { FetcherEnvironment } from './fetcher-environment.ts'
import { FollowedPartition, type FollowedPartitionListener } from './followed-partition.ts'
import { FollowerThrottle } from './follower-throttle.ts'
import { type LeaderEndpoint, ReplicaFetcher } from './replica-fetcher.ts'
import { ReplicationMetrics } from './replication-metrics.ts'

export class ReplicaFetchers implements ReplicaFollowing, FollowedPartitionListener {
  readonly #environment: FetcherEnvironment
  readonly #metrics: ReplicationMetrics
  readonly #followed = new Map<Partition, FollowedPartition>()
  readonly #fetcherOf = new Map<FollowedPartition, ReplicaFetcher>()
  /** Keyed by leader and slot. */
  readonly #fetchers = new Map<string, ReplicaFetcher>()
  readonly #throttle: FollowerThrottle
  /** Receive buffers, shared by all fetchers. */
  readonly #slabs = new SlabPool()
  /** The sequence number of the last fetch, across all fetchers. */
  #sequence = 0
  readonly #epochChannel: BrokerChannel<EpochQuery, EpochOutcome>
  #image: MetadataImage = emptyImage
  #tick: Timer | null = null
  #stopped = false

  constructor(environment: FetcherEnvironment) {
    this.#environment = environment
    this.#epochChannel = createEpochChannel(environment, this.#slabs, () => this.#image)
    this.#throttle = new FollowerThrottle(environment)
    this.#metrics = new ReplicationMetrics(environment.metrics, {
      maxLag: () => this.maxLag,
      failedPartitions: () => this.#failedCount(),
      memoryBytes: () => this.#slabs.lentBytes,
    })
  }

  /** The largest distance of a followed partition from its leader's high watermark, in offsets. */
  get maxLag(): number {
    let lag = 0
    for (const followed of this.#followed.values())
      lag = Math.max(lag, followed.leaderHighWatermark - followed.partition.log.logEndOffset)
    return lag
  }

  isFetchingFrom(leader: number): boolean {
    return [...this.#fetchers.values()].some((fetcher) => fetcher.leader === leader && fetcher.isConnected)
  }

  /** The leaders that no fetch has reached for at least `forMs`. */
  failingLeaders(forMs: number): number[] {
    const sinceMs = this.#environment.world.clock.monotonicMs() - forMs
    const failing = [...this.#fetchers.values()].filter((fetcher) => fetcher.isFailingSince(sinceMs))
    return [...new Set(failing.map(({ leader }) => leader))]
  }

  follow(partition: Partition, leader: number, leaderEpoch: number): void {
    if (this.#stopped) return
    const followed = this.#followed.get(partition) ?? this.#addPartition(partition)
    const before = this.#fetcherOf.get(followed)
    if (before !== undefined && before.leader !== leader) this.#detach(followed)
    followed.onLeaderKnown(leader, leaderEpoch)
    if (leader < 0 || this.#fetcherOf.has(followed)) return

    const fetcher = this.#getOrCreateFetcher(leader, this.#slotOf(partition))
    this.#fetcherOf.set(followed, fetcher)
    fetcher.add(followed)
  }

  unfollow(partition: Partition): void {
    const followed = this.#followed.get(partition)
    if (followed === undefined) return
    this.#followed.delete(partition)
    this.#detach(followed)
    followed.close()
  }

  async queryEpoch(leader: number, query: EpochQuery): Promise<EpochOutcome> {
    // The first request may meet a connection that the leader has closed as idle.
    const send = (): Promise<EpochOutcome | null> => this.#epochChannel.send(leader, query)
    return (await send()) ?? (await send()) ?? { kind: 'unknown' }
  }

  onImageApplied(image: MetadataImage): void {
    if (this.#stopped) return
    this.#image = image
    this.#epochChannel.follow(image)
    this.#throttle.applyConfigs(image)
    for (const [key, fetcher] of this.#fetchers) {
      if (fetcher.size > 0) {
        fetcher.onImageApplied()
        fetcher.setEndpoint(this.#endpointOf(image, fetcher.leader))
        continue
      }
      fetcher.stop()
      this.#fetchers.delete(key)
    }
    this.#scheduleTick()
  }

  onStateChanged(followed: FollowedPartition): void {
    this.#fetcherOf.get(followed)?.onStateChanged(followed)
  }

  onBackOff(followed: FollowedPartition, untilMs: number): void {
    this.#fetcherOf.get(followed)?.onBackOff(followed, untilMs)
  }

  onPersisted(followed: FollowedPartition): void {
    this.#fetcherOf.get(followed)?.onPersisted(followed)
  }

  stop(): void {
    this.#stopped = true
    this.#tick?.cancel()
    this.#epochChannel.close()
    for (const fetcher of this.#fetchers.values()) fetcher.stop()
    for (const followed of this.#followed.values()) followed.close()
    this.#fetchers.clear()
    this.#fetcherOf.clear()
    this.#followed.clear()
  }

  #addPartition(partition: Partition): FollowedPartition {
    const { world, settings } = this.#environment
    const backOffMsMax = settings.number('replica.fetch.backoff.ms')
    const followed = new FollowedPartition(partition, this, world, this.#metrics, backOffMsMax)
    this.#followed.set(partition, followed)
    return followed
  }

  #detach(followed: FollowedPartition): void {
    this.#fetcherOf.get(followed)?.remove(followed)
    this.#fetcherOf.delete(followed)
  }

  /** Spreads a leader's partitions over `num.replica.fetchers` fetchers. */
  #slotOf(partition: Partition): number {
    const slots = Math.max(1, this.#environment.settings.number('num.replica.fetchers'))
    let hash = partition.index
    for (const character of partition.topicId) hash = (hash * 31 + (character.codePointAt(0) ?? 0)) % 65_521
    return hash % slots
  }

  #getOrCreateFetcher(leader: number, slot: number): ReplicaFetcher {
    const key = `${leader}/${slot}`
    const known = this.#fetchers.get(key)
    if (known !== undefined) return known
    const fetcher = new ReplicaFetcher(
      leader,
      slot,
      this.#environment,
      this.#metrics,
      this.#throttle,
      this.#slabs,
      () => ++this.#sequence,
    )
    this.#fetchers.set(key, fetcher)
    return fetcher
  }

  #endpointOf(image: MetadataImage, leader: number): LeaderEndpoint | null {
    const broker = image.brokers.get(leader)
    if (broker === undefined) return null
    const name = this.#environment.interBrokerListener()
    const endpoint = interBrokerEndpoint(broker.endPoints, name)
    if (endpoint === undefined) return null
    return { host: endpoint.host, port: endpoint.port, brokerEpoch: broker.epoch }
  }

  /** `LogListener` has no event for a log that becomes unusable, so the fetchers poll for corruption. */
  #scheduleTick(): void {
    if (this.#tick !== null || this.#stopped || this.#followed.size === 0) return
    const { clock } = this.#environment.world
    this.#tick = clock.schedule(limits.isrTickMs, () => {
      this.#tick = null
      const nowMs = clock.monotonicMs()
      for (const followed of this.#followed.values()) {
        if (followed.partition.log.corruption === null) continue
        followed.tick(nowMs)
        this.onStateChanged(followed)
      }
      this.#scheduleTick()
    })
  }

  #failedCount(): number {
    let count = 0
    for (const followed of this.#followed.values()) if (followed.isFailed) count++
    return count
  }
}
