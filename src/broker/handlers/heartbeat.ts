/** Heartbeat (12), versions 0–4: renews a member's session and reports whether the group is rebalancing. */

import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import { isKafkajsRequest } from './kafkajs/consumer-requests.ts'
import { withholdsError } from './kafkajs/withheld-heartbeat-errors.ts'

const access: AccessTo<typeof heartbeat> = needsGroup('READ', errorResponses.Heartbeat)

export const heartbeatHandler = serve(heartbeat, access, (request, call) => {
  const { broker, connection, apiVersion } = call
  const mayBeKafkajs = isKafkajsRequest('Heartbeat', call)
  if (mayBeKafkajs) broker.startTickets.onMemberRequest(connection, request.memberId)
  broker.groups.request(
    request.groupId,
    (token) => ({ type: 'heartbeat', token, apiVersion, request, mayBeKafkajs }),
    (reply) => {
      const body = replyBody(reply, 'heartbeat')
      call.reply(
        mayBeKafkajs && withholdsError(body.errorCode, request, call) ? { ...body, errorCode: 0 } : body,
      )
    },
  )
})
