/** The metrics of the groups that this broker coordinates. Those of offsets have kafka_exporter's names. What is unknown is omitted. */
import type { GroupsState } from '../../coordination/groups/state.ts'
import type { Scrape } from '../../runtime/metrics/metrics.ts'
import { forEachInSlices } from '../../runtime/scheduling/slices.ts'
import { collectGroupLag, type GroupLag, type LagServices, type PartitionLag } from './group-lag.ts'
import { gauge } from './partition-metrics.ts'

const OFFSET = gauge('kafka_consumergroup_current_offset', 'The committed offset.')
const OFFSET_SUM = gauge(
  'kafka_consumergroup_current_offset_sum',
  'The committed offsets of a topic, summed.',
)
const LAG = gauge(
  'kafka_consumergroup_lag',
  "Offsets between the committed offset, or the group's start, and the end of the log.",
)
const LAG_SUM = gauge('kafka_consumergroup_lag_sum', 'The lag of all partitions of a topic.')
const MEMBERS = gauge('kafka_consumergroup_members', 'Members of the group.')
const SHARE_START_OFFSET = gauge(
  'sluice_share_group_start_offset',
  'Every record below it is accepted or archived.',
)
const SHARE_LAG = gauge(
  'sluice_share_group_lag',
  'Offsets from the start offset on that are not accepted or archived.',
)
const WAIT = gauge(
  'sluice_group_lag_seconds',
  "How long the group's oldest unread record of the topic has waited.",
)
const FAILING = gauge(
  'sluice_group_failing_partitions',
  'Partitions in which the group gets the same record again and again.',
)
const RETENTION = gauge(
  'sluice_group_retention_used_ratio',
  "How much of the topic's retention, in time or size, the group's oldest unread record has used.",
)
const PAUSED = gauge(
  'sluice_group_paused_since_seconds',
  'When the principal paused the group for this topic, in Unix time. Absent unless it is paused.',
)
const IDLE = gauge('sluice_group_idle_seconds', 'How long the group has had neither a member nor a commit.')

function sumOf(values: readonly (number | bigint | null)[]): number {
  return values.reduce<number>((sum, value) => sum + Number(value), 0)
}

function maxOf(values: readonly number[]): number {
  return values.reduce((max, value) => Math.max(max, value), 0)
}

/**
 * A group that has no member for the partition and has already missed records is abandoned, and would be at the limit for ever.
 * So would one whose client may have started at the end.
 */
function mayExpire({ offset, owner, progress, backlog }: PartitionLag): boolean {
  return offset >= 0n && (owner !== null || progress === 'paused' || offset >= backlog.logStartOffset)
}

function addOffsets(
  scrape: Scrape,
  consumergroup: string,
  topic: string,
  partitions: readonly PartitionLag[],
): void {
  for (const { partition, committedOffset, lag } of partitions) {
    const labels = { consumergroup, topic, partition: String(partition) }
    if (committedOffset >= 0n) scrape.add(OFFSET, labels, Number(committedOffset))
    if (lag !== null) scrape.add(LAG, labels, lag)
  }

  const offsets = partitions.flatMap(({ committedOffset }) => (committedOffset < 0n ? [] : committedOffset))
  const lags = partitions.map(({ lag }) => lag)
  if (offsets.length > 0) scrape.add(OFFSET_SUM, { consumergroup, topic }, sumOf(offsets))
  if (!lags.includes(null)) scrape.add(LAG_SUM, { consumergroup, topic }, sumOf(lags))
}

function addShareOffsets(
  scrape: Scrape,
  group: string,
  topic: string,
  partitions: readonly PartitionLag[],
): void {
  for (const { partition, offset, lag } of partitions) {
    const labels = { group, topic, partition: String(partition) }
    if (offset >= 0n) scrape.add(SHARE_START_OFFSET, labels, Number(offset))
    if (lag !== null) scrape.add(SHARE_LAG, labels, lag)
  }
}

function addGroup(scrape: Scrape, group: GroupLag): void {
  const { listed, memberCount, idleMs, partitions, pauses, isDiscarded } = group
  const consumergroup = listed.groupId
  scrape.add(MEMBERS, { consumergroup }, memberCount)
  if (memberCount === 0 && idleMs !== null) scrape.add(IDLE, { consumergroup }, idleMs / 1_000)

  for (const [topic, ofTopic] of Map.groupBy(partitions, (one) => one.topic)) {
    const labels = { consumergroup, topic }
    const addPositions = listed.groupType === 'share' ? addShareOffsets : addOffsets
    addPositions(scrape, consumergroup, topic, ofTopic)
    scrape.add(FAILING, labels, ofTopic.filter(({ failure }) => failure !== null).length)
    const pause = pauses.find((one) => (one.topic ?? topic) === topic)
    if (pause !== undefined)
      scrape.add(PAUSED, { ...labels, principal: pause.principal }, Number(pause.sinceMs) / 1_000)
    // No record waits for a group that will not return.
    if (isDiscarded || ofTopic.some(({ lag }) => lag === null)) continue

    scrape.add(WAIT, labels, maxOf(ofTopic.map(({ backlog }) => Number(backlog.waitMs))) / 1_000)
    scrape.add(
      RETENTION,
      labels,
      maxOf(ofTopic.filter(mayExpire).map(({ backlog }) => backlog.retentionPercent)) / 100,
    )
  }
}

export async function collectLag(
  scrape: Scrape,
  services: LagServices,
  states: readonly GroupsState[],
): Promise<void> {
  await forEachInSlices(services.world.clock, await collectGroupLag(services, states), (group) =>
    addGroup(scrape, group),
  )
}
