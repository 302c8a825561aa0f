/**
 * Deletes the committed and pending offsets of deleted topics, so that a new topic with the same name starts without any.
 * The new topic may already exist and have commits, which are kept.
 *
 * A group reads such a topic from its beginning. It keeps one record for that: a start offset of 0 in partition 0, with a partition
 * count of 1 and no topic id. Its members still have their old positions in memory, so the topic's partitions count as moved.
 */

import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { isEager } from '../classic-group.ts'
import type { GroupsContext, GroupsDecision } from '../decision.ts'
import { noChange } from '../draft.ts'
import { reassignMoved } from '../holds/move.ts'
import type { GroupRecord } from '../record.ts'
import { forgetDeletedTopics } from '../share/share-state.ts'
import { hasCommits, isCommitless, missingTopicRecord } from '../start-offsets.ts'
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

  const restarts = [...state.offsets].flatMap(([groupId, offsets]) => {
    const read = topics.filter((topic) => {
      const presentId = context.topics.idOf(topic)
      const hasNew = [...(offsets.get(topic)?.values() ?? [])].some(({ topicId }) => topicId === presentId)
      return offsets.has(topic) && !hasNew && !pendingOfNewTopics.has(pendingKey(groupId, topic, 0))
    })
    return read.length > 0 && context.config.hasStartOffsets(groupId)
      ? restartTopics(state, groupId, read, context)
      : []
  })
  return {
    records: [...records, ...restarts.flatMap((one) => one.records)],
    changes: restarts.flatMap((one) => one.changes),
    replies: restarts.flatMap((one) => one.replies),
    timers: restarts.flatMap((one) => one.timers),
  }
}

function restartTopics(
  state: GroupsState,
  groupId: string,
  topics: readonly string[],
  context: GroupsContext,
): GroupsDecision {
  const start = {
    // Java's or librdkafka's consumer would get it as a commit, and without commits of its own would return there for ever.
    startPolicy: hasCommits(state, groupId) ? 'any' : 'unknown',
    isCommitless: isCommitless(state, groupId),
  } as const
  const records = topics.map((topic) => missingTopicRecord(groupId, topic, start, context.nowMs))

  // Other members keep their partitions in a rebalance. Their clients notice a deletion themselves.
  const group = state.groups.get(groupId)
  const mustRejoin = group !== undefined && isEager(group)
  const rejoin = mustRejoin
    ? reassignMoved(state, groupId, ({ topic }) => topics.includes(topic), context)
    : noChange
  return { ...rejoin, records: [...rejoin.records, ...records] }
}
