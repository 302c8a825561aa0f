/** ShareGroupDescribe, version 1: a share group's epochs, members and assignments (KIP-932). */
import { errorCode } from '../../../protocol/errors.ts'
import type { ShareGroupDescribeResponseInput } from '../../../protocol/messages/share-group-describe.ts'
import type { GroupsContext } from '../decision.ts'
import { groupNotFound } from '../group-type.ts'
import { SHARE_ASSIGNOR } from '../share/assignor.ts'
import { shareGroupState } from '../share/share-group.ts'
import type { GroupsState } from '../state.ts'
import { describeError, namedAssignment } from './described-group.ts'

export type DescribedShareGroup = ShareGroupDescribeResponseInput['groups'][number]

export function describeShareGroup(
  state: GroupsState,
  groupId: string,
  { topics }: GroupsContext,
): DescribedShareGroup {
  const group = state.shareGroups.get(groupId)
  if (group === undefined) {
    const problem = groupNotFound(state, groupId, 'share')
    return describeError(groupId, problem.errorCode, problem.errorMessage)
  }
  return {
    errorCode: errorCode.NONE,
    groupId,
    groupState: shareGroupState(group),
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: SHARE_ASSIGNOR,
    members: [...group.members.values()].map((member) => ({
      memberId: member.id,
      rackId: member.rackId,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.topicNames,
      assignment: namedAssignment(member.assigned, topics),
    })),
  }
}
