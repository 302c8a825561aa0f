/**
 * OffsetCommit (8), versions 2–10. Responds once the offsets are committed in the log. Topics are named by id
 * from version 10.
 */

import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { allOf, needsEach, needsGroup, topicDenialCode } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import { afterObservingPartitions } from './kafkajs/observe-partitions.ts'

const access: AccessTo<typeof offsetCommit> = allOf(
  needsGroup('READ', errorResponses.OffsetCommit),
  needsEach({
    items: 'topics',
    results: 'topics',
    codeOf: (topic, permissions, { broker }) =>
      topicDenialCode(permissions, 'READ', topic, broker.quorum.image),
    errorResponse: errorResponses.OffsetCommit,
  }),
)

export const offsetCommitHandler = serve(offsetCommit, access, (request, call, permissions) => {
  afterObservingPartitions('OffsetCommit', request, call, permissions, () =>
    call.broker.groups.request(
      request.groupId,
      (token) => ({ type: 'offset-commit', token, apiVersion: call.apiVersion, request }),
      (reply) => call.reply(replyBody(reply, 'offset-commit')),
    ),
  )
})
