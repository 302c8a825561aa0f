/** ConsumerGroupDescribe, versions 0–1: a consumer group's epochs, members and assignments (KIP-848). */

import { errorCode } from '../../../protocol/errors.ts'
import type { ConsumerGroupDescribeResponseInput } from '../../../protocol/messages/consumer-group-describe.ts'
import { groupState } from '../consumer/consumer-group.ts'
import { noPartitions, type PartitionSet, union } from '../consumer/partitions.ts'
import { preferredAssignor } from '../consumer/target-assignment.ts'
import type { GroupsContext } from '../decision.ts'
import { groupNotFound } from '../group-type.ts'
import type { GroupsState } from '../state.ts'
import { describeError, namedAssignment } from './described-group.ts'

export type DescribedConsumerGroup = ConsumerGroupDescribeResponseInput['groups'][number]

const MEMBER_TYPES = { classic: 0, consumer: 1 } as const

export function describeConsumerGroup(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): DescribedConsumerGroup {
  const group = state.consumerGroups.get(groupId)
  if (group === undefined) {
    const problem = groupNotFound(state, groupId, 'consumer')
    return describeError(groupId, problem.errorCode, problem.errorMessage)
  }
  const named = (partitions: PartitionSet) => namedAssignment(partitions, context.topics)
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
