/** Predicts the values that a config change leaves in effect, for the configs that decide how long and how safely records are kept. */
import {
  type Cluster,
  type ConfigChange,
  type DescribedResource,
  existingOnly,
  fetchConfigs,
} from '../../client/internal.ts'
import {
  brokerDefinitions,
  type ConfigDefinition,
  topicDefinitions,
} from '../../coordination/configs/definition.ts'

type ConfigTable = Readonly<Record<string, ConfigDefinition>>

function tableOf<Name extends string>(
  definitions: ReadonlyMap<string, ConfigDefinition>,
  names: readonly Name[],
): Readonly<Record<Name, ConfigDefinition>> {
  return Object.fromEntries(names.map((name) => [name, definitions.get(name)])) as Record<
    Name,
    ConfigDefinition
  >
}

/** Flushing is relaxed by setting one of these at all, so their value is empty while they have their default. */
const FLUSH_CONFIGS = ['flush.messages', 'flush.ms'] as const
const TOPIC_CONFIGS = tableOf(topicDefinitions, [
  'cleanup.policy',
  'retention.ms',
  'retention.basis',
  'retention.bytes',
  'min.compaction.lag.ms',
  'delete.retention.ms',
  'remote.storage.enable',
  'min.insync.replicas',
  'unclean.leader.election.enable',
  ...FLUSH_CONFIGS,
])
const BROKER_CONFIGS = tableOf(brokerDefinitions, [
  'backup.enable',
  'backup.retention.ms',
  'backup.exclude.topics',
])

export type TopicValues = Readonly<Record<keyof typeof TOPIC_CONFIGS, string>>
export type BrokerValues = Readonly<Record<keyof typeof BROKER_CONFIGS, string>>

export interface Preview<Values> {
  readonly name: string
  readonly before: Values
  readonly after: Values
}

export interface ConfigOwner {
  readonly type: 'topic' | 'broker'
  /** The empty name of a broker stands for all brokers. */
  readonly name: string
}

/** A value at one level. DescribeConfigs numbers the levels in their order of precedence. */
interface Layer {
  readonly source: number
  readonly name: string
  readonly value: string | null
}

const SOURCES = { topic: 1, broker: 2, allBrokers: 3, default: 5 }

function sourceOf({ type, name }: ConfigOwner): number {
  if (type === 'topic') return SOURCES.topic
  return name === '' ? SOURCES.allBrokers : SOURCES.broker
}

function brokerNamesOf(table: ConfigTable): string[] {
  return Object.values(table).flatMap(({ synonyms }) => synonyms.map(({ name }) => name))
}

/** Whether a change of this config can show in a preview. */
export function isPreviewed({ type }: ConfigOwner, config: string): boolean {
  if (type === 'topic') return Object.hasOwn(TOPIC_CONFIGS, config)
  return brokerNamesOf({ ...TOPIC_CONFIGS, ...BROKER_CONFIGS }).includes(config)
}

export function listItems(value: string): string[] {
  return value.split(',').flatMap((item) => item.trim() || [])
}

function changedValue(change: ConfigChange, current: string): string | null {
  switch (change.kind) {
    case 'delete':
      return null
    case 'set':
      return change.value
    case 'append':
      return `${current},${change.value}`
    case 'subtract':
      return listItems(current)
        .filter((item) => !listItems(change.value).includes(item))
        .join()
  }
}

/** The value of each config of `table` after `changes` at the level `source`. */
function resolve<Table extends ConfigTable>(
  table: Table,
  layers: readonly Layer[],
  source: number,
  changes: readonly ConfigChange[],
): Record<keyof Table, string> {
  const entries = Object.entries(table).map(([config, definition]) => {
    const hidesDefault = FLUSH_CONFIGS.some((name) => name === config)
    const fallback = hidesDefault ? '' : (definition.default ?? '')
    const valueAt = (level: number, name: string): string | null => {
      const current = layers.find((layer) => layer.source === level && layer.name === name)?.value ?? null
      const change = level === source ? changes.find((one) => one.name === name) : undefined
      return change === undefined ? current : changedValue(change, current ?? fallback)
    }
    const lastLevel = hidesDefault ? SOURCES.default - 1 : SOURCES.default

    for (let level = SOURCES.topic; level <= lastLevel; level++)
      for (const { name, factor } of level === SOURCES.topic
        ? [{ name: config, factor: 1n }]
        : definition.synonyms) {
        const value = valueAt(level, name)?.trim()
        if (value !== undefined)
          return [config, factor === 1n ? value : String(Number(value) * Number(factor))]
      }
    return [config, fallback]
  })
  return Object.fromEntries(entries)
}

function fetchLayers(
  cluster: Cluster,
  owners: readonly ConfigOwner[],
  keys: readonly string[],
): Promise<{ name: string; layers: Layer[] }[]> {
  const convert = ({ configs }: DescribedResource, { name }: ConfigOwner) => ({
    name,
    layers: configs.flatMap(({ synonyms }) => synonyms),
  })
  return existingOnly(fetchConfigs(cluster, owners, () => keys, convert, { includeSynonyms: true }))
}

/**
 * A change of one broker is previewed as if that broker led every partition, and a change of all brokers as if none had a value
 * of its own. `broker` is null for a change of a topic.
 */
export async function previewConfigs(
  cluster: Cluster,
  owner: ConfigOwner,
  changes: readonly ConfigChange[],
): Promise<{ topics: Preview<TopicValues>[]; broker: Preview<BrokerValues> | null }> {
  const preview = <Table extends ConfigTable>(table: Table, name: string, layers: readonly Layer[]) => ({
    name,
    before: resolve(table, layers, sourceOf(owner), []),
    after: resolve(table, layers, sourceOf(owner), changes),
  })
  const topicKeys = Object.keys(TOPIC_CONFIGS)
  if (owner.type === 'topic') {
    const found = await fetchLayers(cluster, [owner], topicKeys)
    return { topics: found.map(({ name, layers }) => preview(TOPIC_CONFIGS, name, layers)), broker: null }
  }

  const metadata = await cluster.refresh(null)
  const owners = metadata.topics.flatMap(({ name }) =>
    name === null ? [] : [{ type: 'topic' as const, name }],
  )
  const described = { ...owner, name: owner.name || String(metadata.brokers[0]?.nodeId) }
  const [topics, brokers] = await Promise.all([
    fetchLayers(cluster, owners, topicKeys),
    fetchLayers(cluster, [described], brokerNamesOf({ ...TOPIC_CONFIGS, ...BROKER_CONFIGS })),
  ])

  // Any broker describes the topics, with its own values in place of those of the broker that changes.
  const brokerLayers = brokers.flatMap(({ layers }) => layers)
  const own = brokerLayers.filter(({ source }) => source === SOURCES.broker && owner.name !== '')
  const withOwn = (layers: readonly Layer[]): Layer[] => [
    ...own,
    ...layers.filter(({ source }) => source !== SOURCES.broker),
  ]
  return {
    topics: topics.map(({ name, layers }) => preview(TOPIC_CONFIGS, name, withOwn(layers))),
    broker: preview(BROKER_CONFIGS, owner.name, withOwn(brokerLayers)),
  }
}
