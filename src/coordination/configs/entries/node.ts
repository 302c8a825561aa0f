/** The broker configs of the node, the quorum and monitoring. */
import { key } from './entry.ts'

export const nodeEntries = {
  // Kafka's default is 2 s.
  'broker.heartbeat.interval.ms': key.int({
    doc: "Time between a broker's heartbeats to the controller.",
    default: 500,
  }),
  'broker.host.id': key.string({
    doc: 'Name of the machine, for brokers that share one. A partition has at most one replica on a host.',
    default: null,
    undescribed: true,
  }),
  'broker.id': key.int({ doc: 'Older name of `node.id`.', default: -1, defaultText: '' }),
  'broker.rack': key.string({ doc: 'Failure domain across which replicas are spread.', default: null }),
  // Kafka's default is 9 s.
  'broker.session.timeout.ms': key.int({
    doc: 'Time without a heartbeat after which a broker is fenced.',
    default: 2500,
  }),
  'clock.confirmed.time': key.string({
    doc: 'Set it to the present time, in ISO 8601, to confirm that a jump of the clocks was right.',
    default: null,
    update: 'cluster-wide',
  }),
  'cluster.id': key.string({
    doc: 'Id that new directories are formatted with and existing ones must match.',
    default: null,
    undescribed: true,
  }),
  'config.providers': key.list({
    doc: 'Names of the providers that resolve placeholders in static configs.',
    default: [],
    update: 'cluster-wide',
  }),
  'controller.listener.names': key.list({
    doc: 'Listeners closed to clients; the first carries the quorum traffic.',
    default: null,
    ownDefault: 'CONTROLLER',
  }),
  'controller.quorum.bootstrap.servers': key.list({
    doc: 'Controllers to discover the quorum from when no voters are listed.',
    default: [],
  }),
  'controller.quorum.election.timeout.ms': key.int({
    doc: 'Time a candidate waits for votes before it retries. It doubles after each failed election, up to 16 s.',
    default: 1000,
    min: 0,
  }),
  'controller.quorum.fetch.timeout.ms': key.int({
    doc: 'Time without contact to the quorum leader before an election.',
    default: 2000,
    min: 0,
  }),
  'controller.quorum.voters': key.list({
    doc: 'Initial voters as `ID@HOST:PORT`, identical on every node.',
    default: [],
  }),
  'log.level': key.choice(['debug', 'info', 'warn', 'error', 'silent'], {
    doc: 'One of `debug`, `info`, `warn`, `error` and `silent`, in any letter case.',
    default: 'info',
    undescribed: true,
  }),
  'metadata.log.dir': key.string({
    doc: 'Directory of the metadata log, if it is not a log directory.',
    default: null,
  }),
  'metadata.log.max.record.bytes.between.snapshots': key.long({
    doc: 'Growth of the metadata log that triggers a snapshot.',
    default: 20_971_520,
    min: 1,
  }),
  'metadata.log.max.snapshot.interval.ms': key.long({
    doc: 'Longest time before metadata changes reach a snapshot.',
    default: 3_600_000,
    min: 0,
  }),
  'node.id': key.int({
    doc: 'Id of this node, unique in the cluster.',
    default: null,
    ownDefault: '1',
    min: 0,
  }),
  'observability.listener': key.string({
    doc: '`HOST:PORT` that serves `/metrics` and the health checks.',
    default: null,
    undescribed: true,
  }),
  'observability.names.enable': key.boolean({
    doc: 'Exports the series that name topics and groups.',
    default: true,
    update: 'cluster-wide',
  }),
  'observability.series.max': key.int({
    doc: 'Most series of topics, partitions or groups that a node exports per metric.',
    default: 10_000,
    min: 1,
    max: 100_000,
    update: 'cluster-wide',
  }),
  'process.roles': key.list({
    doc: '`broker`, `controller`, or `broker,controller`.',
    default: null,
    valid: '[broker, controller]',
  }),
  'usage.flush.interval.ms': key.int({
    doc: 'Time between writes of the metered usage, and thus what a crash can lose.',
    default: 60_000,
    min: 1000,
    max: 3_600_000,
    update: 'cluster-wide',
  }),
  // `brokerLayers` supplies true in a cluster that began with Sluice.
  'usage.metering.enable': key.boolean({
    doc: 'Meters traffic and storage. It may be off in an [upgraded](../operate/upgrades.md) or migrated cluster.',
    default: false,
    defaultText: '`true`',
    update: 'cluster-wide',
  }),
  'watchdog.timeout.ms': key.int({
    doc: 'Time for which the event loop of a serving node may stand still before [the kernel kills it](../operate/operations.md#a-node-that-hangs); 0 means never.',
    default: 0,
    min: 0,
  }),
}
