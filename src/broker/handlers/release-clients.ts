/** ReleaseClients (1030): another broker is about to name a gateway for these clients (`forwarding/gateway-change.ts`). */
import { type ReleaseClientsResponse, releaseClients } from '../../protocol/extensions/forward-request.ts'
import { needsCluster } from './common/access.ts'
import { replyAsync, serve } from './common/handler.ts'

export function releaseClientsError(_request: unknown, errorCode: number): ReleaseClientsResponse {
  return { errorCode, results: [] }
}

export const releaseClientsHandler = serve(
  releaseClients,
  needsCluster('CLUSTER_ACTION', releaseClientsError),
  ({ clients }, call) => {
    const results = clients.map((client) => call.broker.gatewayChanges.findUse(client))
    replyAsync(
      call,
      Promise.all(results).then((all) => ({ errorCode: 0, results: all })),
    )
  },
)
