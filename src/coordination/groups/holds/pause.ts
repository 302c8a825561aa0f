/** Pauses and resumes a group, for `sluice group pause` and `resume`. */
import type { TopicPartition } from '../../../common/partitions.ts'
import type { Pause } from '../../../protocol/stored/groups/holds.ts'
import { invalidRequest, isProblem, type Problem } from '../../problem.ts'
import { subscribedTopics } from '../classic-group.ts'
import { subscribedTopicsOf } from '../consumer/consumer-group.ts'
import type { GroupsContext, GroupsDecision, PauseGroupCommand, TopicLookup } from '../decision.ts'
import { noChange, replyOnly } from '../draft.ts'
import type { GroupsState } from '../state.ts'
import { enforceHolds, holdReply, rebalanceIfStable, whyUnholdable } from './enforce.ts'
import { holdsOf, holdsRecord, isPaused, nextHoldsTimer } from './holds.ts'

const PAUSES_MAX = 1_000
const DURATION_MS_MAX = 366n * 86_400_000n

function withPauses(
  before: readonly Pause[],
  { request, principal, clientHost }: PauseGroupCommand,
  { topics, nowMs }: GroupsContext,
): readonly Pause[] | Problem {
  const { durationMs } = request
  const missing = request.topics.find((topic) => topics.idOf(topic) === undefined)
  if (missing !== undefined) return invalidRequest(`Topic ${missing} does not exist.`)
  if (durationMs > DURATION_MS_MAX) return invalidRequest('A pause with a time limit lasts at most a year.')

  const sinceMs = BigInt(nowMs)
  const untilMs = durationMs < 0n ? -1n : sinceMs + durationMs
  const named = new Set(request.topics.length === 0 ? [null] : request.topics)
  const pauses = [
    ...before.filter(({ topic }) => !named.has(topic)),
    ...Array.from(named, (topic) => ({ topic, principal, clientHost, sinceMs, untilMs })),
  ]
  return pauses.length > PAUSES_MAX ? invalidRequest(`A group has at most ${PAUSES_MAX} pauses.`) : pauses
}

function withoutPauses(before: readonly Pause[], { request }: PauseGroupCommand): readonly Pause[] | Problem {
  if (request.topics.length === 0) return []
  if (before.some(({ topic }) => topic === null))
    return invalidRequest('The whole group is paused, so resume it without naming topics.')
  const named = new Set<string | null>(request.topics)
  return before.filter(({ topic }) => !named.has(topic))
}

/** A rebalance is needed only if other topics are paused than before. */
function changePauses(
  state: GroupsState,
  groupId: string,
  pauses: readonly Pause[],
  context: GroupsContext,
): GroupsDecision {
  const before = holdsOf(state, groupId)
  const holds = { ...before, pauses }
  const topicsOf = (all: readonly Pause[]) => new Set(all.map(({ topic }) => topic))
  if (topicsOf(pauses).symmetricDifference(topicsOf(before.pauses)).size > 0)
    return enforceHolds(state, groupId, holds, context)
  if (pauses.length === 0) return noChange
  const timers = [nextHoldsTimer(groupId, holds, context.nowMs)]
  return { ...noChange, records: [holdsRecord(groupId, holds)], timers }
}

export function decidePauseGroup(
  state: GroupsState,
  command: PauseGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { token, request } = command
  const { groupId } = request
  const before = holdsOf(state, groupId).pauses
  // A pause can always be ended, whatever members have joined since.
  const refusal = request.isPaused || before.length === 0 ? whyUnholdable(state, groupId) : null
  const pauses =
    refusal ?? (request.isPaused ? withPauses(before, command, context) : withoutPauses(before, command))
  if (isProblem(pauses)) return replyOnly(holdReply(token, pauses))

  const decision = changePauses(state, groupId, pauses, context)
  return { ...decision, replies: [...decision.replies, holdReply(token, null)] }
}

/** Ends the pauses whose time is over, and starts a rebalance that the holds still need. */
export function decideCheckHolds(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): GroupsDecision {
  const holds = holdsOf(state, groupId)
  const pauses = holds.pauses.filter(({ untilMs }) => untilMs < 0n || untilMs > context.nowMs)
  if (pauses.length < holds.pauses.length) return changePauses(state, groupId, pauses, context)

  // The first assignment of a group without members applies the holds.
  const group = state.groups.get(groupId)
  const needsRebalance = holds.needsRebalance && (group?.members.size ?? 0) > 0
  const rebalance = needsRebalance ? rebalanceIfStable(group, context) : noChange
  const timer = nextHoldsTimer(groupId, { ...holds, needsRebalance }, context.nowMs)
  return { ...rebalance, timers: [...rebalance.timers, timer] }
}

/** The partitions that the members would have without a pause. */
export function pausedPartitions(state: GroupsState, groupId: string, topics: TopicLookup): TopicPartition[] {
  const holds = holdsOf(state, groupId)
  if (holds.pauses.length === 0) return []
  const classic = state.groups.get(groupId)
  const consumer = state.consumerGroups.get(groupId)
  const subscribed = classic ? subscribedTopics(classic) : consumer && subscribedTopicsOf(consumer)
  return [...(subscribed ?? [])]
    .filter((topic) => isPaused(holds, topic))
    .flatMap((topic) =>
      Array.from({ length: topics.partitionCount(topic) }, (_, partition) => ({ topic, partition })),
    )
}
