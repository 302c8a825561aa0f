/**
 * JoinGroup, SyncGroup, Heartbeat and LeaveGroup for the classic members of a consumer group.
 *
 * The coordinator acts as the group's leader, and a member's generation is its member epoch. Each JoinGroup reconciles
 * the member by one step. Heartbeat returns REBALANCE_IN_PROGRESS whenever another step is possible.
 */
import { errorCode } from '../../../protocol/errors.ts'
import { protocolLimits } from '../../../protocol/limits.ts'
import { coordinationLimits } from '../../limits.ts'
import { isProblem } from '../../problem.ts'
import type {
  GroupsContext,
  GroupsDecision,
  HeartbeatCommand,
  JoinGroupCommand,
  SyncGroupCommand,
} from '../decision.ts'
import { replyOnly } from '../draft.ts'
import type { Holds } from '../holds/holds.ts'
import { cancelRebalanceTimer, finish, rebalanceTimer } from '../record-draft.ts'
import { heartbeatResponse, joinGroupError, syncGroupError } from '../responses.ts'
import { byTopicId, decodeSubscription, encodeAssignment } from './classic-protocol.ts'
import { type ConsumerGroup, type ConsumerMember, newMember, staticMember } from './consumer-group.ts'
import { type ConsumerDraft, consumerDraft, renewSession } from './draft.ts'
import { findMember, replaceStaticMember, updateMember } from './members.ts'
import { waitsForPartitions } from './reconcile.ts'
import { updateGroupEpoch } from './target-assignment.ts'

const CONSUMER = 'consumer'
/** First version in which a dynamic member needs an id to join. */
const FIRST_VERSION_REQUIRING_MEMBER_ID = 4

/** The joining member must share a protocol with all classic members, because a downgrade has to select one. */
export function acceptsProtocols(
  group: ConsumerGroup,
  { protocolType, protocols }: JoinGroupCommand['request'],
): boolean {
  if (protocolType !== CONSUMER || protocols.length > coordinationLimits.protocolsPerMemberMax) return false
  const members = [...group.members.values()]
  return protocols.some(({ name }) =>
    members.every(({ classic }) => classic?.protocols.some((own) => own.name === name) ?? true),
  )
}

export function classicJoin(
  group: ConsumerGroup,
  command: JoinGroupCommand,
  holds: Holds,
  context: GroupsContext,
): GroupsDecision {
  const { request, token, apiVersion } = command
  const reject = (code: number, memberId = request.memberId): GroupsDecision =>
    replyOnly({ token, api: 'join-group', body: joinGroupError(code, apiVersion, memberId) })
  const [protocol] = request.protocols
  const subscription = protocol === undefined ? null : decodeSubscription(protocol.metadata)
  const { allowsUpgrade, allowsDowngrade } = context.consumer
  if (
    protocol === undefined ||
    subscription === null ||
    !acceptsProtocols(group, request) ||
    !(allowsUpgrade || allowsDowngrade)
  )
    return reject(errorCode.INCONSISTENT_GROUP_PROTOCOL)
  const memberId =
    request.memberId || `${request.groupInstanceId ?? command.clientId}-${command.newMemberUuid}`
  if (Buffer.byteLength(memberId) > protocolLimits.stringSizeBytesMax)
    return reject(errorCode.INVALID_REQUEST)

  const claimsPartitions = subscription.ownedPartitions.some(({ partitions }) => partitions.length > 0)
  const admission = validateMemberId(group, command, claimsPartitions)
  if (admission === errorCode.MEMBER_ID_REQUIRED) return reject(admission, memberId)
  if (admission !== errorCode.NONE) return reject(admission)

  const draft = consumerDraft(group, context)
  const before = joiningMember(draft, request, memberId)
  if (typeof before === 'number') return reject(before)
  const { sessionTimeoutMs, rebalanceTimeoutMs, protocols } = request
  const member = updateMember(draft, before, {
    metadata: {
      instanceId: request.groupInstanceId ?? before.instanceId,
      rackId: subscription.rackId || null,
      clientId: command.clientId,
      clientHost: command.clientHost,
      topicNames: [...new Set(subscription.topics)].sort(),
      regex: '',
      rebalanceTimeoutMs: Math.max(
        rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
        coordinationLimits.rebalanceTimeoutMsMin,
      ),
      serverAssignor: null,
      classic: { sessionTimeoutMs, protocols },
    },
    // An eager member reports no owned partitions, because it revokes them all before it joins.
    owned: byTopicId(subscription.ownedPartitions, context.topics),
    mayDescribe: () => false,
    holds,
  })

  renewSession(draft, member)
  draft.timers.push(rebalanceTimer(group.id, member))
  const joined = { generationId: member.epoch, protocolType: CONSUMER, protocolName: protocol.name }
  return finish(draft, {
    token,
    api: 'join-group',
    body: { ...joinGroupError(errorCode.NONE, apiVersion, member.id), ...joined },
  })
}

/**
 * A consumer group does not store the ids that it returns with MEMBER_ID_REQUIRED. An unknown id therefore belongs to a
 * new member or to a removed one, and only a removed member still reports owned partitions. If the coordinator admitted
 * that member, it would revoke them gracefully and commit its old offsets over those of the new owners.
 */
function validateMemberId(
  group: ConsumerGroup,
  { request: { memberId, groupInstanceId }, apiVersion }: JoinGroupCommand,
  claimsPartitions: boolean,
): number {
  if (groupInstanceId !== null || group.members.has(memberId)) return errorCode.NONE
  if (memberId !== '') return claimsPartitions ? errorCode.UNKNOWN_MEMBER_ID : errorCode.NONE
  // A client that resets its member id but still reports owned partitions skips MEMBER_ID_REQUIRED. The check above
  // would reject every id that it received.
  const needsId = apiVersion >= FIRST_VERSION_REQUIRING_MEMBER_ID && !claimsPartitions
  return needsId ? errorCode.MEMBER_ID_REQUIRED : errorCode.NONE
}

function joiningMember(
  draft: ConsumerDraft,
  request: JoinGroupCommand['request'],
  memberId: string,
): ConsumerMember | number {
  const { group, context } = draft
  const { groupInstanceId } = request
  if (groupInstanceId !== null && request.memberId !== '') return classicMember(group, request)
  const former = groupInstanceId === null ? undefined : staticMember(group, groupInstanceId)
  if (former !== undefined) return replaceStaticMember(draft, former, memberId)
  if (group.members.has(memberId)) return classicMember(group, request)
  return group.members.size < context.consumer.groupSizeMax
    ? newMember(memberId)
    : errorCode.GROUP_MAX_SIZE_REACHED
}

function classicMember(
  group: ConsumerGroup,
  request: {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly generationId?: number
  },
): ConsumerMember | number {
  const member = findMember(group, request.memberId, request.groupInstanceId)
  if (isProblem(member)) return member.errorCode
  if (member.classic === null) return errorCode.UNKNOWN_MEMBER_ID
  return (request.generationId ?? member.epoch) === member.epoch ? member : errorCode.ILLEGAL_GENERATION
}

export function classicSync(
  group: ConsumerGroup,
  { request, token }: SyncGroupCommand,
  context: GroupsContext,
): GroupsDecision {
  const reject = (code: number): GroupsDecision =>
    replyOnly({ token, api: 'sync-group', body: syncGroupError(code) })
  const member = classicMember(group, request)
  if (typeof member === 'number') return reject(member)
  const protocolName = member.classic?.protocols[0]?.name ?? null
  if (
    (request.protocolType ?? CONSUMER) !== CONSUMER ||
    (request.protocolName ?? protocolName) !== protocolName
  )
    return reject(errorCode.INCONSISTENT_GROUP_PROTOCOL)
  // A member that must revoke partitions learns which ones from this response.
  if (member.epoch < group.assignmentEpoch && member.state !== 'unrevoked')
    return reject(errorCode.REBALANCE_IN_PROGRESS)

  const draft = consumerDraft(group, context)
  renewSession(draft, member)
  cancelRebalanceTimer(draft, member.id)
  const assignment = encodeAssignment(member.assigned, context.topics)
  const body = {
    throttleTimeMs: 0,
    errorCode: errorCode.NONE,
    protocolType: CONSUMER,
    protocolName,
    assignment,
  }
  return finish(draft, { token, api: 'sync-group', body })
}

export function classicHeartbeat(
  group: ConsumerGroup,
  { request, token }: HeartbeatCommand,
  context: GroupsContext,
): GroupsDecision {
  const member = classicMember(group, request)
  if (typeof member === 'number')
    return replyOnly({ token, api: 'heartbeat', body: heartbeatResponse(member) })
  const draft = consumerDraft(group, context)
  renewSession(draft, member)
  // Detect topic changes here. The group has no leader that watches the topics, and all of its members may be classic.
  updateGroupEpoch(draft, false)

  const mustRejoin =
    member.epoch < draft.group.epoch ||
    member.state === 'unrevoked' ||
    (member.state === 'unreleased' && !waitsForPartitions(group, member))
  if (mustRejoin) draft.timers.push({ ...rebalanceTimer(group.id, member), keepsExisting: true })
  const code = mustRejoin ? errorCode.REBALANCE_IN_PROGRESS : errorCode.NONE
  return finish(draft, { token, api: 'heartbeat', body: heartbeatResponse(code) })
}

/** An administrator may name a static member of either protocol by its instance id alone. */
export function leavingMember(
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null,
): ConsumerMember | number {
  const id = memberId === '' && instanceId !== null ? (group.instances.get(instanceId) ?? '') : memberId
  const member = findMember(group, id, instanceId)
  return isProblem(member) ? member.errorCode : member
}
