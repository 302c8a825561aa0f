/** Heartbeat (12), versions 0–4: renews a member's session and reports whether the group is rebalancing. */

import { requestNeeds } from '../../coordination/client-profile.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { clientOf } from '../requests/call.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import { withholdsError } from './consumers/withheld-heartbeat-errors.ts'

const access: AccessTo<typeof heartbeat> = needsGroup('READ', errorResponses.Heartbeat)

export const heartbeatHandler = serve(heartbeat, access, (request, call) => {
  const { broker, apiVersion } = call
  const needsRejoinHelp = requestNeeds('Heartbeat', call).rejoinHelp
  if (needsRejoinHelp)
    broker.groups.memberConnections.onRequest(request.memberId, call.connection, clientOf(call).principal)
  broker.groups.request(
    request.groupId,
    (token) => ({ type: 'heartbeat', token, apiVersion, request, needsRejoinHelp }),
    (reply) => {
      const body = replyBody(reply, 'heartbeat')
      const isWithheld = needsRejoinHelp && withholdsError(body.errorCode, request, call)
      call.reply(isWithheld ? { ...body, errorCode: 0 } : body)
    },
  )
})
