/** Predicts the values that a config change leaves in effect, for the configs that decide how long and how safely records are kept. */
import {
  type Cluster,
  type ConfigChange,
  type DescribedResource,
  existingOnly,
  fetchConfigs,
} from '../../client/internal.ts'

/** For each config, its default and the broker configs that supply it, in order of precedence. */
const TOPIC_CONFIGS = {
  'cleanup.policy': ['delete', 'log.cleanup.policy'],
  'retention.ms': ['604800000', 'log.retention.ms', 'log.retention.minutes', 'log.retention.hours'],
  'retention.basis': ['arrival'],
  'retention.bytes': ['-1', 'log.retention.bytes'],
  'min.compaction.lag.ms': ['0', 'log.cleaner.min.compaction.lag.ms'],
  'delete.retention.ms': ['86400000', 'log.cleaner.delete.retention.ms'],
  'remote.storage.enable': ['false'],
  'min.insync.replicas': ['1', 'min.insync.replicas'],
  'unclean.leader.election.enable': ['false', 'unclean.leader.election.enable'],
  'flush.messages': ['', 'log.flush.interval.messages'],
  'flush.ms': ['', 'log.flush.interval.ms'],
} as const
const BROKER_CONFIGS = {
  'backup.enable': ['false', 'backup.enable'],
  'backup.retention.ms': ['604800000', 'backup.retention.ms'],
  'backup.exclude.topics': ['', 'backup.exclude.topics'],
} as const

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

type ConfigTable = Readonly<Record<string, readonly [fallback: string, ...brokerNames: string[]]>>

/** A value at one level. DescribeConfigs numbers the levels in their order of precedence. */
interface Layer {
  readonly source: number
  readonly name: string
  readonly value: string | null
}

const SOURCES = { topic: 1, broker: 2, allBrokers: 3, default: 5 }
const UNIT_MS: Readonly<Record<string, number>> = {
  'log.retention.minutes': 60_000,
  'log.retention.hours': 3_600_000,
}

function sourceOf({ type, name }: ConfigOwner): number {
  if (type === 'topic') return SOURCES.topic
  return name === '' ? SOURCES.allBrokers : SOURCES.broker
}

function brokerNamesOf(table: ConfigTable): string[] {
  return Object.values(table).flatMap(([, ...names]) => names)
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
  const entries = Object.entries(table).map(([config, [fallback, ...brokerNames]]) => {
    const valueAt = (level: number, name: string): string | null => {
      const current = layers.find((layer) => layer.source === level && layer.name === name)?.value ?? null
      const change = level === source ? changes.find((one) => one.name === name) : undefined
      return change === undefined ? current : changedValue(change, current ?? fallback)
    }
    // Flushing is relaxed by setting a config at all, so those two keep their empty fallback.
    const lastLevel = fallback === '' ? SOURCES.default - 1 : SOURCES.default

    for (let level = SOURCES.topic; level <= lastLevel; level++)
      for (const name of level === SOURCES.topic ? [config] : brokerNames) {
        const value = valueAt(level, name)?.trim()
        const unitMs = UNIT_MS[name]
        if (value !== undefined)
          return [config, unitMs === undefined ? value : String(Number(value) * unitMs)]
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
