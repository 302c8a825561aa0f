/**
 * Applies records and decisions to the group state. Nothing else writes that state.
 *
 * Replaying the records rebuilds the durable state: the members of the last completed rebalance, generations
 * and offsets. Transactional offsets take effect when the transaction commits. Of two commits for one
 * partition, the one at the higher log offset wins.
 */

import {
  commitlessTag,
  partitionCountTag,
  skippedFromTag,
  startOffsetTag,
  startPolicyTag,
} from '../../protocol/extensions/groups/group-tags.ts'
import { OrderedMap } from '../ordered-map.ts'
import { isProblem, type Problem } from '../problem.ts'
import { type ClassicGroup, type Member, newGroup, withMember } from './classic-group.ts'
import { applyToGroup } from './consumer/apply.ts'
import { newConsumerGroup } from './consumer/consumer-group.ts'
import { type ConsumerGroupRecord, isConsumerGroupRecord } from './consumer/records.ts'
import type { GroupsDecision } from './decision.ts'
import { groupTypeOf } from './group-type.ts'
import { storedHolds } from './holds/holds.ts'
import type { GroupMetadataValue, GroupRecord, OffsetCommitValue } from './record.ts'
import { applyToShareGroup, isShareGroupRecord, type ShareGroupRecord } from './share/records.ts'
import { newShareGroup } from './share/share-group.ts'
import {
  type CommittedOffset,
  type GroupOffsets,
  type GroupsState,
  type PendingOffset,
  pendingKey,
  START_POLICIES,
} from './state.ts'
import { applyToStreamsGroup, isStreamsGroupRecord, type StreamsGroupRecord } from './streams/records.ts'
import { newStreamsGroup } from './streams/streams-group.ts'

export interface RecordPosition {
  readonly offset: bigint
  /** -1 unless a transaction wrote the record. */
  readonly producerId: bigint
}

export function applyRecord(state: GroupsState, record: GroupRecord, position: RecordPosition): GroupsState {
  if (isConsumerGroupRecord(record)) return withConsumerRecord(state, record)
  if (isShareGroupRecord(record)) return withShareRecord(state, record)
  if (isStreamsGroupRecord(record)) return withStreamsRecord(state, record)
  if (record.type === 'GroupMetadata') return withStoredGroup(state, record.key.group, record.value)
  if (record.type === 'GroupHolds') {
    const { key, value } = record
    const holds =
      value === null ? state.holds.without(key.groupId) : state.holds.with(key.groupId, storedHolds(value))
    return { ...state, holds }
  }
  const { group: groupId, topic, partition } = record.key
  const committed = record.value === null ? null : committedOf(record.value, position.offset)
  const write: PendingOffset = { groupId, topic, partition, committed }
  if (position.producerId >= 0n) return withPending(state, write, position)
  return withOffset(committed === null ? withoutPending(state, write) : state, write)
}

/** Applies the transaction's pending offsets on commit, and discards them on abort. */
export function applyTransactionEnd(state: GroupsState, producerId: bigint, committed: boolean): GroupsState {
  const producer = String(producerId)
  const writes = state.transactions.get(producer)
  if (writes === undefined) return state

  let { pendingProducers } = state
  for (const key of writes.keys()) {
    const others = pendingProducers.get(key)?.filter((one) => one !== producer) ?? []
    pendingProducers =
      others.length === 0 ? pendingProducers.without(key) : pendingProducers.with(key, others)
  }

  let next: GroupsState = { ...state, transactions: state.transactions.without(producer), pendingProducers }
  if (committed) for (const write of writes.values()) next = withOffset(next, write)
  return next
}

/** `baseOffset` is the log offset of the decision's first record. */
export function applyDecision(state: GroupsState, decision: GroupsDecision, baseOffset: bigint): GroupsState {
  const { producerId = -1n } = decision
  let next = state
  for (const [index, record] of decision.records.entries()) {
    next = applyRecord(next, record, { offset: baseOffset + BigInt(index), producerId })
  }
  for (const { groupId, group } of decision.changes) {
    const groups = group === null ? next.groups.without(groupId) : next.groups.with(groupId, group)
    next = { ...next, groups }
  }
  return decision.shutdownRequest === undefined ? next : withShutdownRequest(next, decision.shutdownRequest)
}

function withShutdownRequest(
  state: GroupsState,
  { groupId, memberId }: NonNullable<GroupsDecision['shutdownRequest']>,
): GroupsState {
  const group = state.streamsGroups.get(groupId)
  if (group === undefined || group.members.size === 0 || group.shutdownRequestedBy !== null) return state
  return {
    ...state,
    streamsGroups: state.streamsGroups.with(groupId, { ...group, shutdownRequestedBy: memberId }),
  }
}

/**
 * Combines two decisions into one. `next` receives the state after `first`. If `next` returns a problem, `first` is
 * discarded too. `first` must not commit offsets, because the log offsets of its records are not known yet.
 */
export function andThen<Outcome extends GroupsDecision | Problem>(
  state: GroupsState,
  first: GroupsDecision,
  next: (state: GroupsState) => Outcome,
): Outcome {
  const second = next(applyDecision(state, first, 0n))
  if (isProblem(second)) return second
  const { records, changes, replies, timers } = second as GroupsDecision
  return {
    ...second,
    records: [...first.records, ...records],
    changes: [...first.changes, ...changes],
    replies: [...first.replies, ...replies],
    timers: [...first.timers, ...timers],
  }
}

type StoredOffset = Pick<OffsetCommitValue, 'offset' | 'metadata' | 'commitTimestamp'> &
  Partial<Pick<OffsetCommitValue, 'leaderEpoch' | 'expireTimestamp' | 'topicId' | '_unknownTaggedFields'>>

const NO_TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAA'

function committedOf(value: StoredOffset, logOffset: bigint): CommittedOffset {
  const startOffset = startOffsetTag.read(value)
  return {
    // 0.7.0 also stored a start offset as the committed one.
    offset: startOffset < 0n ? value.offset : -1n,
    leaderEpoch: value.leaderEpoch ?? -1,
    metadata: value.metadata,
    commitTimestampMs: Number(value.commitTimestamp),
    expireTimestampMs: Number(value.expireTimestamp ?? -1n),
    topicId: value.topicId ?? NO_TOPIC_ID,
    partitionCount: partitionCountTag.read(value),
    startOffset,
    startPolicy: START_POLICIES[startPolicyTag.read(value)] ?? 'unknown',
    isCommitless: commitlessTag.read(value) > 0,
    skippedFrom: skippedFromTag.read(value),
    reachedMs: Number(value.commitTimestamp),
    logOffset,
  }
}

function withPending(state: GroupsState, write: PendingOffset, position: RecordPosition): GroupsState {
  const producer = String(position.producerId)
  const key = pendingKey(write.groupId, write.topic, write.partition)
  const writes = state.transactions.get(producer) ?? OrderedMap.empty<string, PendingOffset>()
  const pendingProducers = writes.has(key)
    ? state.pendingProducers
    : state.pendingProducers.with(key, [...(state.pendingProducers.get(key) ?? []), producer])
  const transactions = state.transactions.with(producer, writes.with(key, write))
  return { ...withSimpleGroup(state, write.groupId), transactions, pendingProducers }
}

/** A commit for an unknown group creates a simple group, which has offsets but no members. */
function withSimpleGroup(state: GroupsState, groupId: string): GroupsState {
  if (groupTypeOf(state, groupId) !== undefined) return state
  return { ...state, groups: state.groups.with(groupId, newGroup(groupId)) }
}

/**
 * A tombstone also deletes earlier pending offsets. Compaction removes their records, so a reload would not restore them
 * either.
 */
function withoutPending(state: GroupsState, { groupId, topic, partition }: PendingOffset): GroupsState {
  const key = pendingKey(groupId, topic, partition)
  const producers = state.pendingProducers.get(key)
  if (producers === undefined) return state

  let { transactions } = state
  for (const producer of producers) {
    const writes = transactions.get(producer)
    if (writes !== undefined) transactions = transactions.with(producer, writes.without(key))
  }
  return { ...state, transactions, pendingProducers: state.pendingProducers.without(key) }
}

function withOffset(
  state: GroupsState,
  { groupId, topic, partition, committed }: PendingOffset,
): GroupsState {
  const offsets =
    state.offsets.get(groupId) ?? OrderedMap.empty<string, OrderedMap<number, CommittedOffset>>()
  const partitions = offsets.get(topic) ?? OrderedMap.empty<number, CommittedOffset>()
  const before = partitions.get(partition)
  if (committed === null) {
    return withGroupOffsets(state, groupId, withTopic(offsets, topic, partitions.without(partition)))
  }
  if (before !== undefined && before.logOffset > committed.logOffset) return state
  const stored =
    before?.offset === committed.offset ? { ...committed, reachedMs: before.reachedMs } : committed
  const changed = withTopic(offsets, topic, partitions.with(partition, stored))
  return withGroupOffsets(withSimpleGroup(state, groupId), groupId, changed)
}

function withTopic(
  offsets: GroupOffsets,
  topic: string,
  partitions: OrderedMap<number, CommittedOffset>,
): GroupOffsets {
  return partitions.size === 0 ? offsets.without(topic) : offsets.with(topic, partitions)
}

function withGroupOffsets(state: GroupsState, groupId: string, offsets: GroupOffsets): GroupsState {
  const all = offsets.size === 0 ? state.offsets.without(groupId) : state.offsets.with(groupId, offsets)
  return { ...state, offsets: all }
}

function withStoredGroup(state: GroupsState, groupId: string, value: GroupMetadataValue | null): GroupsState {
  if (value === null) return { ...state, groups: state.groups.without(groupId) }
  return {
    ...state,
    groups: state.groups.with(groupId, storedGroup(groupId, value)),
    consumerGroups: state.consumerGroups.without(groupId),
    shareGroups: state.shareGroups.without(groupId),
    streamsGroups: state.streamsGroups.without(groupId),
  }
}

/** Restores a group from its record, with no parked requests and every member synced. */
function storedGroup(groupId: string, value: GroupMetadataValue): ClassicGroup {
  let group: ClassicGroup = {
    ...newGroup(groupId),
    phase: value.members.length === 0 ? 'Empty' : 'Stable',
    generation: value.generation,
    protocolType: value.protocolType === '' ? null : value.protocolType,
    protocolName: value.protocol,
    leaderId: value.leader,
    stateChangedMs: value.currentStateTimestamp < 0n ? null : Number(value.currentStateTimestamp),
    absentMembers: OrderedMap.of(value.members.map(({ memberId }) => [memberId, true])),
    stored: value,
  }
  for (const stored of value.members) {
    const member: Member = {
      id: stored.memberId,
      instanceId: stored.groupInstanceId,
      clientId: stored.clientId,
      clientHost: stored.clientHost,
      sessionTimeoutMs: stored.sessionTimeout,
      rebalanceTimeoutMs: stored.rebalanceTimeout < 0 ? stored.sessionTimeout : stored.rebalanceTimeout,
      protocols: [{ name: value.protocol ?? '', metadata: stored.subscription }],
      assignment: stored.assignment,
      joining: null,
      syncing: null,
      hasSynced: true,
      isNew: false,
      needsRejoinHelp: true,
    }
    group = withMember(group, member)
  }
  return group
}

function withConsumerRecord(state: GroupsState, record: ConsumerGroupRecord): GroupsState {
  const { groupId } = record.key
  const group = state.consumerGroups.get(groupId)
  if (group === undefined && record.value === null) return state
  if (record.type === 'ConsumerGroupMetadata' && record.value === null)
    return withSimpleGroupIfOffsetsRemain(
      { ...state, consumerGroups: state.consumerGroups.without(groupId) },
      groupId,
    )
  const consumerGroups = state.consumerGroups.with(
    groupId,
    applyToGroup(group ?? newConsumerGroup(groupId), record),
  )
  return { ...state, consumerGroups, groups: state.groups.without(groupId) }
}

function withShareRecord(state: GroupsState, record: ShareGroupRecord): GroupsState {
  const { groupId } = record.key
  const group = state.shareGroups.get(groupId)
  if (group === undefined && record.value === null) return state
  if (record.type === 'ShareGroupMetadata' && record.value === null)
    return { ...state, shareGroups: state.shareGroups.without(groupId) }
  const shareGroups = state.shareGroups.with(
    groupId,
    applyToShareGroup(group ?? newShareGroup(groupId), record),
  )
  return { ...state, shareGroups, groups: state.groups.without(groupId) }
}

function withStreamsRecord(state: GroupsState, record: StreamsGroupRecord): GroupsState {
  const { groupId } = record.key
  const group = state.streamsGroups.get(groupId)
  if (group === undefined && record.value === null) return state
  if (record.type === 'StreamsGroupMetadata' && record.value === null)
    return withSimpleGroupIfOffsetsRemain(
      { ...state, streamsGroups: state.streamsGroups.without(groupId) },
      groupId,
    )
  const streamsGroups = state.streamsGroups.with(
    groupId,
    applyToStreamsGroup(group ?? newStreamsGroup(groupId), record),
  )
  return { ...state, streamsGroups, groups: state.groups.without(groupId) }
}

/**
 * Keeps the offsets of a deleted consumer or streams group in a simple group. Offsets remain when a classic group
 * replaces the deleted one, and a classic group writes no record until its first rebalance completes.
 */
function withSimpleGroupIfOffsetsRemain(state: GroupsState, groupId: string): GroupsState {
  return state.offsets.has(groupId) ? withSimpleGroup(state, groupId) : state
}
