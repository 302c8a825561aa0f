/** DrainProducers (1009), from a broker that is shutting down. */
import { type DrainResponse, drainProducers } from '../../protocol/extensions/drain-producers.ts'
import { needsCluster } from './common/access.ts'
import { serve } from './common/handler.ts'

export function drainProducersError(_request: unknown, errorCode: number): DrainResponse {
  return { errorCode, producers: [] }
}

export const drainProducersHandler = serve(
  drainProducers,
  needsCluster('CLUSTER_ACTION', drainProducersError),
  (request, call) => call.reply(call.broker.legacyProducers.onDrainRequest(request)),
)
