/**
 * ConsumerGroupHeartbeat, versions 0–1: joins, stays in or leaves a consumer group (KIP-848).
 *
 * A null field of the request means "unchanged", and so does a null assignment in the response. A client that misses a
 * response sends all fields, and gets its assignment again.
 */

import { errorCode } from '../../../protocol/errors.ts'
import type {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponseInput,
} from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { coordinationLimits } from '../../limits.ts'
import { boundedMessage, isProblem, type Problem } from '../../problem.ts'
import { andThen } from '../apply.ts'
import type { ConsumerGroupHeartbeatCommand, GroupReply, GroupsContext, GroupsDecision } from '../decision.ts'
import { replyOnly } from '../draft.ts'
import { fencedEpoch, groupFull, groupNotFound, groupTypeOf } from '../group-type.ts'
import { type Holds, holdsOf } from '../holds/holds.ts'
import { cancelRebalanceTimer, finish, heartbeatIntervalMs, rebalanceTimer, write } from '../record-draft.ts'
import type { GroupsState } from '../state.ts'
import {
  type ConsumerGroup,
  type ConsumerMember,
  isReconciled,
  JOIN_EPOCH,
  type MemberMetadata,
  newConsumerGroup,
  newMember,
  STATIC_LEAVE_EPOCH,
  staticMember,
} from './consumer-group.ts'
import { type ConsumerDraft, consumerDraft, renewSession } from './draft.ts'
import { requestProblem } from './heartbeat-validation.ts'
import { findMember, replaceStaticMember, updateMember } from './members.ts'
import { upgrade } from './migration.ts'
import { fromList, isSameSet, isSubset, noPartitions, toList } from './partitions.ts'
import { currentAssignmentRecord } from './records.ts'
import { removeMembers } from './remove-members.ts'

type Command = ConsumerGroupHeartbeatCommand

export function consumerHeartbeatError({
  errorCode,
  errorMessage,
}: Problem): ConsumerGroupHeartbeatResponseInput {
  return {
    throttleTimeMs: 0,
    errorCode,
    errorMessage: boundedMessage(errorMessage),
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
  }
}

function reply({ token }: Command, body: ConsumerGroupHeartbeatResponseInput): GroupReply {
  return { token, api: 'consumer-group-heartbeat', body }
}

export function decideConsumerGroupHeartbeat(
  state: GroupsState,
  command: Command,
  context: GroupsContext,
): GroupsDecision {
  const outcome = requestProblem(command, context) ?? route(state, command, context)
  return isProblem(outcome) ? replyOnly(reply(command, consumerHeartbeatError(outcome))) : outcome
}

function route(state: GroupsState, command: Command, context: GroupsContext): GroupsDecision | Problem {
  const { groupId, memberEpoch } = command.request
  const group = state.consumerGroups.get(groupId)
  const holds = holdsOf(state, groupId)
  if (group !== undefined)
    return memberEpoch < JOIN_EPOCH
      ? leave(group, command, context)
      : heartbeat(group, command, holds, context)
  const classic = state.groups.get(groupId)
  if (memberEpoch !== JOIN_EPOCH || (classic === undefined && groupTypeOf(state, groupId) !== undefined))
    return groupNotFound(state, groupId, 'consumer', memberEpoch < JOIN_EPOCH ? 'Group' : 'Consumer group')
  if (classic === undefined) return heartbeat(newConsumerGroup(groupId), command, holds, context)
  const upgraded = upgrade(classic, context)
  // If the join is refused, the group stays classic.
  return isProblem(upgraded) ? upgraded : andThen(state, upgraded, (next) => route(next, command, context))
}

function heartbeat(
  group: ConsumerGroup,
  command: Command,
  holds: Holds,
  context: GroupsContext,
): GroupsDecision | Problem {
  const { request } = command
  const draft = consumerDraft(group, context)
  const before =
    request.memberEpoch === JOIN_EPOCH ? joiningMember(draft, command) : knownMember(group, request)
  if (isProblem(before)) return before

  const member = updateMember(draft, before, {
    metadata: reportedMetadata(before, command),
    owned: request.topicPartitions && fromList(request.topicPartitions),
    mayDescribe: command.mayDescribe,
    needsSteadyAssignment: command.needsSteadyAssignment,
    holds,
  })

  renewSession(draft, member)
  if (member.revoking !== before.revoking) {
    if (member.state === 'unrevoked') draft.timers.push(rebalanceTimer(group.id, member))
    else cancelRebalanceTimer(draft, member.id)
  }

  const sendsAssignment = isFullRequest(request) || !isSameSet(before.assigned, member.assigned)
  return finish(
    draft,
    reply(command, {
      throttleTimeMs: 0,
      errorCode: errorCode.NONE,
      memberId: member.id,
      memberEpoch: member.epoch,
      heartbeatIntervalMs: heartbeatIntervalMs(
        draft,
        context.consumer.heartbeatIntervalMs(group.id),
        isReconciled(draft.group, member),
      ),
      assignment: sendsAssignment ? { topicPartitions: toList(member.assigned) } : null,
    }),
  )
}

/**
 * A fenced member rejoins under its old id, and has given up its partitions by then. If the group was downgraded and
 * the coordinator reloaded meanwhile, the group lists that id as a classic member.
 */
function joiningMember(draft: ConsumerDraft, { request, newMemberId }: Command): ConsumerMember | Problem {
  const { group, context } = draft
  const { instanceId } = request
  const memberId = request.memberId || newMemberId
  const known = group.members.get(memberId)
  const former = instanceId === null ? undefined : staticMember(group, instanceId)
  if (known !== undefined && known.instanceId !== instanceId)
    return {
      errorCode: errorCode.INVALID_REQUEST,
      errorMessage: `MemberId ${memberId} belongs to another member.`,
    }
  if (known !== undefined) return known
  if (former === undefined) {
    const { groupSizeMax } = context.consumer
    return group.members.size < groupSizeMax ? newMember(memberId) : groupFull('consumer', groupSizeMax)
  }
  // A classic static member never reports that it has left.
  if (former.epoch === STATIC_LEAVE_EPOCH || former.classic !== null)
    return replaceStaticMember(draft, former, memberId)
  return {
    errorCode: errorCode.UNRELEASED_INSTANCE_ID,
    errorMessage: `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${former.id} member.`,
  }
}

function knownMember(group: ConsumerGroup, request: ConsumerGroupHeartbeatRequest): ConsumerMember | Problem {
  const { memberEpoch, topicPartitions } = request
  const member = findMember(group, request.memberId, request.instanceId)
  if (isProblem(member) || memberEpoch === member.epoch) return member
  // The member may have missed the response with its new epoch. Accept the previous epoch if the member owns only
  // partitions that are still assigned to it.
  const missedResponse =
    memberEpoch === member.previousEpoch &&
    member.epoch !== STATIC_LEAVE_EPOCH &&
    topicPartitions !== null &&
    isSubset(fromList(topicPartitions), member.assigned)
  return missedResponse ? member : fencedEpoch('consumer', memberEpoch, member.epoch)
}

function reportedMetadata(
  before: MemberMetadata,
  { request, clientId, clientHost }: Command,
): MemberMetadata {
  const { subscribedTopicNames: names, rebalanceTimeoutMs } = request
  // In a join, a null subscription field means "none". A new incarnation must not inherit the old topic names or regex.
  const kept = request.memberEpoch === JOIN_EPOCH ? { topicNames: [], regex: '' } : before
  return {
    instanceId: request.instanceId ?? before.instanceId,
    rackId: request.rackId ?? before.rackId,
    clientId,
    clientHost,
    topicNames: names === null ? kept.topicNames : [...new Set(names)].sort(),
    regex: request.subscribedTopicRegex ?? kept.regex,
    rebalanceTimeoutMs:
      rebalanceTimeoutMs === -1
        ? before.rebalanceTimeoutMs
        : Math.max(rebalanceTimeoutMs, coordinationLimits.rebalanceTimeoutMsMin),
    serverAssignor: request.serverAssignor ?? before.serverAssignor,
    classic: null,
  }
}

function isFullRequest(request: ConsumerGroupHeartbeatRequest): boolean {
  const hasSubscription = request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null
  return hasSubscription && request.rebalanceTimeoutMs !== -1 && request.topicPartitions !== null
}

function leave(group: ConsumerGroup, command: Command, context: GroupsContext): GroupsDecision | Problem {
  const { memberId, instanceId, memberEpoch } = command.request
  const member = findMember(group, memberId, instanceId)
  if (isProblem(member)) return member
  const left = reply(command, {
    throttleTimeMs: 0,
    errorCode: errorCode.NONE,
    memberId,
    memberEpoch,
    heartbeatIntervalMs: 0,
  })
  if (memberEpoch !== STATIC_LEAVE_EPOCH) {
    const removal = removeMembers(group, new Set([member.id]), context)
    return { ...removal, replies: [...removal.replies, left] }
  }

  const draft = consumerDraft(group, context)
  const absent = {
    ...member,
    epoch: memberEpoch,
    previousEpoch: member.epoch,
    revoking: noPartitions,
    assignmentEpochs: new Map(),
  }
  write(draft, currentAssignmentRecord(group.id, absent))
  cancelRebalanceTimer(draft, member.id)
  return finish(draft, left)
}
