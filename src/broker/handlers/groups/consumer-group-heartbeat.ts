/** ConsumerGroupHeartbeat (68), versions 0–1: membership of a group with server-side assignment (KIP-848). */
import { consumerHeartbeatError } from '../../../coordination/groups/consumer/heartbeat.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { replyBody } from '../../coordinators/groups/group-coordinators.ts'
import { allOf, needsAllTopics, needsGroup } from '../common/access.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type AccessTo, serve } from '../common/handler.ts'

const access: AccessTo<typeof consumerGroupHeartbeat> = allOf(
  needsGroup('READ', errorResponses.ConsumerGroupHeartbeat),
  needsAllTopics(
    'DESCRIBE',
    ({ subscribedTopicNames }) => subscribedTopicNames ?? [],
    errorResponses.ConsumerGroupHeartbeat,
  ),
)

export const consumerGroupHeartbeatHandler = serve(
  consumerGroupHeartbeat,
  access,
  (request, call, permissions) => {
    const { broker, apiVersion } = call
    const errorMessage = broker.groups.refuseMember('consumer')
    if (errorMessage !== null) {
      call.reply(consumerHeartbeatError({ errorCode: errorCode.UNSUPPORTED_VERSION, errorMessage }))
      return
    }
    broker.groups.request(
      request.groupId,
      (token) => ({
        type: 'consumer-group-heartbeat',
        token,
        apiVersion,
        request,
        clientId: call.clientId ?? '',
        clientHost: `/${call.connection.socket.remoteAddress}`,
        newMemberId: request.memberId || randomUuid(broker.world.random),
        mayDescribe: (topic) => permissions.allows('DESCRIBE', 'Topic', topic),
      }),
      (reply) => call.reply(replyBody(reply, 'consumer-group-heartbeat')),
    )
  },
)
