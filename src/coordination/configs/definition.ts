/**
 * Config definitions: type, default, valid values, update mode and broker synonyms.
 *
 * The data, with Kafka's names and defaults, is in `definitions/*.json`. This file types it and looks it up
 * by name.
 */
import { SUBJECT_NAME_STRATEGIES } from '../schemas/schema-ids.ts'
import brokerJson from './definitions/broker.json' with { type: 'json' }
import clientMetricsJson from './definitions/client-metrics.json' with { type: 'json' }
import groupJson from './definitions/group.json' with { type: 'json' }
import topicJson from './definitions/topic.json' with { type: 'json' }
import { parseValidator, type Validator } from './validator.ts'

/** The resource type ids of DescribeConfigs and ConfigRecord. */
export const configResourceType = {
  topic: 2,
  broker: 4,
  brokerLogger: 8,
  clientMetrics: 16,
  group: 32,
} as const

/** The config type ids of DescribeConfigs. */
export const configTypeId = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9,
} as const

export type ConfigType = keyof typeof configTypeId

/** Whether a broker config can change dynamically. A `cluster-wide` config can also be set per broker. */
export type UpdateMode = 'read-only' | 'per-broker' | 'cluster-wide'

/**
 * A broker config that supplies another config's value. `factor` converts its unit, such as hours to
 * milliseconds.
 */
export interface ConfigSynonym {
  readonly name: string
  readonly factor: bigint
}

export interface ConfigDefinition {
  readonly name: string
  readonly type: ConfigType
  /** Null if there is no default. */
  readonly default: string | null
  readonly validator: Validator
  readonly sensitive: boolean
  /** Hidden unless set. */
  readonly internal: boolean
  /** Applies only to broker configs. All others can always be changed. */
  readonly update: UpdateMode
  /**
   * The broker configs that supply this one's value, in order of precedence. A broker config without synonyms
   * lists itself.
   */
  readonly synonyms: readonly ConfigSynonym[]
}

interface RawDefinition {
  readonly type: string
  readonly default?: string | null
  readonly valid?: string
  readonly sensitive?: boolean
  readonly internal?: boolean
  readonly update?: string
  readonly synonyms?: readonly string[]
  readonly brokerConfig?: string
  readonly brokerSynonyms?: readonly { readonly name: string; readonly factor: number }[]
}

function isConfigType(text: string): text is ConfigType {
  return Object.hasOwn(configTypeId, text)
}

function typeOf(name: string, text: string): ConfigType {
  if (isConfigType(text)) return text
  throw new Error(`Config ${name} has the unknown type ${text}`)
}

function updateOf(text: string | undefined): UpdateMode {
  return text === 'per-broker' || text === 'read-only' ? text : 'cluster-wide'
}

function synonymsOf(name: string, raw: RawDefinition, ownName: boolean): ConfigSynonym[] {
  if (raw.brokerSynonyms !== undefined) {
    return raw.brokerSynonyms.map((synonym) => ({ name: synonym.name, factor: BigInt(synonym.factor) }))
  }
  if (raw.brokerConfig !== undefined) return [{ name: raw.brokerConfig, factor: 1n }]
  if (raw.synonyms !== undefined) return raw.synonyms.map((synonym) => ({ name: synonym, factor: 1n }))
  return ownName ? [{ name, factor: 1n }] : []
}

function definitionsOf(
  configs: Readonly<Record<string, RawDefinition>>,
  ownName: boolean,
): ReadonlyMap<string, ConfigDefinition> {
  const definitions = new Map<string, ConfigDefinition>()
  for (const [name, raw] of Object.entries(configs)) {
    definitions.set(name, {
      name,
      type: typeOf(name, raw.type),
      default: raw.default ?? null,
      validator: parseValidator(raw.valid),
      sensitive: raw.sensitive ?? false,
      internal: raw.internal ?? false,
      update: updateOf(raw.update),
      synonyms: synonymsOf(name, raw, ownName),
    })
  }
  return definitions
}

function withOwnDefaults(
  definitions: ReadonlyMap<string, ConfigDefinition>,
): ReadonlyMap<string, ConfigDefinition> {
  return new Map(
    [...definitions].map(([name, definition]) => [
      name,
      { ...definition, default: ownDefaults[name] ?? definition.default },
    ]),
  )
}

/** Dead letter topics (KIP-1191) are newer than Kafka 4.3, so their configs are hidden unless set. */
const deadLetterConfigs = {
  broker: {
    'errors.deadletterqueue.auto.create.topics.enable': { type: 'BOOLEAN', default: 'true', internal: true },
    'errors.deadletterqueue.topic.name.prefix': { type: 'STRING', default: 'dlq.', internal: true },
  },
  group: {
    'errors.deadletterqueue.copy.record.enable': { type: 'BOOLEAN', default: 'true', internal: true },
    'errors.deadletterqueue.topic.name': { type: 'STRING', default: null, internal: true },
  },
  topic: {
    'errors.deadletterqueue.group.enable': { type: 'BOOLEAN', default: 'false', internal: true },
  },
} as const

const schemaValidation = { type: 'BOOLEAN', default: 'false', internal: true }
const subjectNameStrategy = {
  type: 'STRING',
  default: SUBJECT_NAME_STRATEGIES.topic,
  valid: `[${Object.values(SUBJECT_NAME_STRATEGIES).join(', ')}]`,
  internal: true,
}

/** Confluent's, which Kafka does not have. They are hidden unless set. */
const schemaConfigs = {
  'confluent.key.schema.validation': schemaValidation,
  'confluent.key.subject.name.strategy': subjectNameStrategy,
  'confluent.value.schema.validation': schemaValidation,
  'confluent.value.subject.name.strategy': subjectNameStrategy,
}

/** Kafka does not have them, so they are hidden unless set. */
const ownTopicConfigs = {
  'delivery.delay.ms': { type: 'LONG', default: '0', valid: '[0,...,31536000000]', internal: true },
  'leader.acks.enable': { type: 'BOOLEAN', default: 'false', internal: true },
  'retention.basis': { type: 'STRING', default: 'arrival', valid: '[arrival, timestamp]', internal: true },
}

/** Six days leave a day for the compaction itself, so that a tombstone erases within a week. */
const MAX_COMPACTION_LAG_MS = '518400000'

/**
 * Defaults that deliberately differ from Kafka's: a silent broker is fenced after 2.5 s instead of 9 s, and leaders return
 * to it within 10 s instead of 5 minutes. A share group skips no queued record, and gets none that was aborted.
 */
const ownDefaults: Readonly<Record<string, string>> = {
  'broker.heartbeat.interval.ms': '500',
  'broker.session.timeout.ms': '2500',
  'leader.imbalance.check.interval.seconds': '10',
  'log.cleaner.max.compaction.lag.ms': MAX_COMPACTION_LAG_MS,
  'max.compaction.lag.ms': MAX_COMPACTION_LAG_MS,
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
}

/** Kafka 4.3's are in alphabetical order. */
export const topicDefinitions = withOwnDefaults(
  definitionsOf(
    { ...topicJson.configs, ...deadLetterConfigs.topic, ...schemaConfigs, ...ownTopicConfigs },
    false,
  ),
)

const shareBackoff = { type: 'INT', default: '3000', valid: '[0,...,900000]' }
const commitDelay = { type: 'INT', default: '0', valid: '[0,...,60000]' }

/** Broker configs that Kafka does not have. `brokerLayers` supplies other defaults for the balancer and metering. */
const ownConfigs: Readonly<Record<string, RawDefinition>> = {
  'backup.enable': { type: 'BOOLEAN', default: 'false' },
  'backup.exclude.topics': { type: 'LIST', default: '' },
  'backup.interval.ms': { type: 'INT', default: '60000', valid: '[1000,...]' },
  'backup.key.file': { type: 'STRING', update: 'read-only' },
  'backup.position.topics': { type: 'LIST', default: '*offset*,*checkpoint*' },
  'backup.retention.ms': { type: 'LONG', default: '604800000', valid: '[1000,...]' },
  'backup.throttle.bytes.per.second': { type: 'LONG', default: '104857600', valid: '[131072,...]' },
  'backup.unencrypted.enable': { type: 'BOOLEAN', default: 'false' },
  'balancer.broker.lost.ms': { type: 'LONG', default: '1800000', valid: '[-1,...]' },
  'balancer.disk.max.percent': { type: 'INT', default: '90', valid: '[20,...,100]' },
  'balancer.enable': { type: 'BOOLEAN', default: 'false' },
  'balancer.interval.ms': { type: 'INT', default: '30000', valid: '[500,...]' },
  'balancer.throttle.bytes.per.second': { type: 'LONG', default: '52428800', valid: '[1,...]' },
  'clock.confirmed.time': { type: 'STRING' },
  'disk.reserve.bytes': { type: 'LONG', default: '-1', valid: '[-1,...]' },
  'disk.stall.timeout.ms': { type: 'INT', default: '5000', valid: '[1000,...]' },
  'log.journal.bytes': { type: 'INT', default: '33554432', valid: '[0,...,268435456]' },
  'log.verification.bytes.per.second': { type: 'LONG', default: '8388608', valid: '[131072,...]' },
  'log.verification.interval.ms': { type: 'LONG', default: '604800000', valid: '[-1,...]' },
  'object.store.access.key.id': { type: 'STRING', update: 'read-only' },
  'object.store.checksum': { type: 'STRING', default: 'auto', update: 'read-only' },
  'object.store.credentials.path': { type: 'STRING', update: 'read-only' },
  'object.store.endpoint': { type: 'STRING', update: 'read-only' },
  'object.store.path.style.access': { type: 'BOOLEAN', update: 'read-only' },
  'object.store.region': { type: 'STRING', update: 'read-only' },
  'object.store.secret.access.key': { type: 'PASSWORD', sensitive: true, update: 'read-only' },
  'object.store.session.token': { type: 'PASSWORD', sensitive: true, update: 'read-only' },
  'object.store.sse': { type: 'STRING', update: 'read-only' },
  'object.store.sse.kms.key.id': { type: 'STRING', update: 'read-only' },
  'object.store.url': { type: 'STRING', update: 'read-only' },
  'object.store.verify.bytes.per.second': { type: 'LONG', default: '2097152', valid: '[131072,...]' },
  'object.store.verify.interval.ms': { type: 'LONG', default: '86400000', valid: '[-1,...]' },
  'object.store.verify.requests.per.second': { type: 'INT', default: '10', valid: '[1,...]' },
  'remote.log.cache.bytes': { type: 'LONG', default: '134217728', valid: '[4194304,...]' },
  'observability.names.enable': { type: 'BOOLEAN', default: 'true' },
  'observability.series.max': { type: 'INT', default: '10000', valid: '[1,...,100000]' },
  'group.share.delivery.backoff.ms': shareBackoff,
  'log.read.verify.enable': { type: 'BOOLEAN', default: 'true' },
  'offsets.commit.delay.ms': commitDelay,
  'offsets.retention.groups.max': { type: 'INT', default: '100000', valid: '[0,...]' },
  'producer.retry.window.ms': { type: 'INT', default: '300000', valid: '[1,...]', update: 'read-only' },
  'producer.state.entries.max': { type: 'INT', default: '0', valid: '[0,...]', update: 'read-only' },
  'replica.push.enable': { type: 'BOOLEAN', default: 'true' },
  'restarted.leader.wait.ms': { type: 'INT', default: '5000', valid: '[-1,...]' },
  'sasl.plain.scram.users.enable': { type: 'BOOLEAN', default: 'false', update: 'read-only' },
  'shared.address': { type: 'STRING', default: null, update: 'read-only' },
  'shared.listener.name': { type: 'STRING', default: null, update: 'read-only' },
  'schema.registry.topic': { type: 'STRING', default: '_schemas', valid: 'non-empty string', internal: true },
  'security.downgrade.enable': { type: 'BOOLEAN', default: 'false', update: 'read-only' },
  'usage.flush.interval.ms': { type: 'INT', default: '60000', valid: '[1000,...,3600000]' },
  'usage.metering.enable': { type: 'BOOLEAN', default: 'false' },
  'watchdog.timeout.ms': { type: 'INT', default: '0', valid: '[0,...]', update: 'read-only' },
}

/** Kafka reads it only at the start. Here an operator can stop running clients from bringing a deleted topic back. */
const runTimeConfigs = {
  'auto.create.topics.enable': { ...brokerJson.configs['auto.create.topics.enable'], update: 'cluster-wide' },
}

/** Includes the dynamic-only configs. */
export const brokerDefinitions = withOwnDefaults(
  definitionsOf(
    {
      ...brokerJson.configs,
      ...runTimeConfigs,
      ...brokerJson.dynamicOnly,
      ...deadLetterConfigs.broker,
      ...ownConfigs,
    },
    true,
  ),
)

/** The configs that can only be set dynamically: the replication quotas. */
export const clusterSetOnly: ReadonlySet<string> = new Set(Object.keys(brokerJson.dynamicOnly))

/** Only the commit delay applies to a classic group. Kafka does not have it, so it is hidden unless set. */
export const groupDefinitions = withOwnDefaults(
  definitionsOf(
    {
      ...groupJson.configs,
      ...deadLetterConfigs.group,
      'offsets.commit.delay.ms': { ...commitDelay, brokerConfig: 'offsets.commit.delay.ms', internal: true },
      'share.delivery.backoff.ms': {
        ...shareBackoff,
        brokerConfig: 'group.share.delivery.backoff.ms',
        internal: true,
      },
      'start.offsets.enable': { type: 'BOOLEAN', default: 'true', internal: true },
    },
    false,
  ),
)

export const clientMetricsDefinitions = definitionsOf(clientMetricsJson.configs, false)

/** Configs that accept a `listener.name.<listener>.` prefix, and that can change dynamically only with it. */
export const listenerPrefixable: ReadonlySet<string> = new Set(brokerJson.listenerPrefixable)

const LISTENER_PREFIX = /^listener\.name\.[^.]+\.(.+)$/

/** Strips `listener.name.<listener>.`. Returns undefined if the name has no such prefix. */
export function withoutListenerPrefix(name: string): string | undefined {
  return LISTENER_PREFIX.exec(name)?.[1]
}

/**
 * Returns undefined for a name that Kafka does not define. A listener-prefixed config has the definition of
 * its base config, and falls back to that config's value.
 */
export function brokerDefinition(name: string): ConfigDefinition | undefined {
  const exact = brokerDefinitions.get(name)
  if (exact !== undefined) return exact
  const base = withoutListenerPrefix(name)
  const inherited = base === undefined ? undefined : brokerDefinitions.get(base)
  return inherited && { ...inherited, name, synonyms: [{ name, factor: 1n }, ...inherited.synonyms] }
}
