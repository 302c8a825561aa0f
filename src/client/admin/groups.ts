/**
 * Admin operations on consumer groups: list, describe with lag, reset offsets, and delete.
 *
 * As in Kafka, offsets can be reset only while the group is empty.
 */
import { compile } from '../../protocol/codec/compile.ts'
import { consumerProtocolAssignment } from '../../protocol/consumer-protocol.ts'
import { errorCode } from '../../protocol/errors.ts'
import { consumerGroupDescribe } from '../../protocol/messages/consumer-group-describe.ts'
import { deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { describeGroups } from '../../protocol/messages/describe-groups.ts'
import { listGroups } from '../../protocol/messages/list-groups.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { brokerError, ClientError, isOutcomeUnknown } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { committedOffsets } from '../consumer.ts'
import { LATEST, lookUpOffset } from '../fetcher.ts'
import type { AssignedPartition } from '../group-member.ts'

export interface GroupListing {
  readonly groupId: string
  readonly protocolType: string
  readonly state: string
  /** `classic` or `consumer`. Brokers before Kafka 3.8 have only classic groups. */
  readonly type: string
}

export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  /** Null if the group has no committed offset. */
  readonly committedOffset: number | null
  readonly logEndOffset: number
  readonly lag: number | null
  readonly memberId: string
  readonly clientId: string
  readonly host: string
}

export interface GroupDescription {
  readonly groupId: string
  readonly state: string
  readonly protocol: string
  readonly memberCount: number
  readonly offsets: readonly GroupOffset[]
}

const COMMIT_VERSION_BY_NAME = 9
const DESCRIBE_VERSION_CLASSIC = 5

/** Retries, so that a broker that has just died or is loading its groups does not fail the listing. */
export function listAllGroups(cluster: Cluster): Promise<GroupListing[]> {
  return cluster.retrying(() => listOnce(cluster))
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

interface Owner {
  readonly memberId: string
  readonly clientId: string
  readonly host: string
}

function partitionsOf(assignment: Buffer): AssignedPartition[] {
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

/**
 * Runs `send` against the group's current coordinator, with retries. `send` must throw the response's error.
 */
function atCoordinator<T>(cluster: Cluster, groupId: string, send: (node: number) => Promise<T>): Promise<T> {
  return cluster.retrying(() => cluster.atCoordinator(groupId, send))
}

/** Throws GROUP_ID_NOT_FOUND for an unknown group. */
export async function describeGroup(cluster: Cluster, groupId: string): Promise<GroupDescription> {
  const group = await atCoordinator(cluster, groupId, async (node) => {
    const response = await cluster.request(
      node,
      describeGroups,
      { groups: [groupId], includeAuthorizedOperations: false },
      { versionMax: DESCRIBE_VERSION_CLASSIC },
    )
    const [described] = response.groups
    if (described === undefined)
      throw new ClientError('BAD_ANSWER', 'the DescribeGroups response contains no group', false)
    if (described.errorCode !== 0)
      throw brokerError(described.errorCode, `group ${groupId}`, described.errorMessage)
    return described
  })
  if (group.groupState === 'Dead') return describeConsumerGroup(cluster, groupId)
  const owners = new Map<string, Owner>()
  for (const member of group.members) {
    for (const { topic, partition } of partitionsOf(member.memberAssignment))
      owners.set(`${topic}\0${partition}`, {
        memberId: member.memberId,
        clientId: member.clientId,
        host: member.clientHost,
      })
  }
  const offsets = await offsetsWithLag(cluster, groupId, owners)
  return {
    groupId,
    state: group.groupState,
    protocol: group.protocolData,
    memberCount: group.members.length,
    offsets,
  }
}

/** DescribeGroups does not know the groups with server-side assignment (KIP-848). */
async function describeConsumerGroup(cluster: Cluster, groupId: string): Promise<GroupDescription> {
  const group = await atCoordinator(cluster, groupId, async (node) => {
    const connection = await cluster.connection(node)
    const request = { groupIds: [groupId], includeAuthorizedOperations: false }
    const isServed = connection.featureLevel('group.version') > 0
    const [described] = isServed ? (await connection.request(consumerGroupDescribe, request)).groups : []
    if (described === undefined || described.errorCode === errorCode.GROUP_ID_NOT_FOUND)
      throw new ClientError('GROUP_ID_NOT_FOUND', `group ${groupId} does not exist`, false)
    if (described.errorCode !== 0)
      throw brokerError(described.errorCode, `group ${groupId}`, described.errorMessage)
    return described
  })
  const owners = new Map<string, Owner>()
  for (const { memberId, clientId, clientHost: host, assignment } of group.members)
    for (const { topicName, partitions } of assignment.topicPartitions)
      for (const partition of partitions)
        owners.set(`${topicName}\0${partition}`, { memberId, clientId, host })
  const offsets = await offsetsWithLag(cluster, groupId, owners)
  return {
    groupId,
    state: group.groupState,
    protocol: group.assignorName,
    memberCount: group.members.length,
    offsets,
  }
}

async function offsetsWithLag(
  cluster: Cluster,
  groupId: string,
  owners: ReadonlyMap<string, Owner>,
): Promise<GroupOffset[]> {
  const committed = new Map(
    (await committedOffsets(cluster, groupId, null)).map((one) => [
      `${one.topic}\0${one.partition}`,
      one.offset,
    ]),
  )
  const keys = [...new Set([...committed.keys(), ...owners.keys()])].sort()
  return Promise.all(
    keys.map(async (key) => {
      const [topic = '', index = '0'] = key.split('\0')
      const partition = Number(index)
      const offset = committed.get(key) ?? -1
      const logEndOffset = await lookUpOffset(cluster, topic, partition, LATEST).catch(() => -1)
      const owner = owners.get(key)
      return {
        topic,
        partition,
        committedOffset: offset < 0 ? null : offset,
        logEndOffset,
        lag: offset < 0 || logEndOffset < 0 ? null : Math.max(0, logEndOffset - offset),
        memberId: owner?.memberId ?? '',
        clientId: owner?.clientId ?? '',
        host: owner?.host ?? '',
      }
    }),
  )
}

/** Commits offsets for a group without members. */
export async function resetOffsets(
  cluster: Cluster,
  groupId: string,
  offsets: readonly { topic: string; partition: number; offset: number }[],
): Promise<void> {
  const topics = offsets.map(({ topic, partition, offset }) => ({
    name: topic,
    partitions: [{ partitionIndex: partition, committedOffset: BigInt(offset), committedMetadata: '' }],
  }))
  await atCoordinator(cluster, groupId, async (node) => {
    const body = { groupId, memberId: '', topics }
    const response = await cluster.request(node, offsetCommit, body, { versionMax: COMMIT_VERSION_BY_NAME })
    const failed = response.topics
      .flatMap((topic) => topic.partitions)
      .find((partition) => partition.errorCode !== 0)
    if (failed !== undefined) throw brokerError(failed.errorCode, `group ${groupId}`)
  })
}

export async function deleteGroup(cluster: Cluster, groupId: string): Promise<void> {
  let mayBeDone = false
  await atCoordinator(cluster, groupId, async (node) => {
    const { results } = await cluster
      .request(node, deleteGroups, { groupsNames: [groupId] })
      .catch((error: unknown) => {
        if (isOutcomeUnknown(error)) mayBeDone = true
        throw error
      })
    const code = results[0]?.errorCode ?? 0
    if (code === 0 || (mayBeDone && code === errorCode.GROUP_ID_NOT_FOUND)) return
    throw brokerError(code, `group ${groupId}`, results[0]?.errorMessage)
  })
}
