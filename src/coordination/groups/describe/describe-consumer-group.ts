/** ConsumerGroupDescribe, versions 0–1: a consumer group's epochs, members and assignments (KIP-848). */
import { errorCode } from '../../../protocol/errors.ts'
import type { ConsumerGroupDescribeResponseInput } from '../../../protocol/messages/consumer-group-describe.ts'
import { groupState } from '../consumer/consumer-group.ts'
import { noPartitions, type PartitionSet, toList, union } from '../consumer/partitions.ts'
import { preferredAssignor } from '../consumer/target-assignment.ts'
import type { GroupsContext } from '../decision.ts'
import type { GroupsState } from '../state.ts'

export type DescribedConsumerGroup = ConsumerGroupDescribeResponseInput['groups'][number]

const MEMBER_TYPES = { classic: 0, consumer: 1 } as const

export function describeConsumerGroupError(
  groupId: string,
  code: number,
  errorMessage: string | null = null,
): DescribedConsumerGroup {
  return {
    errorCode: code,
    errorMessage,
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  }
}

export function describeConsumerGroup(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): DescribedConsumerGroup {
  const group = state.consumerGroups.get(groupId)
  if (group === undefined) {
    const exists = state.groups.has(groupId) || state.foreign.has(groupId)
    const message = exists ? `Group ${groupId} is not a consumer group.` : `Group ${groupId} not found.`
    return describeConsumerGroupError(groupId, errorCode.GROUP_ID_NOT_FOUND, message)
  }
  const named = (partitions: PartitionSet) => ({
    topicPartitions: toList(partitions).flatMap((topic) => {
      const topicName = context.topics.nameOf(topic.topicId)
      return topicName === undefined ? [] : { ...topic, topicName }
    }),
  })
  return {
    errorCode: errorCode.NONE,
    groupId,
    groupState: groupState(group),
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: preferredAssignor(group, context),
    members: [...group.members.values()].map((member) => ({
      memberId: member.id,
      instanceId: member.instanceId,
      rackId: member.rackId,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.topicNames,
      subscribedTopicRegex: member.regex,
      assignment: named(union(member.assigned, member.revoking)),
      targetAssignment: named(group.targets.get(member.id) ?? noPartitions),
      memberType: member.classic === null ? MEMBER_TYPES.consumer : MEMBER_TYPES.classic,
    })),
  }
}
