/**
 * Expires offsets, and deletes groups that have neither members nor offsets (KIP-211).
 *
 * Time alone expires offsets only if the operator or the commit has set a retention time. It counts from when the group became
 * empty, or from each commit in a simple group. In a stable consumer group, only offsets of unsubscribed topics expire.
 *
 * Otherwise a coordinator keeps a limited number of groups without members. Beyond that it deletes the longest idle ones, but none
 * within the default retention time.
 */

import { type ClassicGroup, subscribedTopics } from '../classic-group.ts'
import { type ConsumerGroup, subscribedTopicsOf } from '../consumer/consumer-group.ts'
import {
  type ExpiryPosition,
  type GroupEvent,
  type GroupsContext,
  type GroupsDecision,
  type IdleGroup,
  timerKey,
} from '../decision.ts'
import { noChange } from '../draft.ts'
import { holdsOf } from '../holds/holds.ts'
import type { GroupRecord } from '../record.ts'
import { NO_OFFSET } from '../start-offsets.ts'
import { type CommittedOffset, type GroupsState, hasPendingOffset, hasPendingOffsets } from '../state.ts'
import { consumedTopicsOf, type StreamsGroup } from '../streams/streams-group.ts'
import { offsetTombstone, tombstonesOf } from '../tombstones.ts'

interface Usage {
  /** The group has no members, and no client is joining it. */
  readonly isUnused: boolean
  /** When the retention time of an offset started, or null while the group still uses it. */
  retentionStart(topic: string, committed: CommittedOffset): number | null
}

/**
 * A decision ends with the group that reaches either limit, and a timer continues with the next. The limits are low, because all
 * coordinators of a broker take their step in the same turn of the event loop.
 */
const CHECKS_PER_DECISION_MAX = 1_000
const TOMBSTONES_PER_DECISION_MAX = 100
const OFFSETS_PER_WEIGHT = 10
const GROUP_WEIGHT_MAX = 100

export function decideExpireOffsets(
  state: GroupsState,
  context: GroupsContext,
  from?: ExpiryPosition,
): GroupsDecision {
  const records: GroupRecord[] = []
  const idleGroups = [...(from?.idleGroups ?? [])]
  let checkCount = 0

  for (const [typeIndex, groups] of [state.groups, state.consumerGroups, state.streamsGroups].entries()) {
    if (from !== undefined && from.typeIndex > typeIndex) continue
    for (const groupId of groups.keys(from?.typeIndex === typeIndex ? from.groupId : '')) {
      if (checkCount++ >= CHECKS_PER_DECISION_MAX || records.length >= TOMBSTONES_PER_DECISION_MAX)
        return continuing(records, { type: 'expire-offsets', from: { typeIndex, groupId, idleGroups } })

      const { tombstones, offsetCount, idle } = checkGroup(state, groupId, context)
      checkCount += offsetCount
      for (const tombstone of tombstones) records.push(tombstone)
      if (idle !== null) idleGroups.push(idle)
    }
  }

  // The groups that never committed have a limit of their own, so that throwaway groups do not displace the others.
  const kinds = Map.groupBy(idleGroups, ({ hasCommitted }) => hasCommitted)
  const groupIds = [...kinds.values()].flatMap((ofKind) => excessOf(ofKind, context))
  return continuing(records, groupIds.length === 0 ? null : { type: 'evict-groups', groupIds })
}

export function decideEvictGroups(
  state: GroupsState,
  groupIds: readonly string[],
  context: GroupsContext,
): GroupsDecision {
  const records: GroupRecord[] = []
  const evictedGroupIds: string[] = []
  for (const [index, groupId] of groupIds.entries()) {
    if (index >= CHECKS_PER_DECISION_MAX || records.length >= TOMBSTONES_PER_DECISION_MAX)
      return {
        ...continuing(records, { type: 'evict-groups', groupIds: groupIds.slice(index) }),
        evictedGroupIds,
      }

    // The group may have returned since the check.
    const { idle } = checkGroup(state, groupId, context)
    if (idle === null || !isPastRetention(idle.sinceMs, context)) continue
    for (const tombstone of tombstonesOf(state, groupId)) records.push(tombstone)
    evictedGroupIds.push(groupId)
  }
  return { ...noChange, records, evictedGroupIds }
}

function continuing(records: readonly GroupRecord[], command: GroupEvent | null): GroupsDecision {
  if (command === null) return { ...noChange, records }
  // A check that takes longer than the interval must reach the last group, so the next one does not replace its timer.
  const timer = { type: 'set', key: timerKey.expiry, delayMs: 0, command, keepsExisting: true } as const
  return { ...noChange, records, timers: [timer] }
}

/** The limit bounds memory, so a large group counts several times. The cap keeps one group from exceeding the limit alone. */
function weightOf({ offsetCount }: IdleGroup): number {
  return Math.min(Math.ceil(offsetCount / OFFSETS_PER_WEIGHT), GROUP_WEIGHT_MAX)
}

function excessOf(idleGroups: readonly IdleGroup[], context: GroupsContext): string[] {
  const totalWeight = idleGroups.reduce((sum, group) => sum + weightOf(group), 0)
  let excess = totalWeight - (context.config.idleGroupsMax ?? Number.POSITIVE_INFINITY)
  if (excess <= 0) return []

  const candidates = idleGroups
    .filter(({ sinceMs }) => isPastRetention(sinceMs, context))
    .sort((a, b) => a.sinceMs - b.sinceMs)
  const groupIds: string[] = []
  for (const group of candidates) {
    if (excess <= 0) break
    excess -= weightOf(group)
    groupIds.push(group.groupId)
  }
  return groupIds
}

interface GroupCheck {
  readonly tombstones: readonly GroupRecord[]
  readonly offsetCount: number
  /** Null unless the group stays, and has no members. */
  readonly idle: IdleGroup | null
}

function checkGroup(state: GroupsState, groupId: string, context: GroupsContext): GroupCheck {
  const usage = usageOf(state, groupId)
  const tombstones: GroupRecord[] = []
  let offsetCount = 0
  let hasCommitted = false
  let lastUsedMs: number | null = null
  for (const [topic, partitions] of state.offsets.get(groupId) ?? [])
    for (const [partition, committed] of partitions) {
      offsetCount++
      hasCommitted ||= committed.offset >= 0n
      const sinceMs = usage.retentionStart(topic, committed)
      const isExpired =
        hasExpired(committed, sinceMs, context) || isOfLongDeletedTopic(topic, committed, context)
      if (isExpired && !hasPendingOffset(state, groupId, topic, partition))
        tombstones.push(offsetTombstone(groupId, topic, partition))
      // A record without a position is no reason to keep a group.
      else if (committed.offset !== NO_OFFSET || committed.startOffset !== NO_OFFSET)
        lastUsedMs = Math.max(lastUsedMs ?? 0, sinceMs ?? context.nowMs)
    }

  if (!usage.isUnused || hasPendingOffsets(state, groupId)) return { tombstones, offsetCount, idle: null }
  if (lastUsedMs === null) return { tombstones: [...tombstonesOf(state, groupId)], offsetCount, idle: null }
  return { tombstones, offsetCount, idle: { groupId, sinceMs: lastUsedMs, offsetCount, hasCommitted } }
}

function isPastRetention(sinceMs: number, { nowMs, config }: GroupsContext): boolean {
  return sinceMs + config.offsetsRetentionMs <= nowMs
}

/** A deleted topic leaves a start offset for its successor, which may never be created. */
function isOfLongDeletedTopic(topic: string, stored: CommittedOffset, context: GroupsContext): boolean {
  const isAbsent = context.topics.idOf(topic) === undefined
  return isAbsent && stored.offset === NO_OFFSET && isPastRetention(stored.commitTimestampMs, context)
}

function hasExpired(
  { expireTimestampMs }: CommittedOffset,
  sinceMs: number | null,
  context: GroupsContext,
): boolean {
  if (sinceMs === null) return false
  if (expireTimestampMs >= 0) return expireTimestampMs <= context.nowMs
  return context.config.idleGroupsMax === null && isPastRetention(sinceMs, context)
}

const IN_USE: Usage = { isUnused: false, retentionStart: () => null }

function usageOf(state: GroupsState, groupId: string): Usage {
  // An operator means to resume a paused group.
  if (holdsOf(state, groupId).pauses.length > 0) return IN_USE
  const classic = state.groups.get(groupId)
  if (classic !== undefined) return classicUsage(classic)
  const consumer = state.consumerGroups.get(groupId)
  if (consumer !== undefined) return consumerUsage(consumer, subscribedTopicsOf(consumer))
  const streams = state.streamsGroups.get(groupId)
  if (streams !== undefined) return consumerUsage(streams, consumedTopicsOf(streams))
  return IN_USE
}

function classicUsage(group: ClassicGroup): Usage {
  const subscribed = group.phase === 'Stable' ? subscribedTopics(group) : null
  return {
    isUnused: group.phase === 'Empty' && group.pendingMembers.size === 0,
    retentionStart(topic, { commitTimestampMs }) {
      if (group.protocolType === null) return commitTimestampMs
      // A commit made after the group became empty counts from its own timestamp.
      if (group.phase === 'Empty')
        return Math.max(group.stateChangedMs ?? commitTimestampMs, commitTimestampMs)
      return subscribed === null || subscribed.has(topic) ? null : commitTimestampMs
    },
  }
}

/**
 * In an empty group, retention starts no earlier than when the last member left. Kafka counts from the commit even
 * then, which can expire the offsets of an idle topic while the consumers restart.
 */
function consumerUsage(group: ConsumerGroup | StreamsGroup, subscribed: ReadonlySet<string>): Usage {
  const isUnused = group.members.size === 0
  return {
    isUnused,
    retentionStart(topic, { commitTimestampMs }) {
      if (isUnused) return Math.max(group.assignedMs, commitTimestampMs)
      return subscribed.has(topic) ? null : commitTimestampMs
    },
  }
}
