/**
 * Fixes where a group starts in a partition when the partition is first assigned. The start holds until the group commits there.
 *
 * A consumer that starts at the end looks that end up again after each rebalance and restart, and would skip what has arrived
 * in between. So the coordinator stores the end, in an offset record that has no committed offset. A consumer that starts at the
 * beginning ignores it. Once a kafkajs member has shown that it starts at the end, the start becomes the committed offset.
 *
 * Every offset record also has the topic's partition count from when the group began to read it. A partition beyond that count
 * has no records from before the group's time, so the group starts at its beginning.
 */
import {
  partitionCountTag,
  skipGenerationTag,
  skippedFromTag,
  startOffsetTag,
  startsAtEndTag,
} from '../../protocol/extensions/group-tags.ts'
import { usesConsumerProtocolType } from './classic-group.ts'
import { assignedPartitions } from './consumer/classic-protocol.ts'
import { eachPartition } from './consumer/partitions.ts'
import type {
  GroupsContext,
  GroupsDecision,
  StartsFoundEvent,
  StartsUsedEvent,
  TopicLookup,
} from './decision.ts'
import { noChange } from './draft.ts'
import type { OffsetRecord } from './record.ts'
import {
  type CommittedOffset,
  committedOffset,
  exceedsKeyLimit,
  type GroupsState,
  hasPendingOffset,
  isOfDeletedTopic,
} from './state.ts'

export const NO_OFFSET = -1n
/** kafkajs commits this to reset a partition to its beginning, but then ignores it unless `fromBeginning` is set. */
export const EARLIEST = -2n

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export type StartContext = Pick<GroupsContext, 'topics' | 'config'>

/** Where a group goes on in a partition. */
export interface Position {
  readonly offset: bigint
  readonly leaderEpoch: number
  readonly metadata: string
  /** If `offset` is negative: where a consumer goes on that would start at the end. It may be `EARLIEST` or `NO_OFFSET`. */
  readonly startOffset: bigint
}

const NO_POSITION: Position = { offset: NO_OFFSET, leaderEpoch: -1, metadata: '', startOffset: NO_OFFSET }

export function recordOf(
  state: GroupsState,
  groupId: string,
  { topic, partition }: TopicPartition,
  topics: TopicLookup,
): CommittedOffset | undefined {
  const stored = committedOffset(state, groupId, topic, partition)
  return stored === undefined || isOfDeletedTopic(stored, topics.idOf(topic)) ? undefined : stored
}

/** The topic's partition count when the group began to read it. 0 if no record has one. */
export function storedPartitionCount(
  state: GroupsState,
  groupId: string,
  topic: string,
  topics: TopicLookup,
): number {
  const topicId = topics.idOf(topic)
  let count = 0
  for (const stored of state.offsets.get(groupId)?.get(topic)?.values() ?? [])
    if (!isOfDeletedTopic(stored, topicId)) count = Math.max(count, stored.partitionCount)
  return count
}

/** Remembers each topic's result, because finding it visits all of the group's offsets in the topic. */
export function partitionCounts(
  state: GroupsState,
  groupId: string,
  topics: TopicLookup,
): (topic: string) => number {
  const counts = new Map<string, number>()
  return (topic) => {
    const count =
      counts.get(topic) ??
      (storedPartitionCount(state, groupId, topic, topics) || topics.partitionCount(topic))
    counts.set(topic, count)
    return count
  }
}

/** Returns a function that looks up the group's position in a partition. */
export function positionsOf(
  state: GroupsState,
  groupId: string,
  { topics, config }: StartContext,
): (id: TopicPartition) => Position {
  const hasStarts = config.hasStartOffsets(groupId)
  const firstCountOf = partitionCounts(state, groupId, topics)
  return (id) => {
    const stored = recordOf(state, groupId, id, topics)
    if (!hasStarts) return stored?.startOffset === NO_OFFSET ? stored : NO_POSITION
    if (stored !== undefined)
      return stored.offset === EARLIEST ? { ...stored, startOffset: EARLIEST } : stored

    const isAdded = id.partition >= firstCountOf(id.topic) && topics.hasPartition(id.topic, id.partition)
    return isAdded ? { ...NO_POSITION, offset: 0n } : NO_POSITION
  }
}

/** Adds the tagged fields that outlast a commit: the partition count, and a skip that the group has not advanced from. */
export function withKeptTags(
  state: GroupsState,
  groupId: string,
  records: readonly OffsetRecord[],
  topics: TopicLookup,
): OffsetRecord[] {
  const firstCountOf = partitionCounts(state, groupId, topics)
  return records.map((record) => {
    const { key, value } = record
    // The record version with an expiry timestamp has no tagged fields.
    if (value.expireTimestamp >= 0n) return record
    const stored = recordOf(state, groupId, key, topics)
    const partitionCount = stored?.partitionCount || firstCountOf(key.topic)
    const skip = stored?.offset === value.offset ? stored.skip : null
    return { ...record, value: { ...value, _unknownTaggedFields: offsetTags({ partitionCount, skip }) } }
  })
}

/** The partitions of one member, or with a null `memberId` those of all members. */
export function assignmentOf(
  state: GroupsState,
  groupId: string,
  memberId: string | null,
  topics: TopicLookup,
): TopicPartition[] {
  const classic = state.groups.get(groupId)
  if (classic !== undefined && usesConsumerProtocolType(classic))
    return (classic.stored?.members ?? [])
      .filter((member) => memberId === null || member.memberId === memberId)
      .flatMap(({ assignment }) => [...assignedPartitions(assignment)])
      .flatMap(([topic, partitions]) => [...partitions].map((partition) => ({ topic, partition })))
      .filter(({ topic, partition }) => topics.hasPartition(topic, partition))

  const targets = state.consumerGroups.get(groupId)?.targets
  const sets = memberId === null ? [...(targets?.values() ?? [])] : [targets?.get(memberId) ?? new Map()]
  return sets
    .flatMap((set) => [...eachPartition(set)])
    .flatMap(({ topicId, partition }) => {
      const topic = topics.nameOf(topicId)
      return topic === undefined ? [] : { topic, partition }
    })
}

/** Those of `partitions` with neither a committed nor a start offset. */
export function withoutStart<Partition extends TopicPartition>(
  state: GroupsState,
  groupId: string,
  partitions: readonly Partition[],
  { topics, config }: StartContext,
): Partition[] {
  if (!config.hasStartOffsets(groupId) || exceedsKeyLimit(state, groupId, partitions.length)) return []
  return partitions.filter((id) => {
    // A later record would override the offset of the open transaction.
    if (hasPendingOffset(state, groupId, id.topic, id.partition)) return false
    const stored = recordOf(state, groupId, id, topics)
    return stored === undefined || (stored.offset === NO_OFFSET && stored.startOffset === NO_OFFSET)
  })
}

/** One of `partitions` for each topic of which the group has no record. That record stores the partition count. */
export function firstOfNewTopics(
  state: GroupsState,
  groupId: string,
  partitions: readonly TopicPartition[],
): TopicPartition[] {
  const ofNewTopics = partitions.filter(({ topic }) => !state.offsets.get(groupId)?.has(topic))
  return [...new Map(ofNewTopics.map((id) => [id.topic, id])).values()]
}

export function decideStartsFound(
  state: GroupsState,
  { groupId, starts, startsAtEnd = false }: StartsFoundEvent,
  context: GroupsContext,
): GroupsDecision {
  const { topics, nowMs } = context
  // The group or a topic may have been deleted while the leaders were responding.
  if (!state.groups.has(groupId) && !state.consumerGroups.has(groupId)) return noChange
  const current = starts.filter(({ topic, topicId }) => topics.idOf(topic) === topicId)

  const firstCountOf = partitionCounts(state, groupId, topics)
  const records = withoutStart(state, groupId, current, context).map((start) => {
    const { topic, topicId, partition, logStartOffset, endOffset } = start
    const partitionCount = firstCountOf(topic)
    const isAdded = partition >= partitionCount && recordOf(state, groupId, start, topics) === undefined
    const startOffset = isAdded ? logStartOffset : endOffset
    // If the start is the beginning, it suits every consumer.
    const offset = startOffset === logStartOffset ? startOffset : NO_OFFSET
    return positionRecord(
      groupId,
      start,
      { offset, startOffset, startsAtEnd, topicId, partitionCount },
      nowMs,
    )
  })
  return { ...noChange, records }
}

/** As committed offsets, the starts hold for every client, and tools count the lag from them. */
export function decideStartsUsed(
  state: GroupsState,
  { groupId, partitions }: StartsUsedEvent,
  { topics, nowMs }: GroupsContext,
): GroupsDecision {
  const records = partitions.flatMap((id) => {
    const stored = recordOf(state, groupId, id, topics)
    const isDue = stored?.offset === NO_OFFSET && stored.startOffset >= 0n
    if (!isDue || hasPendingOffset(state, groupId, id.topic, id.partition)) return []
    return positionRecord(groupId, id, { ...stored, offset: stored.startOffset }, nowMs)
  })
  return { ...noChange, records }
}

type TaggedFields = Pick<CommittedOffset, 'partitionCount'> &
  Partial<Pick<CommittedOffset, 'startOffset' | 'startsAtEnd' | 'skip'>>

/** An offset record that the coordinator writes itself. */
export function positionRecord(
  group: string,
  { topic, partition }: TopicPartition,
  position: Pick<CommittedOffset, 'offset' | 'topicId'> & TaggedFields & { readonly metadata?: string },
  nowMs: number,
): OffsetRecord {
  const value = {
    offset: position.offset,
    leaderEpoch: -1,
    metadata: position.metadata ?? '',
    commitTimestamp: BigInt(nowMs),
    expireTimestamp: -1n,
    topicId: position.topicId,
    _unknownTaggedFields: offsetTags(position),
  }
  return { type: 'OffsetCommit', key: { group, topic, partition }, value }
}

export function offsetTags(fields: TaggedFields): OffsetRecord['value']['_unknownTaggedFields'] {
  const { partitionCount, startOffset = NO_OFFSET, startsAtEnd = false, skip } = fields
  return [
    partitionCountTag.write(partitionCount),
    startOffsetTag.write(startOffset),
    startsAtEndTag.write(Number(startsAtEnd)),
    skippedFromTag.write(skip?.fromOffset ?? NO_OFFSET),
    skipGenerationTag.write(skip?.generation ?? 0),
  ].flatMap((tagged) => tagged._unknownTaggedFields ?? [])
}
