/**
 * The immutable state of a group coordinator: the groups and committed offsets of one `__consumer_offsets`
 * partition.
 *
 * Parked requests and the progress of a rebalance exist only in memory. Everything else is rebuilt from the
 * log. Only `apply.ts` produces new states.
 */

import type { Pause } from '../../protocol/stored/groups/holds.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { OrderedMap } from '../ordered-map.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/consumer-group.ts'
import type { ShareGroup } from './share/share-group.ts'
import type { StreamsGroup } from './streams/streams-group.ts'

/**
 * Which of a group's consumers go on at its start offset.
 *
 * - `unknown`: those that start at the end. The group's may start at the beginning.
 * - `end`: the same, and the group's consumers have shown that they start at the end.
 * - `any`: all, because it is the beginning of a partition that is newer than the group.
 */
export const START_POLICIES = ['unknown', 'end', 'any'] as const
export type StartPolicy = (typeof START_POLICIES)[number]

export interface CommittedOffset {
  readonly offset: bigint
  /** Leader epoch of the last consumed record, or -1 if unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestampMs: number
  /** Set if the client requested its own retention time. -1 means that the broker's retention applies. */
  readonly expireTimestampMs: number
  readonly topicId: string
  /** The partitions from this index on were added after the group began to read the topic. 0 if unknown. */
  readonly partitionCount: number
  /** Where the group goes on without a commit. If it is set, `offset` is -1. */
  readonly startOffset: bigint
  readonly startPolicy: StartPolicy
  /** A member has read on here without a commit. That holds for the whole group, while it has no commit in any partition. */
  readonly isCommitless: boolean
  /** -1 unless an operator has moved the group forward to here. For a skip it is the first skipped offset, and otherwise `offset`. */
  readonly skippedFrom: bigint
  /** When the group reached this offset. Most clients commit an unchanged offset again. */
  readonly reachedMs: number
  /** Offset of the commit record in `__consumer_offsets`. It orders commits for the same partition. */
  readonly logOffset: bigint
}

/** Offsets of a group by topic, then by partition. */
export type GroupOffsets = OrderedMap<string, OrderedMap<number, CommittedOffset>>

/** An offset written by an open transaction. A null `committed` is a tombstone. */
export interface PendingOffset {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly committed: CommittedOffset | null
}

/** What an operator keeps from a group's members (`holds/holds.ts`). */
export interface Holds {
  readonly pauses: readonly Pause[]
  /** Partitions by topic. */
  readonly moved: ReadonlyMap<string, ReadonlySet<number>>
  /** A classic group's assignment is older than these holds. A rebalance lives in memory, so a new coordinator needs this. */
  readonly needsRebalance: boolean
}

export interface GroupsState {
  /** A group id is in at most one of the maps of groups. `groups` has the classic ones. */
  readonly groups: OrderedMap<string, ClassicGroup>
  readonly consumerGroups: OrderedMap<string, ConsumerGroup>
  readonly shareGroups: OrderedMap<string, ShareGroup>
  readonly streamsGroups: OrderedMap<string, StreamsGroup>
  readonly offsets: OrderedMap<string, GroupOffsets>
  /** By group id. Most groups have none. */
  readonly holds: OrderedMap<string, Holds>
  /** The pending offsets of open transactions, by producer id and then by `pendingKey`. */
  readonly transactions: OrderedMap<string, OrderedMap<string, PendingOffset>>
  /** The producer ids in `transactions` that have each `pendingKey`. */
  readonly pendingProducers: OrderedMap<string, readonly string[]>
}

export const emptyGroups: GroupsState = {
  groups: OrderedMap.empty(),
  consumerGroups: OrderedMap.empty(),
  shareGroups: OrderedMap.empty(),
  streamsGroups: OrderedMap.empty(),
  offsets: OrderedMap.empty(),
  holds: OrderedMap.empty(),
  transactions: OrderedMap.empty(),
  pendingProducers: OrderedMap.empty(),
}

export function committedOffset(
  state: GroupsState,
  groupId: string,
  topic: string,
  partition: number,
): CommittedOffset | undefined {
  return state.offsets.get(groupId)?.get(topic)?.get(partition)
}

/**
 * True if the offset belongs to a deleted topic whose name was reused. An offset stored without a topic id
 * never counts as such.
 *
 * The tombstone can be missing, because the coordinator may have been loading or leaderless when the topic
 * was deleted.
 */
export function isOfDeletedTopic({ topicId }: CommittedOffset, currentId: string | undefined): boolean {
  return currentId !== undefined && topicId !== ZERO_UUID && topicId !== currentId
}

/** It includes the group id's length, so that the keys of one group are adjacent, and no other group's have the same prefix. */
function pendingKeyPrefix(groupId: string): string {
  return `${groupId.length}/${groupId}/`
}

export function pendingKey(groupId: string, topic: string, partition: number): string {
  return `${pendingKeyPrefix(groupId)}${partition}/${topic}`
}

/** Whether an open transaction has written an offset of this partition for the group. */
export function hasPendingOffset(
  state: GroupsState,
  groupId: string,
  topic: string,
  partition: number,
): boolean {
  const { pendingProducers } = state
  return pendingProducers.size > 0 && pendingProducers.has(pendingKey(groupId, topic, partition))
}

/** Whether an open transaction has written any offset for the group. */
export function hasPendingOffsets(state: GroupsState, groupId: string): boolean {
  const prefix = pendingKeyPrefix(groupId)
  const [first] = state.pendingProducers.keys(prefix)
  return first?.startsWith(prefix) ?? false
}

/** A group id up to this length is exempt from `exceedsKeyLimit`. */
const ORDINARY_GROUP_ID_CHARACTERS = 512
/** The most characters that a longer group id may take up in the keys of all its offsets together. */
const LONG_GROUP_ID_CHARACTERS_MAX = 64 * 1024 * 1024

/**
 * Limits the number of offsets of a group with a very long id. Every offset's key repeats the group id, and one
 * decision writes all their tombstones when the group is deleted or expires.
 */
export function exceedsKeyLimit(state: GroupsState, groupId: string, addedCount: number): boolean {
  if (groupId.length <= ORDINARY_GROUP_ID_CHARACTERS) return false
  let count = addedCount
  for (const offsets of state.offsets.get(groupId)?.values() ?? []) count += offsets.size
  return count * groupId.length > LONG_GROUP_ID_CHARACTERS_MAX
}
