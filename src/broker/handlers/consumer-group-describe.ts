/** ConsumerGroupDescribe (69), versions 0–1: groups with server-side assignment, each from its own coordinator. */
import { authorizedOperations } from '../../coordination/authorized-operations.ts'
import {
  type DescribedConsumerGroup,
  describeConsumerGroup,
  describeConsumerGroupError,
} from '../../coordination/groups/describe/describe-consumer-group.ts'
import { errorCode } from '../../protocol/errors.ts'
import { consumerGroupDescribe } from '../../protocol/messages/consumer-group-describe.ts'
import type { Permissions } from '../security/authorizer.ts'
import { denialCode, needsEach } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

const access: AccessTo<typeof consumerGroupDescribe> = needsEach({
  items: 'groupIds',
  results: 'groups',
  codeOf: (groupId, permissions) => denialCode(permissions, 'DESCRIBE', 'Group', groupId),
  errorResponse: errorResponses.ConsumerGroupDescribe,
})

function describe(
  { groups }: BrokerServices,
  groupId: string,
  permissions: Permissions,
): DescribedConsumerGroup {
  if (groupId === '') return describeConsumerGroupError(groupId, errorCode.INVALID_GROUP_ID)
  const coordinator = groups.of(groupId)
  const unavailable = typeof coordinator === 'number' ? coordinator : coordinator.unavailableCode
  if (typeof coordinator === 'number' || unavailable !== 0)
    return describeConsumerGroupError(groupId, unavailable)
  const group = describeConsumerGroup(coordinator.state, groupId, groups.context())
  const topics = group.members.flatMap(({ assignment, targetAssignment }) => [
    ...assignment.topicPartitions,
    ...targetAssignment.topicPartitions,
  ])
  if (topics.every(({ topicName }) => permissions.authorize('DESCRIBE', 'Topic', topicName))) return group
  const message = 'The group has described topic(s) that the client is not authorized to describe.'
  return describeConsumerGroupError(groupId, errorCode.TOPIC_AUTHORIZATION_FAILED, message)
}

export const consumerGroupDescribeHandler = serve(
  consumerGroupDescribe,
  access,
  (request, call, permissions) => {
    // Deduplicate, or a small request could produce a response of gigabytes.
    const groups = [...new Set(request.groupIds)].map((groupId) => {
      const group = describe(call.broker, groupId, permissions)
      if (group.errorCode !== 0 || !request.includeAuthorizedOperations) return group
      const operations = authorizedOperations('Group', (operation) =>
        permissions.allows(operation, 'Group', groupId),
      )
      return { ...group, authorizedOperations: operations }
    })
    call.reply({ throttleTimeMs: 0, groups })
  },
)
