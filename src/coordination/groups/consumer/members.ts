/** Adds, updates and replaces the members of a consumer group, whichever protocol they use. */
import { assert } from '../../../common/assert.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Problem } from '../../problem.ts'
import { hasSameProtocols } from '../classic-group.ts'
import { type Holds, holdsRecord, isMoved, isPaused, movedPartitions, withMoved } from '../holds/holds.ts'
import { cancelTimers, write } from '../record-draft.ts'
import {
  type ConsumerGroup,
  type ConsumerMember,
  JOIN_EPOCH,
  type MemberMetadata,
  staticMember,
} from './consumer-group.ts'
import type { ConsumerDraft } from './draft.ts'
import { contains, filter, noPartitions, type PartitionSet } from './partitions.ts'
import { reconcile } from './reconcile.ts'
import { currentAssignmentRecord, memberMetadataRecord, memberTombstones, targetRecord } from './records.ts'
import { resolveRegex, updateGroupEpoch, updateTargetAssignment } from './target-assignment.ts'

/** Kafka's default of `consumer.assignment.interval.ms`. */
const STEADY_ASSIGNMENT_MS = 1_000

/** Finds a member. If the request has an instance id, the member must be that instance's current one. */
export function findMember(
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null,
): ConsumerMember | Problem {
  const unknown = (errorMessage: string): Problem => ({
    errorCode: errorCode.UNKNOWN_MEMBER_ID,
    errorMessage,
  })
  if (instanceId === null)
    return group.members.get(memberId) ?? unknown(`Member ${memberId} is not a member of group ${group.id}.`)
  const member = staticMember(group, instanceId)
  if (member === undefined) return unknown(`Instance id ${instanceId} is unknown.`)
  if (member.id === memberId) return member
  return {
    errorCode: errorCode.FENCED_INSTANCE_ID,
    errorMessage: `Static member ${memberId} with instance id ${instanceId} was fenced by member ${member.id}.`,
  }
}

export function deleteMember(draft: ConsumerDraft, memberId: string): void {
  write(draft, ...memberTombstones(draft.group.id, memberId))
  cancelTimers(draft, memberId)
}

/** Gives the partitions of a static member to its new incarnation, without a new group epoch. */
export function replaceStaticMember(
  draft: ConsumerDraft,
  former: ConsumerMember,
  memberId: string,
): ConsumerMember {
  const { id: groupId, targets } = draft.group
  // The empty `assignmentEpochs` are stored as 0, so the new incarnation can commit offsets for these partitions at any
  // of its member epochs.
  const member = {
    ...former,
    id: memberId,
    epoch: JOIN_EPOCH,
    previousEpoch: JOIN_EPOCH,
    assignmentEpochs: new Map(),
  }
  deleteMember(draft, former.id)
  write(
    draft,
    memberMetadataRecord(groupId, member),
    targetRecord(groupId, memberId, targets.get(former.id) ?? noPartitions),
    currentAssignmentRecord(groupId, member),
  )
  return member
}

export interface MemberUpdate {
  readonly metadata: MemberMetadata
  /** Null if the member did not report its partitions. */
  readonly owned: PartitionSet | null
  readonly mayDescribe: (topic: string) => boolean
  readonly needsSteadyAssignment?: boolean
  readonly holds: Holds
}

/** Stores what a heartbeat or a join reports, updates the target assignment, and reconciles the member with it. */
export function updateMember(
  draft: ConsumerDraft,
  before: ConsumerMember,
  { metadata, owned, mayDescribe, needsSteadyAssignment, holds }: MemberUpdate,
): ConsumerMember {
  const groupId = draft.group.id
  const member = { ...before, ...metadata }
  const isChanged = !draft.group.members.has(member.id) || !hasSameSubscription(before, member)
  if (isChanged || !hasSameDetails(before, member)) write(draft, memberMetadataRecord(groupId, member))

  const hasOtherTopics = member.regex !== '' && resolveRegex(draft, member.regex, mayDescribe)
  updateGroupEpoch(draft, isChanged || hasOtherTopics)
  const isTooSoon = Math.abs(draft.context.nowMs - draft.group.assignedMs) < STEADY_ASSIGNMENT_MS
  if (!(needsSteadyAssignment && isTooSoon)) updateTargetAssignment(draft)
  const { topics } = draft.context
  // A new incarnation of a static member inherits an assignment, but has read none of its offsets.
  const read = member.epoch === JOIN_EPOCH ? noPartitions : member.assigned
  const reconciled = reconcile(draft.group, member, owned, {
    isPaused: ({ topicId }) => isPaused(holds, topics.nameOf(topicId) ?? ''),
    isMoved: (id) => contains(read, id) && isMoved(holds, { ...id, topic: topics.nameOf(id.topicId) ?? '' }),
  })
  assert(reconciled.epoch !== JOIN_EPOCH, 'a member that has joined has an epoch')
  if (reconciled === member) return member
  releaseMoved(
    draft,
    holds,
    filter(reconciled.assigned, (one) => !contains(read, one)),
  )
  write(draft, currentAssignmentRecord(groupId, reconciled))
  return reconciled
}

/** The member reads the offsets of the partitions that it has gained, so their moves are complete. */
function releaseMoved({ group, context, records }: ConsumerDraft, holds: Holds, gained: PartitionSet): void {
  const moved = movedPartitions(holds)
  const remaining = moved.filter(({ topic, partition }) => {
    const topicId = context.topics.idOf(topic)
    return topicId !== undefined && !contains(gained, { topicId, partition })
  })
  if (remaining.length < moved.length) records.push(holdsRecord(group.id, withMoved(holds, remaining)))
}

function hasSameSubscription(a: MemberMetadata, b: MemberMetadata): boolean {
  const hasSameNames =
    a.topicNames.length === b.topicNames.length && a.topicNames.every((name, at) => name === b.topicNames[at])
  return hasSameNames && a.regex === b.regex && a.serverAssignor === b.serverAssignor
}

function hasSameDetails(a: MemberMetadata, b: MemberMetadata): boolean {
  const fields = ['instanceId', 'rackId', 'clientId', 'clientHost', 'rebalanceTimeoutMs'] as const
  if (fields.some((field) => a[field] !== b[field])) return false
  if (a.classic === null || b.classic === null) return a.classic === b.classic
  return (
    a.classic.sessionTimeoutMs === b.classic.sessionTimeoutMs &&
    hasSameProtocols(a.classic, b.classic.protocols)
  )
}
