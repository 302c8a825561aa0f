/** DescribeGroups (15), versions 0–6: classic groups with their members, each from its own coordinator. */

import { authorizedOperations } from '../../coordination/authorized-operations.ts'
import { describeGroup, describeGroupError } from '../../coordination/groups/describe/describe-groups.ts'
import { describeGroups } from '../../protocol/messages/describe-groups.ts'
import { denialCode, needsEach } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof describeGroups> = needsEach({
  items: 'groups',
  results: 'groups',
  codeOf: (groupId, permissions) => denialCode(permissions, 'DESCRIBE', 'Group', groupId),
  errorResponse: errorResponses.DescribeGroups,
})

export const describeGroupsHandler = serve(describeGroups, access, (request, call, permissions) => {
  call.reply({
    throttleTimeMs: 0,
    // Deduplicate, or a small request could produce a response of gigabytes.
    groups: [...new Set(request.groups)].map((groupId) => {
      const coordinator = call.broker.groups.of(groupId)
      const unavailable = typeof coordinator === 'number' ? coordinator : coordinator.unavailableCode
      if (typeof coordinator === 'number' || unavailable !== 0)
        return describeGroupError(groupId, unavailable)
      const operations = request.includeAuthorizedOperations
        ? authorizedOperations('Group', (operation) => permissions.allows(operation, 'Group', groupId))
        : null
      return describeGroup(coordinator.state, groupId, call.apiVersion, operations)
    }),
  })
})
