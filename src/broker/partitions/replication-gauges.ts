/**
 * Partition and ISR metrics, under the names of Kafka's ReplicaManager. The gauges scan all partitions on
 * each scrape.
 */
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Partition } from './partition.ts'

export interface PartitionSource {
  readonly count: number
  readonly unplacedCount: number
  all(): Iterable<Partition>
}

const PREFIX = 'kafka_server_replicamanager_'

export class ReplicationGauges {
  readonly #source: PartitionSource
  readonly #shrinks: Counter
  readonly #expands: Counter

  constructor(metrics: MetricsRegistry, source: PartitionSource) {
    this.#source = source
    const gauge = (name: string, help: string, read: () => number): void =>
      metrics.gauge(`${PREFIX}${name}`, help, read)
    gauge('partitioncount', 'Partitions on this broker.', () => source.count)
    gauge('leadercount', 'Partitions that this broker leads.', () => this.#countLeaders(() => true))
    gauge('underreplicatedpartitions', 'Led partitions whose ISR lacks a replica.', () =>
      this.#countLeaders(({ leader }) => leader?.isUnderReplicated === true),
    )
    gauge('underminisrpartitioncount', 'Led partitions whose ISR is below min.insync.replicas.', () =>
      this.#countLeaders(({ leader }) => leader !== null && leader.isrSurplus < 0),
    )
    gauge('atminisrpartitioncount', 'Led partitions whose ISR is exactly at min.insync.replicas.', () =>
      this.#countLeaders(({ leader }) => leader?.isrSurplus === 0),
    )
    gauge('offlinereplicacount', 'Replicas of this broker whose log directory failed.', () => {
      let count = source.unplacedCount
      for (const partition of source.all()) if (partition.log.isOffline) count++
      return count
    })
    this.#shrinks = metrics.counter(`${PREFIX}isrshrinks_total`, 'ISR shrinks.')
    this.#expands = metrics.counter(`${PREFIX}isrexpands_total`, 'ISR expansions.')
  }

  /** Counts a committed ISR change of a partition that this broker leads. */
  recordIsrChange(before: readonly number[], after: readonly number[]): void {
    if (before.some((replica) => !after.includes(replica))) this.#shrinks.add()
    if (after.some((replica) => !before.includes(replica))) this.#expands.add()
  }

  #countLeaders(counts: (partition: Partition) => boolean): number {
    let count = 0
    for (const partition of this.#source.all()) if (partition.isLeader && counts(partition)) count++
    return count
  }
}
