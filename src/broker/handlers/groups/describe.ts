/** ConsumerGroupDescribe (69), ShareGroupDescribe (77) and StreamsGroupDescribe (89): each group from its own coordinator. */

import { authorizedOperations } from '../../../coordination/authorized-operations.ts'
import type { GroupsContext } from '../../../coordination/groups/decision.ts'
import { describeConsumerGroup } from '../../../coordination/groups/describe/describe-consumer-group.ts'
import { describeShareGroup } from '../../../coordination/groups/describe/describe-share-group.ts'
import { describeStreamsGroup } from '../../../coordination/groups/describe/describe-streams-group.ts'
import { describeError } from '../../../coordination/groups/describe/described-group.ts'
import type { GroupsState } from '../../../coordination/groups/state.ts'
import { topicsOf } from '../../../coordination/groups/streams/streams-group.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { ServerSideType } from '../../coordinators/groups/groups-context.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { checkedByHandler, denialCode } from '../common/access.ts'
import { type Call, type Handler, serve } from '../common/handler.ts'

type Described<Group> = Group | ReturnType<typeof describeError>

/** `revealedTopics` lists the topics that a description names. */
function describeEach<Group extends { readonly errorCode: number }>(
  type: ServerSideType,
  describe: (state: GroupsState, groupId: string, context: GroupsContext) => Group,
  revealedTopics: (group: Group) => readonly string[],
) {
  return (
    request: { readonly groupIds: readonly string[]; readonly includeAuthorizedOperations: boolean },
    call: Call<{ readonly throttleTimeMs: number; readonly groups: readonly Described<Group>[] }>,
    permissions: Permissions,
  ): void => {
    const { groups } = call.broker
    const describeOne = (groupId: string): Described<Group> => {
      // Admin clients try ConsumerGroupDescribe first, and need GROUP_ID_NOT_FOUND to go on to DescribeGroups.
      const disabled = type === 'consumer' ? null : groups.whyDisabled(type)
      if (disabled !== null) return describeError(groupId, errorCode.UNSUPPORTED_VERSION, disabled)
      const denied = denialCode(permissions, 'DESCRIBE', 'Group', groupId)
      if (denied !== 0 || groupId === '') return describeError(groupId, denied || errorCode.INVALID_GROUP_ID)
      const state = groups.stateOf(groupId)
      if (typeof state === 'number') return describeError(groupId, state)
      const group = describe(state, groupId, groups.context())
      if (!revealedTopics(group).every((topic) => permissions.authorize('DESCRIBE', 'Topic', topic))) {
        const message = 'The group has described topic(s) that the client is not authorized to describe.'
        return describeError(groupId, errorCode.TOPIC_AUTHORIZATION_FAILED, message)
      }
      if (group.errorCode !== 0 || !request.includeAuthorizedOperations) return group
      const operations = authorizedOperations('Group', (operation) =>
        permissions.allows(operation, 'Group', groupId),
      )
      return { ...group, authorizedOperations: operations }
    }
    // Deduplicate, or a small request could produce a response of gigabytes.
    call.reply({ throttleTimeMs: 0, groups: [...new Set(request.groupIds)].map(describeOne) })
  }
}

function topicsIn(assignment: {
  readonly topicPartitions: readonly { readonly topicName: string }[]
}): string[] {
  return assignment.topicPartitions.map(({ topicName }) => topicName)
}

export const groupDescribeHandlers: readonly Handler[] = [
  serve(
    consumerGroupDescribe,
    checkedByHandler(),
    describeEach('consumer', describeConsumerGroup, ({ members }) =>
      members.flatMap(({ assignment, targetAssignment }) => [assignment, targetAssignment].flatMap(topicsIn)),
    ),
  ),
  serve(
    shareGroupDescribe,
    checkedByHandler(),
    describeEach('share', describeShareGroup, ({ members }) =>
      members.flatMap(({ assignment }) => topicsIn(assignment)),
    ),
  ),
  serve(
    streamsGroupDescribe,
    checkedByHandler(),
    describeEach('streams', describeStreamsGroup, ({ topology }) => topicsOf(topology?.subtopologies ?? [])),
    // Version 1 is newer than Kafka 4.3.
    { versions: { min: 0, max: 0 } },
  ),
]
