/** Removes the members from the groups of a restored cluster. */
import type { GroupRecord } from '../groups/record.ts'
import type { GroupsState } from '../groups/state.ts'
import { offsetTombstone, tombstonesOf } from '../groups/tombstones.ts'

/**
 * A consumer of the old cluster has read beyond the point. As a member it could commit that position, and its group would skip
 * the records that get those offsets next. These records make it join again, and start from the restored offsets.
 *
 * Share groups stay as they are. Their members commit no offsets, and a new leader knows none of their acquired records.
 */
export function* memberRemovals(state: GroupsState, nowMs: number): Generator<GroupRecord> {
  // A group counts as empty only from now on, so that its offsets do not expire at the first start.
  const emptyGroup = (group: string, protocolType: string, generation: number): GroupRecord => ({
    type: 'GroupMetadata',
    key: { group },
    value: {
      protocolType,
      generation,
      members: [],
      leader: null,
      protocol: null,
      currentStateTimestamp: BigInt(nowMs),
    },
  })
  for (const [group, { stored }] of state.groups)
    if (stored) yield emptyGroup(group, stored.protocolType, stored.generation + 1)

  for (const groupId of [...state.consumerGroups.keys(), ...state.streamsGroups.keys()]) {
    for (const record of tombstonesOf(state, groupId)) if (record.type !== 'OffsetCommit') yield record
    yield emptyGroup(groupId, 'consumer', 0)
  }
}

/** A group would otherwise skip the first records of a new topic with the name of one that was left out. */
export function* offsetRemovals(state: GroupsState, topics: ReadonlySet<string>): Generator<GroupRecord> {
  for (const [group, offsets] of state.offsets)
    for (const [topic, partitions] of offsets)
      if (topics.has(topic))
        for (const partition of partitions.keys()) yield offsetTombstone(group, topic, partition)
}
