/**
 * Where a group goes on in a partition: at its commit, or else at its start offset.
 *
 * A consumer that starts at the end looks that end up again after each rebalance and restart, and would skip what has arrived
 * in between. So the coordinator stores the end when a member first subscribes, in an offset record that has no committed offset.
 * That start offset never moves, and it is no commit: it only replaces the end in such a lookup, so a consumer that starts at the
 * beginning ignores it.
 *
 * A live feed never commits, and would get everything since its start again. So once a group is proven to read on without commits,
 * it is *commitless*, and gets the true end as on Kafka. Its first commit ends that.
 *
 * Every offset record also has the topic's partition count from when the group began to read it. A partition beyond that count
 * has no records from before the group's time, so the group starts at its beginning.
 */

import type { TopicPartition } from '../../common/partitions.ts'
import {
  commitlessTag,
  partitionCountTag,
  skippedFromTag,
  startOffsetTag,
  startPolicyTag,
} from '../../protocol/extensions/groups/group-tags.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { subscribedTopicsOfMember, usesConsumerProtocolType } from './classic-group.ts'
import { assignedPartitions } from './consumer/classic-protocol.ts'
import { subscribedTopicsOf } from './consumer/consumer-group.ts'
import { eachPartition } from './consumer/partitions.ts'
import type { GroupsContext, TopicLookup } from './decision.ts'
import { holdsOf, isMoved, isPaused } from './holds/holds.ts'
import type { OffsetRecord } from './record.ts'
import {
  type CommittedOffset,
  committedOffset,
  exceedsKeyLimit,
  type GroupsState,
  hasPendingOffset,
  hasPendingOffsets,
  isOfDeletedTopic,
  START_POLICIES,
  type StartPolicy,
} from './state.ts'

export const NO_OFFSET = -1n
/** kafkajs commits this to reset a partition to its beginning, but then ignores it unless `fromBeginning` is set. */
export const EARLIEST = -2n

export type StartContext = Pick<GroupsContext, 'topics' | 'config'>

export type Position =
  | { readonly kind: 'committed'; readonly offset: bigint }
  | { readonly kind: 'start'; readonly offset: bigint; readonly policy: StartPolicy }
  /** The group has committed `EARLIEST`. */
  | { readonly kind: 'beginning' }
  /** The client's reset policy decides. */
  | { readonly kind: 'unknown' }

const UNKNOWN: Position = { kind: 'unknown' }
const IN_ADDED_PARTITION: Position = { kind: 'start', offset: 0n, policy: 'any' }

export function findOffsetRecord(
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

/**
 * Returns a function that finds how many of a topic's partitions are older than the group. `countIfNew` applies to a topic of which the
 * group has no record. It remembers each result, because finding one visits all of the group's offsets in the topic.
 */
export function partitionCounts(
  state: GroupsState,
  groupId: string,
  topics: TopicLookup,
  countIfNew: (topic: string) => number = (topic) => topics.partitionCount(topic),
): (topic: string) => number {
  const counts = new Map<string, number>()
  const find = (topic: string): number =>
    hasOutlivedTopic(state, groupId, topic, topics)
      ? 0
      : storedPartitionCount(state, groupId, topic, topics) || countIfNew(topic)
  return (topic) => counts.getOrInsertComputed(topic, find)
}

/** The group has only records of an earlier topic with this name, because no coordinator was serving when that was deleted. */
function hasOutlivedTopic(state: GroupsState, groupId: string, topic: string, topics: TopicLookup): boolean {
  const records = state.offsets.get(groupId)?.get(topic)
  const topicId = topics.idOf(topic)
  return records !== undefined && [...records.values()].every((stored) => isOfDeletedTopic(stored, topicId))
}

/** Returns a function that looks up the group's position in a partition. */
export function positionsOf(
  state: GroupsState,
  groupId: string,
  { topics, config }: StartContext,
): (id: TopicPartition) => Position {
  const hasStarts = config.hasStartOffsets(groupId)
  const firstCountOf = partitionCounts(state, groupId, topics)
  let isGroupCommitless: boolean | undefined
  return (id) => {
    const stored = findOffsetRecord(state, groupId, id, topics)
    if (stored !== undefined && stored.offset >= 0n) return { kind: 'committed', offset: stored.offset }
    if (!hasStarts || !topics.hasPartition(id.topic, id.partition)) return UNKNOWN
    if (stored?.offset === EARLIEST) return { kind: 'beginning' }

    isGroupCommitless ??= isCommitless(state, groupId)
    if (isGroupCommitless) return UNKNOWN
    if (stored === undefined) return id.partition >= firstCountOf(id.topic) ? IN_ADDED_PARTITION : UNKNOWN
    return stored.startOffset < 0n
      ? UNKNOWN
      : { kind: 'start', offset: stored.startOffset, policy: stored.startPolicy }
  }
}

/** What replaces the end in a consumer's lookup. As in ListOffsets, -1 is the end itself and -2 the beginning. */
export function offsetInPlaceOfEnd(position: Position): bigint {
  if (position.kind === 'unknown') return NO_OFFSET
  return position.kind === 'beginning' ? EARLIEST : position.offset
}

function someRecord(
  state: GroupsState,
  groupId: string,
  test: (stored: CommittedOffset) => boolean,
): boolean {
  for (const offsets of state.offsets.get(groupId)?.values() ?? [])
    for (const stored of offsets.values()) if (test(stored)) return true
  return false
}

export function hasCommits(state: GroupsState, groupId: string): boolean {
  return someRecord(state, groupId, ({ offset }) => offset >= 0n) || hasPendingOffsets(state, groupId)
}

export function isCommitless(state: GroupsState, groupId: string): boolean {
  return !hasCommits(state, groupId) && someRecord(state, groupId, (stored) => stored.isCommitless)
}

/** Whether the group would return to its start offsets in every partition. */
export function keepsStart(state: GroupsState, groupId: string, { config }: StartContext): boolean {
  return config.hasStartOffsets(groupId) && !hasCommits(state, groupId) && !isCommitless(state, groupId)
}

/** Adds the tagged fields that outlast a commit: the partition count, and a skip that the members may not know or have not advanced from. */
export function withKeptTags(
  state: GroupsState,
  groupId: string,
  records: readonly OffsetRecord[],
  topics: TopicLookup,
): OffsetRecord[] {
  const firstCountOf = partitionCounts(state, groupId, topics)
  const holds = holdsOf(state, groupId)
  return records.map((record) => {
    const { key, value } = record
    // The record version with an expiry timestamp has no tagged fields.
    if (value.expireTimestamp >= 0n) return record
    const stored = findOffsetRecord(state, groupId, key, topics)
    const partitionCount = stored?.partitionCount || firstCountOf(key.topic)
    const isKept = stored?.offset === value.offset || isMoved(holds, key)
    const skippedFrom = isKept && stored !== undefined ? stored.skippedFrom : NO_OFFSET
    return {
      ...record,
      value: { ...value, _unknownTaggedFields: offsetTags({ partitionCount, skippedFrom }) },
    }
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

  const holds = holdsOf(state, groupId)
  const targets = state.consumerGroups.get(groupId)?.targets
  const sets = memberId === null ? [...(targets?.values() ?? [])] : [targets?.get(memberId) ?? new Map()]
  return sets
    .flatMap((set) => [...eachPartition(set)])
    .flatMap(({ topicId, partition }) => {
      const topic = topics.nameOf(topicId)
      return topic === undefined || isPaused(holds, topic) ? [] : { topic, partition }
    })
}

/** The topics to which any member subscribes, whether or not they exist. A kafkajs leader assigns only its own. */
export function allSubscribedTopics(state: GroupsState, groupId: string, topics: TopicLookup): string[] {
  const classic = state.groups.get(groupId)
  const consumer = state.consumerGroups.get(groupId)
  const members =
    classic !== undefined && usesConsumerProtocolType(classic) ? [...classic.members.values()] : []
  // A custom assigner may encode the subscription in its own way, and then only the assignment shows it.
  const subscribed = consumer
    ? subscribedTopicsOf(consumer)
    : new Set([
        ...members.flatMap(subscribedTopicsOfMember),
        ...assignmentOf(state, groupId, null, topics).map(({ topic }) => topic),
      ])
  return [...subscribed]
}

/** The members with this client id that may be fetching the partition, one of each group. */
export function* ownersAmong(
  state: GroupsState,
  client: { readonly clientId: string },
  { topic, partition }: TopicPartition,
  topics: TopicLookup,
): Generator<{ readonly groupId: string; readonly memberId: string }> {
  const isClient = ({ clientId }: typeof client): boolean => clientId === client.clientId
  for (const [groupId, group] of state.groups) {
    const members = usesConsumerProtocolType(group) ? (group.stored?.members ?? []) : []
    const owner = members.find(
      (one) => isClient(one) && assignedPartitions(one.assignment).get(topic)?.has(partition),
    )
    if (owner !== undefined) yield { groupId, memberId: owner.memberId }
  }

  const topicId = topics.idOf(topic) ?? ''
  for (const [groupId, group] of state.consumerGroups) {
    const owner = [...group.members.values()].find(
      (one) => isClient(one) && [one.assigned, one.revoking].some((set) => set.get(topicId)?.has(partition)),
    )
    if (owner !== undefined) yield { groupId, memberId: owner.id }
  }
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
    const stored = findOffsetRecord(state, groupId, id, topics)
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

type TaggedFields = Pick<CommittedOffset, 'partitionCount'> &
  Partial<Pick<CommittedOffset, 'startOffset' | 'startPolicy' | 'isCommitless' | 'skippedFrom'>>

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

/** The record of a topic that does not exist now. The group will read it from its beginning, as if all its partitions had been added. */
export function missingTopicRecord(
  groupId: string,
  topic: string,
  fields: Pick<CommittedOffset, 'startPolicy' | 'isCommitless'>,
  nowMs: number,
): OffsetRecord {
  const start = { offset: NO_OFFSET, startOffset: 0n, partitionCount: 1, topicId: ZERO_UUID, ...fields }
  return positionRecord(groupId, { topic, partition: 0 }, start, nowMs)
}

export function offsetTags(fields: TaggedFields): OffsetRecord['value']['_unknownTaggedFields'] {
  const { partitionCount, startOffset = NO_OFFSET, startPolicy = 'unknown', skippedFrom = NO_OFFSET } = fields
  return [
    // 0 would mean that the count is unknown.
    partitionCountTag.write(Math.max(1, partitionCount)),
    startOffsetTag.write(startOffset),
    startPolicyTag.write(START_POLICIES.indexOf(startPolicy)),
    commitlessTag.write(Number(fields.isCommitless ?? false)),
    skippedFromTag.write(skippedFrom),
  ].flatMap((tagged) => tagged._unknownTaggedFields ?? [])
}
