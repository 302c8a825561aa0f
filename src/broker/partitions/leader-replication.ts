/** The leader-side replication state that all partitions share: throttle, follower contact and byte count. */
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Partition } from './partition.ts'
import { ReplicationThrottle } from './replication-throttle.ts'

interface FetchTimes {
  lastMs: number
  previousMs: number
}

/**
 * Tracks recent follower fetches, as evidence that this broker is still the leader.
 *
 * A paused or partitioned leader acts as leader until it learns of its successor, so its responses may be
 * stale. One fetch proves little, because it may have sat in a socket buffer during the pause. Two recent
 * fetches prove more, because the follower sent the second after the response to the first. Acknowledgements
 * do not depend on this: they wait for the high watermark, which a deposed leader cannot advance.
 */
export class FollowerContact {
  /** One entry per broker that is or was registered. */
  readonly #fetchTimes = new Map<number, FetchTimes>()

  lastFetchMsOf(replica: number): number {
    return this.#fetchTimes.get(replica)?.lastMs ?? Number.NEGATIVE_INFINITY
  }

  /** Records a fetch from a registered broker, for any partition. */
  onFetch(replica: number, nowMs: number): void {
    const known = this.#fetchTimes.get(replica)
    if (known === undefined)
      this.#fetchTimes.set(replica, { lastMs: nowMs, previousMs: Number.NEGATIVE_INFINITY })
    else {
      known.previousMs = known.lastMs
      known.lastMs = nowMs
    }
  }

  /** Whether the follower's last two fetches are both recent. */
  hasFetchedRecently(replica: number, nowMs: number, withinMs: number): boolean {
    const previousMs = this.#fetchTimes.get(replica)?.previousMs ?? Number.NEGATIVE_INFINITY
    return nowMs - previousMs <= Math.min(withinMs, limits.followerContactMs)
  }
}

export class LeaderReplication {
  readonly leaderThrottle: ReplicationThrottle
  readonly contact = new FollowerContact()
  readonly #bytesOut: Counter

  constructor(nodeId: number, clock: Clock, metrics: MetricsRegistry) {
    this.leaderThrottle = new ReplicationThrottle('leader', nodeId, clock)
    this.#bytesOut = metrics.counter(
      'kafka_server_brokertopicmetrics_replicationbytesout_total',
      'Bytes of records sent to followers.',
    )
  }

  recordSent(replica: number, parts: readonly { partition: Partition | null; sizeBytes: number }[]): void {
    for (const { partition, sizeBytes } of parts) {
      if (partition === null || sizeBytes === 0) continue
      this.#bytesOut.add(sizeBytes)
      this.leaderThrottle.record(partition, replica, sizeBytes)
    }
  }
}
