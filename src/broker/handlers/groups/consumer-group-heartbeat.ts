/** ConsumerGroupHeartbeat (68), versions 0–1: membership of a group with server-side assignment (KIP-848). */

import { connectionNeeds } from '../../../coordination/client-profile.ts'
import { consumerHeartbeatError } from '../../../coordination/groups/consumer/heartbeat.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { usesStartsTag } from '../../../protocol/extensions/groups/group-tags.ts'
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponseInput,
  consumerGroupHeartbeat,
} from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { replyBody } from '../../coordinators/groups/group-coordinators.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { allOf, needsAllTopics, needsGroup } from '../common/access.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type AccessTo, type Call, serve } from '../common/handler.ts'
import { afterStoringStarts } from './subscription-starts.ts'

const access: AccessTo<typeof consumerGroupHeartbeat> = allOf(
  needsGroup('READ', errorResponses.ConsumerGroupHeartbeat),
  needsAllTopics(
    'DESCRIBE',
    ({ subscribedTopicNames }) => subscribedTopicNames ?? [],
    errorResponses.ConsumerGroupHeartbeat,
  ),
)

function respond(
  request: ConsumerGroupHeartbeatRequest,
  body: ConsumerGroupHeartbeatResponseInput,
  call: Call<ConsumerGroupHeartbeatResponseInput>,
  permissions: Permissions,
): void {
  if (!body.assignment) {
    call.reply(body)
    return
  }
  const startsAtEnd = usesStartsTag.read(request) > 0
  const member = {
    groupId: request.groupId,
    usesStarts: startsAtEnd,
    startsAtEnd,
  }
  // After this error the member sends a full request, and so gets its assignment again.
  const refusal = {
    errorCode: errorCode.COORDINATOR_LOAD_IN_PROGRESS,
    errorMessage: "The group's start offsets are not stored yet.",
  }
  afterStoringStarts(member, call, permissions, (isStored) =>
    call.reply(isStored ? body : consumerHeartbeatError(refusal)),
  )
}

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
        needsSteadyAssignment: connectionNeeds(call.connection).steadyAssignment,
        mayDescribe: (topic) => permissions.allows('DESCRIBE', 'Topic', topic),
      }),
      (reply) => respond(request, replyBody(reply, 'consumer-group-heartbeat'), call, permissions),
    )
  },
)
