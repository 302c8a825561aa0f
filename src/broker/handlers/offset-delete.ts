/**
 * OffsetDelete (47), version 0: deletes committed offsets of topics that no member subscribes to (KIP-496).
 */

import { offsetDelete } from '../../protocol/messages/offset-delete.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { allOf, needsEachTopic, needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof offsetDelete> = allOf(
  needsGroup('DELETE', (_request, code) => ({ throttleTimeMs: 0, errorCode: code, topics: [] })),
  needsEachTopic('READ', 'topics', errorResponses.OffsetDelete),
)

export const offsetDeleteHandler = serve(offsetDelete, access, (request, call) => {
  call.broker.groups.request(
    request.groupId,
    (token) => ({ type: 'offset-delete', token, apiVersion: call.apiVersion, request }),
    (reply) => call.reply(replyBody(reply, 'offset-delete')),
  )
})
