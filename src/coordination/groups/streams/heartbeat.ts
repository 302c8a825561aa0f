/**
 * StreamsGroupHeartbeat, version 0: joins, stays in or leaves a streams group. A null field means "unchanged".
 *
 * A group whose topics are missing or do not fit has no tasks. Its members stay, and a status tells them why.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponseInput,
} from '../../../protocol/messages/streams-group-heartbeat.ts'
import { coordinationLimits } from '../../limits.ts'
import { boundedMessage, invalidRequest, isProblem, type Problem } from '../../problem.ts'
import { isReconciled, JOIN_EPOCH, LEAVE_EPOCH } from '../consumer/consumer-group.ts'
import { isSubset } from '../consumer/partitions.ts'
import type { GroupReply, GroupsContext, GroupsDecision, StreamsGroupHeartbeatCommand } from '../decision.ts'
import { replyOnly } from '../draft.ts'
import { fencedEpoch, groupFull, groupNotFound, groupTypeOf, unknownMember } from '../group-type.ts'
import {
  cancelRebalanceTimer,
  cancelTimers,
  finish,
  heartbeatIntervalMs,
  rebalanceTimer,
  sessionTimeout,
  write,
} from '../record-draft.ts'
import type { GroupsState } from '../state.ts'
import { groupTombstone } from '../tombstones.ts'
import { type ConfiguredTopology, configureTopology, type Status, statusCode } from './configure-topology.ts'
import { endpointInformation } from './endpoints.ts'
import { requestProblem } from './heartbeat-validation.ts'
import { reconcileTasks } from './reconcile.ts'
import {
  assignmentEpochRecord,
  currentTasksRecord,
  groupEpochRecord,
  memberTombstones,
  type StreamsDraft,
  streamsDraft,
} from './records.ts'
import {
  type InternalTopic,
  newStreamsGroup,
  newStreamsMember,
  noTopology,
  type StreamsGroup,
  type StreamsMember,
  type StreamsMemberMetadata,
} from './streams-group.ts'
import { isAssignmentDelayed, updateGroupEpoch, updateTargetTasks } from './target-tasks.ts'
import { fromTaskLists, isSameTasks, roles, type Tasks, toTaskLists } from './tasks.ts'
import { isSameTopology } from './topology-validation.ts'

type Command = StreamsGroupHeartbeatCommand
type Request = StreamsGroupHeartbeatRequest

const blankResponse = {
  throttleTimeMs: 0,
  errorCode: errorCode.NONE,
  memberId: '',
  memberEpoch: 0,
  heartbeatIntervalMs: 0,
  acceptableRecoveryLagLegacy: 0,
  taskOffsetIntervalMs: 0,
  status: [],
  endpointInformationEpoch: 0,
} satisfies StreamsGroupHeartbeatResponseInput

export function streamsHeartbeatError(problem: Problem): StreamsGroupHeartbeatResponseInput {
  return { ...blankResponse, ...problem, errorMessage: boundedMessage(problem.errorMessage) }
}

function reply(
  { token }: Command,
  response: StreamsGroupHeartbeatResponseInput,
  topicsToCreate: readonly InternalTopic[] = [],
): GroupReply {
  return { token, api: 'streams-group-heartbeat', body: { response, topicsToCreate } }
}

export function decideStreamsGroupHeartbeat(
  state: GroupsState,
  command: Command,
  context: GroupsContext,
): GroupsDecision {
  const { groupId, memberId, shutdownApplication } = command.request
  const outcome = requestProblem(command.request) ?? route(state, command, context)
  if (isProblem(outcome)) return replyOnly(reply(command, streamsHeartbeatError(outcome)))
  return shutdownApplication ? { ...outcome, shutdownRequest: { groupId, memberId } } : outcome
}

function route(state: GroupsState, command: Command, context: GroupsContext): GroupsDecision | Problem {
  const { groupId, memberId, memberEpoch } = command.request
  const group = state.streamsGroups.get(groupId)
  if (group === undefined) {
    // An empty classic group makes way, and leaves its offsets. This is how an application changes its protocol.
    const classic = state.groups.get(groupId)
    if (
      memberEpoch !== JOIN_EPOCH ||
      (groupTypeOf(state, groupId) !== undefined && classic?.phase !== 'Empty')
    )
      return groupNotFound(state, groupId, 'streams', memberEpoch === LEAVE_EPOCH ? 'Group' : 'Streams group')
    const draft = streamsDraft(newStreamsGroup(groupId), context)
    if (classic !== undefined) draft.records.push(groupTombstone(groupId))
    return heartbeat(draft, command)
  }
  if (memberEpoch !== LEAVE_EPOCH) return heartbeat(streamsDraft(group, context), command)
  if (!group.members.has(memberId)) return unknownMember(groupId, memberId)
  return finish(
    removeStreamsMember(group, memberId, context),
    reply(command, { ...blankResponse, memberId, memberEpoch }),
  )
}

function heartbeat(draft: StreamsDraft, command: Command): GroupsDecision | Problem {
  const { request } = command
  const { groupId, memberId, topology, activeTasks, standbyTasks } = request
  const { topics, streams, nowMs } = draft.context
  const owned = activeTasks && standbyTasks && fromTaskLists({ activeTasks, standbyTasks })
  const before = findMember(draft, request, owned)
  if (isProblem(before)) return before

  if (topology !== null && draft.group.topology === noTopology)
    write(draft, { type: 'StreamsGroupTopology', key: { groupId }, value: topology })
  else if (topology !== null && !isSameTopology(topology, draft.group.topology))
    return invalidRequest('Topology updates are not supported yet.')
  const configured = configureTopology(draft.group.topology, topics)
  const invalid = owned === null || configured.status !== null ? null : unknownTask(owned, configured, before)
  if (invalid !== null) return invalidRequest(invalid)

  // This timestamp starts the initial rebalance delay.
  if (draft.group.members.size === 0)
    write(draft, assignmentEpochRecord(groupId, draft.group.assignmentEpoch, nowMs))
  const metadata = reportedMetadata(before, command)
  const isChanged = !draft.group.members.has(memberId) || !hasMetadata(before, metadata)
  if (isChanged)
    write(draft, { type: 'StreamsGroupMemberMetadata', key: { groupId, memberId }, value: metadata })

  updateGroupEpoch(draft, configured, isChanged)
  const isDelayed = isAssignmentDelayed(draft)
  if (!isDelayed) updateTargetTasks(draft, configured)

  const updated = { ...before, ...metadata }
  const member = reconcileTasks(draft.group, updated, owned)
  if (member !== updated) write(draft, currentTasksRecord(groupId, member))
  draft.timers.push(sessionTimeout(groupId, memberId, streams.sessionTimeoutMs(groupId)))
  if (member.revoking !== before.revoking) {
    if (member.state === 'unrevoked') draft.timers.push(rebalanceTimer(groupId, member))
    else cancelRebalanceTimer(draft, memberId)
  }

  const isJoin = request.memberEpoch === JOIN_EPOCH
  // A member that reports other tasks may have missed a response.
  const sendsTasks =
    isJoin ||
    !isSameTasks(before.assigned, member.assigned) ||
    (owned !== null && !isSameTasks(owned, member.assigned))
  const { epoch, endpoints } = endpointInformation(draft.group, topics)
  const response = {
    ...blankResponse,
    memberId,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: heartbeatIntervalMs(
      draft,
      streams.heartbeatIntervalMs(groupId),
      isReconciled(draft.group, member),
    ),
    status: statusesOf(draft.group, request, configured, isDelayed),
    ...(sendsTasks ? toTaskLists(member.assigned) : {}),
    endpointInformationEpoch: epoch,
    partitionsByUserEndpoint: isJoin || epoch !== request.endpointInformationEpoch ? endpoints : null,
  }
  return finish(draft, reply(command, response, configured.topicsToCreate))
}

/** A fenced member rejoins under its old id, and has given up its tasks by then. */
function findMember(
  { group, context }: StreamsDraft,
  { memberId, memberEpoch }: Request,
  owned: Tasks | null,
): StreamsMember | Problem {
  const member = group.members.get(memberId)
  if (member === undefined) {
    if (memberEpoch !== JOIN_EPOCH) return unknownMember(group.id, memberId)
    const { groupSizeMax } = context.streams
    return group.members.size < groupSizeMax ? newStreamsMember(memberId) : groupFull('streams', groupSizeMax)
  }
  // The response with the new epoch was lost. That is harmless if the member has nothing that it should have revoked.
  const missedResponse =
    memberEpoch === member.previousEpoch &&
    owned !== null &&
    roles.every((role) => isSubset(owned[role], member.assigned[role]))
  const isValid = memberEpoch === JOIN_EPOCH || memberEpoch === member.epoch || missedResponse
  return isValid ? member : fencedEpoch('streams', memberEpoch, member.epoch)
}

/** A task that the member was given stays valid, even if its topic was since recreated with fewer partitions. */
function unknownTask(
  owned: Tasks,
  { taskCounts }: ConfiguredTopology,
  { assigned, revoking }: StreamsMember,
): string | null {
  for (const role of roles)
    for (const [id, partitions] of owned[role]) {
      const count = taskCounts.get(id)
      if (count === undefined) return `Subtopology ${id} does not exist in the topology.`
      const wasGiven = (partition: number) =>
        [assigned, revoking].some((tasks) => tasks[role].get(id)?.has(partition))
      const invalid = [...partitions].find(
        (partition) => (partition < 0 || partition >= count) && !wasGiven(partition),
      )
      if (invalid !== undefined)
        return `Task ${invalid} for subtopology ${id} is invalid. Number of tasks for this subtopology: ${count}`
    }
  return null
}

function reportedMetadata(
  before: StreamsMemberMetadata,
  { request, clientId, clientHost }: Command,
): StreamsMemberMetadata {
  const { rebalanceTimeoutMs } = request
  return {
    instanceId: null,
    rackId: request.rackId ?? before.rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs:
      rebalanceTimeoutMs === -1
        ? before.rebalanceTimeoutMs
        : Math.max(rebalanceTimeoutMs, coordinationLimits.rebalanceTimeoutMsMin),
    topologyEpoch: request.topology?.epoch ?? before.topologyEpoch,
    processId: request.processId ?? before.processId,
    userEndpoint: request.userEndpoint ?? before.userEndpoint,
    clientTags: request.clientTags ?? before.clientTags,
  }
}

function hasMetadata(member: StreamsMember, metadata: StreamsMemberMetadata): boolean {
  const fields = Object.keys(metadata) as (keyof StreamsMemberMetadata)[]
  return fields.every(
    (field) =>
      member[field] === metadata[field] || JSON.stringify(member[field]) === JSON.stringify(metadata[field]),
  )
}

function statusesOf(
  group: StreamsGroup,
  request: Request,
  { status }: ConfiguredTopology,
  isDelayed: boolean,
): Status[] {
  const statuses = status === null ? [] : [status]
  if (isDelayed) {
    const statusDetail = 'Assignment delayed due to the configured initial rebalance delay.'
    statuses.push({ statusCode: statusCode.ASSIGNMENT_DELAYED, statusDetail })
  }
  const requester = group.shutdownRequestedBy ?? (request.shutdownApplication ? request.memberId : null)
  if (requester !== null) {
    const statusDetail = `Streams group member ${boundedMessage(requester)} encountered a fatal error and requested a shutdown for the entire application.`
    statuses.push({ statusCode: statusCode.SHUTDOWN_APPLICATION, statusDetail })
  }
  return statuses
}

export function removeStreamsMember(
  group: StreamsGroup,
  memberId: string,
  context: GroupsContext,
): GroupsDecision {
  const draft = streamsDraft(group, context)
  write(draft, ...memberTombstones(group.id, memberId), groupEpochRecord(group.id, group.epoch + 1, group))
  cancelTimers(draft, memberId)
  // This timestamp starts the retention time of the group's offsets.
  if (draft.group.members.size === 0)
    write(draft, assignmentEpochRecord(group.id, group.assignmentEpoch, context.nowMs))
  return finish(draft)
}
