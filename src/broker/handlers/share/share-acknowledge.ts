/** ShareAcknowledge (79), versions 1–2. The response is sent once the acknowledgements are durable. */
import { errorMessage } from '../../../protocol/error-messages.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { FINAL_EPOCH } from '../../share/share-sessions.ts'
import { needs } from '../common/access.ts'
import { CurrentLeaders } from '../common/current-leaders.ts'
import { type AccessTo, continueAfter, serve } from '../common/handler.ts'
import {
  acknowledgeAll,
  byTopic,
  currentLeaderOf,
  groupDenialCode,
  identify,
  shareErrorResponse,
} from './acknowledge.ts'

const access: AccessTo<typeof shareAcknowledge> = needs(
  ({ groupId }, permissions) => groupDenialCode(groupId, permissions),
  shareErrorResponse,
)

export const shareAcknowledgeHandler = serve(shareAcknowledge, access, (request, call, permissions) => {
  const { broker } = call
  const member = identify(broker, request)
  if ('errorCode' in member)
    return call.reply(shareErrorResponse(request, member.errorCode, member.errorMessage))
  const session = broker.shareSessions.resume(member.groupId, member.memberId, request.shareSessionEpoch)
  if (typeof session === 'number')
    return call.reply(shareErrorResponse(request, session, errorMessage(session)))
  const acknowledged = acknowledgeAll(broker, permissions, session, request)
  if (request.shareSessionEpoch === FINAL_EPOCH) broker.shareSessions.close(session)
  continueAfter(call, acknowledged, (results) => {
    const leaders = new CurrentLeaders(call)
    const responses = byTopic(results, ({ id, ...error }) => ({
      partitionIndex: id.partition,
      ...error,
      currentLeader: currentLeaderOf(leaders, id, error.errorCode),
    }))
    call.reply({
      throttleTimeMs: 0,
      errorCode: 0,
      acquisitionLockTimeoutMs: broker.shareLeaders.configsOf(member.groupId).lockDurationMs,
      responses,
      nodeEndpoints: leaders.endpoints,
    })
  })
})
