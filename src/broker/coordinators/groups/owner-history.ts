/** Remembers which members gave up a partition without advancing in it, and since when each group has had members. */
import type { TopicPartition } from '../../../common/partitions.ts'
import { type GroupChangeEvent, membersOf } from '../../../coordination/explain/group-changes.ts'
import type { Departure } from '../../../coordination/explain/progress.ts'
import type { GroupsContext } from '../../../coordination/groups/decision.ts'
import { assignmentOf, NO_OFFSET } from '../../../coordination/groups/start-offsets.ts'
import { committedOffset, type GroupsState } from '../../../coordination/groups/state.ts'
import { EventHistory } from '../../../runtime/history/event-history.ts'

const TIMEOUTS: readonly string[] = ['session-timeout', 'poll-timeout', 'rebalance-timeout']

type StoredDeparture = Omit<Departure, 'ageMs'> & { readonly timeMs: number; readonly offset: bigint }

function keyOf(groupId: string, { topic, partition }: TopicPartition): string {
  return `${partition} ${topic} ${groupId}`
}

function offsetOf(state: GroupsState, groupId: string, { topic, partition }: TopicPartition): bigint {
  return committedOffset(state, groupId, topic, partition)?.offset ?? NO_OFFSET
}

export class OwnerHistory {
  readonly #departures = new EventHistory<StoredDeparture>()
  readonly #firstJoinsMs = new EventHistory<number>()

  /** `before` is the state that the change applied to. */
  onChange(change: GroupChangeEvent, before: GroupsState, { topics, nowMs }: GroupsContext): void {
    const { groupId, memberId, cause } = change
    const members = membersOf(before, groupId)
    if (members.size === 0) {
      this.#firstJoinsMs.delete(groupId)
      this.#firstJoinsMs.add(groupId, nowMs)
    }

    const member = members.get(memberId)
    const hasTimedOut = TIMEOUTS.includes(cause)
    if (member === undefined || !(hasTimedOut || cause === 'member-left')) return
    const { clientId, clientHost } = member
    for (const id of assignmentOf(before, groupId, memberId, topics)) {
      const key = keyOf(groupId, id)
      const offset = offsetOf(before, groupId, id)
      if (this.#departures.of(key)[0]?.offset !== offset) this.#departures.delete(key)
      this.#departures.add(key, { clientId, clientHost, hasTimedOut, offset, timeMs: nowMs })
    }
  }

  /** The departures at the group's present offset, oldest first. */
  departuresFrom(state: GroupsState, groupId: string, id: TopicPartition, nowMs: number): Departure[] {
    const departures = this.#departures.of(keyOf(groupId, id))
    if (departures[0]?.offset !== offsetOf(state, groupId, id)) return []
    return departures.map((one) => ({ ...one, ageMs: nowMs - one.timeMs }))
  }

  /** Infinite if the group has had members for as long as this broker remembers. */
  occupiedMs(groupId: string, nowMs: number): number {
    return nowMs - (this.#firstJoinsMs.of(groupId)[0] ?? Number.NEGATIVE_INFINITY)
  }
}
