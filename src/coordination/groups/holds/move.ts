/**
 * Moves a running group, for `sluice group reset` and `skip`.
 *
 * Until the owner of a partition has given it up, it may commit its old position:
 *
 * 1. The operator moves the group from offset 90 to 20.
 * 2. The member commits 95 as it gives up its partitions.
 * 3. It is assigned the partition again, and would go on at 95.
 *
 * So the holds name the partition, and such a commit is ignored.
 */
import type { TopicPartition } from '../../../common/partitions.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { MoveGroupRequest } from '../../../protocol/extensions/groups/group-holds.ts'
import { membersOf } from '../../explain/group-changes.ts'
import { invalidRequest, type Problem } from '../../problem.ts'
import type { GroupsContext, GroupsDecision, MoveGroupCommand, TopicLookup } from '../decision.ts'
import { noChange, replyOnly } from '../draft.ts'
import { groupNotFound } from '../group-type.ts'
import type { OffsetRecord } from '../record.ts'
import { findOffsetRecord, partitionCounts, positionRecord } from '../start-offsets.ts'
import { exceedsKeyLimit, type GroupsState, hasPendingOffset } from '../state.ts'
import { offsetTombstone } from '../tombstones.ts'
import { enforceHolds, holdReply, ownedPartitions, whyUnholdable } from './enforce.ts'
import { holdsOf, isMoved, movedPartitions, noHolds, withMoved } from './holds.ts'

interface Move extends TopicPartition {
  readonly topicId: string
  readonly fromOffset: bigint
  readonly toOffset: bigint
}

/** If the request repeats a partition, its last entry counts. */
function movesOf({ topics }: MoveGroupRequest): Move[] {
  const moves = topics.flatMap(({ topic, topicId, partitions }) =>
    partitions.map((one) => ({ ...one, topic, topicId })),
  )
  return [...new Map(moves.map((move) => [`${move.partition} ${move.topic}`, move])).values()]
}

function groupRefusal(state: GroupsState, groupId: string, moveCount: number): Problem | null {
  if (!state.groups.has(groupId) && !state.consumerGroups.has(groupId))
    return groupNotFound(state, groupId, 'consumer')
  if (exceedsKeyLimit(state, groupId, moveCount)) return invalidRequest('The group has too many offsets.')
  return membersOf(state, groupId).size > 0 ? whyUnholdable(state, groupId) : null
}

function moveRefusal(state: GroupsState, groupId: string, move: Move, topics: TopicLookup): Problem | null {
  const { topic, topicId, partition, fromOffset, toOffset } = move
  if (toOffset < fromOffset || fromOffset < -1n)
    return invalidRequest(`Offsets ${fromOffset} to ${toOffset} cannot be passed.`)
  if (topics.idOf(topic) !== topicId || !topics.hasPartition(topic, partition))
    return invalidRequest(`Topic ${topic} has been deleted since its records were read.`)
  if (fromOffset < 0n) return null

  // If that transaction commits, its results are written, but its older offset record would lose against the move.
  if (hasPendingOffset(state, groupId, topic, partition)) {
    const errorMessage = "An open transaction has written the group's offset."
    return { errorCode: errorCode.UNSTABLE_OFFSET_COMMIT, errorMessage }
  }
  // The caller has copied or counted only the records from `fromOffset` on.
  const { offset = -1n } = findOffsetRecord(state, groupId, move, topics) ?? {}
  if (offset < 0n || offset >= fromOffset) return null
  const errorMessage = `The group has moved back to offset ${offset} of ${topic}-${partition}.`
  return { errorCode: errorCode.OFFSET_OUT_OF_RANGE, errorMessage }
}

/** Makes the owners of the partitions read their offsets again. */
export function reassignMoved(
  state: GroupsState,
  groupId: string,
  isAffected: (id: TopicPartition) => boolean,
  context: GroupsContext,
): GroupsDecision {
  const owned = ownedPartitions(state, groupId, context.topics).filter(isAffected)
  if (owned.length === 0) return noChange
  const holds = holdsOf(state, groupId)
  return enforceHolds(state, groupId, withMoved(holds, [...movedPartitions(holds), ...owned]), context)
}

export function decideMoveGroup(
  state: GroupsState,
  { token, request }: MoveGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const { groupId } = request
  const { topics, nowMs } = context
  const requested = movesOf(request)
  const refusal =
    groupRefusal(state, groupId, requested.length) ??
    requested.map((move) => moveRefusal(state, groupId, move, topics)).find((one) => one !== null)
  if (refusal) return replyOnly(holdReply(token, refusal))

  const storedOf = (move: Move) => findOffsetRecord(state, groupId, move, topics)
  const moves = requested.filter(
    (move) => move.fromOffset < 0n || (storedOf(move)?.offset ?? -1n) < move.toOffset,
  )
  const firstCountOf = partitionCounts(state, groupId, topics)
  const records = moves.map((move) => {
    const { topic, topicId, partition, fromOffset, toOffset: offset } = move
    if (offset < 0n) return offsetTombstone(groupId, topic, partition)
    const stored = storedOf(move)
    // A member that has yet to learn of a rewind is ahead of every offset that the group has had since.
    const isForward =
      fromOffset >= 0n && !(isMoving(state, groupId, move) && (stored?.skippedFrom ?? -1n) < 0n)
    const skippedFrom = isForward ? (request.isSkip ? fromOffset : offset) : -1n
    const kept = {
      metadata: stored?.metadata ?? '',
      partitionCount: stored?.partitionCount || firstCountOf(topic),
    }
    return positionRecord(groupId, move, { offset, topicId, skippedFrom, ...kept }, nowMs)
  })

  // The holds come first. If a crash keeps only them, the group rebalances for nothing.
  const changed = withMoved(noHolds, moves)
  const reassignment = reassignMoved(state, groupId, (id) => isMoved(changed, id), context)
  return {
    ...reassignment,
    records: [...reassignment.records, ...records],
    replies: [...reassignment.replies, holdReply(token, null)],
  }
}

/** Whether a member may still have its position from before a move. */
export function isMoving(state: GroupsState, groupId: string, id: TopicPartition): boolean {
  return isMoved(holdsOf(state, groupId), id) && membersOf(state, groupId).size > 0
}

/**
 * After a move forward, a commit beyond it counts, because those records have been handled. A member that knows of the move may seek
 * back on purpose, so only its commits of a skipped record's offset are ignored.
 */
export function undoesMove(state: GroupsState, { key, value }: OffsetRecord, topics: TopicLookup): boolean {
  const isUnaware = isMoving(state, key.group, key)
  const stored = findOffsetRecord(state, key.group, key, topics)
  if (stored === undefined || stored.skippedFrom < 0n) return isUnaware
  return value.offset < stored.offset && (isUnaware || value.offset >= stored.skippedFrom)
}
