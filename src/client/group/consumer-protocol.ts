/** The subscriptions and assignments that consumers exchange inside JoinGroup and SyncGroup, and the leader's work. */
import { partitionName } from '../../common/partitions.ts'
import { compile, encodeToBuffer } from '../../protocol/codec/compile.ts'
import { consumerProtocolAssignment, consumerProtocolSubscription } from '../../protocol/consumer-protocol.ts'
import { ClientError } from '../client-error.ts'
import type { TopicPartition } from '../types.ts'
import type { Assignor, MemberAssignment, MemberSubscription } from './assignor.ts'
import type { JoinedGroup } from './classic-member.ts'
import { byTopic } from './partitions.ts'

export const CONSUMER_PROTOCOL_TYPE = 'consumer'
/** Versions only append fields, so every client can read the part that it knows. */
const VERSION = 3

type Nested = { readonly topic: string; readonly partitions: readonly number[] }

function nest(partitions: readonly TopicPartition[]): Nested[] {
  return byTopic(partitions).map(([topic, group]) => ({
    topic,
    partitions: group.map((one) => one.partition),
  }))
}

function flatten(topics: readonly Nested[]): TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}

function withVersion(bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.from([0, VERSION]), bytes])
}

function versionOf(bytes: Buffer): number {
  return bytes.length < 2 ? 0 : Math.max(0, Math.min(bytes.readInt16BE(0), VERSION))
}

export function encodeSubscription(
  subscription: Omit<MemberSubscription, 'memberId' | 'instanceId'>,
): Buffer {
  const { topics, userData, owned, generation: generationId, rack: rackId } = subscription
  const fields = { topics, userData, ownedPartitions: nest(owned), generationId, rackId }
  return withVersion(encodeToBuffer(consumerProtocolSubscription, VERSION, fields))
}

/** A member with a malformed subscription subscribes to nothing, so that it cannot stop the group. */
function decodeSubscription({
  memberId,
  groupInstanceId,
  metadata,
}: JoinedGroup['members'][number]): MemberSubscription {
  const decodeAt = (version: number) => compile(consumerProtocolSubscription, version).decode(metadata, 2)
  const declared = decodeAt(versionOf(metadata))
  // kafkajs writes the version of its assigner, and always the fields of version 0.
  const decoded = declared.ok ? declared : decodeAt(0)
  const fields = decoded.ok ? decoded.value : null
  return {
    memberId,
    instanceId: groupInstanceId,
    rack: fields?.rackId ?? null,
    topics: fields?.topics ?? [],
    owned: flatten(fields?.ownedPartitions ?? []),
    generation: fields?.generationId ?? -1,
    userData: fields?.userData ?? null,
  }
}

/** In the order of `AssignorInput.members`, which gives a restarted static member the same partitions. */
export function decodeSubscriptions({ members }: JoinedGroup): MemberSubscription[] {
  const sortKey = ({ instanceId, memberId }: MemberSubscription): string =>
    instanceId === null ? `1${memberId}` : `0${instanceId}`
  return members.map(decodeSubscription).sort((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1))
}

/** The bytes are empty if the leader assigned nothing to the member. */
export function decodeAssignment(bytes: Buffer): Required<MemberAssignment> {
  if (bytes.length < 2) return { partitions: [], userData: null }
  const decoded = compile(consumerProtocolAssignment, versionOf(bytes)).decode(bytes, 2)
  if (!decoded.ok)
    throw new ClientError(
      'BAD_ANSWER',
      `the group's leader sent a malformed assignment: ${decoded.error.message}`,
      false,
    )
  return { partitions: flatten(decoded.value.assignedPartitions), userData: decoded.value.userData }
}

/**
 * Runs the assignor and encodes its result. A partition that another member still owns is withheld: that member
 * revokes it and rejoins, and the next generation assigns it (KIP-429).
 */
export async function assignPartitions(
  assignor: Assignor,
  members: readonly MemberSubscription[],
  counts: ReadonlyMap<string, number>,
): Promise<Map<string, Buffer>> {
  const partitionCounts = new Map([...counts].sort(([a], [b]) => (a < b ? -1 : 1)))
  const assignments = await assignor.assign({ members, partitionCounts })
  const owned = new Set(
    assignor.cooperative ? members.flatMap((member) => member.owned.map(partitionName)) : [],
  )
  return new Map(
    members.map((member) => {
      const { partitions = [], userData = null } = assignments.get(member.memberId) ?? {}
      const own = new Set(member.owned.map(partitionName))
      const available = partitions.filter(
        (one) => own.has(partitionName(one)) || !owned.has(partitionName(one)),
      )
      const fields = { assignedPartitions: nest(available), userData }
      return [member.memberId, withVersion(encodeToBuffer(consumerProtocolAssignment, VERSION, fields))]
    }),
  )
}
