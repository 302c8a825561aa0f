/** The configs that can be set on a group. */
import { OFFSET_RESET } from '../validator.ts'
import { type Entries, type Entry, key } from './entry.ts'
import { groupEntries } from './groups.ts'
import { shareGroupEntries } from './share-groups.ts'

const brokerEntries = { ...groupEntries, ...shareGroupEntries }

/** Takes the type, the default and the range of a broker config. A `min` replaces the whole range. */
function overriding(
  brokerConfig: keyof typeof brokerEntries,
  own: Pick<Entry, 'doc' | 'min' | 'internal'>,
): Entry {
  const { update: _, max, ...inherited }: Entry = brokerEntries[brokerConfig]
  return { ...inherited, ...(own.min === undefined && max !== undefined && { max }), ...own, brokerConfig }
}

export const kafkaGroupEntries: Entries = {
  'consumer.heartbeat.interval.ms': overriding('group.consumer.heartbeat.interval.ms', {
    doc: 'Time between the heartbeats of the members of this group.',
  }),
  'consumer.session.timeout.ms': overriding('group.consumer.session.timeout.ms', {
    doc: 'Time without a heartbeat after which a member of this group is removed.',
  }),
  // Kafka's default, `latest`, skips the queued records.
  'share.auto.offset.reset': key.string({
    doc: 'Where a share group starts in a partition: `latest`, `earliest` or `by_duration:PnDTnHnMnS`.',
    default: 'earliest',
    valid: OFFSET_RESET,
  }),
  'share.delivery.count.limit': overriding('group.share.delivery.count.limit', {
    doc: 'Deliveries after which a record goes to the dead letter topic.',
    min: 2,
  }),
  'share.heartbeat.interval.ms': overriding('group.share.heartbeat.interval.ms', {
    doc: 'Time between the heartbeats of the members of a share group.',
  }),
  // Kafka's default delivers aborted records.
  'share.isolation.level': key.choice(['read_committed', 'read_uncommitted'], {
    doc: '`read_committed` delivers only the records of committed transactions.',
    default: 'read_committed',
  }),
  'share.partition.max.record.locks': overriding('group.share.partition.max.record.locks', {
    doc: 'Most in-flight records of a share group in one partition.',
    min: 100,
  }),
  'share.record.lock.duration.ms': overriding('group.share.record.lock.duration.ms', {
    doc: 'Time a consumer holds an acquired record before it is delivered again.',
    min: 1000,
  }),
  'share.renew.acknowledge.enable': key.boolean({
    doc: 'Lets consumers renew their acquisition locks.',
    default: true,
  }),
  'share.session.timeout.ms': overriding('group.share.session.timeout.ms', {
    doc: 'Time without a heartbeat after which a member of a share group is removed.',
  }),
  'streams.heartbeat.interval.ms': overriding('group.streams.heartbeat.interval.ms', {
    doc: 'Time between the heartbeats of the members of a streams group.',
  }),
  'streams.initial.rebalance.delay.ms': overriding('group.streams.initial.rebalance.delay.ms', {
    doc: 'Time an empty streams group waits for more members before it assigns tasks.',
  }),
  'streams.num.standby.replicas': overriding('group.streams.num.standby.replicas', {
    doc: 'Standby replicas of each stateful task.',
  }),
  'streams.session.timeout.ms': overriding('group.streams.session.timeout.ms', {
    doc: 'Time without a heartbeat after which a member of a streams group is removed.',
  }),
}

/** Kafka 4.3 does not have them, so they are hidden unless set. */
export const ownGroupEntries: Entries = {
  'errors.deadletterqueue.copy.record.enable': key.boolean({
    doc: "Copies a record's key, value and headers into its dead letter.",
    default: true,
    internal: true,
  }),
  'errors.deadletterqueue.topic.name': key.string({
    doc: 'Topic for the records that a share group rejects or fails to process. Without it, that is `dlq.GROUP`. Empty means that they are dropped.',
    default: null,
    internal: true,
  }),
  'offsets.commit.delay.ms': overriding('offsets.commit.delay.ms', {
    doc: 'Overrides the broker config for this group, which may also be a classic group.',
    internal: true,
  }),
  'share.delivery.backoff.ms': overriding('group.share.delivery.backoff.ms', {
    doc: 'Time before the second delivery of a record. Each later wait is four times as long, up to 15 minutes.',
    internal: true,
  }),
  'start.offsets.enable': key.boolean({
    doc: 'With `false`, the group has no [start offsets](../build/consumer-groups.md#where-a-group-starts), so a consumer that never commits starts at the end each time.',
    default: true,
    internal: true,
  }),
}
