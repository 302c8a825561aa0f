/** The leader-side replication state that all partitions share: throttle, follower contact and byte count. */
import type { Clock } from '../../runtime/clock.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { FollowerContact } from './follower-contact.ts'
import type { Partition } from './partition.ts'
import { ReplicationThrottle } from './replication-throttle.ts'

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
