/** Writes a group's start offsets. `start-offsets.ts` says what they mean. */

import { hasStockAssignor } from '../classic-group.ts'
import type { GroupsContext, GroupsDecision, StartsFoundEvent, StartsUpdatedEvent } from '../decision.ts'
import { noChange } from '../draft.ts'
import type { OffsetRecord } from '../record.ts'
import {
  assignmentOf,
  findOffsetRecord,
  NO_OFFSET,
  partitionCounts,
  positionRecord,
  positionsOf,
  withoutStart,
} from '../start-offsets.ts'
import { exceedsKeyLimit, type GroupsState, hasPendingOffset } from '../state.ts'

/** The group or a topic may have been deleted while other brokers were responding. */
function stillExisting<Partition extends { readonly topic: string; readonly topicId: string }>(
  state: GroupsState,
  groupId: string,
  partitions: readonly Partition[],
  { topics }: GroupsContext,
): Partition[] {
  if (!state.groups.has(groupId) && !state.consumerGroups.has(groupId)) return []
  return partitions.filter(({ topic, topicId }) => topics.idOf(topic) === topicId)
}

export function decideStartsFound(
  state: GroupsState,
  { groupId, starts, startsAtEnd = false }: StartsFoundEvent,
  context: GroupsContext,
): GroupsDecision {
  const { topics, nowMs } = context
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

  const current = stillExisting(state, groupId, starts, context)
  const records = withoutStart(state, groupId, current, context).map((start) => {
    const { topic, topicId, partition, logStartOffset, endOffset } = start
    const partitionCount = firstCountOf(topic)
    const isAdded =
      partition >= partitionCount && findOffsetRecord(state, groupId, start, topics) === undefined
    const place = isAdded
      ? ({ startOffset: logStartOffset, startPolicy: 'any' } as const)
      : ({ startOffset: endOffset, startPolicy: startsAtEnd ? 'end' : 'unknown' } as const)
    return positionRecord(groupId, start, { offset: NO_OFFSET, ...place, topicId, partitionCount }, nowMs)
  })
  return { ...noChange, records }
}

export function decideStartsUpdated(
  state: GroupsState,
  { groupId, updates }: StartsUpdatedEvent,
  context: GroupsContext,
): GroupsDecision {
  const { topics, config, nowMs } = context
  if (!config.hasStartOffsets(groupId) || exceedsKeyLimit(state, groupId, updates.length)) return noChange
  const positionOf = positionsOf(state, groupId, context)
  const firstCountOf = partitionCounts(state, groupId, topics)

  const records: OffsetRecord[] = []
  for (const update of stillExisting(state, groupId, updates, context)) {
    const { topic, topicId, partition } = update
    const position = positionOf(update)
    // A later record would override the offset of an open transaction.
    const isCommitted = position.kind === 'committed' || position.kind === 'beginning'
    if (isCommitted || hasPendingOffset(state, groupId, topic, partition)) continue

    const before = position.kind === 'start' ? position : ({ offset: NO_OFFSET, policy: 'unknown' } as const)
    const startOffset = update.offset > before.offset ? update.offset : before.offset
    // Past a partition's beginning, the start no longer suits a consumer that starts there.
    const keptPolicy = before.policy === 'any' && startOffset > before.offset ? 'unknown' : before.policy
    const startPolicy = update.policy ?? keptPolicy
    if (startOffset < 0n || (startOffset === before.offset && startPolicy === before.policy)) continue

    const stored = findOffsetRecord(state, groupId, update, topics)
    const partitionCount = stored?.partitionCount || firstCountOf(topic)
    const kept = { topicId, partitionCount, metadata: stored?.metadata ?? '' }
    records.push(
      positionRecord(groupId, update, { offset: NO_OFFSET, startOffset, startPolicy, ...kept }, nowMs),
    )
  }
  return { ...noChange, records }
}
