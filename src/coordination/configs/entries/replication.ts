/** The broker configs of replication and the balancer. */
import { key, UNLIMITED } from './entry.ts'

export const replicationEntries = {
  'auto.leader.rebalance.enable': key.boolean({
    doc: 'Periodically moves leadership back to preferred replicas.',
    default: true,
  }),
  'balancer.broker.lost.ms': key.long({
    doc: 'Absence after which the replicas of a broker are re-created elsewhere; -1 means never.',
    default: 1_800_000,
    min: -1,
    update: 'cluster-wide',
  }),
  'balancer.disk.max.percent': key.int({
    doc: 'Disk usage above which replicas move away from a broker.',
    default: 90,
    min: 20,
    max: 100,
    update: 'cluster-wide',
  }),
  // `brokerLayers` supplies true in a cluster that began with Sluice.
  'balancer.enable': key.boolean({
    doc: 'Moves replicas and leaders automatically. It may be off in an [upgraded](../operate/upgrades.md) or migrated cluster.',
    default: false,
    defaultText: '`true`',
    update: 'cluster-wide',
  }),
  'balancer.interval.ms': key.int({
    doc: 'Time between load reports, and between plans.',
    default: 30_000,
    min: 500,
    update: 'cluster-wide',
  }),
  'balancer.throttle.bytes.per.second': key.long({
    doc: 'Rate at which a broker copies the replicas that the balancer moves to it.',
    default: 52_428_800,
    min: 1,
    update: 'cluster-wide',
  }),
  'follower.replication.throttled.rate': key.long({
    doc: 'Bytes per second that throttled followers may fetch.',
    default: UNLIMITED,
    min: 0,
    update: 'cluster-wide',
    dynamicOnly: true,
  }),
  // Kafka's default is 5 minutes.
  'leader.imbalance.check.interval.seconds': key.long({
    doc: 'Time between preferred leader elections.',
    default: 10,
    min: 1,
  }),
  'leader.replication.throttled.rate': key.long({
    doc: 'Bytes per second that leaders send to throttled replicas.',
    default: UNLIMITED,
    min: 0,
    update: 'cluster-wide',
    dynamicOnly: true,
  }),
  'num.replica.fetchers': key.int({
    doc: 'Parallel fetchers from a follower to each leader.',
    default: 1,
    min: 1,
    update: 'cluster-wide',
  }),
  'replica.fetch.backoff.ms': key.int({
    doc: 'Pause of a follower after a failed fetch.',
    default: 1000,
    min: 0,
  }),
  'replica.fetch.max.bytes': key.int({
    doc: 'Bytes that a follower requests per partition.',
    default: 1_048_576,
    min: 0,
  }),
  'replica.fetch.min.bytes': key.int({ doc: "Bytes that a follower's fetch waits for.", default: 1 }),
  'replica.fetch.response.max.bytes': key.int({
    doc: 'Bytes that a follower requests per fetch.',
    default: 10_485_760,
    min: 0,
  }),
  'replica.fetch.wait.max.ms': key.int({
    doc: "Longest time a follower's fetch waits for data.",
    default: 500,
  }),
  'replica.high.watermark.checkpoint.interval.ms': key.long({
    doc: 'Time between checkpoints of the high watermarks.',
    default: 5000,
  }),
  'replica.lag.time.max.ms': key.long({
    doc: 'Longest time a lagging follower stays in the ISR.',
    default: 30_000,
  }),
  'replica.push.enable': key.boolean({
    doc: "Lets leaders push new records to this broker's replicas that are in the ISR. With `false`, they fetch each time.",
    default: true,
    update: 'cluster-wide',
  }),
  'replica.selector.class': key.string({
    doc: "Kafka's `RackAwareReplicaSelector` lets consumers fetch from followers.",
    default: null,
  }),
  // The default is also the minimum. It is well above ordinary GC and scheduler pauses.
  'replica.silence.timeout.ms': key.int({
    doc: 'Time without a fetch, at least 500, after which a follower that delays a write leaves the ISR. Unused if `replica.lag.time.max.ms` is set.',
    default: 500,
    undescribed: true,
  }),
  'replica.socket.timeout.ms': key.int({ doc: "Timeout of a follower's requests.", default: 30_000 }),
  'restarted.leader.wait.ms': key.int({
    doc: 'How long a replica that is elected after a restart waits for another one to compare logs with, or `-1` for no limit. One that has lost records always waits.',
    default: 5000,
    min: -1,
    update: 'cluster-wide',
  }),
}
