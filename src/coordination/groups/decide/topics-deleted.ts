/**
 * Deletes the committed and pending offsets of deleted topics, so that a new topic with the same name starts without any.
 *
 * The new topic may already exist and have commits, which are kept.
 */

import type { GroupsContext, GroupsDecision } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { forgetDeletedTopics } from '../share/share-state.ts'
import { committedOffset, type GroupsState } from '../state.ts'
import { offsetTombstone } from '../tombstones.ts'

export function decideTopicsDeleted(
  state: GroupsState,
  topics: readonly string[],
  context: GroupsContext,
): GroupsDecision {
  const records: GroupRecord[] = forgetDeletedTopics(state, context.topics)
  for (const [groupId, offsets] of state.offsets) {
    for (const topic of topics) {
      const presentId = context.topics.idOf(topic)
      for (const [partition, { topicId }] of offsets.get(topic) ?? []) {
        if (topicId !== presentId) records.push(offsetTombstone(groupId, topic, partition))
      }
    }
  }

  for (const pending of state.transactions.values()) {
    for (const { groupId, topic, partition, committed } of pending) {
      const presentId = context.topics.idOf(topic)
      if (!topics.includes(topic) || committed?.topicId === presentId) continue
      // Write no tombstone if the group has committed an offset for the new topic, because it would delete that offset
      // too.
      const isRecommitted =
        presentId !== undefined && committedOffset(state, groupId, topic, partition)?.topicId === presentId
      if (!isRecommitted) records.push(offsetTombstone(groupId, topic, partition))
    }
  }
  return { records, changes: [], replies: [], timers: [] }
}
