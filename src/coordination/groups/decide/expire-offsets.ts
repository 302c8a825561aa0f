/**
 * Expires offsets after the retention time, and deletes groups that have neither members nor offsets
 * (KIP-211).
 *
 * Retention counts from when the group became empty, or from each commit in a simple group. In a stable
 * consumer group, only offsets of unsubscribed topics expire. A commit's own retention time overrides the
 * broker's.
 */
import { type ClassicGroup, isConsumerGroup, subscribedTopics } from '../classic-group.ts'
import type { GroupChange, GroupsContext, GroupsDecision } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { type CommittedOffset, type GroupsState, hasPendingOffset, hasPendingOffsets } from '../state.ts'
import { groupTombstone, offsetTombstone } from '../tombstones.ts'

export function decideExpireOffsets(state: GroupsState, context: GroupsContext): GroupsDecision {
  const records: GroupRecord[] = []
  const changes: GroupChange[] = []
  for (const group of state.groups.values()) {
    const expired = expiredOffsets(state, group, context)
    for (const { topic, partition } of expired.toDelete) {
      records.push(offsetTombstone(group.id, topic, partition))
    }
    const isUnused = group.phase === 'Empty' && group.pendingMembers.size === 0
    if (isUnused && expired.kept === 0 && !hasPendingOffsets(state, group.id)) {
      records.push(groupTombstone(group.id))
      changes.push({ groupId: group.id, group: null })
    }
  }
  return { records, changes, replies: [], timers: [] }
}

interface Expired {
  readonly toDelete: readonly { readonly topic: string; readonly partition: number }[]
  readonly kept: number
}

function expiredOffsets(state: GroupsState, group: ClassicGroup, context: GroupsContext): Expired {
  const toDelete: { topic: string; partition: number }[] = []
  let kept = 0
  const subscribed = group.phase === 'Stable' ? subscribedTopics(group) : null
  for (const [topic, partitions] of state.offsets.get(group.id) ?? []) {
    for (const [partition, committed] of partitions) {
      const expiresMs = expiryMs(group, committed, context, subscribed, topic)
      const isExpired = expiresMs !== null && expiresMs <= context.nowMs
      if (isExpired && !hasPendingOffset(state, group.id, topic, partition))
        toDelete.push({ topic, partition })
      else kept++
    }
  }
  return { toDelete, kept }
}

/** Returns null while the group still uses the offset. */
function expiryMs(
  group: ClassicGroup,
  committed: CommittedOffset,
  context: GroupsContext,
  subscribed: ReadonlySet<string> | null,
  topic: string,
): number | null {
  const since = retentionStartMs(group, committed, subscribed, topic)
  if (since === null) return null
  if (committed.expireTimestampMs >= 0) return committed.expireTimestampMs
  return since + context.config.offsetsRetentionMs
}

function retentionStartMs(
  group: ClassicGroup,
  committed: CommittedOffset,
  subscribed: ReadonlySet<string> | null,
  topic: string,
): number | null {
  if (group.protocolType === null) return committed.commitTimestampMs
  if (group.phase === 'Empty') {
    // A commit made after the group became empty counts from its own timestamp.
    return Math.max(group.stateChangedMs ?? committed.commitTimestampMs, committed.commitTimestampMs)
  }
  if (!isConsumerGroup(group) || subscribed === null || subscribed.has(topic)) return null
  return committed.commitTimestampMs
}
