/** Converts the parts of a consumer group to Kafka's records and back. */

import { partitionKey } from '../../../common/partitions.ts'
import type {
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataValue,
} from '../../../protocol/stored/groups.ts'
import type { GroupRecord } from '../record.ts'
import {
  type ConsumerGroup,
  type ConsumerMember,
  type CurrentAssignment,
  type MemberMetadata,
  memberStates,
  type ResolvedRegex,
} from './consumer-group.ts'
import { fromList, type PartitionSet, toList } from './partitions.ts'

export type ConsumerGroupRecord = Extract<GroupRecord, { readonly type: `ConsumerGroup${string}` }>

export function isConsumerGroupRecord(record: GroupRecord): record is ConsumerGroupRecord {
  return record.type.startsWith('ConsumerGroup')
}

export function groupEpochRecord(groupId: string, epoch: number, metadataHash: bigint): ConsumerGroupRecord {
  return { type: 'ConsumerGroupMetadata', key: { groupId }, value: { epoch, metadataHash } }
}

export function assignmentEpochRecord(
  groupId: string,
  assignmentEpoch: number,
  nowMs: number,
): ConsumerGroupRecord {
  const value = { assignmentEpoch, assignmentTimestamp: BigInt(nowMs) }
  return { type: 'ConsumerGroupTargetAssignmentMetadata', key: { groupId }, value }
}

export function targetRecord(groupId: string, memberId: string, target: PartitionSet): ConsumerGroupRecord {
  const value = { topicPartitions: toList(target) }
  return { type: 'ConsumerGroupTargetAssignmentMember', key: { groupId, memberId }, value }
}

/** Null gives the tombstone. */
export function regexRecord(
  groupId: string,
  regularExpression: string,
  resolved: ResolvedRegex | null,
): ConsumerGroupRecord {
  const value = resolved && {
    topics: resolved.topics,
    version: resolved.version,
    timestamp: BigInt(resolved.resolvedMs),
  }
  return { type: 'ConsumerGroupRegularExpression', key: { groupId, regularExpression }, value }
}

export function memberMetadataRecord(groupId: string, member: ConsumerMember): ConsumerGroupRecord {
  const { classic } = member
  return {
    type: 'ConsumerGroupMemberMetadata',
    key: { groupId, memberId: member.id },
    value: {
      instanceId: member.instanceId,
      rackId: member.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.topicNames,
      subscribedTopicRegex: member.regex,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      serverAssignor: member.serverAssignor,
      classicMemberMetadata: classic && {
        sessionTimeoutMs: classic.sessionTimeoutMs,
        supportedProtocols: classic.protocols,
      },
    },
  }
}

export function memberMetadataOf(value: ConsumerGroupMemberMetadataValue): MemberMetadata {
  const classic = value.classicMemberMetadata
  return {
    instanceId: value.instanceId,
    rackId: value.rackId,
    clientId: value.clientId,
    clientHost: value.clientHost,
    topicNames: value.subscribedTopicNames.toSorted(),
    regex: value.subscribedTopicRegex ?? '',
    rebalanceTimeoutMs: value.rebalanceTimeoutMs,
    serverAssignor: value.serverAssignor,
    classic:
      classic === null || classic.supportedProtocols.length === 0
        ? null
        : { sessionTimeoutMs: classic.sessionTimeoutMs, protocols: classic.supportedProtocols },
  }
}

export function currentAssignmentRecord(groupId: string, member: ConsumerMember): ConsumerGroupRecord {
  const withEpochs = (set: PartitionSet) =>
    toList(set).map(({ topicId, partitions }) => ({
      topicId,
      partitions,
      assignmentEpochs: partitions.map(
        (partition) => member.assignmentEpochs.get(partitionKey({ topicId, partition })) ?? 0,
      ),
    }))
  return {
    type: 'ConsumerGroupCurrentMemberAssignment',
    key: { groupId, memberId: member.id },
    value: {
      memberEpoch: member.epoch,
      previousMemberEpoch: member.previousEpoch,
      state: memberStates.indexOf(member.state),
      assignedPartitions: withEpochs(member.assigned),
      partitionsPendingRevocation: withEpochs(member.revoking),
    },
  }
}

export function currentAssignmentOf(value: ConsumerGroupCurrentMemberAssignmentValue): CurrentAssignment {
  const assignmentEpochs = new Map<string, number>()
  for (const topic of [...value.assignedPartitions, ...value.partitionsPendingRevocation])
    for (const [index, partition] of topic.partitions.entries()) {
      // Older versions of Kafka did not store these epochs.
      const epoch = topic.assignmentEpochs?.[index] ?? Math.max(0, value.memberEpoch)
      assignmentEpochs.set(partitionKey({ topicId: topic.topicId, partition }), epoch)
    }
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    // For a state from a later version of Kafka, the next heartbeat computes the assignment again.
    state: memberStates[value.state] ?? 'unreleased',
    assigned: fromList(value.assignedPartitions),
    revoking: fromList(value.partitionsPendingRevocation),
    assignmentEpochs,
  }
}

/** In the order that Kafka's replay requires. */
export function memberTombstones(groupId: string, memberId: string): ConsumerGroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'ConsumerGroupCurrentMemberAssignment', key, value: null },
    { type: 'ConsumerGroupTargetAssignmentMember', key, value: null },
    { type: 'ConsumerGroupMemberMetadata', key, value: null },
  ]
}

export function consumerGroupTombstones({
  id: groupId,
  members,
  regexes,
}: ConsumerGroup): ConsumerGroupRecord[] {
  const key = { groupId }
  return [
    ...[...members.keys()].flatMap((memberId) => memberTombstones(groupId, memberId)),
    ...[...regexes.keys()].map((regex) => regexRecord(groupId, regex, null)),
    { type: 'ConsumerGroupTargetAssignmentMetadata', key, value: null },
    { type: 'ConsumerGroupPartitionMetadata', key, value: null },
    { type: 'ConsumerGroupMetadata', key, value: null },
  ]
}
