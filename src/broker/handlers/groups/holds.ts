/** MoveGroup (1031), PauseGroup (1032) and IsolateRecord (1033). Each needs the rights of a member, which could do as much harm. */
import {
  type HoldResponse,
  isolateRecord,
  moveGroup,
  pauseGroup,
} from '../../../protocol/extensions/groups/group-holds.ts'
import { replyBody } from '../../coordinators/groups/group-coordinators.ts'
import { isolateEverywhere } from '../../monitoring/backlog-requests.ts'
import { allOf, needsAllTopics, needsGroup } from '../common/access.ts'
import { type AccessTo, type Handler, replyAsync, serve } from '../common/handler.ts'

export function holdError(_request: unknown, code: number, errorMessage: string | null): HoldResponse {
  return { throttleTimeMs: 0, errorCode: code, errorMessage }
}

const moveAccess: AccessTo<typeof moveGroup> = allOf(
  needsGroup('READ', holdError),
  needsAllTopics('READ', ({ topics }) => topics.map(({ topic }) => topic), holdError),
)

const moveGroupHandler = serve(moveGroup, moveAccess, (request, call) => {
  call.broker.groups.request(
    request.groupId,
    (token) => ({ type: 'move-group', token, request }),
    (reply) => call.reply(replyBody(reply, 'hold')),
  )
})

const pauseAccess: AccessTo<typeof pauseGroup> = allOf(
  needsGroup('READ', holdError),
  needsAllTopics('READ', ({ topics }) => topics, holdError),
)

const pauseGroupHandler = serve(pauseGroup, pauseAccess, (request, call) => {
  const { principal, socket } = call.connection
  call.broker.groups.request(
    request.groupId,
    (token) => ({ type: 'pause-group', token, request, principal, clientHost: socket.remoteAddress }),
    (reply) => call.reply(replyBody(reply, 'hold')),
  )
})

const isolateAccess: AccessTo<typeof isolateRecord> = allOf(
  needsGroup('READ', holdError),
  needsAllTopics('READ', ({ topic }) => [topic], holdError),
)

const isolateRecordHandler = serve(isolateRecord, isolateAccess, (request, call) =>
  replyAsync(
    call,
    isolateEverywhere(call.broker, request).then(() => holdError(request, 0, null)),
  ),
)

export const holdHandlers: readonly Handler[] = [moveGroupHandler, pauseGroupHandler, isolateRecordHandler]
