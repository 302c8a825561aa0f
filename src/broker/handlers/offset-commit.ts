/**
 * OffsetCommit (8), versions 2–10. Responds once the offsets are committed in the log, unless the group delays its commits.
 * Topics are named by id from version 10.
 */

import type { GroupReply } from '../../coordination/groups/decision.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { allOf, needsEach, needsGroup, topicDenialCode } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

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

export const offsetCommitHandler = serve(offsetCommit, access, (request, call) => {
  const { groups, world } = call.broker
  const startedMs = world.clock.monotonicMs()
  groups.memberConnections.onPossibleCommit(request.memberId)
  const onReply = (reply: GroupReply): void => {
    const body = replyBody(reply, 'offset-commit')
    const isAccepted = body.topics?.[0]?.partitions?.[0]?.errorCode === 0
    if (isAccepted && request.generationIdOrMemberEpoch >= 0)
      groups.commitWaits.onCommitted(request.groupId, request.memberId, startedMs)
    call.reply(body)
  }

  groups.request(
    request.groupId,
    (token) => ({ type: 'offset-commit', token, apiVersion: call.apiVersion, request }),
    onReply,
  )
})
