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
import { continueAfter, serve } from './common/handler.ts'

const NO_NODE = -1

function* coordinatorsIn(response: FindCoordinatorResponseInput): Generator<number, void, void> {
  yield response.nodeId ?? NO_NODE
  for (const { nodeId } of response.coordinators ?? []) yield nodeId ?? NO_NODE
}

export const findCoordinatorHandler = serve(findCoordinator, (request, call) => {
  const { broker, apiVersion } = call
  const respond = (): void => {
    const response = (): FindCoordinatorResponseInput =>
      find(broker.quorum.image, request, apiVersion, clientView(call))
    broker.suspectedLeaders.reply(call, response, coordinatorsIn)
  }
  if (request.keyType === coordinatorKind.group) continueAfter(call, ensureOffsetsTopic(broker), respond)
  else respond()
})
