/**
 * SyncGroup (14), versions 0–5. The coordinator holds the response until the group leader has sent the
 * assignment.
 */

import { requestNeeds } from '../../coordination/client-profile.ts'
import type { GroupReply } from '../../coordination/groups/decision.ts'
import { syncGroupError } from '../../coordination/groups/responses.ts'
import { errorCode } from '../../protocol/errors.ts'
import { usesStartsTag } from '../../protocol/extensions/groups/group-tags.ts'
import { syncGroup } from '../../protocol/messages/sync-group.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { clientOf } from '../requests/call.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import { afterStoringStarts } from './groups/subscription-starts.ts'

const access: AccessTo<typeof syncGroup> = needsGroup('READ', errorResponses.SyncGroup)

export const syncGroupHandler = serve(syncGroup, access, (request, call, permissions) => {
  const { broker, apiVersion } = call
  const { groupId, memberId } = request
  const needsRejoinHelp = requestNeeds('SyncGroup', call).rejoinHelp
  if (needsRejoinHelp)
    broker.groups.memberConnections.onRequest(memberId, call.connection, clientOf(call).principal)
  broker.groups.memberConnections.onPossibleCommit(memberId)

  const onReply = (reply: GroupReply): void => {
    const body = replyBody(reply, 'sync-group')
    const startsAtEnd = usesStartsTag.read(request) > 0
    const member = { groupId, startsAtEnd, usesStarts: needsRejoinHelp || startsAtEnd }
    if (body.errorCode !== 0) call.reply(body)
    else
      afterStoringStarts(member, call, permissions, (isStored) =>
        call.reply(isStored ? body : syncGroupError(errorCode.REBALANCE_IN_PROGRESS)),
      )
  }
  broker.groups.request(
    groupId,
    (token) => ({ type: 'sync-group', token, apiVersion, request, needsRejoinHelp }),
    onReply,
  )
})
