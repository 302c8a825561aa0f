/** Says which records a config change removes, and which protection it takes from them. */
import type { Cluster, ConfigChange } from '../../client/internal.ts'
import { countOf, sizeText } from '../../formats/amounts.ts'
import { durationText } from '../../protocol/durations.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import {
  type BrokerValues,
  type ConfigOwner,
  isPreviewed,
  listItems,
  type Preview,
  previewConfigs,
  type TopicValues,
} from './config-preview.ts'
import { describeAmount, describeRecords, topicsText } from './losses.ts'
import { orUnknown, type RecordCounter, type Retention } from './record-counter.ts'

interface Harm {
  readonly text: string
  /** The records that it removes: those beyond a retention, or any. Unset if it only puts records at risk. */
  readonly removes?: Retention | 'any'
}

function limitOf(value: string): number {
  return Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value)
}

function isTrue(value: string): boolean {
  return value.toLowerCase() === 'true'
}

function hasPolicy(values: TopicValues, policy: string): boolean {
  return listItems(values['cleanup.policy']).includes(policy)
}

function retentionOf(values: TopicValues): Retention {
  const deletes = hasPolicy(values, 'delete')
  return {
    ms: limitOf(deletes ? values['retention.ms'] : '-1'),
    bytes: limitOf(deletes ? values['retention.bytes'] : '-1'),
  }
}

function retentionText({ ms, bytes }: Retention): string {
  const time = Number.isFinite(ms) ? [durationText(ms)] : []
  const size = Number.isFinite(bytes) ? [`${sizeText(bytes)} per partition`] : []
  return [...time, ...size].join(' or ') || 'unlimited'
}

/** The rule of `coordination/configs/flush-policy.ts`. */
function relaxesFlushing({ 'flush.messages': messages, 'flush.ms': ms }: TopicValues): boolean {
  return (messages !== '' || ms !== '') && messages !== '1' && ms !== '0'
}

/** Apache Kafka does not sync by default, so its flush configs take nothing away. */
function findHarms({ before, after }: Preview<TopicValues>, syncsByDefault: boolean): Harm[] {
  const gains = (isSo: (values: TopicValues) => boolean): boolean => isSo(after) && !isSo(before)
  const falls = (config: keyof TopicValues): boolean => Number(after[config]) < Number(before[config])
  const [old, kept] = [retentionOf(before), retentionOf(after)]
  const harms: Harm[] = []

  if (kept.ms < old.ms || kept.bytes < old.bytes)
    harms.push({
      text: `retention changes from ${retentionText(old)} to ${retentionText(kept)}`,
      removes: kept,
    })
  else if (Number.isFinite(kept.ms) && gains((values) => values['retention.basis'] === 'timestamp'))
    harms.push({
      text: `the retention of ${durationText(kept.ms)} counts from timestamps instead of arrival`,
      removes: kept,
    })
  if (gains((values) => hasPolicy(values, 'compact')))
    harms.push({ text: 'compaction starts, and keeps only the last record of each key', removes: 'any' })
  else if (hasPolicy(after, 'compact') && (falls('min.compaction.lag.ms') || falls('delete.retention.ms')))
    harms.push({ text: 'compaction removes old values or tombstones sooner', removes: 'any' })
  if (gains((values) => !isTrue(values['remote.storage.enable'])))
    harms.push({ text: 'tiered storage is deleted, and only the local records stay', removes: 'any' })

  if (falls('min.insync.replicas')) {
    const replicas = countOf(Number(after['min.insync.replicas']), 'replica')
    harms.push({
      text: `a write can be acknowledged with ${replicas} instead of ${before['min.insync.replicas']}`,
    })
  }
  if (gains((values) => isTrue(values['unclean.leader.election.enable'])))
    harms.push({ text: 'a replica that lacks acknowledged records can become the leader' })
  if (syncsByDefault && gains(relaxesFlushing))
    harms.push({ text: 'a write can be acknowledged before it is on disk' })
  return harms
}

async function describeHarm(
  counter: RecordCounter,
  { text, removes }: Harm,
  topics: readonly string[],
): Promise<string> {
  const partitions = await counter.fetchPartitions(topics)
  const start = `in ${topicsText(topics)}, ${text}`
  if (removes === undefined) return `${start}; at stake: ${await describeAmount(counter, partitions)}`

  const ranges =
    removes === 'any' || partitions === null ? partitions : await counter.findExpired(partitions, removes)
  const records = await describeRecords(counter, ranges)
  return records === null ? `${start}; this deletes no record yet` : `${start}; this deletes up to ${records}`
}

function describeBackupLosses({ before, after }: Preview<BrokerValues>): string[] {
  if (!isTrue(before['backup.enable'])) return []
  if (!isTrue(after['backup.enable'])) return ['backups stop, so new records cannot be restored']

  const losses: string[] = []
  const [old, kept] = [Number(before['backup.retention.ms']), Number(after['backup.retention.ms'])]
  if (kept < old)
    losses.push(`restore points are deleted after ${durationText(kept)} instead of ${durationText(old)}`)
  const wasExcluded = listItems(before['backup.exclude.topics'])
  const excluded = listItems(after['backup.exclude.topics']).filter((topic) => !wasExcluded.includes(topic))
  if (excluded.length > 0) losses.push(`backups no longer have the records of ${topicsText(excluded)}`)
  return losses
}

async function isSluice(cluster: Cluster): Promise<boolean> {
  return (await cluster.connection(null)).versionOf(describeHealth) !== null
}

/** Topics with the same loss share a sentence. */
export async function describeConfigLosses(
  counter: RecordCounter,
  owner: ConfigOwner,
  changes: readonly ConfigChange[],
): Promise<string[]> {
  const { cluster } = counter
  const risky = changes.filter(({ name }) => isPreviewed(owner, name))
  if (risky.length === 0) return []
  const found = await orUnknown(
    cluster,
    Promise.all([previewConfigs(cluster, owner, risky), isSluice(cluster)]),
  )
  if (found === null)
    return [
      `changing ${risky.map(({ name }) => name).join(' and ')} can lose records, which could not be counted`,
    ]

  const [{ topics, broker }, syncsByDefault] = found
  const harms = topics.flatMap((topic) =>
    findHarms(topic, syncsByDefault).map((harm) => ({ harm, topic: topic.name })),
  )
  const sentences = [...Map.groupBy(harms, ({ harm }) => JSON.stringify(harm)).values()].map((same) =>
    describeHarm(
      counter,
      same[0]?.harm as Harm,
      same.map(({ topic }) => topic),
    ),
  )
  return [...(await Promise.all(sentences)), ...(broker === null ? [] : describeBackupLosses(broker))]
}
