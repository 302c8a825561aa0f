/**
 * Recognizes a group that one process has used and left. A service that takes a new group id at each start leaves one behind each time.
 *
 * The coordinator sees the same of a service that has been started once and is down now, so the id must look generated too. The result
 * only chooses what is reported.
 */
import type { GroupsState } from '../groups/state.ts'
import { membersOf } from './group-changes.ts'

/** A member raises it when it joins and when it leaves. The rest allows for a rebalance, as when a topic grows. */
const GENERATION_MAX = 3
const GENERATED_IDS: readonly RegExp[] = [
  // A UUID, a hash, a time or a random number
  /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{16}|\d{10}/i,
  // Random letters and digits, as in a pod's name
  /\d[a-z]{1,5}\d{1,4}[a-z]{1,5}\d/i,
  /^(console|perf)-consumer-\d+$/,
]

export function isDiscarded(state: GroupsState, groupId: string): boolean {
  if (membersOf(state, groupId).size > 0 || state.holds.get(groupId)?.pauses.length) return false
  const generation = state.groups.get(groupId)?.generation ?? state.consumerGroups.get(groupId)?.epoch ?? 0
  // A group in generation 0 has never had a member, so its consumers may be running.
  return (
    generation > 0 && generation <= GENERATION_MAX && GENERATED_IDS.some((pattern) => pattern.test(groupId))
  )
}
