/**
 * DrainProducers (1009). Without a response, the stopping broker assumes that its producers also write here, and makes them repeat
 * a send. An empty list is true only if that broker gives every producer a gateway, which the upgrade step ensures.
 */
import { configResourceType } from '../../coordination/configs/definition.ts'
import { configsOf } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type DrainResponse, drainProducers } from '../../protocol/extensions/drain-producers.ts'
import { needsCluster } from './common/access.ts'
import { serve } from './common/handler.ts'

export function drainProducersResponse(_request: unknown, code: number): DrainResponse {
  return { errorCode: code, producers: [] }
}

export const drainProducersHandler = serve(
  drainProducers,
  needsCluster('CLUSTER_ACTION', drainProducersResponse),
  (request, call) => {
    const { quorum, gateway } = call.broker
    const modeOf = (name: string): string | undefined =>
      configsOf(quorum.image, { type: configResourceType.broker, name }).get('produce.gateway.mode')
    const haveGateways =
      gateway.isForwarding &&
      [...quorum.image.brokers.keys()].every((id) => (modeOf(String(id)) ?? modeOf('')) === 'always')
    call.reply(drainProducersResponse(request, haveGateways ? 0 : errorCode.UNSUPPORTED_VERSION))
  },
)
