/**
 * Expires offsets after the retention time, and deletes groups that have neither members nor offsets
 * (KIP-211).
 *
 * Retention counts from when the group became empty, or from each commit in a simple group. In a stable
 * consumer group, only offsets of unsubscribed topics expire. A commit's own retention time overrides the
 * broker's.
 */

import { type ClassicGroup, subscribedTopics } from '../classic-group.ts'
import { type ConsumerGroup, subscribedTopicsOf } from '../consumer/consumer-group.ts'
import { consumerGroupTombstones } from '../consumer/records.ts'
import type { GroupChange, GroupsContext, GroupsDecision } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { type CommittedOffset, type GroupsState, hasPendingOffset, hasPendingOffsets } from '../state.ts'
import { streamsGroupTombstones } from '../streams/records.ts'
import { consumedTopicsOf, type StreamsGroup } from '../streams/streams-group.ts'
import { groupTombstone, offsetTombstone } from '../tombstones.ts'

/** When the retention time of an offset started, or null while the group still uses it. */
type RetentionStart = (topic: string, committed: CommittedOffset) => number | null

export function decideExpireOffsets(state: GroupsState, context: GroupsContext): GroupsDecision {
  const records: GroupRecord[] = []
  const changes: GroupChange[] = []

  /** Returns whether the group has no offsets left. */
  const expire = (groupId: string, retentionStart: RetentionStart): boolean => {
    let kept = 0
    for (const [topic, partitions] of state.offsets.get(groupId) ?? []) {
      for (const [partition, committed] of partitions) {
        const isExpired = hasExpired(committed, retentionStart(topic, committed), context)
        if (isExpired && !hasPendingOffset(state, groupId, topic, partition))
          records.push(offsetTombstone(groupId, topic, partition))
        else kept++
      }
    }
    return kept === 0 && !hasPendingOffsets(state, groupId)
  }

  for (const group of state.groups.values()) {
    if (
      expire(group.id, classicRetentionStart(group)) &&
      group.phase === 'Empty' &&
      group.pendingMembers.size === 0
    ) {
      records.push(groupTombstone(group.id))
      changes.push({ groupId: group.id, group: null })
    }
  }
  for (const group of state.consumerGroups.values())
    if (
      expire(group.id, consumerRetentionStart(group, subscribedTopicsOf(group))) &&
      group.members.size === 0
    )
      records.push(...consumerGroupTombstones(group))
  for (const group of state.streamsGroups.values())
    if (expire(group.id, consumerRetentionStart(group, consumedTopicsOf(group))) && group.members.size === 0)
      records.push(...streamsGroupTombstones(group.id))
  return { records, changes, replies: [], timers: [] }
}

function hasExpired(
  { expireTimestampMs }: CommittedOffset,
  sinceMs: number | null,
  { nowMs, config }: GroupsContext,
): boolean {
  if (sinceMs === null) return false
  return (expireTimestampMs >= 0 ? expireTimestampMs : sinceMs + config.offsetsRetentionMs) <= nowMs
}

function classicRetentionStart(group: ClassicGroup): RetentionStart {
  const subscribed = group.phase === 'Stable' ? subscribedTopics(group) : null
  return (topic, { commitTimestampMs }) => {
    if (group.protocolType === null) return commitTimestampMs
    // A commit made after the group became empty counts from its own timestamp.
    if (group.phase === 'Empty') return Math.max(group.stateChangedMs ?? commitTimestampMs, commitTimestampMs)
    return subscribed === null || subscribed.has(topic) ? null : commitTimestampMs
  }
}

/**
 * In an empty group, retention starts no earlier than when the last member left. Kafka counts from the commit even
 * then, which can expire the offsets of an idle topic while the consumers restart.
 */
function consumerRetentionStart(
  group: ConsumerGroup | StreamsGroup,
  subscribed: ReadonlySet<string>,
): RetentionStart {
  return (topic, { commitTimestampMs }) => {
    if (group.members.size === 0) return Math.max(group.assignedMs, commitTimestampMs)
    return subscribed.has(topic) ? null : commitTimestampMs
  }
}
