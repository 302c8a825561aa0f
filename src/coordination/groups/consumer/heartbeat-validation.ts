/** The checks of a ConsumerGroupHeartbeat request that do not depend on the group. */
import { errorCode } from '../../../protocol/errors.ts'
import type { ConsumerGroupHeartbeatRequest } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { invalidRequest, type Problem } from '../../problem.ts'
import type { ConsumerGroupHeartbeatCommand, GroupsContext } from '../decision.ts'
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from './consumer-group.ts'

/** From this version the client generates its member id (KIP-1082). */
const FIRST_VERSION_WITH_CLIENT_MEMBER_ID = 1

export function requestProblem(
  { request, apiVersion }: ConsumerGroupHeartbeatCommand,
  context: GroupsContext,
): Problem | null {
  const message = invalidRequestMessage(request, apiVersion)
  if (message !== null) return invalidRequest(message)
  const { serverAssignor, subscribedTopicRegex: regex } = request
  const { assignors } = context.consumer
  if (serverAssignor !== null && !assignors.includes(serverAssignor))
    return {
      errorCode: errorCode.UNSUPPORTED_ASSIGNOR,
      errorMessage: `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${assignors.join(', ')}.`,
    }
  const reason = regex ? context.patterns.problemOf(regex) : null
  if (reason === null) return null
  return {
    errorCode: errorCode.INVALID_REGULAR_EXPRESSION,
    errorMessage: `SubscribedTopicRegex \`${regex}\` is not a valid regular expression: ${reason}.`,
  }
}

function invalidRequestMessage(request: ConsumerGroupHeartbeatRequest, apiVersion: number): string | null {
  const { memberEpoch } = request
  const needsMemberId = apiVersion >= FIRST_VERSION_WITH_CLIENT_MEMBER_ID || memberEpoch !== JOIN_EPOCH
  if (needsMemberId && request.memberId.trim() === '') return "MemberId can't be empty."
  if (request.groupId.trim() === '') return "GroupId can't be empty."
  if (request.instanceId?.trim() === '') return "InstanceId can't be empty."
  if (request.rackId?.trim() === '') return "RackId can't be empty."
  if (memberEpoch < STATIC_LEAVE_EPOCH) return 'MemberEpoch is invalid.'
  if (memberEpoch === STATIC_LEAVE_EPOCH && request.instanceId === null) return "InstanceId can't be null."
  if (memberEpoch !== JOIN_EPOCH) return null
  if (request.rebalanceTimeoutMs === -1) return 'RebalanceTimeoutMs must be provided in first request.'
  if (request.topicPartitions?.length !== 0) return 'TopicPartitions must be empty when (re-)joining.'
  if (request.subscribedTopicNames === null && request.subscribedTopicRegex === null)
    return 'Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.'
  return null
}
