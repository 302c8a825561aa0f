/** The configs that Sluice applies. The tables in docs/reference/configuration.md are generated from these descriptions. */
import { topicDefinitions } from './definition.ts'
import { shareConfigs, streamsConfigs } from './group-configs.ts'
import { authorizerConfigs } from './security/authorizer-configs.ts'
import { delegationTokenConfigs } from './security/delegation-token-configs.ts'
import { quotaConfigs } from './security/quota-configs.ts'
import { saslConfigs } from './security/sasl-configs.ts'
import { tlsConfigs } from './security/tls-configs.ts'

/** Broker configs, except those that provide the default of a topic config. */
export const supportedBrokerConfigs: Readonly<Record<string, string>> = {
  'advertised.listeners': 'Addresses returned to clients, by listener name.',
  'auto.create.topics.enable': 'Creates a topic when a client first requests its metadata.',
  'auto.leader.rebalance.enable': 'Periodically moves leadership back to preferred replicas.',
  'backup.enable': 'Uploads records continuously, and writes [restore points](../operate/backup.md).',
  'backup.exclude.topics': 'Topics that are restored without their records. Names may have `*` and `?`.',
  'backup.interval.ms': 'Time between restore points, and thus what the loss of all disks can lose.',
  'backup.key.file':
    'File with 32 bytes in base64 that encrypt the backup. Without it, users and tokens are left out.',
  'backup.position.topics':
    'Compacted topics with the offsets of sources, which a restore point never has ahead of the records. Names may have `*` and `?`.',
  'backup.retention.ms': 'Age at which a restore point is deleted. The newest one is always kept.',
  'backup.throttle.bytes.per.second': 'Rate at which a broker uploads.',
  'backup.unencrypted.enable': 'Lets backups start without `backup.key.file`.',
  'balancer.broker.lost.ms':
    'Absence after which the replicas of a broker are re-created elsewhere; -1 means never.',
  'balancer.disk.max.percent': 'Disk usage above which replicas move away from a broker.',
  'balancer.enable':
    'Moves replicas and leaders automatically. It may be off in an [upgraded](../operate/upgrades.md) or migrated cluster.',
  'balancer.interval.ms': 'Time between load reports, and between plans.',
  'balancer.throttle.bytes.per.second':
    'Rate at which a broker copies the replicas that the balancer moves to it.',
  'broker.heartbeat.interval.ms': "Time between a broker's heartbeats to the controller.",
  'broker.id': 'Older name of `node.id`.',
  'broker.host.id':
    'Name of the machine, for brokers that share one. A partition has at most one replica on a host.',
  'broker.rack': 'Failure domain across which replicas are spread.',
  'broker.session.timeout.ms': 'Time without a heartbeat after which a broker is fenced.',
  'clock.confirmed.time':
    'Set it to the present time, in ISO 8601, to confirm that a jump of the clocks was right.',
  'cluster.id': 'Id that new directories are formatted with and existing ones must match.',
  'config.providers': 'Names of the providers that resolve placeholders in static configs.',
  'connection.failed.authentication.delay.ms': 'Delay before a failed SASL login is reported.',
  'connections.max.reauth.ms': 'Longest SASL session before the client must log in again; 0 means no limit.',
  'connections.max.idle.ms': 'Time after which an idle connection is closed.',
  'controller.listener.names': 'Listeners closed to clients; the first carries the quorum traffic.',
  'controller.quorum.bootstrap.servers': 'Controllers to discover the quorum from when no voters are listed.',
  'controller.quorum.election.timeout.ms':
    'Time a candidate waits for votes before it retries. It doubles after each failed election, up to 16 s.',
  'controller.quorum.fetch.timeout.ms': 'Time without contact to the quorum leader before an election.',
  'controller.quorum.voters': 'Initial voters as `ID@HOST:PORT`, identical on every node.',
  'cordoned.log.dirs': 'Log directories that receive no new replicas.',
  'default.replication.factor': 'Replica count of topics created without one.',
  'delete.topic.enable': 'Allows topics to be deleted.',
  'disk.reserve.bytes':
    'Free space of a log directory at which producers are refused; -1 means 128 MiB or a tenth of the disk, whichever is less.',
  'disk.stall.timeout.ms':
    'Time after which a pending disk operation, or a metadata log that does not advance, impairs the broker.',
  'fetch.max.bytes': 'Upper bound on the record bytes in one Fetch response.',
  'follower.fetch.last.tiered.offset.enable':
    "An empty replica skips what is uploaded, even if its leader's disk still has it.",
  'follower.replication.throttled.rate': 'Bytes per second that throttled followers may fetch.',
  'group.consumer.assignors': 'Server-side assignors, of `uniform` and `range`. The first is the default.',
  'group.consumer.heartbeat.interval.ms':
    'Time between the heartbeats of a member with `group.protocol=consumer`.',
  'group.consumer.max.heartbeat.interval.ms': "Upper bound on a group's `consumer.heartbeat.interval.ms`.",
  'group.consumer.max.session.timeout.ms': "Upper bound on a group's `consumer.session.timeout.ms`.",
  'group.consumer.max.size': 'Most members in one group with server-side assignment.',
  'group.consumer.migration.policy': 'Directions in which a live group may change its protocol.',
  'group.consumer.min.heartbeat.interval.ms': "Lower bound on a group's `consumer.heartbeat.interval.ms`.",
  'group.consumer.min.session.timeout.ms': "Lower bound on a group's `consumer.session.timeout.ms`.",
  'group.consumer.regex.refresh.interval.ms':
    'Time after which the ACLs of a regex subscription are checked again.',
  'group.consumer.session.timeout.ms': 'Time without a heartbeat after which such a member is removed.',
  'group.coordinator.rebalance.protocols':
    'Leaving out `consumer` or `streams` refuses clients with that `group.protocol`.',
  'group.initial.rebalance.delay.ms':
    'Time an empty group waits for more members before it rebalances. With 0, it waits up to 50 ms for clients that already have a member id, as it does for Streams and the services.',
  'group.max.session.timeout.ms': 'Longest session timeout that a member may request.',
  'group.max.size': 'Most members in one group.',
  'group.min.session.timeout.ms': 'Shortest session timeout that a member may request.',
  'inter.broker.listener.name': 'Listener that followers fetch from.',
  'leader.imbalance.check.interval.seconds': 'Time between preferred leader elections.',
  'leader.replication.throttled.rate': 'Bytes per second that leaders send to throttled replicas.',
  'listener.security.protocol.map': 'Security protocol of each listener, as `NAME:PROTOCOL`.',
  listeners: 'Addresses to bind, as `NAME://HOST:PORT`.',
  'log.cleaner.backoff.ms': 'Pause of the cleaner when no log needs compaction.',
  'log.cleaner.dedupe.buffer.size':
    'Memory for the keys of one compaction pass, at 25 bytes each and up to 2 GiB. More keys go through a temporary file.',
  'log.cleaner.enable': 'Runs log compaction.',
  'log.dir': 'Fallback for `log.dirs`.',
  'log.dirs': 'Directories that hold the partition logs.',
  'log.level': 'One of `debug`, `info`, `warn`, `error` and `silent`, in any letter case.',
  'log.read.verify.enable':
    'Verifies the checksum of every batch that a consumer gets from a file. `false` allows `sendfile`, which can serve corrupt bytes.',
  'log.retention.check.interval.ms': 'Time between checks for expired segments.',
  'log.journal.bytes':
    'Size of the journal in each log directory, which syncs the small appends of all partitions at once. Below 32 KiB there is none.',
  'log.verification.bytes.per.second': 'Rate at which a broker reads its segments for the background check.',
  'log.verification.interval.ms':
    'Time between the starts of two [background checks](../operate/corruption.md) of all segments; -1 or 0 means never.',
  'max.connections': 'Most client connections to one broker.',
  'max.connections.per.ip': 'Most connections from one address.',
  'max.incremental.fetch.session.cache.slots': 'Most fetch sessions that a broker caches.',
  'metadata.log.dir': 'Directory of the metadata log, if it is not a log directory.',
  'metadata.log.max.record.bytes.between.snapshots': 'Growth of the metadata log that triggers a snapshot.',
  'metadata.log.max.snapshot.interval.ms': 'Longest time before metadata changes reach a snapshot.',
  'node.id': 'Id of this node, unique in the cluster.',
  'num.partitions': 'Partition count of topics created without one.',
  'num.replica.fetchers': 'Parallel fetchers from a follower to each leader.',
  'object.store.access.key.id':
    "Access key for S3. The default is `AWS_ACCESS_KEY_ID`, and then AWS's provider chain.",
  'object.store.checksum':
    'Checksum header of uploads: `sha256`, `md5`, `none`, or `auto` for MD5 if the store refuses SHA-256.',
  'object.store.credentials.path':
    'File or directory with [keys that can be rotated](../operate/object-store.md#rotate-keys) without a restart.',
  'object.store.endpoint': 'URL of an S3-compatible server. The default is `AWS_ENDPOINT_URL`, and then AWS.',
  'object.store.path.style.access':
    "Puts the bucket's name in the path. That is the default with an endpoint.",
  'object.store.region': 'Region of the bucket. The default is `AWS_REGION`, and then `us-east-1`.',
  'object.store.secret.access.key': 'Secret of `object.store.access.key.id`.',
  'object.store.session.token': 'Session token of a temporary `object.store.access.key.id`.',
  'object.store.sse': 'Server-side encryption that uploads request: `AES256`, `aws:kms` or `aws:kms:dsse`.',
  'object.store.sse.kms.key.id': 'KMS key for `object.store.sse`, as an id or ARN.',
  'object.store.url': '`s3://BUCKET/PREFIX`, or `file:///DIR` for a directory that all brokers share.',
  'object.store.verify.bytes.per.second': 'Rate at which the cluster reads its objects back.',
  'object.store.verify.interval.ms':
    'Time between two readings of all objects; -1 only looks for missing ones.',
  'object.store.verify.requests.per.second': 'Rate of the requests of that verification.',
  'observability.listener': '`HOST:PORT` that serves `/metrics` and the health checks.',
  'observability.names.enable': 'Exports the series that name topics and groups.',
  'observability.series.max': 'Most series of topics, partitions or groups that a node exports per metric.',
  'offset.metadata.max.bytes': 'Largest metadata string in an offset commit.',
  'offsets.commit.delay.ms':
    'Acknowledges commits at once, and [stores them within this time](groups.md#delayed-commits). A crash can then repeat records.',
  'offsets.commit.timeout.ms': 'Time an offset commit waits for replication.',
  'offsets.retention.check.interval.ms': 'Time between checks for expired offsets.',
  'offsets.retention.groups.max':
    'Most groups without members that [keep their offsets](../build/consumer-groups.md#how-long-offsets-last) after seven days.',
  'offsets.retention.minutes':
    'If set, the time after which a group without members loses its offsets. Otherwise only `offsets.retention.groups.max` expires any.',
  'offsets.topic.num.partitions': 'Partition count with which `__consumer_offsets` is created.',
  'offsets.topic.replication.factor':
    'Replica count with which `__consumer_offsets` and `__sluice_usage` are created.',
  'offsets.topic.segment.bytes': 'Segment size of `__consumer_offsets`.',
  'process.roles': '`broker`, `controller`, or `broker,controller`.',
  'producer.id.expiration.check.interval.ms': 'Time between checks for expired producer ids.',
  'producer.id.expiration.ms': 'Time a partition remembers an inactive idempotent producer.',
  'producer.retry.window.ms':
    'Time for which a partition remembers an inactive producer even if the node [has too many](resource-limits.md#producer-state).',
  'producer.state.entries.max':
    'Producers that a node remembers, counted once per partition. With `0`, it [follows the heap](resource-limits.md#producer-state).',
  'shared.address':
    '`HOST:PORT` of [a load balancer](../operate/connecting.md#a-load-balancer). Adds the listener `SHARED` on port 9095, unless `listeners` has it.',
  'shared.listener.name':
    'Listener on which the cluster appears as one broker. Default: `SHARED` with `shared.address`, and any listener on which all brokers advertise one address.',
  'remote.fetch.max.wait.ms':
    'Time a fetch without records waits for tiered ones, if its own wait is shorter.',
  'remote.list.offsets.request.timeout.ms': 'Longest search for a timestamp in tiered storage.',
  'remote.log.cache.bytes': 'Memory for records that were read from tiered storage.',
  'remote.log.manager.copy.max.bytes.per.second': 'Rate at which a broker uploads to tiered storage.',
  'remote.log.manager.fetch.max.bytes.per.second': 'Rate at which a broker reads from tiered storage.',
  'remote.log.manager.task.interval.ms':
    'Time between checks of the retention of tiered partitions. Every tenth also deletes objects.',
  'remote.log.storage.system.enable':
    'Lets topics use [tiered storage](../operate/tiered-storage.md). Every broker needs it.',
  'schema.registry.topic': "The registry's topic, from which schema validation reads the ids.",
  'replica.fetch.backoff.ms': 'Pause of a follower after a failed fetch.',
  'replica.fetch.max.bytes': 'Bytes that a follower requests per partition.',
  'replica.fetch.min.bytes': "Bytes that a follower's fetch waits for.",
  'replica.fetch.response.max.bytes': 'Bytes that a follower requests per fetch.',
  'replica.fetch.wait.max.ms': "Longest time a follower's fetch waits for data.",
  'replica.high.watermark.checkpoint.interval.ms': 'Time between checkpoints of the high watermarks.',
  'replica.lag.time.max.ms': 'Longest time a lagging follower stays in the ISR.',
  'replica.push.enable':
    "Lets leaders push new records to this broker's replicas that are in the ISR. With `false`, they fetch each time.",
  'replica.selector.class': "Kafka's `RackAwareReplicaSelector` lets consumers fetch from followers.",
  'replica.silence.timeout.ms':
    'Time without a fetch, at least 500, after which a follower that delays a write leaves the ISR. Unused if `replica.lag.time.max.ms` is set.',
  'replica.socket.timeout.ms': "Timeout of a follower's requests.",
  'restarted.leader.wait.ms':
    'How long a replica that is elected after a restart waits for another one to compare logs with, or `-1` for no limit. One that has lost records always waits.',
  'sasl.server.max.receive.size': 'Largest request before a SASL login.',
  'security.downgrade.enable':
    'Lets a node start [with less security](../secure/security.md#removing-security) than it last ran with.',
  'socket.request.max.bytes': 'Largest request that a broker reads.',
  'transaction.max.timeout.ms': 'Longest transaction timeout that a producer may request.',
  'transaction.partition.verification.enable': 'Rejects transactional batches outside an open transaction.',
  'transaction.remove.expired.transaction.cleanup.interval.ms':
    'Time between checks for expired transactional ids.',
  'transaction.state.log.min.isr':
    '`min.insync.replicas` with which `__transaction_state` is created. The default applies from three replicas.',
  'transaction.state.log.num.partitions': 'Partition count with which `__transaction_state` is created.',
  'transaction.state.log.replication.factor': 'Replica count with which `__transaction_state` is created.',
  'transaction.state.log.segment.bytes': 'Segment size of `__transaction_state`.',
  'transactional.id.expiration.ms': 'Time the coordinator remembers an idle transactional id.',
  'usage.flush.interval.ms': 'Time between writes of the metered usage, and thus what a crash can lose.',
  'usage.metering.enable':
    'Meters traffic and storage. It may be off in an [upgraded](../operate/upgrades.md) or migrated cluster.',
  'watchdog.timeout.ms':
    'Time for which the event loop of a serving node may stand still before [the kernel kills it](../operate/operations.md#a-node-that-hangs); 0 means never.',
  ...shareConfigs,
  ...streamsConfigs,
  ...tlsConfigs,
  ...saslConfigs,
  ...delegationTokenConfigs,
  ...authorizerConfigs,
  ...quotaConfigs,
}

export const supportedTopicConfigs: Readonly<Record<string, string>> = {
  'cleanup.policy': 'Whether old records are deleted, compacted, or both.',
  'compression.gzip.level': 'Level at which the broker recompresses to gzip.',
  'compression.type': 'Codec of stored batches; `producer` keeps the one they arrive with.',
  'compression.zstd.level': 'Level at which the broker recompresses to zstd.',
  'confluent.key.schema.validation': 'Refuses keys without a schema id of their subject.',
  'confluent.key.subject.name.strategy': 'How the subject of a key is named.',
  'confluent.value.schema.validation': 'Refuses values without a schema id of their subject.',
  'confluent.value.subject.name.strategy': 'How the subject of a value is named.',
  'delete.retention.ms': 'Time that compaction keeps tombstones.',
  'errors.deadletterqueue.group.enable': 'Lets share groups use this topic for dead letters.',
  'delivery.delay.ms': 'How long after its arrival consumers get a record.',
  'file.delete.delay.ms': 'Delay before the files of a deleted segment are removed.',
  'flush.messages':
    'Records between syncs; setting it above 1 gives up the sync before each acknowledgement.',
  'flush.ms': 'Time between syncs; setting an interval gives up the sync before each acknowledgement.',
  'follower.replication.throttled.replicas': 'Replicas that the follower throttle applies to.',
  'index.interval.bytes': 'Log bytes between two index entries.',
  'leader.acks.enable':
    'Acknowledges `acks=1` without waiting for followers, as Kafka does. A leader change can then lose records.',
  'leader.replication.throttled.replicas': 'Replicas that the leader throttle applies to.',
  'local.retention.bytes': 'Size above which uploaded segments leave the disks; -2 means `retention.bytes`.',
  'local.retention.ms': 'Age at which uploaded segments leave the disks; -2 means `retention.ms`.',
  'max.compaction.lag.ms': 'Age at which an uncompacted record makes its log due for compaction.',
  'max.message.bytes': 'Largest accepted record batch.',
  'message.timestamp.after.max.ms': "How far a record's timestamp may be ahead of the broker's clock.",
  'message.timestamp.before.max.ms': "How far a record's timestamp may be behind the broker's clock.",
  'message.timestamp.type': 'Whether the producer or the broker assigns timestamps.',
  'min.cleanable.dirty.ratio': 'Uncompacted share of a log at which compaction starts.',
  'min.compaction.lag.ms': 'Age below which a record is never compacted.',
  'min.insync.replicas':
    'Smallest ISR that accepts writes with `acks=all`. `acks=1` also accepts one that lacks only one replica.',
  'remote.log.copy.disable': 'Stops the uploads, and keeps what is uploaded.',
  'remote.log.delete.on.disable': 'Allows `remote.storage.enable=false`, which deletes what is uploaded.',
  'remote.storage.enable': 'Uploads closed segments to tiered storage.',
  'retention.basis':
    "Whether a record's age counts from the later of its `arrival` and its timestamp, or from its `timestamp` alone.",
  'retention.bytes': 'Partition size above which the oldest segments are deleted.',
  'retention.ms': 'Age at which segments are deleted; see `retention.basis`.',
  'segment.bytes': 'Size at which a segment is rolled.',
  'segment.index.bytes': 'Index size at which a segment is rolled.',
  'segment.jitter.ms': 'Largest random amount by which a segment rolls early.',
  'segment.ms': 'Age at which a segment is rolled.',
  'unclean.leader.election.enable': 'Lets a replica outside the ISR lead, at the risk of losing records.',
}

/** The broker configs that provide the default of a topic config. */
export function brokerSynonymsOf(topicConfig: string): string[] {
  return topicDefinitions.get(topicConfig)?.synonyms.map(({ name }) => name) ?? []
}

const brokerConfigNames: ReadonlySet<string> = new Set([
  ...Object.keys(supportedBrokerConfigs),
  ...Object.keys(supportedTopicConfigs).flatMap(brokerSynonymsOf),
])

/** The prefix of the configs that can be set per listener, and for SASL also per mechanism. */
const LISTENER_PREFIX =
  /^listener\.name\.[^.]+\.((?=ssl\.|max\.connection(s|\.creation\.rate)$)|([^.]+\.)??(?=sasl\.|connections\.max\.reauth\.ms$))/

export function isSupportedBrokerConfig(name: string): boolean {
  return brokerConfigNames.has(name.replace(LISTENER_PREFIX, '')) || name.startsWith('config.providers.')
}
