/**
 * LeaveGroup (13), versions 0–5: removes members immediately, several per request from version 3 (KIP-345).
 */

import { leaveGroup } from '../../protocol/messages/leave-group.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof leaveGroup> = needsGroup('READ', errorResponses.LeaveGroup)

export const leaveGroupHandler = serve(leaveGroup, access, (request, call) =>
  call.broker.groups.request(
    request.groupId,
    (token) => ({ type: 'leave-group', token, apiVersion: call.apiVersion, request }),
    (reply) => call.reply(replyBody(reply, 'leave-group')),
  ),
)
