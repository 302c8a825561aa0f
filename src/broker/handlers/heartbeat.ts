/** Heartbeat (12), versions 0–4: renews a member's session and reports whether the group is rebalancing. */

import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { requestNeeds } from '../clients/client-profile.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'
import { withholdsError, withholdsErrorInBatch } from './consumers/withheld-heartbeat-errors.ts'
import { followMember } from './groups/read-positions.ts'

const access: AccessTo<typeof heartbeat> = needsGroup('READ', errorResponses.Heartbeat)

export const heartbeatHandler = serve(heartbeat, access, (request, call) => {
  const { broker, connection, apiVersion } = call
  const needsRejoinHelp = requestNeeds('Heartbeat', call).rejoinHelp
  if (needsRejoinHelp) broker.startTickets.onMemberRequest(connection, request.memberId)
  followMember(request, call)
  broker.groups.request(
    request.groupId,
    (token) => ({ type: 'heartbeat', token, apiVersion, request, needsRejoinHelp }),
    (reply) => {
      const body = replyBody(reply, 'heartbeat')
      const respond = (isWithheld: boolean): void => call.reply(isWithheld ? { ...body, errorCode: 0 } : body)
      if (!needsRejoinHelp || body.errorCode === 0) respond(false)
      else if (withholdsError(body.errorCode, request, call)) respond(true)
      else {
        const withholding = withholdsErrorInBatch(body.errorCode, request, call)
        if (withholding === null) respond(false)
        else continueAfter(call, withholding, respond)
      }
    },
  )
})
