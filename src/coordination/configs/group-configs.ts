/** The configs of groups that Sluice applies, and the broker configs of share and streams groups. */

/** The configs that can be set on a group. */
export const supportedGroupConfigs: Readonly<Record<string, string>> = {
  'consumer.heartbeat.interval.ms': 'Time between the heartbeats of the members of this group.',
  'consumer.session.timeout.ms': 'Time without a heartbeat after which a member of this group is removed.',
  'errors.deadletterqueue.copy.record.enable':
    "Copies a record's key, value and headers into its dead letter.",
  'errors.deadletterqueue.topic.name':
    'Topic for the records that a share group rejects or fails to process. Without it, that is `dlq.GROUP`. Empty means that they are dropped.',
  'offsets.commit.delay.ms': 'Overrides the broker config for this group, which may also be a classic group.',
  'share.auto.offset.reset':
    'Where a share group starts in a partition: `latest`, `earliest` or `by_duration:PnDTnHnMnS`.',
  'share.delivery.backoff.ms':
    'Time before the second delivery of a record. Each later wait is four times as long, up to 15 minutes.',
  'share.delivery.count.limit': 'Deliveries after which a record goes to the dead letter topic.',
  'share.heartbeat.interval.ms': 'Time between the heartbeats of the members of a share group.',
  'share.isolation.level': '`read_committed` delivers only the records of committed transactions.',
  'share.partition.max.record.locks': 'Most in-flight records of a share group in one partition.',
  'share.record.lock.duration.ms': 'Time a consumer holds an acquired record before it is delivered again.',
  'share.renew.acknowledge.enable': 'Lets consumers renew their acquisition locks.',
  'share.session.timeout.ms': 'Time without a heartbeat after which a member of a share group is removed.',
  'start.offsets.enable':
    'With `false`, the group has no [start offsets](../build/consumer-groups.md#where-a-group-starts), so a consumer that never commits starts at the end each time.',
  'streams.heartbeat.interval.ms': 'Time between the heartbeats of the members of a streams group.',
  'streams.initial.rebalance.delay.ms':
    'Time an empty streams group waits for more members before it assigns tasks.',
  'streams.num.standby.replicas': 'Standby replicas of each stateful task.',
  'streams.session.timeout.ms':
    'Time without a heartbeat after which a member of a streams group is removed.',
}

/** The broker configs that provide the default of a group config, and its bounds. */
function defaultAndBounds(name: string): Record<string, string> {
  return {
    [`group.${name}`]: `Default of the group config \`${name}\`.`,
    [`group.${name.replace('.', '.max.')}`]: `Upper bound on a group's \`${name}\`.`,
    [`group.${name.replace('.', '.min.')}`]: `Lower bound on a group's \`${name}\`.`,
  }
}

export const shareConfigs: Readonly<Record<string, string>> = {
  'errors.deadletterqueue.auto.create.topics.enable':
    "Creates a share group's dead letter topic on first use.",
  'errors.deadletterqueue.topic.name.prefix':
    'Prefix that the `errors.deadletterqueue.topic.name` of a group must have.',
  'group.share.delivery.backoff.ms': 'Default of the group config `share.delivery.backoff.ms`.',
  ...defaultAndBounds('share.delivery.count.limit'),
  ...defaultAndBounds('share.heartbeat.interval.ms'),
  ...defaultAndBounds('share.partition.max.record.locks'),
  ...defaultAndBounds('share.record.lock.duration.ms'),
  ...defaultAndBounds('share.session.timeout.ms'),
  'group.share.max.share.sessions': 'Most share sessions on one broker.',
  'group.share.max.size': 'Most members in one share group.',
  'share.coordinator.cold.partition.snapshot.interval.ms':
    'Time after which the state of an idle share partition is written again, so that older records can be pruned.',
  'share.coordinator.snapshot.update.records.per.snapshot':
    'Updates to the state of a share partition between two snapshots.',
  'share.coordinator.state.topic.min.isr':
    '`min.insync.replicas` with which `__share_group_state` is created. The default applies from three replicas.',
  'share.coordinator.state.topic.num.partitions':
    'Partition count with which `__share_group_state` is created.',
  'share.coordinator.state.topic.prune.interval.ms':
    'Time between deletions of the superseded records in `__share_group_state`.',
  'share.coordinator.state.topic.replication.factor':
    'Replica count with which `__share_group_state` is created.',
  'share.coordinator.state.topic.segment.bytes': 'Segment size of `__share_group_state`.',
  'share.coordinator.write.timeout.ms': 'Time a write of share state waits for replication.',
}

export const streamsConfigs: Readonly<Record<string, string>> = {
  ...defaultAndBounds('streams.heartbeat.interval.ms'),
  ...defaultAndBounds('streams.session.timeout.ms'),
  'group.streams.initial.rebalance.delay.ms':
    'Default of the group config `streams.initial.rebalance.delay.ms`.',
  'group.streams.max.size': 'Most members in one streams group.',
  'group.streams.max.standby.replicas': "Upper bound on a group's `streams.num.standby.replicas`.",
  'group.streams.num.standby.replicas': 'Default of the group config `streams.num.standby.replicas`.',
}
