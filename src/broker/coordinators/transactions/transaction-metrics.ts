/** The gauges of the transaction coordinator, under the names of Kafka's JMX exporter. */
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import type { CoordinatorRegistry, CoordinatorServices } from '../runtime/coordinator-registry.ts'
import type { MarkerSender } from './marker-sender.ts'
import type { TransactionTypes } from './transaction-state-machine.ts'

export interface TransactionMetricsServices extends Pick<CoordinatorServices, 'world' | 'settings'> {
  readonly partitions: Pick<PartitionRegistry, 'all'>
}

/** As in Kafka, a transaction is late once it has outlasted the longest allowed timeout by this much. */
const LATE_TRANSACTION_MARGIN_MS = 300_000

function countPartitionsWithLateTransactions({
  world,
  settings,
  partitions,
}: TransactionMetricsServices): number {
  const lateMs =
    world.clock.wallMs() - settings.number('transaction.max.timeout.ms') - LATE_TRANSACTION_MARGIN_MS
  let count = 0
  for (const { log } of partitions.all()) {
    if (log.lastStableOffset === log.highWatermark) continue
    if (log.openTransactions().some(({ lastTimestampMs }) => lastTimestampMs < lateMs)) count++
  }
  return count
}

export function registerTransactionMetrics(
  metrics: MetricsRegistry,
  services: () => TransactionMetricsServices,
  coordinators: Pick<CoordinatorRegistry<TransactionTypes>, 'running'>,
  markers: Pick<MarkerSender, 'leaderlessCount'>,
): void {
  const loadTimesMs = (): number[] => coordinators.running.flatMap(({ loadTimeMs }) => loadTimeMs ?? [])
  metrics.gauge(
    'kafka_server_transaction_coordinator_metrics_partition_load_time_max',
    'Longest load, in milliseconds, of the transaction state partitions that this broker leads.',
    () => Math.max(0, ...loadTimesMs()),
  )
  metrics.gauge(
    'kafka_server_transaction_coordinator_metrics_partition_load_time_avg',
    'Average load, in milliseconds, of the transaction state partitions that this broker leads.',
    () => loadTimesMs().reduce((average, timeMs, _, all) => average + timeMs / all.length, 0),
  )
  metrics.gauge(
    'kafka_coordinator_transaction_transactionmarkerchannelmanager_unknowndestinationqueuesize',
    'Transactions whose markers wait for a partition to get a leader.',
    () => markers.leaderlessCount,
  )
  metrics.gauge(
    'kafka_coordinator_transaction_transactionmarkerchannelmanager_logappendretryqueuesize',
    'Transactions whose markers are written, but whose completion could not be logged yet.',
    () => coordinators.running.reduce((sum, coordinator) => sum + coordinator.retryingEventCount, 0),
  )
  metrics.gauge(
    'kafka_server_replicamanager_partitionswithlatetransactionscount',
    'Partitions with a transaction that has been open for longer than any timeout allows.',
    () => countPartitionsWithLateTransactions(services()),
  )
}
