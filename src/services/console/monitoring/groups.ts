/** Reads the groups that a user may describe, with their committed offsets and lag. */

import { availableOffsets, succeeded, sum } from '../../../admin-tools/partial-results.ts'
import { serviceOfGroup, serviceOfTopic } from '../../../admin-tools/service-state.ts'
import { ClientError, type GroupListing } from '../../../client/index.ts'
import {
  Admin,
  type Cluster,
  type GroupPosition,
  lagOf,
  listPositions,
  ONCE,
  partitionName,
} from '../../../client/internal.ts'
import type { GroupSummary } from '../api/views.ts'
import { orNull } from '../errors.ts'
import { consoleLimits } from '../limits.ts'

export interface GroupSnapshot extends GroupSummary {
  /** The sum of the committed offsets, and how many there are, without a query's repartition topics. Null if they were not read. */
  readonly committed: { readonly total: number; readonly count: number } | null
  /** The topics that `lag` does not cover in full. */
  readonly missingTopics: readonly string[]
  /** Its coordinator did not respond. */
  readonly isUnavailable: boolean
}

const REQUESTS_IN_FLIGHT_MAX = 32

async function offsetsByGroup(
  cluster: Cluster,
  groups: readonly GroupListing[],
): Promise<{ offsets: Map<string, GroupPosition[]>; unavailable: Set<string> }> {
  const offsets = new Map<string, GroupPosition[]>()
  const unavailable = new Set<string>()
  const queue = groups.values()
  const work = async (): Promise<void> => {
    for (const group of queue) {
      const found = await listPositions(cluster, group, ONCE).catch((error: unknown) => {
        if (error instanceof ClientError && error.retriable) unavailable.add(group.groupId)
        return orNull(error)
      })
      if (found !== null) offsets.set(group.groupId, found)
    }
  }
  await Promise.all(Array.from({ length: REQUESTS_IN_FLIGHT_MAX }, work))
  return { offsets, unavailable }
}

export async function loadGroups(cluster: Cluster): Promise<GroupSnapshot[]> {
  const admin = new Admin(cluster)
  const listed = await admin.listGroups()
  const detailed = listed.filter(({ groupId }) => groupId !== '').slice(0, consoleLimits.groupsWithLagMax)
  const ids = detailed.map(({ groupId }) => groupId)
  const [described, { offsets, unavailable }] = await Promise.all([
    succeeded(admin.describeGroups(ids, ONCE)),
    offsetsByGroup(cluster, detailed),
  ])
  const members = new Map(described.map((group) => [group.groupId, group.members]))
  const partitions = new Map([...offsets.values()].flat().map((one) => [partitionName(one), one]))
  // After the committed offsets, so that none is beyond its end.
  const ends = await availableOffsets(admin, [...partitions.values()], 'latest')
  return listed.map(({ groupId, state, protocolType, type }) => {
    const committed = offsets.get(groupId)
    const inputs = committed?.filter(({ topic }) => serviceOfTopic(topic) === null)
    const assigned = members.get(groupId)?.flatMap(({ assignment }) => assignment) ?? []
    const lags = committed?.map((one) => lagOf(one, ends.get(partitionName(one)))) ?? []
    return {
      groupId,
      state,
      protocolType,
      service: serviceOfGroup({ groupId, protocolType }),
      type,
      memberCount: members.get(groupId)?.length ?? null,
      topics: [...new Set([...(committed ?? []), ...assigned].map(({ topic }) => topic))].sort(),
      lag: lags.some((lag) => lag !== null) ? sum(lags) : null,
      committed: inputs ? { total: sum(inputs.map(({ offset }) => offset)), count: inputs.length } : null,
      missingTopics: (committed ?? [])
        .filter((one) => !ends.has(partitionName(one)))
        .map(({ topic }) => topic),
      isUnavailable: unavailable.has(groupId),
    }
  })
}
