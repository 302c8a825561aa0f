/** The configs that can be set on a topic, and the broker configs that provide their defaults. */
import { SUBJECT_NAME_STRATEGIES } from '../../schemas/schema-ids.ts'
import { THROTTLED_REPLICAS } from '../validator.ts'
import { type Entries, key, UNLIMITED } from './entry.ts'

export const kafkaTopicEntries: Entries = {
  'cleanup.policy': key.list({
    doc: 'Whether old records are deleted, compacted, or both.',
    default: ['delete'],
    valid: '[compact, delete]',
    brokerConfig: 'log.cleanup.policy',
  }),
  'compression.gzip.level': key.int({
    doc: 'Level at which the broker recompresses to gzip.',
    default: -1,
    valid: '[1,...,9] or -1',
    brokerConfig: 'compression.gzip.level',
  }),
  'compression.type': key.choice(['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'], {
    doc: 'Codec of stored batches; `producer` keeps the one they arrive with.',
    default: 'producer',
    brokerConfig: 'compression.type',
  }),
  'compression.zstd.level': key.int({
    doc: 'Level at which the broker recompresses to zstd.',
    default: 3,
    min: -131_072,
    max: 22,
    brokerConfig: 'compression.zstd.level',
  }),
  'delete.retention.ms': key.long({
    doc: 'Time that compaction keeps tombstones.',
    default: 86_400_000,
    min: 0,
    brokerConfig: 'log.cleaner.delete.retention.ms',
  }),
  'file.delete.delay.ms': key.long({
    doc: 'Delay before the files of a deleted segment are removed.',
    default: 60_000,
    min: 0,
    brokerConfig: 'log.segment.delete.delay.ms',
  }),
  'flush.messages': key.long({
    doc: 'Records between syncs; setting it above 1 gives up the sync before each acknowledgement.',
    default: UNLIMITED,
    defaultText: '',
    min: 1,
    brokerConfig: 'log.flush.interval.messages',
  }),
  'flush.ms': key.long({
    doc: 'Time between syncs; setting an interval gives up the sync before each acknowledgement.',
    default: UNLIMITED,
    defaultText: '',
    min: 0,
    synonyms: { 'log.flush.interval.ms': 1, 'log.flush.scheduler.interval.ms': 1 },
  }),
  'follower.replication.throttled.replicas': key.list({
    doc: 'Replicas that the follower throttle applies to.',
    default: [],
    valid: THROTTLED_REPLICAS,
  }),
  'index.interval.bytes': key.int({
    doc: 'Log bytes between two index entries.',
    default: 4096,
    min: 0,
    brokerConfig: 'log.index.interval.bytes',
  }),
  'leader.replication.throttled.replicas': key.list({
    doc: 'Replicas that the leader throttle applies to.',
    default: [],
    valid: THROTTLED_REPLICAS,
  }),
  'local.retention.bytes': key.long({
    doc: 'Size above which uploaded segments leave the disks; -2 means `retention.bytes`.',
    default: -2,
    min: -2,
    brokerConfig: 'log.local.retention.bytes',
  }),
  'local.retention.ms': key.long({
    doc: 'Age at which uploaded segments leave the disks; -2 means `retention.ms`.',
    default: -2,
    min: -2,
    brokerConfig: 'log.local.retention.ms',
  }),
  // Kafka has no limit. Six days leave a day for the compaction itself, so that a tombstone erases within a week.
  'max.compaction.lag.ms': key.long({
    doc: 'Age at which an uncompacted record makes its log due for compaction.',
    default: 518_400_000,
    min: 1,
    brokerConfig: 'log.cleaner.max.compaction.lag.ms',
  }),
  'max.message.bytes': key.int({
    doc: 'Largest accepted record batch.',
    default: 1_048_588,
    min: 0,
    brokerConfig: 'message.max.bytes',
  }),
  'message.timestamp.after.max.ms': key.long({
    doc: "How far a record's timestamp may be ahead of the broker's clock.",
    default: 3_600_000,
    min: 0,
    brokerConfig: 'log.message.timestamp.after.max.ms',
  }),
  'message.timestamp.before.max.ms': key.long({
    doc: "How far a record's timestamp may be behind the broker's clock.",
    default: UNLIMITED,
    min: 0,
    brokerConfig: 'log.message.timestamp.before.max.ms',
  }),
  'message.timestamp.type': key.choice(['CreateTime', 'LogAppendTime'], {
    doc: 'Whether the producer or the broker assigns timestamps.',
    default: 'CreateTime',
    brokerConfig: 'log.message.timestamp.type',
  }),
  'min.cleanable.dirty.ratio': key.double({
    doc: 'Uncompacted share of a log at which compaction starts.',
    default: 0.5,
    min: 0,
    max: 1,
    brokerConfig: 'log.cleaner.min.cleanable.ratio',
  }),
  'min.compaction.lag.ms': key.long({
    doc: 'Age below which a record is never compacted.',
    default: 0,
    min: 0,
    brokerConfig: 'log.cleaner.min.compaction.lag.ms',
  }),
  'min.insync.replicas': key.int({
    doc: 'Smallest ISR that accepts writes with `acks=all`. `acks=1` also accepts one that lacks only one replica.',
    default: 1,
    defaultText: '`2` with three or more hosts, else `1`',
    min: 1,
    brokerConfig: 'min.insync.replicas',
  }),
  'remote.log.copy.disable': key.boolean({
    doc: 'Stops the uploads, and keeps what is uploaded.',
    default: false,
  }),
  'remote.log.delete.on.disable': key.boolean({
    doc: 'Allows `remote.storage.enable=false`, which deletes what is uploaded.',
    default: false,
  }),
  'remote.storage.enable': key.boolean({ doc: 'Uploads closed segments to tiered storage.', default: false }),
  'retention.bytes': key.long({
    doc: 'Partition size above which the oldest segments are deleted.',
    default: -1,
    brokerConfig: 'log.retention.bytes',
  }),
  'retention.ms': key.long({
    doc: 'Age at which segments are deleted; see `retention.basis`.',
    default: 604_800_000,
    min: -1,
    synonyms: { 'log.retention.ms': 1, 'log.retention.minutes': 60_000, 'log.retention.hours': 3_600_000 },
  }),
  'segment.bytes': key.int({
    doc: 'Size at which a segment is rolled.',
    default: 1_073_741_824,
    min: 1_048_576,
    brokerConfig: 'log.segment.bytes',
  }),
  'segment.index.bytes': key.int({
    doc: 'Index size at which a segment is rolled.',
    default: 10_485_760,
    min: 4,
    brokerConfig: 'log.index.size.max.bytes',
  }),
  'segment.jitter.ms': key.long({
    doc: 'Largest random amount by which a segment rolls early.',
    default: 0,
    min: 0,
    synonyms: { 'log.roll.jitter.ms': 1, 'log.roll.jitter.hours': 3_600_000 },
  }),
  'segment.ms': key.long({
    doc: 'Age at which a segment is rolled.',
    default: 604_800_000,
    min: 1,
    synonyms: { 'log.roll.ms': 1, 'log.roll.hours': 3_600_000 },
  }),
  'unclean.leader.election.enable': key.boolean({
    doc: 'Lets a replica outside the ISR lead, at the risk of losing records.',
    default: false,
    brokerConfig: 'unclean.leader.election.enable',
  }),
}

/** Kafka 4.3 does not have them, so they are hidden unless set. The dead letter topics are KIP-1191's, and the schemas Confluent's. */
export const ownTopicEntries: Entries = {
  'errors.deadletterqueue.group.enable': key.boolean({
    doc: 'Lets share groups use this topic for dead letters.',
    default: false,
    internal: true,
  }),
  'confluent.key.schema.validation': key.boolean({
    doc: 'Refuses keys without a schema id of their subject.',
    default: false,
    internal: true,
  }),
  'confluent.key.subject.name.strategy': key.choice(Object.values(SUBJECT_NAME_STRATEGIES), {
    doc: 'How the subject of a key is named.',
    default: SUBJECT_NAME_STRATEGIES.topic,
    internal: true,
  }),
  'confluent.value.schema.validation': key.boolean({
    doc: 'Refuses values without a schema id of their subject.',
    default: false,
    internal: true,
  }),
  'confluent.value.subject.name.strategy': key.choice(Object.values(SUBJECT_NAME_STRATEGIES), {
    doc: 'How the subject of a value is named.',
    default: SUBJECT_NAME_STRATEGIES.topic,
    internal: true,
  }),
  'delivery.delay.ms': key.long({
    doc: 'How long after its arrival consumers get a record.',
    default: 0,
    min: 0,
    max: 31_536_000_000,
    internal: true,
  }),
  'leader.acks.enable': key.boolean({
    doc: 'Acknowledges `acks=1` without waiting for followers, as Kafka does. A leader change can then lose records.',
    default: false,
    internal: true,
  }),
  'retention.basis': key.choice(['arrival', 'timestamp'], {
    doc: "Whether a record's age counts from the later of its `arrival` and its timestamp, or from its `timestamp` alone.",
    default: 'arrival',
    internal: true,
  }),
}

function supplying(topicConfig: string) {
  const { doc, synonyms } = kafkaTopicEntries[topicConfig] ?? {}
  return { doc: `Default of the topic config \`${topicConfig}\`. ${doc}`, ...(synonyms && { synonyms }) }
}

/** A topic config's `brokerConfig` has its type, default and range. Those that its `synonyms` name have their own. */
export const topicDefaultEntries: Entries = {
  ...Object.fromEntries(
    Object.entries(kafkaTopicEntries).flatMap(([name, { brokerConfig, ...entry }]) =>
      brokerConfig ? [[brokerConfig, { update: 'cluster-wide', ...entry, ...supplying(name) }]] : [],
    ),
  ),
  'log.flush.interval.ms': key.long({ ...supplying('flush.ms'), default: null, update: 'cluster-wide' }),
  'log.flush.scheduler.interval.ms': key.long({ doc: supplying('flush.ms').doc, default: UNLIMITED }),
  'log.retention.ms': key.long({ ...supplying('retention.ms'), default: null, update: 'cluster-wide' }),
  'log.retention.minutes': key.int({ ...supplying('retention.ms'), default: null }),
  'log.retention.hours': key.int({ ...supplying('retention.ms'), default: 168 }),
  'log.roll.jitter.ms': key.long({
    ...supplying('segment.jitter.ms'),
    default: null,
    update: 'cluster-wide',
  }),
  'log.roll.jitter.hours': key.int({ ...supplying('segment.jitter.ms'), default: 0, min: 0 }),
  'log.roll.ms': key.long({ ...supplying('segment.ms'), default: null, update: 'cluster-wide' }),
  'log.roll.hours': key.int({ ...supplying('segment.ms'), default: 168, min: 1 }),
}
