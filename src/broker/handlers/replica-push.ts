/** ReplicaPush (1017): a follower acknowledges records while its Fetch stays open. */
import { errorCode } from '../../protocol/errors.ts'
import { type PushInput, replicaPush } from '../../protocol/extensions/replica-push.ts'
import { followerSessions } from '../fetch/follower-session.ts'
import { needsCluster } from './common/access.ts'
import { serve } from './common/handler.ts'

export function replicaPushError(_request: unknown, code: number): PushInput {
  return { errorCode: code, partitions: [] }
}

export const replicaPushHandler = serve(
  replicaPush,
  needsCluster('CLUSTER_ACTION', replicaPushError),
  (request, call) => {
    const session = call.broker.fetchSessions.session(request.sessionId)
    if (session === undefined) {
      call.reply(replicaPushError(request, errorCode.FETCH_SESSION_ID_NOT_FOUND))
      return
    }
    // If the Fetch has ended meanwhile, the next one repeats the persisted offsets.
    followerSessions.get(session)?.parked?.acknowledge(request, call)
    call.completeWithoutResponse()
  },
)
