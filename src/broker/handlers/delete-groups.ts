/**
 * DeleteGroups (42), versions 0–3: passes each group to its coordinator and returns the results in request
 * order (KIP-229).
 */

import { type DeleteGroupsResponseInput, deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { denialCode, needsEach } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

type Result = DeleteGroupsResponseInput['results'][number]

const access: AccessTo<typeof deleteGroups> = needsEach({
  items: 'groupsNames',
  results: 'results',
  codeOf: (groupId, permissions) => denialCode(permissions, 'DELETE', 'Group', groupId),
  errorResponse: errorResponses.DeleteGroups,
})

export const deleteGroupsHandler = serve(deleteGroups, access, (request, call) => {
  const results = new Map<string, Result>()
  const groupIds = [...new Set(request.groupsNames)]
  const settled = (groupId: string, result: Result): void => {
    results.set(groupId, result)
    if (results.size === groupIds.length)
      call.reply({ throttleTimeMs: 0, results: groupIds.flatMap((id) => results.get(id) ?? []) })
  }
  if (groupIds.length === 0) call.reply({ throttleTimeMs: 0, results: [] })
  for (const groupId of groupIds) {
    call.broker.groups.request(
      groupId,
      (token) => ({ type: 'delete-groups', token, apiVersion: call.apiVersion, groupIds: [groupId] }),
      (reply) => settled(groupId, replyBody(reply, 'delete-groups').results[0] ?? { groupId, errorCode: 0 }),
    )
  }
})
