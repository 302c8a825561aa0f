/** StreamsGroupDescribe, version 0: a streams group's topology, members and tasks (KIP-1071). */
import { errorCode } from '../../../protocol/errors.ts'
import type { StreamsGroupDescribeResponseInput } from '../../../protocol/messages/streams-group-describe.ts'
import type { GroupsContext } from '../decision.ts'
import { groupNotFound } from '../group-type.ts'
import type { GroupsState } from '../state.ts'
import { configureTopology } from '../streams/configure-topology.ts'
import { type InternalTopic, streamsGroupState } from '../streams/streams-group.ts'
import { noTasks, toTaskLists } from '../streams/tasks.ts'
import { describeError } from './described-group.ts'

export type DescribedStreamsGroup = StreamsGroupDescribeResponseInput['groups'][number]

export function describeStreamsGroup(
  state: GroupsState,
  groupId: string,
  { topics }: GroupsContext,
): DescribedStreamsGroup {
  const group = state.streamsGroups.get(groupId)
  if (group === undefined) {
    const problem = groupNotFound(state, groupId, 'streams')
    return describeError(groupId, problem.errorCode, problem.errorMessage)
  }
  const { internalTopics } = configureTopology(group.topology, topics)
  const withCount = (topic: InternalTopic): InternalTopic => internalTopics.get(topic.name) ?? topic
  const subtopologies = group.topology.subtopologies.map((subtopology) => ({
    ...subtopology,
    stateChangelogTopics: subtopology.stateChangelogTopics.map(withCount),
    repartitionSourceTopics: subtopology.repartitionSourceTopics.map(withCount),
  }))
  return {
    errorCode: errorCode.NONE,
    groupId,
    groupState: streamsGroupState(group),
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    topology: { epoch: group.topology.epoch, subtopologies },
    members: [...group.members.values()].map((member) => ({
      ...member,
      memberId: member.id,
      memberEpoch: member.epoch,
      taskOffsets: [],
      taskEndOffsets: [],
      assignment: toTaskLists(member.assigned),
      targetAssignment: toTaskLists(group.targets.get(member.id) ?? noTasks),
      isClassic: false,
    })),
  }
}
