/**
 * Moves a running group past records, for `sluice group skip`.
 *
 * A consumer keeps its position in memory, and reads the committed offset only when it is assigned a partition. So the
 * partition's owner must give the partition up. Until it has, and while it finishes work from before, it may commit its old
 * position:
 *
 * 1. The operator moves the group from offset 37 to 38.
 * 2. The member commits 37 as it gives up its partitions.
 * 3. It is assigned the partition again, and would fail at offset 37 as before.
 *
 * So the offset record names the skip, and such a commit is ignored.
 */
import { errorCode } from '../../protocol/errors.ts'
import type { SkipRecordsRequest } from '../../protocol/extensions/group-lag.ts'
import type { Problem } from '../problem.ts'
import { type ClassicGroup, isEager } from './classic-group.ts'
import { assignedPartitions } from './consumer/classic-protocol.ts'
import { contains } from './consumer/partitions.ts'
import { removeMembers } from './consumer/remove-members.ts'
import type {
  GroupReply,
  GroupsContext,
  GroupsDecision,
  SkipRecordsCommand,
  TopicLookup,
} from './decision.ts'
import { draftOf, noChange, replyOnly, toDecision } from './draft.ts'
import { groupNotFound } from './group-type.ts'
import { prepareRebalance, rebalanceAfterRemoval, removeMember } from './rebalance.ts'
import type { OffsetRecord } from './record.ts'
import { findOffsetRecord, partitionCounts, positionRecord, type TopicPartition } from './start-offsets.ts'
import { exceedsKeyLimit, type GroupsState, hasPendingOffset } from './state.ts'

export function skipReply(token: number, problem: Problem): GroupReply {
  return { token, api: 'skip-records', body: { throttleTimeMs: 0, ...problem } }
}

function refusalOf(
  state: GroupsState,
  request: SkipRecordsRequest,
  { topics }: GroupsContext,
): Problem | null {
  const { groupId, topic, topicId, partition, fromOffset, toOffset } = request
  const refusal = (code: number, errorMessage: string): Problem => ({ errorCode: code, errorMessage })
  if (!state.groups.has(groupId) && !state.consumerGroups.has(groupId))
    return groupNotFound(state, groupId, 'consumer')
  if (fromOffset < 0n || toOffset <= fromOffset || exceedsKeyLimit(state, groupId, 1))
    return refusal(errorCode.INVALID_REQUEST, `Offsets ${fromOffset} to ${toOffset} cannot be skipped.`)
  if (topics.idOf(topic) !== topicId || !topics.hasPartition(topic, partition))
    return refusal(errorCode.INVALID_REQUEST, 'The topic has been deleted since its records were read.')
  // If that transaction commits, its results are written, but its older offset record would lose against the skip.
  if (hasPendingOffset(state, groupId, topic, partition))
    return refusal(errorCode.UNSTABLE_OFFSET_COMMIT, "An open transaction has written the group's offset.")
  return null
}

export function decideSkipRecords(
  state: GroupsState,
  { token, request }: SkipRecordsCommand,
  context: GroupsContext,
): GroupsDecision {
  const refusal = refusalOf(state, request, context)
  if (refusal !== null) return replyOnly(skipReply(token, refusal))

  const { groupId, topic, topicId, fromOffset, toOffset } = request
  const success = skipReply(token, { errorCode: errorCode.NONE, errorMessage: null })
  const stored = findOffsetRecord(state, groupId, request, context.topics)
  if (stored !== undefined && stored.offset >= toOffset) return replyOnly(success)
  // The caller has copied only these records. Earlier ones, as after a reset, would be lost.
  if (stored !== undefined && stored.offset >= 0n && stored.offset < fromOffset) {
    const errorMessage = `The group has moved back to offset ${stored.offset}.`
    return replyOnly(skipReply(token, { errorCode: errorCode.OFFSET_OUT_OF_RANGE, errorMessage }))
  }

  const classic = state.groups.get(groupId)
  const position = {
    offset: toOffset,
    topicId,
    metadata: stored?.metadata ?? '',
    partitionCount: stored?.partitionCount || partitionCounts(state, groupId, context.topics)(topic),
    skip: { fromOffset, generation: classic === undefined ? 0 : assignedGeneration(classic) },
  }
  const revocation = revoke(state, groupId, [request], context)
  return {
    ...revocation,
    records: [positionRecord(groupId, request, position, context.nowMs), ...revocation.records],
    replies: [...revocation.replies, success],
  }
}

/** The last generation whose members may have fetched the group's offsets. */
export function assignedGeneration({ phase, generation }: ClassicGroup): number {
  return phase === 'CompletingRebalance' ? generation - 1 : generation
}

/** Makes the owners of the partitions give them up. A rebalance repeats no record, so an owner is only removed if that is not enough. */
function revoke(
  state: GroupsState,
  groupId: string,
  partitions: readonly TopicPartition[],
  context: GroupsContext,
): GroupsDecision {
  const consumerGroup = state.consumerGroups.get(groupId)
  if (consumerGroup !== undefined) {
    const ids = partitions.map(({ topic, partition }) => ({
      topicId: context.topics.idOf(topic) ?? '',
      partition,
    }))
    const owners = [...consumerGroup.members.values()].filter(({ assigned }) =>
      ids.some((id) => contains(assigned, id)),
    )
    return removeMembers(consumerGroup, new Set(owners.map(({ id }) => id)), context)
  }

  const group = state.groups.get(groupId)
  const owners = (group?.stored?.members ?? [])
    .filter(({ assignment }) =>
      partitions.some(({ topic, partition }) => assignedPartitions(assignment).get(topic)?.has(partition)),
    )
    .flatMap(({ memberId }) => group?.members.get(memberId) ?? [])
  if (group === undefined || owners.length === 0) return noChange

  const draft = draftOf(group, context)
  if (!isEager(group)) {
    for (const owner of owners) removeMember(draft, owner, errorCode.UNKNOWN_MEMBER_ID)
    rebalanceAfterRemoval(draft)
  } else if (group.phase === 'Stable') prepareRebalance(draft)
  return toDecision(draft, group)
}

/** The partitions of a classic group whose owner may not know of a skip. */
export function unnoticedSkips(
  state: GroupsState,
  { id, generation, members }: ClassicGroup,
): TopicPartition[] {
  if (members.size === 0) return []
  return [...(state.offsets.get(id) ?? [])].flatMap(([topic, offsets]) =>
    [...offsets].flatMap(([partition, { skip }]) =>
      skip?.generation === generation ? { topic, partition } : [],
    ),
  )
}

/** A rebalance lives in memory, so a new coordinator starts it again. */
export function decideResumeSkips(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(groupId)
  return group === undefined ? noChange : revoke(state, groupId, unnoticedSkips(state, group), context)
}

/** A member of a later generation may seek back on purpose, so only its commits of a skipped offset are ignored. */
export function undoesSkip(
  state: GroupsState,
  { key, value }: OffsetRecord,
  generation: number,
  topics: TopicLookup,
): boolean {
  const stored = findOffsetRecord(state, key.group, key, topics)
  if (!stored?.skip || value.offset >= stored.offset) return false
  return value.offset >= stored.skip.fromOffset || (generation > 0 && generation <= stored.skip.generation)
}
