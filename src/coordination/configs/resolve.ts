/**
 * Resolves a config's effective value, its source and its synonyms.
 *
 * The precedence is: the resource's own value, the dynamic per-broker value, the dynamic cluster default, the
 * static value, the default. Within a level, synonyms apply in order: milliseconds, minutes, hours. Values
 * were validated when they were set.
 */
import {
  brokerDefinitions,
  type ConfigDefinition,
  clientMetricsDefinitions,
  configResourceType,
  groupDefinitions,
  topicDefinitions,
} from './definition.ts'

/** The config source ids of DescribeConfigs. */
export const configSource = {
  unknown: 0,
  topic: 1,
  dynamicBroker: 2,
  dynamicDefaultBroker: 3,
  staticBroker: 4,
  default: 5,
  brokerLogger: 6,
  clientMetrics: 7,
  group: 8,
} as const

export type ConfigSource = (typeof configSource)[keyof typeof configSource]

/** Satisfied by Map and OrderedMap. */
export interface ConfigLookup {
  get(name: string): string | undefined
}

/** A broker's configs by source: dynamic per-broker, dynamic cluster-wide, and static. */
export interface BrokerConfigLayers {
  readonly dynamic: ConfigLookup
  readonly dynamicDefault: ConfigLookup
  readonly static: ConfigLookup
  /** Replaces built-in defaults with values that depend on the cluster. */
  readonly defaults?: ConfigLookup | undefined
}

/** A value of the config or one of its synonyms, with that synonym's name and unit. */
export interface ConfigSynonymValue {
  readonly name: string
  readonly value: string
  readonly source: ConfigSource
}

export interface ResolvedConfig {
  readonly definition: ConfigDefinition
  /** In the config's own unit. Null if there is no value and no default. */
  readonly value: string | null
  readonly source: ConfigSource
  /** In order of precedence. */
  readonly synonyms: readonly ConfigSynonymValue[]
}

const nothing: ConfigLookup = new Map<string, string>()

export const emptyLayers: BrokerConfigLayers = { dynamic: nothing, dynamicDefault: nothing, static: nothing }

interface Candidate extends ConfigSynonymValue {
  readonly factor: bigint
}

function brokerCandidates(definition: ConfigDefinition, layers: BrokerConfigLayers): Candidate[] {
  const candidates: Candidate[] = []
  const add = (lookup: ConfigLookup, source: ConfigSource) => {
    for (const { name, factor } of definition.synonyms) {
      const value = lookup.get(name)
      if (value !== undefined) candidates.push({ name, value, source, factor })
    }
  }
  add(layers.dynamic, configSource.dynamicBroker)
  add(layers.dynamicDefault, configSource.dynamicDefaultBroker)
  add(layers.static, configSource.staticBroker)
  add({ get: (name) => layers.defaults?.get(name) ?? brokerDefaults.get(name) }, configSource.default)
  return candidates
}

const brokerDefaults: ConfigLookup = {
  get: (name) => brokerDefinitions.get(name)?.default ?? undefined,
}

/** Converts to the config's own unit. Only integer configs have a factor. */
function converted(candidate: Candidate): string {
  if (candidate.factor === 1n) return candidate.value
  const value = BigInt(candidate.value.trim())
  // -1 means unlimited in every unit.
  return String(value < 0n ? -1n : value * candidate.factor)
}

function shown(candidates: readonly Candidate[]): ConfigSynonymValue[] {
  return candidates.map(({ name, value, source }) => ({ name, value, source }))
}

export function resolveBrokerConfig(
  definition: ConfigDefinition,
  layers: BrokerConfigLayers,
): ResolvedConfig {
  const candidates = brokerCandidates(definition, layers)
  const own = candidates.findIndex((candidate) => candidate.name === definition.name)
  const [first] = candidates
  if (own < 0 || first === undefined) {
    return { definition, value: definition.default, source: configSource.default, synonyms: [] }
  }
  const fromOwn = candidates.slice(own)
  const value = candidates[own]
  return {
    definition,
    value: value?.value ?? null,
    source: value?.source ?? configSource.default,
    synonyms: shown(fromOwn),
  }
}

/** Resolves a resource's config from its own value, then its broker synonyms, then its default. */
function resolveOver(
  definition: ConfigDefinition,
  own: ConfigLookup,
  ownSource: ConfigSource,
  layers: BrokerConfigLayers,
): ResolvedConfig {
  const inherited = brokerCandidates(definition, layers)
  const set = own.get(definition.name)
  const [best] = inherited
  // Kafka lists no synonyms if the best one is a default in another unit. An explicit value is always listed.
  const [main] = definition.synonyms
  const onlyOtherDefault = best?.source === configSource.default && best.name !== main?.name
  const synonyms = onlyOtherDefault ? [] : shown(inherited)
  if (set !== undefined) {
    const first = { name: definition.name, value: set, source: ownSource }
    return { definition, value: set, source: ownSource, synonyms: [first, ...synonyms] }
  }
  if (best === undefined)
    return { definition, value: definition.default, source: configSource.default, synonyms }
  return { definition, value: converted(best), source: best.source, synonyms }
}

/** `own` holds the configs set on the topic. */
export function resolveTopicConfig(
  definition: ConfigDefinition,
  own: ConfigLookup,
  layers: BrokerConfigLayers,
): ResolvedConfig {
  return resolveOver(definition, own, configSource.topic, layers)
}

/** `own` holds the configs set on the group. */
export function resolveGroupConfig(
  definition: ConfigDefinition,
  own: ConfigLookup,
  layers: BrokerConfigLayers,
): ResolvedConfig {
  const resolved = resolveOver(definition, own, configSource.group, layers)
  if (definition.synonyms.length > 0 || definition.default === null) return resolved
  const fallback = { name: definition.name, value: definition.default, source: configSource.default }
  return { ...resolved, synonyms: [...resolved.synonyms, fallback] }
}

/** Client metrics configs have no broker synonyms. */
export function resolveClientMetricsConfig(definition: ConfigDefinition, own: ConfigLookup): ResolvedConfig {
  return resolveOver(definition, own, configSource.clientMetrics, emptyLayers)
}

/** Returns undefined for a resource type without definitions. */
export function definitionsOfType(type: number): ReadonlyMap<string, ConfigDefinition> | undefined {
  switch (type) {
    case configResourceType.topic:
      return topicDefinitions
    case configResourceType.broker:
      return brokerDefinitions
    case configResourceType.group:
      return groupDefinitions
    case configResourceType.clientMetrics:
      return clientMetricsDefinitions
    default:
      return undefined
  }
}
