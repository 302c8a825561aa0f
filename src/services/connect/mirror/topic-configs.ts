/** Compares the configs of topics with those of their copies. */
import { sendInBatches } from '../../../admin-tools/batches.ts'
import type { ClientError, ConfigAlteration, ResourceConfigs } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import type { Log, SourceRecord } from '../api/index.ts'
import { type FlowConfig, matcherOf } from './flow-config.ts'
import type { Link } from './link.ts'
import { type CopiedTopic, reportTo } from './topics.ts'

/** They name the source's brokers or registry, or would replace or refuse the timestamps of old records. */
const NEVER_COPIED =
  /\.replication\.throttled\.replicas$|^message\.timestamp\.|^confluent\..*\.schema\.validation$/
/** A copy would lose or refuse records if these came from other defaults than the source's. */
const INHERITED =
  /^(cleanup\.policy|retention\.(ms|bytes)|delete\.retention\.ms|min\.compaction\.lag\.ms|max\.message\.bytes)$/

/** The source has accepted the records with their timestamps, so the copy must too. */
const TIMESTAMP_LIMITS = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']
const NO_LIMIT = String(2n ** 63n - 1n)
/** For the batch's header, and for a codec that cannot shrink the record. */
const ROOM_FACTOR = 1.25
const ROOM_BYTES = 1_024

export interface ConfigDifference {
  readonly topic: string
  /** Null restores the default. */
  readonly changes: ReadonlyMap<string, string | null>
}

type Configs = ResourceConfigs['configs']

function changesOf(
  config: FlowConfig,
  isCopied: (name: string) => boolean,
  source: Configs,
  target: Configs,
): Map<string, string | null> {
  const wanted = new Map<string, string | null>()
  for (const [name, entry] of Object.entries(target))
    if (entry.source === 'topic' && isCopied(name)) wanted.set(name, null)
  for (const [name, entry] of Object.entries(source)) {
    // Kafka's default is no deadline, which must not replace the target's.
    const isDeadline = name === 'max.compaction.lag.ms' && entry.source !== 'default'
    const isInherited = (INHERITED.test(name) || isDeadline) && config['use.defaults.from'] === null
    if (isCopied(name) && (entry.source === 'topic' || isInherited)) wanted.set(name, entry.value)
  }
  // A topic's own minimum outranks the deadline of its brokers, but a target refuses that pair as a topic's configs.
  const [minLag, maxLag] = [wanted.get('min.compaction.lag.ms'), wanted.get('max.compaction.lag.ms')]
  if (minLag && maxLag && BigInt(minLag) > BigInt(maxLag)) wanted.set('max.compaction.lag.ms', minLag)
  wanted.set('message.timestamp.type', 'CreateTime')
  for (const name of TIMESTAMP_LIMITS) if (name in target) wanted.set(name, NO_LIMIT)
  return new Map([...wanted].filter(([name, value]) => value !== (target[name]?.value ?? null)))
}

export async function configDifferences(
  { flow: { config }, source, target }: Link,
  topics: readonly CopiedTopic[],
): Promise<ConfigDifference[]> {
  const isEnabled = config['sync.topic.configs.enabled']
  const isIncluded = matcherOf(['.*'], config['config.properties.exclude'])
  const verdicts = new Map<string, boolean>()
  const isCopied = (name: string): boolean => {
    if (!verdicts.has(name)) verdicts.set(name, isEnabled && !NEVER_COPIED.test(name) && isIncluded(name))
    return verdicts.get(name) === true
  }
  const [sources, targets] = await Promise.all([
    isEnabled ? source.admin.describeConfigs(topics.map(({ name }) => ({ type: 'topic', name }))) : [],
    target.admin.describeConfigs(topics.map(({ targetName: name }) => ({ type: 'topic', name }))),
  ])
  return targets
    .map(({ name, configs }, index) => ({
      topic: name,
      changes: changesOf(config, isCopied, sources[index]?.configs ?? {}, configs),
    }))
    .filter(({ changes }) => changes.size > 0)
}

function alterationOf(
  topic: string,
  changes: readonly (readonly [string, string | null])[],
): ConfigAlteration {
  const set = Object.fromEntries(changes.flatMap(([name, value]) => (value === null ? [] : [[name, value]])))
  const removed = changes.flatMap(([name, value]) => (value === null ? [name] : []))
  return { type: 'topic', name: topic, set, delete: removed }
}

export async function syncConfigs(
  link: Link,
  topics: readonly CopiedTopic[],
  problems: string[],
): Promise<void> {
  const { admin } = link.target
  const differences = await configDifferences(link, topics)
  const alterations = new Map(differences.map((one) => [alterationOf(one.topic, [...one.changes]), one]))
  await sendInBatches([...alterations.keys()], (batch) => admin.alterConfigs(batch), {
    // One config that the target does not know must not keep the others out.
    async onFailed(alteration) {
      const { topic, changes } = alterations.get(alteration) as ConfigDifference
      for (const change of changes)
        await admin
          .alterConfigs([alterationOf(topic, [change])])
          .catch(reportTo(problems, `Cannot set ${change[0]} on topic ${topic}`))
    },
  })
}

export type RelaxedConfigs = Record<string, string | number>

/** The configs with which a copy accepts a record that it has refused with this error. Null if there are none. */
export function relaxedConfigs(record: SourceRecord, { code }: ClientError): RelaxedConfigs | null {
  // Without compaction, retention must not delete anything meanwhile.
  if (code === 'INVALID_RECORD' && record.key === null)
    return { 'cleanup.policy': 'delete', 'retention.ms': -1, 'retention.bytes': -1 }
  if (code !== 'MESSAGE_TOO_LARGE') return null

  const headers = (record.headers ?? []).flatMap(({ key, value }) => [key, value])
  const rawBytes = [record.key, record.value, ...headers].reduce(
    (sum: number, field) => sum + Buffer.byteLength((field ?? '') as Buffer | string),
    0,
  )
  return { 'max.message.bytes': Math.ceil(rawBytes * ROOM_FACTOR) + ROOM_BYTES }
}

/**
 * Sets configs of a copy until the next refresh restores them. A source can hold a record that its own configs refuse: they may have
 * changed since, or the producer compressed harder. A config that is not copied is the target's to decide.
 */
export async function relaxCopy(
  { flow: { config }, target }: Link,
  topic: string,
  set: RelaxedConfigs,
  log: Log,
): Promise<void> {
  const names = Object.keys(set)
  const isCopied = matcherOf(['.*'], config['config.properties.exclude'])
  const isRestored = config['sync.topic.configs.enabled'] && config['use.defaults.from'] === null
  if (!isRestored || !names.every(isCopied)) return

  try {
    await target.admin.alterConfigs([{ type: 'topic', name: topic, set }])
    log.info(`Relaxed ${names.join(', ')} of topic ${topic} until the next refresh, for one record`)
  } catch (error) {
    // The partition halts again, and its status says why.
    log.warn(`Cannot change ${names.join(', ')} of topic ${topic}: ${messageOf(error)}`)
  }
}
