/**
 * What an operator keeps from a group's members. The coordinator leaves these partitions out of the assignments, so it needs no
 * knowledge of whose fetch is whose.
 *
 * - A **paused** topic stays out until the pause ends.
 * - A **moved** partition has a new offset. A consumer reads the offset only when it is assigned the partition, so it stays out until
 *   its owner has given it up.
 */
import type { TopicPartition } from '../../../common/partitions.ts'
import type { GroupHoldsValue } from '../../../protocol/stored/groups/holds.ts'
import { type TimerChange, timerKey } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import type { GroupsState, Holds } from '../state.ts'

export type { Holds }

export const noHolds: Holds = { pauses: [], moved: new Map(), needsRebalance: false }

/** A cooperative member rejoins by itself when it has lost partitions. Any other gets another rebalance after this time. */
const REBALANCE_RETRY_MS = 5_000
/** The wall clock may be set while a timer runs. */
const EXPIRY_CHECK_MS_MAX = 60_000

export function holdsOf(state: GroupsState, groupId: string): Holds {
  return state.holds.get(groupId) ?? noHolds
}

export function isPaused({ pauses }: Holds, topic: string): boolean {
  return pauses.some((pause) => (pause.topic ?? topic) === topic)
}

export function isMoved({ moved }: Holds, { topic, partition }: TopicPartition): boolean {
  return moved.get(topic)?.has(partition) ?? false
}

export function movedPartitions({ moved }: Holds): TopicPartition[] {
  return [...moved].flatMap(([topic, partitions]) =>
    Array.from(partitions, (partition) => ({ topic, partition })),
  )
}

export function withMoved(holds: Holds, partitions: readonly TopicPartition[]): Holds {
  const moved = new Map<string, Set<number>>()
  for (const { topic, partition } of partitions)
    moved.getOrInsertComputed(topic, () => new Set()).add(partition)
  return { ...holds, moved }
}

export function storedHolds({ pauses, moved, needsRebalance }: GroupHoldsValue): Holds {
  return {
    pauses,
    moved: new Map(moved.map(({ topic, partitions }) => [topic, new Set(partitions)])),
    needsRebalance,
  }
}

/** A tombstone if nothing is left. */
export function holdsRecord(groupId: string, { pauses, moved, needsRebalance }: Holds): GroupRecord {
  const isEmpty = pauses.length === 0 && moved.size === 0 && !needsRebalance
  const topics = Array.from(moved, ([topic, partitions]) => ({ topic, partitions: [...partitions] }))
  return {
    type: 'GroupHolds',
    key: { groupId },
    value: isEmpty ? null : { pauses, moved: topics, needsRebalance },
  }
}

export function holdsTimer(groupId: string, delayMs: number): TimerChange {
  return { type: 'set', key: timerKey.holds(groupId), delayMs, command: { type: 'check-holds', groupId } }
}

/** The timer for the next rebalance that the holds need, or for the end of a pause. */
export function nextHoldsTimer(groupId: string, holds: Holds, nowMs: number): TimerChange {
  const delays = holds.pauses.flatMap(({ untilMs }) => (untilMs < 0n ? [] : Number(untilMs) - nowMs))
  if (holds.needsRebalance) delays.push(REBALANCE_RETRY_MS)
  if (delays.length === 0) return { type: 'cancel', key: timerKey.holds(groupId) }
  return holdsTimer(groupId, Math.max(0, Math.min(EXPIRY_CHECK_MS_MAX, ...delays)))
}
