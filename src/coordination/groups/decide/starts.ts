/** Writes a group's start offsets. `start-offsets.ts` says what they mean. */

import type { TopicPartition } from '../../../common/partitions.ts'
import { hasStockAssignor } from '../classic-group.ts'
import type {
  CommitlessReadEvent,
  EndLookedUpEvent,
  GroupsContext,
  GroupsDecision,
  StartsFoundEvent,
  TopicsAwaitedEvent,
} from '../decision.ts'
import { noChange } from '../draft.ts'
import {
  assignmentOf,
  findOffsetRecord,
  keepsStart,
  missingTopicRecord,
  NO_OFFSET,
  partitionCounts,
  positionRecord,
  withoutStart,
} from '../start-offsets.ts'
import { type CommittedOffset, exceedsKeyLimit, type GroupsState, hasPendingOffset } from '../state.ts'

export function decideStartsFound(
  state: GroupsState,
  { groupId, starts, policy = 'unknown' }: StartsFoundEvent,
  context: GroupsContext,
): GroupsDecision {
  const { topics, nowMs } = context
  // The group or a topic may have been deleted while other brokers were responding.
  if (!state.groups.has(groupId) && !state.consumerGroups.has(groupId)) return noChange
  const current = starts.filter(({ topic, topicId }) => topics.idOf(topic) === topicId)

  // The topic may have grown since the group's leader computed the assignment. A custom assignor may leave partitions out, though.
  const classic = state.groups.get(groupId)
  const isComplete = classic === undefined || hasStockAssignor(classic)
  const assigned = Map.groupBy(
    isComplete ? assignmentOf(state, groupId, null, topics) : [],
    ({ topic }) => topic,
  )
  const firstCountOf = partitionCounts(
    state,
    groupId,
    topics,
    (topic) =>
      assigned.get(topic)?.reduce((count, { partition }) => Math.max(count, partition + 1), 0) ??
      topics.partitionCount(topic),
  )

  const records = withoutStart(state, groupId, current, context).map((start) => {
    const { topic, topicId, partition, logStartOffset, endOffset } = start
    const partitionCount = firstCountOf(topic)
    const isAdded =
      partition >= partitionCount && findOffsetRecord(state, groupId, start, topics) === undefined
    const place =
      isAdded || policy === 'any'
        ? ({ startOffset: logStartOffset, startPolicy: 'any' } as const)
        : ({ startOffset: endOffset, startPolicy: policy } as const)
    return positionRecord(groupId, start, { offset: NO_OFFSET, ...place, topicId, partitionCount }, nowMs)
  })
  return { ...noChange, records }
}

export function decideTopicsAwaited(
  state: GroupsState,
  { groupId, topics }: TopicsAwaitedEvent,
  { config, nowMs }: GroupsContext,
): GroupsDecision {
  if (!config.hasStartOffsets(groupId) || exceedsKeyLimit(state, groupId, topics.length)) return noChange
  const fields = { startPolicy: 'unknown', isCommitless: false } as const
  return { ...noChange, records: topics.map((topic) => missingTopicRecord(groupId, topic, fields, nowMs)) }
}

/** Only the lag needs this: it counts from the start offset once the group is known to begin there. */
export function decideEndLookedUp(
  state: GroupsState,
  { groupId, partitions }: EndLookedUpEvent,
  context: GroupsContext,
): GroupsDecision {
  const records = partitions.flatMap((id) => {
    const start = findStartRecord(state, groupId, id, context)
    return start?.startPolicy === 'unknown'
      ? positionRecord(groupId, id, { ...start, startPolicy: 'end' }, context.nowMs)
      : []
  })
  return { ...noChange, records }
}

export function decideCommitlessRead(
  state: GroupsState,
  event: CommitlessReadEvent,
  context: GroupsContext,
): GroupsDecision {
  const { groupId } = event
  const start = findStartRecord(state, groupId, event, context)
  if (start === undefined || !keepsStart(state, groupId, context)) return noChange
  return {
    ...noChange,
    records: [positionRecord(groupId, event, { ...start, isCommitless: true }, context.nowMs)],
  }
}

/** Undefined during a transaction too, whose offset a later record would override. */
function findStartRecord(
  state: GroupsState,
  groupId: string,
  id: TopicPartition,
  { topics }: GroupsContext,
): CommittedOffset | undefined {
  const stored = findOffsetRecord(state, groupId, id, topics)
  const isStart = stored !== undefined && stored.startOffset >= 0n
  return isStart && !hasPendingOffset(state, groupId, id.topic, id.partition) ? stored : undefined
}
