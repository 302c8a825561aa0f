/**
 * DeleteGroups (42), versions 0–3: passes each group to its coordinator and returns the results in request
 * order (KIP-229).
 */

import { isProblem } from '../../coordination/problem.ts'
import { type DeleteGroupsResponseInput, deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { denialCode, needsEach } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

type Result = DeleteGroupsResponseInput['results'][number]

const access: AccessTo<typeof deleteGroups> = needsEach({
  items: 'groupsNames',
  results: 'results',
  codeOf: (groupId, permissions) => denialCode(permissions, 'DELETE', 'Group', groupId),
  errorResponse: errorResponses.DeleteGroups,
})

async function deleteGroup({ groups }: BrokerServices, groupId: string, apiVersion: number): Promise<Result> {
  const state = groups.stateOf(groupId)
  if (typeof state !== 'number' && state.shareGroups.has(groupId)) {
    const outcome = await groups.changeShareState({ type: 'delete-share-state', groupId, topicIds: null })
    const failure = isProblem(outcome) ? outcome : outcome.find(({ errorCode }) => errorCode !== 0)
    if (failure !== undefined) return { groupId, errorCode: failure.errorCode }
  }
  return new Promise((resolve) =>
    groups.request(
      groupId,
      (token) => ({ type: 'delete-groups', token, apiVersion, groupIds: [groupId] }),
      (reply) => resolve(replyBody(reply, 'delete-groups').results[0] ?? { groupId, errorCode: 0 }),
    ),
  )
}

export const deleteGroupsHandler = serve(deleteGroups, access, (request, call) => {
  const pending = [...new Set(request.groupsNames)].map((groupId) =>
    deleteGroup(call.broker, groupId, call.apiVersion),
  )
  replyAsync(
    call,
    Promise.all(pending).then((results) => ({ throttleTimeMs: 0, results })),
  )
})
