/** The results of `sluice explain`, and the remedy for each cause. */
import { COMMIT_WAITS_REMEDY } from '../../../common/reports/commit-waits.ts'
import { KEPT_RECORDS_REMEDY, LEADER_WAIT_REMEDY } from '../../../common/reports/leader-wait.ts'
import type {
  CompactionCause,
  DelayCause,
  GroupCause,
  ReplicationCause,
  RetentionCause,
  TieringCause,
} from '../../../protocol/extensions/explain.ts'

type TransactionCause =
  'transaction-open' | 'transaction-ending' | 'transaction-hanging' | 'transaction-unknown'

type LagCause =
  | 'no-members'
  | 'abandoned'
  | 'paused'
  | 'topics-hidden'
  | 'record-failing'
  | 'record-timing-out'
  | 'dead-letters-unwritable'
  | 'topology-not-ready'
  | 'rebalancing'
  | 'frequent-rebalances'
  | 'partition-offline'
  | 'partition-unassigned'
  | 'offset-out-of-range'
  | 'consumer-stalled'
  | 'consumer-slow'
  | 'commit-waits'
  | 'slow-partition-blocks'
  | 'too-few-partitions'
  | 'hot-partition'

export type Cause =
  | GroupCause
  | ReplicationCause
  | RetentionCause
  | CompactionCause
  | DelayCause
  | TieringCause
  | TransactionCause
  | LagCause
  | 'address-unreachable'

export interface Finding {
  /** A stable name for scripts. A newer broker may report causes that `Cause` lacks. */
  readonly cause: string
  /** Null for a finding about a whole group, or about a broker's address. */
  readonly topic: string | null
  readonly partition: number | null
  readonly message: string
  /** Null if nothing needs to be done. */
  readonly remedy: string | null
  /** The record at which a group keeps failing, or the first that it may be. */
  readonly offset?: number
  /** Set unless that record is known: whether `sluice group skip` can find it. */
  readonly canIsolate?: boolean
}

export interface HistoryEvent extends Finding {
  readonly timeMs: number
  /** The group member that caused it, or null. */
  readonly memberId: string | null
}

export interface Explanation {
  /** What is true now. */
  readonly findings: readonly Finding[]
  /** Oldest first. */
  readonly history: readonly HistoryEvent[]
  /** Brokers that did not respond, so that their part of the history is missing. */
  readonly missingBrokers: readonly number[]
}

const PROCESS_FASTER =
  'Process fewer records per poll, or raise max.poll.interval.ms (rebalanceTimeout in kafkajs).'

export const REMEDIES: Readonly<Record<Cause, string | null>> = {
  'member-joined': null,
  'member-left': 'If it was only restarted, a group.instance.id lets it return without a rebalance.',
  'member-rejoined': null,
  'static-member-restarted': null,
  'session-timeout':
    'Check whether its process crashed, paused or lost the network. kafkajs sends no heartbeat while a handler runs: call heartbeat() in long handlers, or raise the session timeout.',
  'poll-timeout': PROCESS_FASTER,
  'rebalance-timeout': PROCESS_FASTER,
  'group-full': 'Run fewer members, or raise group.max.size.',
  'subscription-changed': 'If this repeats, check that all members subscribe to the same topics.',
  'topics-changed': null,
  'offsets-moved': null,
  'group-paused': null,
  'group-resumed': null,
  'rebalance-completed': null,

  'disk-failed': 'Repair or replace the disk, and restart the broker.',
  'disk-stalled': 'Check the device or network volume. The broker returns by itself when the disk responds.',
  'disk-full':
    'Delete topics or records, lower their retention, or grow the disk. Writes resume by themselves.',
  'metadata-stalled': "Check the disk of the broker's metadata log, and its connection to the controller.",
  'broker-unreachable':
    "Check the brokers' advertised.listeners, and the network, firewall and credentials between them. `sluice cluster health` names the address that fails.",
  'address-unreachable':
    'If the broker runs, set its advertised.listeners to an address of its own that clients reach, and restart it. In Docker, clients on the host need the published port, and other containers need a listener that advertises the service name.',
  'broker-fenced':
    'Start the broker, or check its connection to the controller. `sluice cluster health` names a broken link.',
  'broker-shutdown': 'Start the broker again.',
  'replica-removed': "Check the broker's log for a restart or a failed log directory.",
  'follower-lagging':
    "Check the follower's disk and network. `sluice cluster balance` shows whether it is overloaded.",
  'follower-silent': 'Check that the follower is running and can reach the leader.',
  'follower-lost-records':
    'The follower fetches the records again. Check its disk, and its log for corruption.',
  'follower-caught-up': null,
  'follower-throttled':
    'Wait, or raise the rate: with `sluice partition reassign --pending --throttle RATE --execute` if --throttle set it, and otherwise in leader.replication.throttled.rate and follower.replication.throttled.rate.',
  'replication-corrupt': 'The replica catches up once the corrupt range is repaired or discarded.',
  reassignment: null,
  'leader-elected': null,
  'leader-waiting': LEADER_WAIT_REMEDY,
  'records-kept-aside': KEPT_RECORDS_REMEDY,
  'under-min-isr':
    'Bring the missing replicas back. Lowering min.insync.replicas also works, but risks losing records.',

  'retention-compact-only': null,
  'retention-unlimited': 'Set retention.ms or retention.bytes on the topic.',
  'retention-due': 'Wait for the next run, or lower log.retention.check.interval.ms.',
  'retention-uncommitted': 'Bring the missing replicas back, so that the high watermark advances.',
  'retention-delayed': null,
  'retention-corrupt': 'Retention continues once the corrupt range is repaired or discarded.',
  'retention-future-timestamp':
    "Fix the producer's clock, or set message.timestamp.type=LogAppendTime. `sluice topic delete-records` deletes the records now.",
  'retention-active-segment': 'Lower segment.ms or segment.bytes if old records must be deleted sooner.',
  'retention-not-expired': 'Lower retention.ms if it should be deleted sooner.',
  'retention-within-size': 'Lower retention.bytes, which applies to each partition, or segment.bytes.',
  'retention-local':
    'To free disk space, lower local.retention.ms or local.retention.bytes, and segment.bytes. That deletes no record.',
  'retention-tiered-due': 'Wait for the next run, or lower remote.log.manager.task.interval.ms.',

  'compaction-no-deadline':
    'Set max.compaction.lag.ms on the topic if deleted values must be gone by a deadline.',
  'compaction-pending': null,
  'compaction-last-tombstone': 'To erase that key, write a tombstone for an unused key to this partition.',
  'compaction-overdue': null,
  'delivery-delayed': null,

  'tiering-failing':
    'Check the bucket, the network and the object.store configs. Uploads and reads resume by themselves. Until then, watch `sluice log dirs`, and grow a disk that fills up.',
  'tiering-pending':
    'If this lasts while the store works, check the network and remote.log.manager.copy.max.bytes.per.second.',
  'tiering-unstable': 'End the open transaction, or bring the missing replicas back.',
  'tiering-copy-disabled': 'Set remote.log.copy.disable=false to upload them.',

  'transaction-open':
    'The producer must commit or abort, or the transaction times out. Restarting the producer aborts it at once.',
  'transaction-ending': 'Its markers are being written. If this lasts, check `sluice cluster health`.',
  'transaction-hanging':
    'Abort it with `sluice transaction abort -t TOPIC -p PARTITION --start-offset OFFSET`.',
  'transaction-unknown': 'Bring the transaction coordinators back: check `sluice cluster health`.',

  'no-members': 'Start the application, or read in its log why it has ended.',
  abandoned: 'Start a consumer. If the group is no longer used, `sluice group delete` removes it.',
  paused: '`sluice group resume` ends the pause.',
  'topics-hidden': 'Use a login with the right DESCRIBE on those topics.',
  'record-failing':
    "The application's log has the error. If the record is at fault, skip it: it is kept as a dead letter, and the application can keep running.",
  'record-timing-out':
    'The handler outlasts the session timeout or max.poll.interval.ms, or its process dies. Give it more time, or call heartbeat() in kafkajs. If the record is at fault, skip it: it is kept as a dead letter.',
  'dead-letters-unwritable':
    'Correct that topic, for example with `sluice topic alter`. The failed jobs stay in the queue until then, and stop it if they become many.',
  'topology-not-ready':
    "Create the source topics, and give co-partitioned topics equal partition counts. The application's log names the topic.",
  rebalancing: 'Members that are slow to rejoin delay the rebalance by up to their rebalance timeout.',
  'frequent-rebalances': 'The history names the members that cause them.',
  'partition-offline': 'Start a broker that has a replica: `sluice cluster health` names them.',
  'partition-unassigned': "Subscribe to the topic, or delete the group's stale offsets for it.",
  'offset-out-of-range':
    'kafkajs continues at the first record that is left, and other clients as auto.offset.reset says. Raise the retention, so that it outlasts the lag.',
  'consumer-stalled':
    'It does not fetch the records again, so its handler is slow or blocked, retries by itself, or never commits.',
  'consumer-slow': 'Add members, or make processing faster.',
  'commit-waits': COMMIT_WAITS_REMEDY,
  'slow-partition-blocks':
    'Give this kafkajs consumer a `Kafka` object of its own with `;sluice.direct` in the `clientId`, and a `partitionsConsumedConcurrently` above 1. Only the partitions of the same leader then wait.',
  'too-few-partitions': 'More members would be idle. Add partitions, or process records concurrently.',
  'hot-partition': 'More members will not help. Choose keys that spread over the partitions.',
}

export function findingOf(
  where: { readonly topic: string; readonly partition: number } | null,
  cause: Cause | (string & {}),
  message: string,
): Finding {
  const remedy = Object.hasOwn(REMEDIES, cause) ? REMEDIES[cause as Cause] : null
  return { cause, topic: where?.topic ?? null, partition: where?.partition ?? null, message, remedy }
}
