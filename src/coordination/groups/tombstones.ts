/** Builds the tombstones that delete offsets and groups from the log. */

import { consumerGroupTombstones } from './consumer/records.ts'
import { holdsRecord, noHolds } from './holds/holds.ts'
import type { GroupRecord } from './record.ts'
import { shareGroupTombstones } from './share/records.ts'
import type { GroupsState } from './state.ts'
import { streamsGroupTombstones } from './streams/records.ts'

export function offsetTombstone(group: string, topic: string, partition: number): GroupRecord {
  return { type: 'OffsetCommit', key: { group, topic, partition }, value: null }
}

export function groupTombstone(group: string): GroupRecord {
  return { type: 'GroupMetadata', key: { group }, value: null }
}

/**
 * The group's own tombstone comes last. If a crash keeps only the first batches, the group still exists and
 * can be deleted again.
 */
export function* tombstonesOf(state: GroupsState, groupId: string): Generator<GroupRecord> {
  for (const [topic, partitions] of state.offsets.get(groupId) ?? []) {
    for (const partition of partitions.keys()) yield offsetTombstone(groupId, topic, partition)
  }
  if (state.holds.has(groupId)) yield holdsRecord(groupId, noHolds)
  const consumerGroup = state.consumerGroups.get(groupId)
  if (consumerGroup !== undefined) yield* consumerGroupTombstones(consumerGroup)
  else if (state.shareGroups.has(groupId)) yield* shareGroupTombstones(groupId)
  else if (state.streamsGroups.has(groupId)) yield* streamsGroupTombstones(groupId)
  else yield groupTombstone(groupId)
}
