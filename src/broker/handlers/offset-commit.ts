/**
 * OffsetCommit (8), versions 2–10. Responds once the offsets are committed in the log. Topics are named by id
 * from version 10.
 */
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { serve } from './common/handler.ts'

export const offsetCommitHandler = serve(offsetCommit, (request, call) => {
  call.broker.groups.request(
    request.groupId,
    (token) => ({ type: 'offset-commit', token, apiVersion: call.apiVersion, request }),
    (reply) => call.reply(replyBody(reply, 'offset-commit')),
  )
})
