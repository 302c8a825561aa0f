/** Reads the groups that a user may list, with their committed offsets and lag. */
import { stuckGroupOf } from '../../../admin-tools/groups/stuck-groups.ts'
import { sum } from '../../../admin-tools/partial-results.ts'
import { serviceOfGroup, serviceOfTopic } from '../../../admin-tools/service-state.ts'
import { type Cluster, type GroupLag, lagTotals, surveyGroups } from '../../../client/internal.ts'
import type { GroupSummary } from '../api/views.ts'

export interface GroupSnapshot extends GroupSummary {
  /** The sum of the committed offsets, and how many there are, without a query's repartition topics. Null if they were not read. */
  readonly committed: { readonly total: number; readonly count: number } | null
  /** Empty if the offsets were not read. */
  readonly lagByTopic: ReadonlyMap<string, number | null>
}

function snapshotOf(group: GroupLag): GroupSnapshot {
  const { groupId, state, protocolType, type, memberCount, partitions } = group
  const known = typeof partitions === 'string' ? null : partitions
  const offsets = known?.flatMap(({ topic, committedOffset }) =>
    serviceOfTopic(topic) === null ? (committedOffset ?? []) : [],
  )
  const totals = lagTotals(partitions)
  const unknownBecause = partitions === 'denied' ? partitions : 'unavailable'
  return {
    groupId,
    state,
    protocolType,
    type,
    memberCount,
    service: serviceOfGroup(group),
    topics: [...new Set(known?.map(({ topic }) => topic))],
    ...totals,
    unknownBecause: totals.lag === null ? unknownBecause : null,
    stuck: stuckGroupOf(group),
    pauses: group.pauses,
    lagByTopic: new Map(
      [...Map.groupBy(known ?? [], ({ topic }) => topic)].map(([topic, own]) => [topic, lagTotals(own).lag]),
    ),
    committed: offsets ? { total: sum(offsets), count: offsets.length } : null,
  }
}

export async function loadGroups(cluster: Cluster): Promise<GroupSnapshot[]> {
  return (await surveyGroups(cluster)).map(snapshotOf)
}
