/** The broker configs of share groups. */
import { key } from './entry.ts'

export const shareGroupEntries = {
  'errors.deadletterqueue.auto.create.topics.enable': key.boolean({
    doc: "Creates a share group's dead letter topic on first use.",
    default: true,
    update: 'cluster-wide',
    internal: true,
  }),
  'errors.deadletterqueue.topic.name.prefix': key.string({
    doc: 'Prefix that the `errors.deadletterqueue.topic.name` of a group must have.',
    default: 'dlq.',
    update: 'cluster-wide',
    internal: true,
  }),
  'group.share.delivery.backoff.ms': key.int({
    doc: 'Default of the group config `share.delivery.backoff.ms`.',
    default: 3000,
    min: 0,
    max: 900_000,
    update: 'cluster-wide',
  }),
  'group.share.delivery.count.limit': key.int({
    doc: 'Default of the group config `share.delivery.count.limit`.',
    default: 5,
    min: 2,
    max: 10,
  }),
  'group.share.heartbeat.interval.ms': key.int({
    doc: 'Default of the group config `share.heartbeat.interval.ms`.',
    default: 5000,
    min: 1,
  }),
  'group.share.max.delivery.count.limit': key.int({
    doc: "Upper bound on a group's `share.delivery.count.limit`.",
    default: 10,
    min: 5,
    max: 25,
  }),
  'group.share.max.heartbeat.interval.ms': key.int({
    doc: "Upper bound on a group's `share.heartbeat.interval.ms`.",
    default: 15_000,
    min: 1,
  }),
  'group.share.max.partition.max.record.locks': key.int({
    doc: "Upper bound on a group's `share.partition.max.record.locks`.",
    default: 4000,
    min: 2000,
    max: 10_000,
  }),
  'group.share.max.record.lock.duration.ms': key.int({
    doc: "Upper bound on a group's `share.record.lock.duration.ms`.",
    default: 60_000,
    min: 30_000,
    max: 3_600_000,
  }),
  'group.share.max.session.timeout.ms': key.int({
    doc: "Upper bound on a group's `share.session.timeout.ms`.",
    default: 60_000,
    min: 1,
  }),
  'group.share.max.share.sessions': key.int({
    doc: 'Most share sessions on one broker.',
    default: 2000,
    min: 1,
  }),
  'group.share.max.size': key.int({
    doc: 'Most members in one share group.',
    default: 200,
    min: 1,
    max: 1000,
  }),
  'group.share.min.delivery.count.limit': key.int({
    doc: "Lower bound on a group's `share.delivery.count.limit`.",
    default: 2,
    min: 2,
    max: 5,
  }),
  'group.share.min.heartbeat.interval.ms': key.int({
    doc: "Lower bound on a group's `share.heartbeat.interval.ms`.",
    default: 5000,
    min: 1,
  }),
  'group.share.min.partition.max.record.locks': key.int({
    doc: "Lower bound on a group's `share.partition.max.record.locks`.",
    default: 100,
    min: 100,
    max: 2000,
  }),
  'group.share.min.record.lock.duration.ms': key.int({
    doc: "Lower bound on a group's `share.record.lock.duration.ms`.",
    default: 15_000,
    min: 1000,
    max: 30_000,
  }),
  'group.share.min.session.timeout.ms': key.int({
    doc: "Lower bound on a group's `share.session.timeout.ms`.",
    default: 45_000,
    min: 1,
  }),
  'group.share.partition.max.record.locks': key.int({
    doc: 'Default of the group config `share.partition.max.record.locks`.',
    default: 2000,
    min: 100,
    max: 10_000,
  }),
  'group.share.record.lock.duration.ms': key.int({
    doc: 'Default of the group config `share.record.lock.duration.ms`.',
    default: 30_000,
    min: 1000,
    max: 3_600_000,
  }),
  'group.share.session.timeout.ms': key.int({
    doc: 'Default of the group config `share.session.timeout.ms`.',
    default: 45_000,
    min: 1,
  }),
  'share.coordinator.cold.partition.snapshot.interval.ms': key.int({
    doc: 'Time after which the state of an idle share partition is written again, so that older records can be pruned.',
    default: 300_000,
    min: 1,
    internal: true,
  }),
  'share.coordinator.snapshot.update.records.per.snapshot': key.int({
    doc: 'Updates to the state of a share partition between two snapshots.',
    default: 500,
    min: 0,
    max: 500,
  }),
  'share.coordinator.state.topic.min.isr': key.int({
    doc: '`min.insync.replicas` with which `__share_group_state` is created. The default applies from three replicas.',
    default: 2,
    min: 1,
    kafkaType: 'SHORT',
  }),
  'share.coordinator.state.topic.num.partitions': key.int({
    doc: 'Partition count with which `__share_group_state` is created.',
    default: 50,
    min: 1,
  }),
  'share.coordinator.state.topic.prune.interval.ms': key.int({
    doc: 'Time between deletions of the superseded records in `__share_group_state`.',
    default: 300_000,
    min: 1,
    internal: true,
  }),
  'share.coordinator.state.topic.replication.factor': key.int({
    doc: 'Replica count with which `__share_group_state` is created.',
    default: 3,
    min: 1,
    kafkaType: 'SHORT',
  }),
  'share.coordinator.state.topic.segment.bytes': key.int({
    doc: 'Segment size of `__share_group_state`.',
    default: 104_857_600,
    min: 1,
  }),
  'share.coordinator.write.timeout.ms': key.int({
    doc: 'Time a write of share state waits for replication.',
    default: 5000,
    min: 1,
  }),
}
