/** The broker configs of one seed. The seed picks among values that expose different bugs. */
import { SeededRandom } from '../runtime/seeded-random.ts'
import { sizeOf } from './cluster-size.ts'
import { SESSION_TIMEOUT_MS } from './workload/group-protocols.ts'
import { OFFSETS, TRANSACTION_STATE } from './workload/topics.ts'
import { ABORT_INTERVAL_MS } from './workload/transactions/final-state.ts'

const CONFIGS = {
  'offsets.topic.num.partitions': String(OFFSETS.partitions),
  'transaction.state.log.num.partitions': String(TRANSACTION_STATE.partitions),
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': String(ABORT_INTERVAL_MS),
  'group.initial.rebalance.delay.ms': '0',
  'group.min.session.timeout.ms': '500',
  'group.consumer.min.session.timeout.ms': '500',
  'group.consumer.session.timeout.ms': String(SESSION_TIMEOUT_MS),
  'group.consumer.min.heartbeat.interval.ms': '100',
  'group.consumer.heartbeat.interval.ms': '400',
  'group.share.min.record.lock.duration.ms': '1000',
  'share.coordinator.state.topic.num.partitions': '2',
  'share.coordinator.snapshot.update.records.per.snapshot': '5',
  'share.coordinator.state.topic.prune.interval.ms': '1500',
  'share.coordinator.cold.partition.snapshot.interval.ms': '1000',
  'balancer.interval.ms': '1000',
  'usage.flush.interval.ms': '3000',
  'log.retention.check.interval.ms': '500',
  'log.cleaner.backoff.ms': '300',
  // A broker with a skewed clock must not reject the clients' timestamps.
  'log.message.timestamp.after.max.ms': '9223372036854775807',
}

/**
 * With the long limit followers rarely leave the ISR, and with the short one they often do. Only the default
 * (null) keeps the detection of silent followers enabled.
 */
const LAG_MS_MAX = [null, 3_000, 700] as const

/**
 * With the long timeout an isolated broker is rarely fenced. With the short one it is often fenced while it
 * still acts as leader.
 */
const SESSION_MS_MAX = [2_500, 800] as const

const CHECKPOINT_MS = [5_000, 300] as const

/** With the short time the balancer replaces the replicas of a broker that is about to return. */
const BROKER_LOST_MS = [60_000, 1_000] as const

/** With the short timeout a slow disk counts as stalled. */
const STALL_MS = [5_000, 1_000] as const

/** With the long interval, altered batches pile up and reads find them first. */
const VERIFICATION_MS = [8_000, 1_500] as const

/** With the small size a follower catches up in several reads, and gets the later ones as file regions. */
const FOLLOWER_FETCH_BYTES = [1_048_576, 4_096] as const

/** The small journal is often full. */
const JOURNAL_BYTES = [262_144, 262_144, 65_536, 0] as const

/**
 * With the small sizes, a node that misses a few changes gets a snapshot from the leader. With the default (null), only a
 * jump of the clock causes snapshots.
 */
const SNAPSHOT_BYTES = [null, null, 2_000, 300] as const

export function configsOf(seed: number, nodes: number): Readonly<Record<string, string>> {
  const random = new SeededRandom(seed).stream('settings')
  const { replicationFactor, insyncMin } = sizeOf(nodes)
  const lagMs = random.pick(LAG_MS_MAX)
  const snapshotBytes = random.stream('snapshots').pick(SNAPSHOT_BYTES)
  return {
    ...CONFIGS,
    ...(snapshotBytes !== null && {
      'metadata.log.max.record.bytes.between.snapshots': String(snapshotBytes),
    }),
    ...(lagMs !== null && { 'replica.lag.time.max.ms': String(lagMs) }),
    'broker.session.timeout.ms': String(random.pick(SESSION_MS_MAX)),
    'replica.high.watermark.checkpoint.interval.ms': String(random.pick(CHECKPOINT_MS)),
    'balancer.broker.lost.ms': String(random.pick(BROKER_LOST_MS)),
    'disk.stall.timeout.ms': String(random.pick(STALL_MS)),
    'log.verification.interval.ms': String(random.pick(VERIFICATION_MS)),
    'replica.fetch.max.bytes': String(random.pick(FOLLOWER_FETCH_BYTES)),
    'log.journal.bytes': String(random.pick(JOURNAL_BYTES)),
    'replica.push.enable': String(random.below(8) > 0),
    'default.replication.factor': String(replicationFactor),
    'offsets.topic.replication.factor': String(replicationFactor),
    'transaction.state.log.replication.factor': String(replicationFactor),
    'transaction.state.log.min.isr': String(insyncMin),
    'share.coordinator.state.topic.replication.factor': String(replicationFactor),
    'share.coordinator.state.topic.min.isr': String(insyncMin),
    'min.insync.replicas': String(insyncMin),
  }
}
