/** Admin operations on groups of every type. */
import { compile } from '../../../protocol/codec/compile.ts'
import { consumerProtocolAssignment } from '../../../protocol/consumer-protocol.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type ConsumerGroupDescribeResponse,
  consumerGroupDescribe,
} from '../../../protocol/messages/consumer-group-describe.ts'
import { deleteGroups as deleteGroupsApi } from '../../../protocol/messages/delete-groups.ts'
import {
  type DescribeGroupsResponse,
  describeGroups as describeGroupsApi,
} from '../../../protocol/messages/describe-groups.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import type { BrokerConnection } from '../../network/connection.ts'
import type { TopicPartition } from '../../types.ts'
import { type BatchOptions, checked, resultsByName, runBatch } from '../batch.ts'
import { toCoordinator } from '../routes.ts'
import type { GroupDetails, GroupListing } from './group-details.ts'
import { fromShareGroup } from './share-groups.ts'
import { fromStreamsGroup } from './streams-groups.ts'

export type { GroupDetails, GroupListing, GroupMember } from './group-details.ts'

/** A static member by its instance id, or any member by its member id. */
export type MemberIdentity =
  | { readonly memberId: string; readonly instanceId?: string | null }
  | { readonly memberId?: string; readonly instanceId: string }

type ClassicGroup = DescribeGroupsResponse['groups'][number]

const toGroupCoordinator = toCoordinator('group', (groupId: string) => groupId)
/** Up to this version, DescribeGroups reports every group that is not classic as Dead. */
const DESCRIBE_VERSION_CLASSIC = 5
/** A broker advertises a type's API, but refuses it, while the type's feature is at level 0. */
const ABSENT: readonly number[] = [errorCode.GROUP_ID_NOT_FOUND, errorCode.UNSUPPORTED_VERSION]

/** Retries, so that a broker that has just died or is loading its groups does not fail the listing. */
export function listAllGroups(
  cluster: Cluster,
  { retryMs, signal }: BatchOptions = {},
): Promise<GroupListing[]> {
  return cluster.retrying(() => listOnce(cluster), retryMs, signal)
}

async function listOnce(cluster: Cluster): Promise<GroupListing[]> {
  await cluster.refresh([])
  const perNode = cluster.nodes.map(async (node) => {
    const response = await cluster.request(node.nodeId, listGroups, {})
    if (response.errorCode !== 0) throw brokerError(response.errorCode, `groups of broker ${node.nodeId}`)
    return response.groups.map((group) => ({
      groupId: group.groupId,
      protocolType: group.protocolType,
      state: group.groupState,
      type: group.groupType.toLowerCase() || 'classic',
    }))
  })
  return (await Promise.all(perNode)).flat().sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}

function decodeAssignedPartitions(assignment: Buffer): TopicPartition[] {
  if (assignment.length < 2) return []
  const decoded = compile(
    consumerProtocolAssignment,
    Math.min(Math.max(0, assignment.readInt16BE(0)), 3),
  ).decode(assignment, 2)
  if (!decoded.ok) return []
  return decoded.value.assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  )
}

function fromClassic(group: ClassicGroup, coordinator: number): GroupDetails {
  return {
    groupId: group.groupId,
    type: 'classic',
    protocolType: group.protocolType,
    state: group.groupState,
    coordinator,
    assignor: group.protocolData,
    groupEpoch: null,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: group.protocolType === 'consumer' ? decodeAssignedPartitions(member.memberAssignment) : [],
      targetAssignment: null,
    })),
  }
}

type ConsumerGroup = ConsumerGroupDescribeResponse['groups'][number]

function fromConsumerGroup(group: ConsumerGroup, coordinator: number): GroupDetails {
  const flatten = ({ topicPartitions }: ConsumerGroup['members'][number]['assignment']): TopicPartition[] =>
    topicPartitions.flatMap(({ topicName: topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    )
  return {
    groupId: group.groupId,
    type: 'consumer',
    protocolType: 'consumer',
    state: group.groupState,
    coordinator,
    assignor: group.assignorName,
    groupEpoch: group.groupEpoch,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: flatten(member.assignment),
      targetAssignment: flatten(member.targetAssignment),
    })),
  }
}

/** Each type has its own API, which reports the groups of other types as missing. The functions throw a group's error. */
async function describeOtherTypes(
  connection: BrokerConnection,
  groupIds: readonly string[],
  coordinator: number,
): Promise<Map<string, () => GroupDetails>> {
  const found = new Map<string, () => GroupDetails>()
  const tryType = async <Group extends { groupId: string; errorCode: number }>(
    api: Api,
    send: (body: {
      groupIds: string[]
      includeAuthorizedOperations: boolean
    }) => Promise<{ readonly groups: readonly Group[] }>,
    convert: (group: Group, coordinator: number) => GroupDetails,
  ): Promise<void> => {
    const missing = groupIds.filter((groupId) => !found.has(groupId))
    if (missing.length === 0 || connection.versionOf(api) === null) return
    for (const group of (await send({ groupIds: missing, includeAuthorizedOperations: false })).groups)
      if (!ABSENT.includes(group.errorCode))
        found.set(group.groupId, () => convert(checked(group, `group ${group.groupId}`), coordinator))
  }
  await tryType(
    consumerGroupDescribe,
    (body) => connection.request(consumerGroupDescribe, body),
    fromConsumerGroup,
  )
  await tryType(shareGroupDescribe, (body) => connection.request(shareGroupDescribe, body), fromShareGroup)
  await tryType(
    streamsGroupDescribe,
    (body) => connection.request(streamsGroupDescribe, body),
    fromStreamsGroup,
  )
  return found
}

async function requestClassicGroups(
  connection: BrokerConnection,
  groups: readonly string[],
  includeAuthorizedOperations = false,
): Promise<readonly ClassicGroup[]> {
  const body = { groups, includeAuthorizedOperations }
  return (await connection.request(describeGroupsApi, body, { versionMax: DESCRIBE_VERSION_CLASSIC })).groups
}

/** Leaves the members' metadata and assignments encoded. A group that is unknown or of another type is Dead. */
export function describeClassicGroups(
  cluster: Cluster,
  groupIds: readonly string[],
  options: BatchOptions,
  includeAuthorizedOperations = false,
): Promise<ClassicGroup[]> {
  return runBatch(cluster, groupIds, options, {
    route: toGroupCoordinator,
    async send(node, items) {
      const groups = await requestClassicGroups(
        await cluster.connection(node),
        items,
        includeAuthorizedOperations,
      )
      return resultsByName('group', groups, ({ groupId }) => groupId)
    },
  })
}

/** An unknown group fails with GROUP_ID_NOT_FOUND. */
export function describeGroups(
  cluster: Cluster,
  groupIds: readonly string[],
  options: BatchOptions = {},
): Promise<GroupDetails[]> {
  return runBatch(cluster, groupIds, options, {
    route: toGroupCoordinator,
    async send(node, items) {
      const coordinator = node ?? -1
      const connection = await cluster.connection(node)
      const groups = await requestClassicGroups(connection, items)
      const others = groups.filter(({ groupState }) => groupState === 'Dead').map(({ groupId }) => groupId)
      const found = await describeOtherTypes(connection, others, coordinator)
      const classicOf = resultsByName('group', groups, ({ groupId }) => groupId)
      return (groupId) => {
        const classic = classicOf(groupId)
        if (classic.groupState !== 'Dead') return fromClassic(classic, coordinator)
        const describe = found.get(groupId)
        if (describe === undefined)
          throw new ClientError('GROUP_ID_NOT_FOUND', `group ${groupId} does not exist`, false)
        return describe()
      }
    },
  })
}

/** Null if the group does not exist. */
export async function fetchGroupType(cluster: Cluster, groupId: string): Promise<string | null> {
  try {
    return (await describeGroups(cluster, [groupId]))[0]?.type ?? null
  } catch (error) {
    if (error instanceof ClientError && error.code === 'GROUP_ID_NOT_FOUND') return null
    throw error
  }
}

export async function deleteGroups(
  cluster: Cluster,
  groupIds: readonly string[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, groupIds, options, {
    route: toGroupCoordinator,
    doneIfRepeated: 'GROUP_ID_NOT_FOUND',
    async send(node, groupsNames) {
      const { results } = await cluster.request(node, deleteGroupsApi, { groupsNames })
      const resultOf = resultsByName('group', results, ({ groupId }) => groupId)
      return (groupId) => void resultOf(groupId)
    },
  })
}

export async function removeGroupMembers(
  cluster: Cluster,
  groupId: string,
  members: readonly MemberIdentity[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, members, options, {
    route: toCoordinator('group', () => groupId),
    doneIfRepeated: 'UNKNOWN_MEMBER_ID',
    async send(node, items) {
      const leaving = items.map(({ memberId = '', instanceId = null }) => ({
        memberId,
        groupInstanceId: instanceId,
        reason: 'removed by an administrator',
      }))
      const response = await cluster.request(node, leaveGroup, { groupId, members: leaving })
      checked(response, `group ${groupId}`)
      return (_, index) => {
        const name = leaving[index]?.groupInstanceId ?? leaving[index]?.memberId
        checked(response.members[index], `member ${name} of group ${groupId}`)
      }
    },
  })
}
