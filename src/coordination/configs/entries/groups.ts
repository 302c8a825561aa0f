/** The broker configs of classic, consumer and streams groups, and of their offsets. */
import { key } from './entry.ts'

export const groupEntries = {
  'group.consumer.assignors': key.list({
    doc: 'Server-side assignors, of `uniform` and `range`. The first is the default.',
    default: ['uniform', 'range'],
  }),
  'group.consumer.heartbeat.interval.ms': key.int({
    doc: 'Time between the heartbeats of a member with `group.protocol=consumer`.',
    default: 5000,
    min: 1,
  }),
  'group.consumer.max.heartbeat.interval.ms': key.int({
    doc: "Upper bound on a group's `consumer.heartbeat.interval.ms`.",
    default: 15_000,
    min: 1,
  }),
  'group.consumer.max.session.timeout.ms': key.int({
    doc: "Upper bound on a group's `consumer.session.timeout.ms`.",
    default: 60_000,
    min: 1,
  }),
  'group.consumer.max.size': key.int({
    doc: 'Most members in one group with server-side assignment.',
    default: 2_147_483_647,
    min: 1,
  }),
  'group.consumer.migration.policy': key.string({
    doc: 'Directions in which a live group may change its protocol.',
    default: 'bidirectional',
    valid: '(case insensitive) [DISABLED, DOWNGRADE, UPGRADE, BIDIRECTIONAL]',
  }),
  'group.consumer.min.heartbeat.interval.ms': key.int({
    doc: "Lower bound on a group's `consumer.heartbeat.interval.ms`.",
    default: 5000,
    min: 1,
  }),
  'group.consumer.min.session.timeout.ms': key.int({
    doc: "Lower bound on a group's `consumer.session.timeout.ms`.",
    default: 45_000,
    min: 1,
  }),
  'group.consumer.regex.refresh.interval.ms': key.int({
    doc: 'Time after which the ACLs of a regex subscription are checked again.',
    default: 600_000,
    min: 10_000,
    internal: true,
  }),
  'group.consumer.session.timeout.ms': key.int({
    doc: 'Time without a heartbeat after which such a member is removed.',
    default: 45_000,
    min: 1,
  }),
  'group.coordinator.rebalance.protocols': key.list({
    doc: 'Leaving out `consumer` or `streams` refuses clients with that `group.protocol`.',
    default: ['classic', 'consumer', 'streams'],
    valid: '[consumer, classic, share, streams]',
  }),
  'group.initial.rebalance.delay.ms': key.int({
    doc: 'Time an empty group waits for more members before it rebalances. With 0, it waits up to 50 ms for clients that already have a member id, as it does for Streams and the services.',
    default: 3000,
  }),
  'group.max.session.timeout.ms': key.int({
    doc: 'Longest session timeout that a member may request.',
    default: 1_800_000,
  }),
  'group.max.size': key.int({ doc: 'Most members in one group.', default: 2_147_483_647, min: 1 }),
  'group.min.session.timeout.ms': key.int({
    doc: 'Shortest session timeout that a member may request.',
    default: 6000,
  }),
  'group.streams.heartbeat.interval.ms': key.int({
    doc: 'Default of the group config `streams.heartbeat.interval.ms`.',
    default: 5000,
    min: 1,
  }),
  'group.streams.initial.rebalance.delay.ms': key.int({
    doc: 'Default of the group config `streams.initial.rebalance.delay.ms`.',
    default: 3000,
    min: 0,
  }),
  'group.streams.max.heartbeat.interval.ms': key.int({
    doc: "Upper bound on a group's `streams.heartbeat.interval.ms`.",
    default: 15_000,
    min: 1,
  }),
  'group.streams.max.session.timeout.ms': key.int({
    doc: "Upper bound on a group's `streams.session.timeout.ms`.",
    default: 60_000,
    min: 1,
  }),
  'group.streams.max.size': key.int({
    doc: 'Most members in one streams group.',
    default: 2_147_483_647,
    min: 1,
  }),
  'group.streams.max.standby.replicas': key.int({
    doc: "Upper bound on a group's `streams.num.standby.replicas`.",
    default: 2,
    min: 0,
  }),
  'group.streams.min.heartbeat.interval.ms': key.int({
    doc: "Lower bound on a group's `streams.heartbeat.interval.ms`.",
    default: 5000,
    min: 1,
  }),
  'group.streams.min.session.timeout.ms': key.int({
    doc: "Lower bound on a group's `streams.session.timeout.ms`.",
    default: 45_000,
    min: 1,
  }),
  'group.streams.num.standby.replicas': key.int({
    doc: 'Default of the group config `streams.num.standby.replicas`.',
    default: 0,
    min: 0,
  }),
  'group.streams.session.timeout.ms': key.int({
    doc: 'Default of the group config `streams.session.timeout.ms`.',
    default: 45_000,
    min: 1,
  }),
  'offset.metadata.max.bytes': key.int({
    doc: 'Largest metadata string in an offset commit.',
    default: 4096,
  }),
  'offsets.commit.delay.ms': key.int({
    doc: 'Acknowledges commits at once, and [stores them within this time](../build/consumer-groups.md#delayed-commits). A crash can then repeat records.',
    default: 0,
    min: 0,
    max: 60_000,
    update: 'cluster-wide',
  }),
  'offsets.commit.timeout.ms': key.int({
    doc: 'Time an offset commit waits for replication.',
    default: 5000,
    min: 1,
  }),
  'offsets.retention.check.interval.ms': key.long({
    doc: 'Time between checks for expired offsets.',
    default: 600_000,
    min: 1,
  }),
  'offsets.retention.groups.max': key.int({
    doc: 'Most groups without members that [keep their offsets](../build/consumer-groups.md#how-long-offsets-last) after seven days.',
    default: 100_000,
    min: 0,
    update: 'cluster-wide',
  }),
  'offsets.retention.minutes': key.int({
    doc: 'If set, the time after which a group without members loses its offsets. Otherwise only `offsets.retention.groups.max` expires any.',
    default: 10_080,
    min: 1,
  }),
  'offsets.topic.num.partitions': key.int({
    doc: 'Partition count with which `__consumer_offsets` is created.',
    default: 50,
    min: 1,
  }),
  'offsets.topic.replication.factor': key.int({
    doc: 'Replica count with which `__consumer_offsets` and `__sluice_usage` are created.',
    default: 3,
    min: 1,
    kafkaType: 'SHORT',
  }),
  'offsets.topic.segment.bytes': key.int({
    doc: 'Segment size of `__consumer_offsets`.',
    default: 104_857_600,
    min: 1,
  }),
}
