/** The checks of a StreamsGroupHeartbeat request that do not depend on the group. */
import { errorCode } from '../../../protocol/errors.ts'
import type { StreamsGroupHeartbeatRequest } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { invalidRequest, type Problem } from '../../problem.ts'
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from '../consumer/consumer-group.ts'
import { topologyProblem } from './topology-validation.ts'

export function requestProblem(request: StreamsGroupHeartbeatRequest): Problem | null {
  const message = unsupportedFeature(request) ?? invalidRequestMessage(request)
  if (message !== null) return invalidRequest(message)
  const errorMessage = request.topology && topologyProblem(request.topology)
  return errorMessage === null ? null : { errorCode: errorCode.STREAMS_INVALID_TOPOLOGY, errorMessage }
}

/** The parts of KIP-1071 that Kafka 4.3 refuses too. */
function unsupportedFeature(request: StreamsGroupHeartbeatRequest): string | null {
  if (request.instanceId !== null) return 'Static membership is not yet supported.'
  if (request.taskOffsets !== null) return 'TaskOffsets are not supported yet.'
  if (request.taskEndOffsets !== null) return 'TaskEndOffsets are not supported yet.'
  if (request.warmupTasks?.length) return 'WarmupTasks are not supported yet.'
  if (request.topology?.subtopologies.some(({ sourceTopicRegex }) => sourceTopicRegex.length > 0))
    return 'Regular expressions for source topics are not supported yet.'
  return null
}

function invalidRequestMessage(request: StreamsGroupHeartbeatRequest): string | null {
  const { memberEpoch, topology } = request
  const tasks = Object.entries({
    ActiveTasks: request.activeTasks,
    StandbyTasks: request.standbyTasks,
    WarmupTasks: request.warmupTasks,
  })
  if (request.memberId.trim() === '') return "MemberId can't be empty."
  if (request.groupId.trim() === '') return "GroupId can't be empty."
  if (request.rackId?.trim() === '') return "RackId can't be empty."
  if (memberEpoch === STATIC_LEAVE_EPOCH) return "InstanceId can't be null."
  if (memberEpoch < STATIC_LEAVE_EPOCH)
    return `MemberEpoch is ${memberEpoch}, but must be greater than or equal to -2.`
  if (memberEpoch === JOIN_EPOCH) {
    if (request.rebalanceTimeoutMs === -1) return 'RebalanceTimeoutMs must be provided in first request.'
    for (const [name, list] of tasks)
      if (list?.length !== 0) return `${name} must be empty when (re-)joining.`
    return topology === null ? 'Topology must be non-null when (re-)joining.' : null
  }
  if (new Set(tasks.map(([, list]) => list === null)).size > 1)
    return 'If one task-type is non-null, all must be non-null.'
  return topology === null ? null : 'Topology can only be provided when (re-)joining.'
}
