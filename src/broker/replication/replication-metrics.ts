/** Follower-side replication metrics, under the names that Kafka's exporters use. */
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'

export class ReplicationMetrics {
  readonly bytesIn: Counter
  readonly requests: Counter
  /** Each of these truncations dropped committed records. */
  readonly truncationsBelowHighWatermark: Counter
  readonly failedRequests: Counter
  readonly recopiedLogs: Counter

  constructor(
    registry: MetricsRegistry,
    read: {
      readonly maxLag: () => number
      readonly failedPartitions: () => number
      readonly memoryBytes: () => number
    },
  ) {
    this.bytesIn = registry.counter(
      'kafka_server_brokertopicmetrics_replicationbytesin_total',
      'Bytes of records copied from leaders.',
    )
    this.requests = registry.counter('kafka_server_fetcherstats_requests_total', 'Fetches sent to leaders.')
    this.failedRequests = registry.counter(
      'sluice_replication_failed_fetches_total',
      'Fetches from leaders that failed or timed out.',
    )
    this.truncationsBelowHighWatermark = registry.counter(
      'sluice_replication_cuts_below_high_watermark_total',
      'Follower truncations below the high watermark.',
    )
    this.recopiedLogs = registry.counter(
      'sluice_replication_recopied_logs_total',
      'Compacted logs that were copied again because they may have missed tombstones or transaction markers.',
    )

    registry.gauge(
      'kafka_server_replicafetchermanager_maxlag',
      'Records by which the slowest followed partition is behind its leader.',
      read.maxLag,
      { clientid: 'Replica' },
    )
    registry.gauge(
      'kafka_server_replicafetchermanager_failedpartitionscount',
      'Followed partitions whose log is offline.',
      read.failedPartitions,
      { clientid: 'Replica' },
    )
    registry.gauge(
      'sluice_replication_receive_memory_bytes',
      'Memory in use for fetch responses from leaders.',
      read.memoryBytes,
    )
  }
}
