/**
 * Kafka's `KafkaController` and `ControllerStats` metrics. Every controller node reports them from its own
 * image.
 *
 * Elections are counted as their records are applied, starting when this node has caught up.
 */
import type { MetadataDelta, PartitionChange } from '../../coordination/metadata/image/delta.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'
import type { ClusterCounts, Counts } from './cluster-counts.ts'

const CONTROLLER = 'kafka_controller_kafkacontroller_'
const STATS = 'kafka_controller_controllerstats_'

/** Where a new leader came from: the ISR, the eligible leader replicas (KIP-966), or neither. */
export type ElectionOutcome = 'in-sync' | 'eligible' | 'unclean'

/** Returns null if the partition got no new leader. */
export function electionOutcome({ before, after }: PartitionChange): ElectionOutcome | null {
  if (before === undefined || after === undefined) return null
  if (after.leader < 0 || after.leader === before.leader) return null
  if (before.isr.includes(after.leader)) return 'in-sync'
  if (before.eligibleLeaderReplicas.includes(after.leader)) return 'eligible'
  // An unclean leader is marked as recovering. Otherwise this is a new replica at the end of a reassignment.
  return after.leaderRecoveryState === 1 ? 'unclean' : 'in-sync'
}

export class ControllerMetrics {
  readonly #elections: Counter
  readonly #electionsEligible: Counter
  readonly #electionsUnclean: Counter

  /** `lagMs` is the time for which a committed record has been waiting to be applied. */
  constructor(registry: MetricsRegistry, quorum: ClusterQuorum, counts: ClusterCounts, lagMs: () => number) {
    const gauge = (name: string, help: string, read: () => number): void =>
      registry.gauge(`${CONTROLLER}${name}`, help, read)
    const count = (name: string, help: string, key: keyof Counts): void =>
      gauge(name, help, () => counts.counts[key])

    gauge('activecontrollercount', '1 on the active controller, otherwise 0.', () =>
      quorum.isActive ? 1 : 0,
    )
    count('activebrokercount', 'Registered brokers that are not fenced.', 'activeBrokers')
    count('fencedbrokercount', 'Registered brokers that are fenced.', 'fencedBrokers')
    count('controlledshutdownbrokercount', 'Brokers in controlled shutdown.', 'shuttingDownBrokers')
    gauge('globaltopiccount', 'Topics in the cluster.', () => quorum.image.topics.size)
    count('globalpartitioncount', 'Partitions in the cluster.', 'partitions')
    count('offlinepartitionscount', 'Partitions without a leader.', 'offline')
    count('preferredreplicaimbalancecount', 'Partitions not led by their preferred replica.', 'imbalanced')
    gauge('metadataerrorcount', '1 if this node has left the quorum after an error.', () =>
      quorum.failure === null ? 0 : 1,
    )

    gauge(
      'lastappliedrecordoffset',
      'Offset of the last applied metadata record.',
      () => quorum.appliedOffset - 1,
    )
    gauge(
      'lastcommittedrecordoffset',
      'Offset of the last committed metadata record.',
      () => quorum.status.highWatermark - 1,
    )
    gauge(
      'lastappliedrecordlagms',
      'Milliseconds for which a committed metadata record has been waiting to be applied.',
      lagMs,
    )

    this.#elections = registry.counter(
      'sluice_controller_leader_elections_total',
      'Partition leader elections.',
    )
    this.#electionsEligible = registry.counter(
      `${STATS}electionfromeligibleleaderreplicas_total`,
      'Leader elections from the eligible leader replicas.',
    )
    this.#electionsUnclean = registry.counter(
      `${STATS}uncleanleaderelections_total`,
      'Unclean leader elections, which may lose acknowledged records.',
    )
    quorum.listen(async (_image, delta) => this.#count(delta))
  }

  #count(delta: MetadataDelta): void {
    for (const change of delta.partitionsChanged) {
      const outcome = electionOutcome(change)
      if (outcome === null) continue
      this.#elections.add()
      if (outcome === 'eligible') this.#electionsEligible.add()
      if (outcome === 'unclean') this.#electionsUnclean.add()
    }
  }
}
