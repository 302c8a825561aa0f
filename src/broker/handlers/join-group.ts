/**
 * JoinGroup (11), versions 0–9. The coordinator holds the response until the join phase of the rebalance
 * completes.
 */

import { requestNeeds } from '../../coordination/client-profile.ts'
import { joinGroupError } from '../../coordination/groups/responses.ts'
import { startsAtOnceTag } from '../../protocol/extensions/groups/group-tags.ts'
import {
  type JoinGroupRequest,
  type JoinGroupResponseInput,
  joinGroup,
} from '../../protocol/messages/join-group.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { clientOf } from '../requests/call.ts'
import { needsGroup } from './common/access.ts'
import { type AccessTo, type Call, serve } from './common/handler.ts'
import { onJoined } from './consumers/withheld-heartbeat-errors.ts'

/** Formats a version 4 UUID, the suffix of a member id (KIP-394). */
function dashedUuid(bytes: Buffer): string {
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80
  const hex = bytes.toString('hex')
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}

const access: AccessTo<typeof joinGroup> = needsGroup('READ', (_request, code, _message, apiVersion) =>
  joinGroupError(code, apiVersion, ''),
)

function join(request: JoinGroupRequest, call: Call<JoinGroupResponseInput>): void {
  const { broker, apiVersion } = call
  const needsRejoinHelp = requestNeeds('JoinGroup', call).rejoinHelp
  broker.groups.request(
    request.groupId,
    (token) => ({
      type: 'join-group',
      token,
      apiVersion,
      request,
      clientId: call.clientId ?? '',
      clientHost: `/${clientOf(call).address}`,
      newMemberUuid: dashedUuid(broker.world.random.bytes(16)),
      needsRejoinHelp,
      startsAtOnce: startsAtOnceTag.read(request) > 0,
    }),
    (reply) => {
      const body = replyBody(reply, 'join-group')
      if (needsRejoinHelp && body.errorCode === 0) onJoined(call.connection)
      call.reply(body)
    },
  )
}

export const joinGroupHandler = serve(joinGroup, access, join)
