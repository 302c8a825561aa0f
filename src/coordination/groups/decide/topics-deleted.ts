/**
 * Deletes the committed and pending offsets of deleted topics, so that a new topic with the same name starts without any.
 *
 * The new topic may already exist and have commits, which are kept.
 */

import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { GroupsContext, GroupsDecision } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { forgetDeletedTopics } from '../share/share-state.ts'
import { committedOffset, type GroupsState, pendingKey } from '../state.ts'
import { offsetTombstone } from '../tombstones.ts'

export function decideTopicsDeleted(
  state: GroupsState,
  topics: readonly string[],
  context: GroupsContext,
): GroupsDecision {
  const records: GroupRecord[] = forgetDeletedTopics(state, context.topics)
  const pending = [...state.transactions.values()]
    .flatMap((writes) => [...writes])
    .filter(([, { topic }]) => topics.includes(topic))
  const pendingOfNewTopics = new Set(
    pending
      .filter(
        ([, { topic, committed }]) => committed !== null && committed.topicId === context.topics.idOf(topic),
      )
      .map(([key]) => key),
  )
  // A tombstone would also delete a pending offset of the new topic. The old offset can stay if it has its topic's id,
  // because OffsetFetch then ignores it.
  const remove = (groupId: string, topic: string, partition: number, topicId = ZERO_UUID): void => {
    const isPending = pendingOfNewTopics.has(pendingKey(groupId, topic, partition))
    if (!isPending || topicId === ZERO_UUID) records.push(offsetTombstone(groupId, topic, partition))
  }

  for (const [groupId, offsets] of state.offsets) {
    for (const topic of topics) {
      const presentId = context.topics.idOf(topic)
      for (const [partition, { topicId }] of offsets.get(topic) ?? []) {
        if (topicId !== presentId) remove(groupId, topic, partition, topicId)
      }
    }
  }

  for (const [, { groupId, topic, partition, committed }] of pending) {
    const presentId = context.topics.idOf(topic)
    if (committed?.topicId === presentId) continue
    // Write no tombstone if the group has committed an offset for the new topic, because it would delete that offset
    // too.
    const isRecommitted =
      presentId !== undefined && committedOffset(state, groupId, topic, partition)?.topicId === presentId
    if (!isRecommitted) remove(groupId, topic, partition, committed?.topicId)
  }
  return { records, changes: [], replies: [], timers: [] }
}
