/** Reads the groups that a user may describe, with their committed offsets and lag. */
import { Admin } from '../../../client/admin/admin.ts'
import { ONCE } from '../../../client/admin/batch.ts'
import type { Cluster } from '../../../client/cluster.ts'
import { partitionName } from '../../../client/group/partitions.ts'
import type { PartitionOffset } from '../../../client/types.ts'
import type { GroupSummary } from '../api/views.ts'
import { orNull } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
import { availableOffsets, succeeded, sum } from './partial.ts'

export interface GroupSnapshot extends GroupSummary {
  /** The sum of the committed offsets, and how many there are. Null if they were not read. */
  readonly committed: { readonly total: number; readonly count: number } | null
}

const REQUESTS_IN_FLIGHT_MAX = 32

async function offsetsByGroup(admin: Admin, ids: readonly string[]): Promise<Map<string, PartitionOffset[]>> {
  const offsets = new Map<string, PartitionOffset[]>()
  const queue = ids.values()
  const work = async (): Promise<void> => {
    for (const id of queue) {
      const found = await admin.listGroupOffsets(id, ONCE).catch(orNull)
      if (found !== null) offsets.set(id, found)
    }
  }
  await Promise.all(Array.from({ length: REQUESTS_IN_FLIGHT_MAX }, work))
  return offsets
}

export async function loadGroups(cluster: Cluster): Promise<GroupSnapshot[]> {
  const admin = new Admin(cluster)
  const listed = await admin.listGroups()
  const ids = listed
    .map(({ groupId }) => groupId)
    .filter((id) => id !== '')
    .slice(0, consoleLimits.groupsWithLagMax)
  const [described, offsets] = await Promise.all([
    succeeded(admin.describeGroups(ids, ONCE)),
    offsetsByGroup(admin, ids),
  ])
  const members = new Map(described.map((group) => [group.groupId, group.members]))
  const partitions = new Map([...offsets.values()].flat().map((one) => [partitionName(one), one]))
  // After the committed offsets, so that none is beyond its end.
  const ends = await availableOffsets(admin, [...partitions.values()], 'latest')
  return listed.map(({ groupId, state, protocolType }) => {
    const committed = offsets.get(groupId)
    const assigned = members.get(groupId)?.flatMap(({ assignment }) => assignment) ?? []
    const lags = committed?.map((one) => Math.max(0, (ends.get(partitionName(one)) ?? 0) - one.offset))
    const isKnown = committed?.some((one) => ends.has(partitionName(one)))
    return {
      groupId,
      state,
      protocolType,
      memberCount: members.get(groupId)?.length ?? null,
      topics: [...new Set([...(committed ?? []), ...assigned].map(({ topic }) => topic))].sort(),
      lag: lags !== undefined && isKnown ? sum(lags) : null,
      committed: committed
        ? { total: sum(committed.map(({ offset }) => offset)), count: committed.length }
        : null,
    }
  })
}
