/** ShareGroupHeartbeat (76), version 1: membership of a share group (KIP-932). */
import { shareHeartbeatError } from '../../../coordination/groups/share/heartbeat.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { replyBody } from '../../coordinators/groups/group-coordinators.ts'
import { allOf, needsAllTopics, needsGroup } from '../common/access.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type AccessTo, serve } from '../common/handler.ts'

const access: AccessTo<typeof shareGroupHeartbeat> = allOf(
  needsGroup('READ', errorResponses.ShareGroupHeartbeat),
  needsAllTopics(
    'DESCRIBE',
    ({ subscribedTopicNames }) => subscribedTopicNames ?? [],
    errorResponses.ShareGroupHeartbeat,
  ),
)

export const shareGroupHeartbeatHandler = serve(shareGroupHeartbeat, access, (request, call) => {
  const { broker, apiVersion } = call
  const errorMessage = broker.groups.refuseMember('share')
  if (errorMessage !== null) {
    call.reply(shareHeartbeatError({ errorCode: errorCode.UNSUPPORTED_VERSION, errorMessage }))
    return
  }
  broker.groups.request(
    request.groupId,
    (token) => ({
      type: 'share-group-heartbeat',
      token,
      apiVersion,
      request,
      clientId: call.clientId ?? '',
      clientHost: `/${call.connection.socket.remoteAddress}`,
    }),
    (reply) => call.reply(replyBody(reply, 'share-group-heartbeat')),
  )
})
