/** ShareGroupHeartbeat, version 1: joins, stays in or leaves a share group. A null field means "unchanged". */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponseInput,
} from '../../../protocol/messages/share-group-heartbeat.ts'
import { coordinationLimits } from '../../limits.ts'
import { boundedMessage, invalidRequest, isProblem, type Problem } from '../../problem.ts'
import { JOIN_EPOCH, LEAVE_EPOCH } from '../consumer/consumer-group.ts'
import { filter, isSameSet, noPartitions, toList } from '../consumer/partitions.ts'
import type {
  GroupReply,
  GroupsContext,
  GroupsDecision,
  ShareGroupHeartbeatCommand,
  TopicLookup,
} from '../decision.ts'
import { replyOnly } from '../draft.ts'
import { fencedEpoch, groupFull, groupNotFound, groupTypeOf, unknownMember } from '../group-type.ts'
import { type Holds, holdsOf, isPaused } from '../holds/holds.ts'
import { hashOf } from '../metadata-hash.ts'
import { cancelTimers, finish, heartbeatIntervalMs, sessionTimeout, write } from '../record-draft.ts'
import type { GroupsState } from '../state.ts'
import { assignShared } from './assignor.ts'
import {
  assignmentEpochRecord,
  currentAssignmentRecord,
  groupEpochRecord,
  memberMetadataRecord,
  memberTombstones,
  type ShareDraft,
  shareDraft,
  targetRecord,
} from './records.ts'
import { newShareGroup, newShareMember, type ShareGroup, type ShareMember } from './share-group.ts'
import { initializeNewPartitions, resumeTimer } from './share-state.ts'

type Command = ShareGroupHeartbeatCommand

function reply({ token }: Command, body: ShareGroupHeartbeatResponseInput): GroupReply {
  return { token, api: 'share-group-heartbeat', body }
}

export function shareHeartbeatError(problem: Problem): ShareGroupHeartbeatResponseInput {
  return {
    throttleTimeMs: 0,
    ...problem,
    errorMessage: boundedMessage(problem.errorMessage),
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
  }
}

export function decideShareGroupHeartbeat(
  state: GroupsState,
  command: Command,
  context: GroupsContext,
): GroupsDecision {
  const message = invalidRequestMessage(command.request)
  const outcome = message === null ? route(state, command, context) : invalidRequest(message)
  return isProblem(outcome) ? replyOnly(reply(command, shareHeartbeatError(outcome))) : outcome
}

function invalidRequestMessage({
  groupId,
  memberId,
  memberEpoch,
  rackId,
  subscribedTopicNames,
}: ShareGroupHeartbeatRequest): string | null {
  const lengthMax = coordinationLimits.shareMemberIdLengthMax
  if (memberId.trim() === '') return "MemberId can't be empty."
  if (memberId.length > lengthMax) return `MemberId can't be longer than ${lengthMax} characters.`
  if (groupId.trim() === '') return "GroupId can't be empty."
  if (rackId?.trim() === '') return "RackId can't be empty."
  if (memberEpoch < LEAVE_EPOCH) return 'MemberEpoch is invalid.'
  if (memberEpoch === JOIN_EPOCH && !subscribedTopicNames?.length)
    return 'SubscribedTopicNames must be set in first request.'
  return null
}

function route(state: GroupsState, command: Command, context: GroupsContext): GroupsDecision | Problem {
  const { groupId, memberId, memberEpoch } = command.request
  const isNew = memberEpoch === JOIN_EPOCH && groupTypeOf(state, groupId) === undefined
  const group = isNew ? newShareGroup(groupId) : state.shareGroups.get(groupId)
  if (group === undefined)
    return groupNotFound(state, groupId, 'share', memberEpoch === LEAVE_EPOCH ? 'Group' : 'Share group')
  const member = group.members.get(memberId)
  const holds = holdsOf(state, groupId)
  if (member === undefined) {
    if (memberEpoch !== JOIN_EPOCH) return unknownMember(groupId, memberId)
    if (group.members.size >= context.share.groupSizeMax)
      return groupFull('share', context.share.groupSizeMax)
    return heartbeat(shareDraft(group, context), newShareMember(memberId), command, holds)
  }
  if (memberEpoch === LEAVE_EPOCH) {
    const body = {
      throttleTimeMs: 0,
      errorCode: errorCode.NONE,
      memberId,
      memberEpoch,
      heartbeatIntervalMs: 0,
    }
    return finish(removeShareMember(group, memberId, context), reply(command, body))
  }
  // A member sends its previous epoch if a response was lost.
  if (![JOIN_EPOCH, member.epoch, member.previousEpoch].includes(memberEpoch))
    return fencedEpoch('share', memberEpoch, member.epoch)
  return heartbeat(shareDraft(group, context), member, command, holds)
}

function heartbeat(draft: ShareDraft, before: ShareMember, command: Command, holds: Holds): GroupsDecision {
  const { request, clientId, clientHost } = command
  const { groupId, subscribedTopicNames: names } = request
  const { share, topics } = draft.context
  const topicNames = names === null ? before.topicNames : [...new Set(names)].sort()
  let member: ShareMember = {
    ...before,
    rackId: request.rackId ?? before.rackId,
    clientId,
    clientHost,
    topicNames,
  }

  const isChanged =
    !draft.group.members.has(member.id) || JSON.stringify(topicNames) !== JSON.stringify(before.topicNames)
  if (
    isChanged ||
    member.rackId !== before.rackId ||
    clientId !== before.clientId ||
    clientHost !== before.clientHost
  )
    write(draft, memberMetadataRecord(groupId, member))

  const subscribed = subscribedPartitionCounts(draft.group, topics)
  updateGroupEpoch(draft, subscribed, isChanged)
  updateTargetAssignment(draft)
  const { assignmentEpoch, targets } = draft.group
  if (member.epoch !== assignmentEpoch) {
    const target = targets.get(member.id) ?? noPartitions
    const assigned = filter(target, ({ topicId }) => !isPaused(holds, topics.nameOf(topicId) ?? ''))
    member = { ...member, epoch: assignmentEpoch, previousEpoch: member.epoch, assigned }
    write(draft, currentAssignmentRecord(groupId, member))
  }

  const shareStateChange = initializeNewPartitions(draft, subscribed)
  draft.timers.push({ ...resumeTimer(groupId), keepsExisting: true })
  draft.timers.push(sessionTimeout(groupId, member.id, share.sessionTimeoutMs(groupId)))

  const sendsAssignment = names !== null || !isSameSet(before.assigned, member.assigned)
  const body = {
    throttleTimeMs: 0,
    errorCode: errorCode.NONE,
    memberId: member.id,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: heartbeatIntervalMs(draft, share.heartbeatIntervalMs(groupId), true),
    assignment: sendsAssignment ? { topicPartitions: toList(member.assigned) } : null,
  }
  return { ...finish(draft, reply(command, body)), shareStateChange }
}

export function removeShareMember(
  group: ShareGroup,
  memberId: string,
  context: GroupsContext,
): GroupsDecision {
  const draft = shareDraft(group, context)
  write(draft, ...memberTombstones(group.id, memberId))
  cancelTimers(draft, memberId)
  updateGroupEpoch(draft, subscribedPartitionCounts(draft.group, context.topics), true)
  // This timestamp says since when the group has had no members.
  if (draft.group.members.size === 0)
    write(draft, assignmentEpochRecord({ ...group, epoch: group.assignmentEpoch }, context.nowMs))
  return finish(draft)
}

/** By topic id, for the subscribed topics that exist. */
function subscribedPartitionCounts({ members }: ShareGroup, topics: TopicLookup): Map<string, number> {
  const names = new Set<string>()
  for (const { topicNames } of members.values()) for (const name of topicNames) names.add(name)
  const counts = new Map<string, number>()
  for (const name of names) {
    const topicId = topics.idOf(name)
    if (topicId !== undefined) counts.set(topicId, topics.partitionCount(name))
  }
  return counts
}

function updateGroupEpoch(
  draft: ShareDraft,
  subscribed: ReadonlyMap<string, number>,
  hasChanged: boolean,
): void {
  const { id, epoch, metadataHash, initialized } = draft.group
  const hash = hashOf(
    [...subscribed].map(([topicId, count]) => `${topicId}:${count}:${initialized.get(topicId)?.size ?? 0}`),
  )
  if (hasChanged || hash !== metadataHash) write(draft, groupEpochRecord(id, epoch + 1, hash))
}

function updateTargetAssignment(draft: ShareDraft): void {
  const { group, context } = draft
  if (group.assignmentEpoch >= group.epoch) return
  const subscribers = [...group.members.values()].map(({ id, topicNames }) => ({
    id,
    topicIds: new Set(topicNames.flatMap((name) => context.topics.idOf(name) ?? [])),
    previous: group.targets.get(id) ?? noPartitions,
  }))
  for (const [memberId, target] of assignShared(subscribers, group.initialized)) {
    const before = group.targets.get(memberId)
    if (before === undefined || !isSameSet(before, target))
      write(draft, targetRecord(group.id, memberId, target))
  }
  write(draft, assignmentEpochRecord(group, context.nowMs))
}
