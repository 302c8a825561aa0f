/**
 * FindCoordinator (10), versions 0–6: the leader of the group's `__consumer_offsets` partition. The first
 * request creates that topic.
 *
 * If the connection to the coordinator has just broken, the response waits briefly for a new leader
 * (`suspected-leaders.ts`). Transaction and share coordinators do not exist yet, so those key types get
 * COORDINATOR_NOT_AVAILABLE.
 */
import {
  coordinatorKind,
  findCoordinator as find,
} from '../../coordination/groups/describe/find-coordinator.ts'
import {
  type FindCoordinatorResponseInput,
  findCoordinator,
} from '../../protocol/messages/find-coordinator.ts'
import { ensureOffsetsTopic } from './common/auto-topic-creation.ts'
import { clientView } from './common/client-view.ts'
import { goOnLater, serve } from './common/handler.ts'

const NOBODY = -1

function* coordinatorsIn(answer: FindCoordinatorResponseInput): Generator<number, void, void> {
  yield answer.nodeId ?? NOBODY
  for (const { nodeId } of answer.coordinators ?? []) yield nodeId ?? NOBODY
}

export const findCoordinatorHandler = serve(findCoordinator, (request, call) => {
  const { broker, apiVersion } = call
  const told = (): void => {
    const answer = (): FindCoordinatorResponseInput =>
      find(broker.quorum.image, request, apiVersion, clientView(call))
    broker.leaderDoubts.reply(call, answer, coordinatorsIn)
  }
  if (request.keyType === coordinatorKind.group) goOnLater(call, ensureOffsetsTopic(broker), told)
  else told()
})
