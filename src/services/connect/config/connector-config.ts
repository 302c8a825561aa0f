/** Parses a connector's properties: its own keys, the worker's, and those of its converters, transforms and clients. */

import type { ConsumerOptions, ProducerOptions } from '../../../client/index.ts'
import { keysOf, UNKNOWN_KEY } from '../../../common/config/keys.ts'
import {
  type Awaitable,
  type ConfigDefinition,
  ConfigError,
  type Connector,
  type ConverterPlugin,
  type PredicatePlugin,
  type Properties,
  type TransformPlugin,
  validateConfig,
  withPrefix,
} from '../api/index.ts'
import type { PluginKind, Plugins } from '../plugins/plugins.ts'
import {
  CONSUMER_CONFIG,
  consumerOptions,
  PRODUCER_CONFIG,
  producerOptions,
  sinkGroupIdOf,
} from './client-configs.ts'
import {
  COMMON_CONFIG,
  type CommonConfig,
  SINK_CONFIG,
  type SinkConfig,
  SOURCE_CONFIG,
  type SourceConfig,
  STAGE_CONFIG,
  TOPIC_GROUP_CONFIG,
} from './common-configs.ts'
import { intendedKey, ownerOfConnectorKey, ownerOfConverterKey } from './foreign-keys.ts'
import { CONVERTER_ROLES, type ConverterRole, type WorkerConfig } from './worker-config.ts'

export interface Configured<Plugin> {
  readonly plugin: Plugin
  readonly config: unknown
  readonly properties: Properties
}

export interface Stage extends Configured<TransformPlugin> {
  readonly predicate: Configured<PredicatePlugin> | undefined
  readonly negate: boolean
}

export interface ConnectorConfig extends Configured<Connector> {
  readonly common: CommonConfig
  /** Only the one for the connector's type is parsed. */
  readonly sink: SinkConfig
  readonly source: SourceConfig
  readonly converters: Readonly<Record<ConverterRole, Configured<ConverterPlugin>>>
  readonly stages: readonly Stage[]
  readonly producer: ProducerOptions
  readonly consumer: ConsumerOptions
  readonly warnings: Inspection['warnings']
}

export interface Inspection {
  /** Null if there are problems. */
  readonly config: ConnectorConfig | null
  readonly problems: Map<string, string>
  /** About the keys that are ignored. */
  readonly warnings: ReadonlyMap<string, string>
  /** What applies to the properties, with the prefix of each definition's keys. */
  readonly sections: readonly {
    readonly prefix: string
    readonly group: string
    readonly definition: ConfigDefinition
  }[]
}

const isUnder = (name: string, prefixes: readonly string[]): boolean =>
  prefixes.some((prefix) => name.startsWith(prefix))

function declares(definition: ConfigDefinition, name: string): boolean {
  return (
    keysOf(definition).some(([own]) => own === name) ||
    Object.hasOwn(definition.unsupported ?? {}, name) ||
    (definition.accepted ?? []).some((one) => (typeof one === 'string' ? one === name : one.test(name)))
  )
}

const REGISTRY_URL = 'schema.registry.url'
/** A password, or a client certificate with its key. */
const LOGIN_KEY = /^(schema\.registry\.)?(basic\.auth\.|ssl\.key)/

/**
 * Lays a connector's `own` properties over the worker's `preset` for this converter. The worker's `registry` applies if neither names one.
 * The worker's login must not be sent to a registry that the connector chooses.
 */
function converterProperties(registry: Properties, preset: Properties, own: Properties): Properties {
  const workerUrl = preset[REGISTRY_URL] ?? registry[REGISTRY_URL]
  const isOtherRegistry = (own[REGISTRY_URL] ?? workerUrl) !== workerUrl
  const kept = Object.entries(preset).filter(([name]) => !(isOtherRegistry && LOGIN_KEY.test(name)))
  const given = { ...Object.fromEntries(kept), ...own }
  return given[REGISTRY_URL] ? given : { ...registry, ...given }
}

class Inspector {
  readonly problems = new Map<string, string>()
  readonly warnings = new Map<string, string>()
  readonly sections: Inspection['sections'][number][] = []
  readonly #properties: Properties
  readonly #plugins: Plugins
  readonly #worker: WorkerConfig

  constructor(properties: Properties, plugins: Plugins, worker: WorkerConfig) {
    this.#properties = properties
    this.#plugins = plugins
    this.#worker = worker
  }

  async inspect(isTask: boolean): Promise<ConnectorConfig | null> {
    const properties = this.#properties
    const common = this.#parse('', 'Common', COMMON_CONFIG, properties, () => true)
    const plugin = await this.#load('connector', 'connector.class', common['connector.class'])
    if (plugin === undefined) return null

    const typed: ConfigDefinition = plugin.type === 'sink' ? SINK_CONFIG : SOURCE_CONFIG
    const own = this.#parse('', 'Common', typed, properties, (name) => !declares(typed, name))
    const prefixes = [
      // JSON has no comments, so configs have keys such as _comment.
      '_',
      ...['transforms.', 'predicates.', 'producer.override.', 'consumer.override.', 'admin.override.'],
      ...CONVERTER_ROLES.map((role) => `${role}.converter.`),
      ...(plugin.type === 'source' ? ['topic.creation.'] : []),
    ]
    // A task's properties include whatever its connector has added.
    const isForeign = (name: string): boolean =>
      isTask || declares(COMMON_CONFIG, name) || declares(typed, name) || isUnder(name, prefixes)
    const config = this.#parse('', 'Connector', plugin.config, properties, isForeign)
    await this.#reviewUnknown('', properties, [plugin.config, typed, COMMON_CONFIG], (name) =>
      ownerOfConnectorKey(name, plugin),
    )
    if (plugin.type === 'source') this.#checkTopicGroups(own as SourceConfig)

    const converters = {
      key: await this.#converter('key', plugin),
      value: await this.#converter('value', plugin),
      header: await this.#converter('header', plugin),
    }
    const stages = await this.#stages(common)
    const producer = this.#client('producer', PRODUCER_CONFIG)
    const consumer = this.#client('consumer', CONSUMER_CONFIG)
    this.#refuse('admin.override.', [], "is not supported: a connector uses the worker's admin client")

    if (this.problems.size > 0) return null
    return {
      plugin,
      config,
      properties,
      common,
      sink: own as SinkConfig,
      source: own as SourceConfig,
      converters: converters as ConnectorConfig['converters'],
      stages,
      warnings: this.warnings,
      producer: producerOptions(producer),
      consumer: { ...consumerOptions(consumer), groupId: sinkGroupIdOf(common.name, consumer['group.id']) },
    }
  }

  #parse<Config>(
    prefix: string,
    group: string | null,
    definition: ConfigDefinition<Config>,
    properties: Properties,
    isForeign?: (name: string) => boolean,
  ): Config {
    const { config, problems } = validateConfig(definition, properties, isForeign)
    for (const [name, problem] of problems) this.problems.set(prefix + name, problem)
    if (group !== null) this.sections.push({ prefix, group, definition })
    return config
  }

  /** Turns the problem of a key that belongs elsewhere into a warning, and suggests a key for the others. */
  async #reviewUnknown(
    prefix: string,
    properties: Properties,
    definitions: readonly ConfigDefinition[],
    ownerOf: (name: string) => Awaitable<string | undefined>,
  ): Promise<void> {
    for (const name of Object.keys(properties)) {
      if (this.problems.get(prefix + name) !== UNKNOWN_KEY) continue
      const intended = intendedKey(name, definitions, properties)
      const owner = intended === undefined ? await ownerOf(name) : undefined

      if (intended !== undefined)
        this.problems.set(prefix + name, `is unknown; did you mean ${prefix}${intended}?`)
      if (owner === undefined) continue
      this.problems.delete(prefix + name)
      this.warnings.set(prefix + name, `is ignored, because it is a config of ${owner}`)
    }
  }

  #warnOfUnlisted(list: 'transforms' | 'predicates', aliases: readonly string[]): void {
    const listed = aliases.map((alias) => `${list}.${alias}.`)
    for (const name of Object.keys(this.#properties))
      if (name.startsWith(`${list}.`) && !isUnder(name, listed))
        this.warnings.set(name, `is ignored, because its alias is not listed in ${list}`)
  }

  async #load<Kind extends PluginKind>(kind: Kind, key: string, name: string | undefined) {
    if (name === undefined) return undefined
    return await this.#plugins
      .load(kind, name)
      .catch((error: Error) => void this.problems.set(key, error.message))
  }

  #refuse(prefix: string, except: readonly string[], problem: string): void {
    for (const name of Object.keys(this.#properties))
      if (name.startsWith(prefix) && !isUnder(name, except)) this.problems.set(name, problem)
  }

  /** Kafka ignores `value.converter.*` unless the connector also names the converter. Here they apply to the worker's. */
  async #converter(
    role: ConverterRole,
    connector: Connector,
  ): Promise<Configured<ConverterPlugin> | undefined> {
    const key = `${role}.converter`
    const preset = this.#worker.converters[role]
    const name = connector.usesRawBytes ? 'ByteArrayConverter' : this.#properties[key]?.trim()
    const plugin = await this.#load('converter', key, name || preset.name)
    if (plugin === undefined) return undefined

    const properties = converterProperties(
      Object.hasOwn(plugin.config.keys as object, REGISTRY_URL) ? this.#worker.registry : {},
      name ? {} : preset.properties,
      withPrefix(this.#properties, `${key}.`),
    )
    // Key and trust stores are files, which only the worker's config may name.
    const isForeign = (own: string): boolean =>
      own === 'plugin.version' ||
      (own.startsWith('schema.registry.ssl.') && this.#properties[`${key}.${own}`] === undefined)
    const config = this.#parse(`${key}.`, key, plugin.config, properties, isForeign)
    await this.#reviewUnknown(`${key}.`, properties, [plugin.config], (own) =>
      ownerOfConverterKey(own, plugin),
    )
    return { plugin, config, properties }
  }

  async #configure<Kind extends 'transformation' | 'predicate'>(kind: Kind, prefix: string, group: string) {
    const properties = withPrefix(this.#properties, prefix)
    const stage = this.#parse(prefix, group, STAGE_CONFIG, properties, () => true)
    const plugin = await this.#load(kind, `${prefix}type`, stage.type)
    const isForeign = (name: string): boolean => declares(STAGE_CONFIG, name) || name === 'plugin.version'
    return (
      plugin && {
        stage,
        plugin,
        properties,
        config: this.#parse(prefix, group, plugin.config, properties, isForeign),
      }
    )
  }

  async #stages({ transforms = [], predicates = [] }: CommonConfig): Promise<Stage[]> {
    this.#warnOfUnlisted('transforms', transforms)
    this.#warnOfUnlisted('predicates', predicates)

    const byAlias = new Map<string, Configured<PredicatePlugin> | undefined>()
    for (const alias of predicates)
      byAlias.set(alias, await this.#configure('predicate', `predicates.${alias}.`, `Predicates: ${alias}`))
    const stages: Stage[] = []
    for (const alias of transforms) {
      const prefix = `transforms.${alias}.`
      const found = await this.#configure('transformation', prefix, `Transforms: ${alias}`)
      if (found === undefined) continue
      const { predicate, negate } = found.stage
      if (predicate && !byAlias.has(predicate))
        this.problems.set(`${prefix}predicate`, 'is not listed in predicates')
      if (negate && !predicate) this.problems.set(`${prefix}negate`, 'needs a predicate')
      stages.push({ ...found, predicate: byAlias.get(predicate), negate })
    }
    return stages
  }

  #client<Config>(type: 'producer' | 'consumer', definition: ConfigDefinition<Config>): Config {
    const prefix = `${type}.override.`
    const config = this.#parse(prefix, null, definition, {
      ...this.#worker[type],
      ...withPrefix(this.#properties, prefix),
    })
    for (const name of ['bootstrap.', 'security.', 'sasl.', 'ssl.'])
      this.#refuse(
        prefix + name,
        [],
        `is not supported: tasks connect with the worker's ${type}.${name}* configs`,
      )
    if (!this.#worker.allowsOverrides)
      this.#refuse(prefix, [], "is refused by the worker's connector.client.config.override.policy")
    return config
  }

  #checkTopicGroups({ 'topic.creation.groups': groups = [] }: SourceConfig): void {
    const prefixes = ['default', ...groups].map((group) => `topic.creation.${group}.`)
    for (const prefix of prefixes)
      this.#parse(prefix, null, TOPIC_GROUP_CONFIG, withPrefix(this.#properties, prefix))
    const known = [...prefixes, 'topic.creation.groups', 'topic.creation.enable']
    this.#refuse('topic.creation.', known, 'belongs to no group of topic.creation.groups')
  }
}

export async function inspectConnector(
  properties: Properties,
  { plugins, config }: { readonly plugins: Plugins; readonly config: WorkerConfig },
  isTask = false,
): Promise<Inspection> {
  const inspector = new Inspector(properties, plugins, config)
  return {
    config: await inspector.inspect(isTask),
    problems: inspector.problems,
    warnings: inspector.warnings,
    sections: inspector.sections,
  }
}

export function requireValid({ config, problems }: Inspection): ConnectorConfig {
  if (config !== null) return config
  const [name = 'connector.class', problem = 'is required'] = [...problems][0] ?? []
  throw new ConfigError(name, problem)
}
