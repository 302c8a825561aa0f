/** Heartbeat (12), versions 0–4: renews a member's session and reports whether the group is rebalancing. */

import { errorCode } from '../../protocol/errors.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import { isKafkajsRequest } from './kafkajs/consumer-requests.ts'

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
      // After this error, a member with a gateway would wait for its fetchers of the other brokers, which sleep for 5 s.
      const isDeferred =
        body.errorCode === errorCode.REBALANCE_IN_PROGRESS &&
        mayBeKafkajs &&
        connection.view === 'gateway' &&
        broker.gateway.isEnabled &&
        broker.absentMembers.expectsFetch(request.groupId, request.memberId)
      call.reply(isDeferred ? { ...body, errorCode: 0 } : body)
    },
  )
})
