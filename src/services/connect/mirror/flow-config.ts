/** The configs of one replication flow, under MirrorMaker 2's names. */

import type { KafkaConnection } from '../../common/service.ts'
import { type ConfigOf, defineConfig, key, type Properties } from '../api/index.ts'
import { compilePattern, patternsProblem } from '../config/patterns.ts'

const POLICY_PACKAGE = 'org.apache.kafka.connect.mirror.'
const PREFIX_POLICY = `${POLICY_PACKAGE}DefaultReplicationPolicy`
export const IDENTITY_POLICY = `${POLICY_PACKAGE}IdentityReplicationPolicy`

/** Such a pattern would silently match nothing. */
const namesProblem = (patterns: readonly string[]): string | undefined =>
  patterns.some((one) => /[\s"'#;]/.test(one))
    ? 'has a space, a quote, # or ;. Separate patterns with commas, and put comments on their own lines'
    : patternsProblem(patterns)

const groupsProblem = (patterns: readonly string[]): string | undefined =>
  patterns.some((one) => /^["']|\s[#;]/.test(one))
    ? 'has a quote or a comment. Separate patterns with commas, and put comments on their own lines'
    : patternsProblem(patterns)

export const aliasProblem = (alias: string): string | undefined =>
  /^[\w-]{1,100}$/.test(alias) ? undefined : 'a name has 1 to 100 letters, digits, _ and -'

const seconds = (doc: string, preset: number) => key.long({ doc, default: preset, min: 1, max: 2_000_000 })
const only = (reason: string, ...allowed: string[]) => ({ reason, allowed })
const javaClass = (name: string) => only('Java classes cannot be loaded', POLICY_PACKAGE + name)
const bytesOnly = only(
  'records are copied as bytes',
  'org.apache.kafka.connect.converters.ByteArrayConverter',
)

interface Naming {
  readonly 'replication.policy.class': string
  readonly 'replication.policy.separator': string
  readonly 'source.cluster.alias': string | null
}

/** An empty alias and separator did this in MirrorMaker 2 before it had a policy for it. */
export function keepsNames(config: Naming): boolean {
  const hasNoPrefix = config['source.cluster.alias'] === '' && config['replication.policy.separator'] === ''
  return config['replication.policy.class'] === IDENTITY_POLICY || hasNoPrefix
}

export const FLOW_CONFIG = defineConfig(
  {
    enabled: key.boolean({
      doc: 'Whether the flow runs. Write it as `SOURCE->TARGET.enabled`.',
      default: false,
    }),
    'mirror.name': key.string({
      doc: "Names the flow's state in the target. The default is the source's alias, or without one its cluster id. Also `--name`.",
      default: null,
      check: aliasProblem,
    }),
    topics: key.list({
      doc: 'Regular expressions for the topics to copy. Also `--topics`.',
      default: ['.*'],
      check: namesProblem,
    }),
    'topics.exclude': key.list({
      doc: 'Patterns of the topics to leave out.',
      default: ['.*\\.replica'],
      aliases: ['topics.blacklist'],
      check: namesProblem,
    }),
    groups: key.list({
      doc: 'Regular expressions for the groups to follow. Also `--groups`.',
      default: ['.*'],
      check: groupsProblem,
    }),
    'groups.exclude': key.list({
      doc: 'Patterns of the groups to leave out. Without a config file, the default lacks `connect-.*`.',
      default: ['console-consumer-.*', 'connect-.*', '__.*'],
      aliases: ['groups.blacklist'],
      check: groupsProblem,
    }),
    'config.properties.exclude': key.list({
      doc: 'Patterns of the topic configs to leave out.',
      default: ['unclean\\.leader\\.election\\.enable', 'min\\.insync\\.replicas'],
      aliases: ['config.properties.blacklist'],
      check: namesProblem,
    }),
    'replication.policy.class': key.choice([PREFIX_POLICY, IDENTITY_POLICY], {
      doc: "Whether a copy's name starts with the source's alias. Without a config file, names are kept unless you pass `--prefix`.",
      default: PREFIX_POLICY,
    }),
    'replication.policy.separator': key.string({
      doc: 'Follows the alias.',
      default: '.',
      check: (text) => (/^[\w.-]*$/.test(text) ? undefined : 'must be valid in a topic name'),
    }),
    'replication.factor': key.int({
      doc: "Of new topics. -1 is the target's default.",
      default: -1,
      min: -1,
    }),
    'tasks.max': key.int({ doc: 'The most tasks to run.', default: 1, min: 1, max: 1_000 }),
    'refresh.topics.interval.seconds': seconds(
      'How often topics, configs and ACLs are compared. Tasks restart when topics or partitions change.',
      10,
    ),
    'sync.topic.configs.enabled': key.boolean({ doc: 'Copies topic configs.', default: true }),
    'use.defaults.from': key.choice(['target'], {
      doc: "Leaves out the retention that a topic has from the source's brokers.",
      default: null,
    }),
    'sync.topic.acls.enabled': key.boolean({ doc: 'Copies ACLs.', default: true }),
    'sync.acls.scope': key.choice(['read', 'all'], {
      doc: 'Which ACLs are copied. Also `--acls`.',
      default: 'read',
    }),
    'sync.group.offsets.enabled': key.boolean({
      doc: 'Commits translated offsets. Without a config file, the default is true.',
      default: false,
    }),
    'sync.group.offsets.interval.seconds': seconds('How often group offsets are translated.', 5),
    'offset.map.retention.bytes': key.long({ doc: 'Limits the offset map.', default: 2 ** 30, min: 2 ** 20 }),
    'emit.heartbeats.enabled': key.boolean({ doc: 'Has no effect.', default: false }),
    'emit.checkpoints.enabled': key.boolean({ doc: 'Has no effect.', default: false }),
    'source.cluster.alias': key.string({
      doc: "Replaces the source's alias in the names of the copies. If it and the separator are empty, names are kept.",
      default: null,
      check: (alias) => (alias === '' ? undefined : aliasProblem(alias)),
    }),
    'on.data.loss': key.choice(['halt', 'skip'], {
      doc: 'What a partition does if the source has deleted records before they were copied.',
      default: 'halt',
    }),
  },
  {
    families: {
      clusters: 'The aliases of the clusters, as in MirrorMaker 2.',
      'ALIAS.bootstrap.servers, ALIAS.security.protocol, ALIAS.ssl.*, ALIAS.sasl.*':
        'How the mirror connects to a cluster.',
      'SOURCE.consumer.*, TARGET.producer.*':
        "As on a Connect worker. `producer.compression.type` replaces the source's codec.",
      'session.timeout.ms, heartbeat.interval.ms, rebalance.timeout.ms, task.*, *.storage.replication.factor, *.storage.partitions':
        'As on a Connect worker.',
    },
    // These tune work that the mirror does more often than MirrorMaker 2, or topics that it does not need.
    accepted: [
      /^(checkpoints|heartbeats|offset-syncs)\.topic\.replication\.factor$/,
      /^(emit\.(checkpoints|heartbeats)|refresh\.groups|sync\.topic\.(configs|acls))\.interval\.seconds$/,
      'offset-syncs.topic.location',
      'offset.lag.max',
      'emit.offset-syncs.enabled',
      'replication.policy.internal.topic.separator.enabled',
      'dedicated.mode.enable.internal.rest',
      'consumer.poll.timeout.ms',
      'admin.timeout.ms',
    ],
    unsupported: {
      'refresh.topics.enabled': only('new topics are always followed; narrow topics instead', 'true'),
      'refresh.groups.enabled': only('new groups are always followed; narrow groups instead', 'true'),
      'topic.filter.class': javaClass('DefaultTopicFilter'),
      'group.filter.class': javaClass('DefaultGroupFilter'),
      'config.property.filter.class': javaClass('DefaultConfigPropertyFilter'),
      'forwarding.admin.class': only(
        'Java classes cannot be loaded',
        'org.apache.kafka.clients.admin.ForwardingAdmin',
      ),
      'metric.reporters': only('scrape /metrics instead'),
      transforms: only('records are copied unchanged'),
      'errors.tolerance': only('no record is skipped', 'none'),
      'key.converter': bytesOnly,
      'value.converter': bytesOnly,
      'header.converter': bytesOnly,
    },
    check: (config) =>
      config['sync.acls.scope'] === 'all' && !keepsNames(config)
        ? { 'sync.acls.scope': 'all needs topics that keep their names' }
        : {},
  },
)

export type FlowConfig = ConfigOf<typeof FLOW_CONFIG>

export interface FlowCluster {
  readonly alias: string
  readonly connection: KafkaConnection
}

export interface Flow {
  /** Processes with the same name and target share the work. */
  readonly name: string
  readonly source: FlowCluster
  readonly target: FlowCluster
  readonly config: FlowConfig
  /** Kafka's configs for the source's consumer, without the prefix. */
  readonly consumer: Properties
  /** For the Connect worker in the target, including `producer.*`. */
  readonly worker: Properties
}

export const STATE_PREFIX = 'sluice-mirror-'
export const STATE_REPLICAS = 3

/** For the configs that are MirrorMaker 2's defaults, so that leaving them out means the same. */
export function warningsOf({ config }: Flow): string[] {
  const warnings = {
    'emit.heartbeats.enabled': 'there is no heartbeats topic; use the metrics',
    'emit.checkpoints.enabled': 'there is no checkpoints topic; set sync.group.offsets.enabled',
  } as const
  return Object.entries(warnings).flatMap(([name, reason]) =>
    config[name as keyof typeof warnings] ? [`${name} has no effect: ${reason}`] : [],
  )
}

/** The names of a flow's state in the target. */
export function namesOf({ name }: Flow) {
  const groupId = STATE_PREFIX + name
  return {
    groupId,
    connector: name,
    offsetTopic: `${groupId}-offsets`,
    statusTopic: `${groupId}-status`,
    pageTopic: `${groupId}-map`,
    checkpointTopic: `${groupId}-groups`,
  }
}

export function matcherOf(
  included: readonly string[],
  excluded: readonly string[] = [],
): (name: string) => boolean {
  const includes = included.map(compilePattern)
  const excludes = excluded.map(compilePattern)
  return (name) => includes.some((one) => one.matches(name)) && !excludes.some((one) => one.matches(name))
}
