/**
 * Config definitions, as DescribeConfigs and the controller need them: type, default, valid values, update mode and broker synonyms.
 *
 * They come from the entries of the supported configs, and from Kafka's table of the others in `unapplied-configs.json`.
 */
import { defaultTextOf, type Entry, type KafkaOptions, type UpdateMode } from './entries/entry.ts'
import { kafkaGroupEntries, ownGroupEntries } from './entries/group-level.ts'
import { kafkaTopicEntries, ownTopicEntries } from './entries/topic-level.ts'
import { supportedBrokerConfigs, supportedGroupConfigs, supportedTopicConfigs } from './supported-configs.ts'
import unappliedJson from './unapplied-configs.json' with { type: 'json' }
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

/** An entry, or a row of Kafka's table. */
type Declaration = KafkaOptions &
  Pick<Entry, 'default' | 'min' | 'max' | 'choices'> & { readonly type: ConfigType }
type Declarations = Readonly<Record<string, Declaration>>

const unapplied = unappliedJson as Readonly<Record<keyof typeof unappliedJson, Declarations>>

function validatorOf({ valid, choices, min, max }: Declaration): Validator {
  if (choices !== undefined) return { kind: 'one-of', values: choices, ignoreCase: false }
  if (min === undefined && max === undefined) return parseValidator(valid)
  return { kind: 'range', min: min ?? null, max: max ?? null, or: null }
}

function synonymsOf(
  name: string,
  { synonyms, brokerConfig }: Declaration,
  isBroker: boolean,
): ConfigSynonym[] {
  const single = isBroker ? name : brokerConfig
  const factors = synonyms ?? (single === undefined ? {} : { [single]: 1 })
  // The factors convert to the unit of the topic config. A broker config is reported in its own.
  return Object.entries(factors).map(([synonym, factor]) => ({
    name: synonym,
    factor: BigInt(isBroker ? 1 : factor),
  }))
}

function definitionsOf(
  declarations: readonly (readonly [string, Declaration])[],
  { isBroker = false } = {},
): ReadonlyMap<string, ConfigDefinition> {
  const definitions = new Map<string, ConfigDefinition>()
  for (const [name, declared] of declarations) {
    definitions.set(name, {
      name,
      type: declared.kafkaType ?? declared.type,
      default: defaultTextOf(declared),
      validator: validatorOf(declared),
      sensitive: declared.type === 'PASSWORD',
      internal: declared.internal ?? false,
      update: isBroker ? (declared.update ?? 'read-only') : 'cluster-wide',
      synonyms: synonymsOf(name, declared, isBroker),
    })
  }
  return definitions
}

/** DescribeConfigs lists Kafka's configs in alphabetical order, and then Sluice's. */
function inListedOrder(kafka: Declarations, own: Declarations): [string, Declaration][] {
  return [...Object.entries(kafka).sort(([a], [b]) => (a < b ? -1 : 1)), ...Object.entries(own)]
}

export const topicDefinitions = definitionsOf(
  inListedOrder({ ...unapplied.topic, ...kafkaTopicEntries }, ownTopicEntries),
)

export const groupDefinitions = definitionsOf(
  inListedOrder({ ...unapplied.group, ...kafkaGroupEntries }, ownGroupEntries),
)

export const clientMetricsDefinitions = definitionsOf(Object.entries(unapplied.clientMetrics))

const brokerDeclarations = [...supportedBrokerConfigs, ...Object.entries(unapplied.broker)].filter(
  ([, { undescribed }]) => !undescribed,
)

/** Includes the dynamic-only configs. */
export const brokerDefinitions = definitionsOf(brokerDeclarations, { isBroker: true })

/** The configs that can only be set dynamically: the replication quotas. */
export const clusterSetOnly: ReadonlySet<string> = new Set(
  brokerDeclarations.filter(([, { dynamicOnly }]) => dynamicOnly).map(([name]) => name),
)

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

/** The sentence that DescribeConfigs returns when the client requests documentation. Null for a config that has no effect. */
export function documentationOf(resourceType: number, name: string): string | null {
  if (resourceType === configResourceType.topic) return supportedTopicConfigs.get(name)?.doc ?? null
  if (resourceType === configResourceType.group) return supportedGroupConfigs.get(name)?.doc ?? null
  if (resourceType !== configResourceType.broker) return null
  return supportedBrokerConfigs.get(withoutListenerPrefix(name) ?? name)?.doc ?? null
}
