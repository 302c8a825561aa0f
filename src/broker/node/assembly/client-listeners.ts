/** Builds the client listeners, with their limits, their security and the path of a request to its handler. */

import { limits } from '../../../runtime/limits.ts'
import type { Network } from '../../../runtime/network.ts'
import { anyErrorResponse } from '../../handlers/any-error-response.ts'
import type { Handler } from '../../handlers/common/handler.ts'
import type { BrokerServices } from '../../handlers/common/services.ts'
import { SharedAdmission } from '../../handlers/routing/admission.ts'
import type { StaleMetadataGuard } from '../../health/stale-metadata-guard.ts'
import { type ConnectionLimits, Listeners } from '../../network/listeners.ts'
import { ClientQuotas } from '../../quotas/client-quotas.ts'
import { ConnectionRateQuotas } from '../../quotas/connection-rate-quotas.ts'
import { changeAudit } from '../../requests/change-audit.ts'
import { Dispatcher } from '../../requests/dispatcher.ts'
import { Throttling } from '../../requests/throttling.ts'
import type { NodeSecurity } from './node-security.ts'

export function createListeners(
  services: BrokerServices,
  handlers: readonly Handler[],
  { listeners: security, access }: NodeSecurity,
  guard: StaleMetadataGuard,
): Listeners {
  const { world, metrics, settings, quorum, authorizer, audit } = services
  const quotas = new ClientQuotas(world.clock, metrics, settings, () => quorum.image)
  const throttling = new Throttling(world.clock, quotas, (principal, address) =>
    authorizer.mayActAsNode(principal, address),
  )
  const admission = new SharedAdmission(services, () => guard.state === 'current')
  const dispatcher = new Dispatcher(
    services,
    handlers,
    [
      access,
      admission,
      guard,
      throttling,
      changeAudit(audit),
      services.logStartResets,
      services.commitlessProofs,
    ],
    anyErrorResponse,
  )
  return new Listeners(
    { ...world, network: listeningNetwork(services) },
    metrics,
    connectionLimits(services),
    dispatcher,
    security,
  )
}

/** The default listener advertises 127.0.0.1, but clients are told to use `localhost`, which may also mean ::1. */
function listeningNetwork({ config, world: { network } }: BrokerServices): Pick<Network, 'listen'> {
  if (config.statics.has('listeners')) return network
  return { listen: (_host, port, accept) => network.listen('localhost', port, accept) }
}

function connectionLimits({ config, world, metrics, settings, quorum }: BrokerServices): ConnectionLimits {
  const affordable = Math.floor(world.descriptorsMax * limits.descriptorsForConnectionsShare)
  const isForBrokers = (name: string): boolean =>
    config.listeners.length > 1 && name === config.interBrokerListener
  return {
    connectionsMax: () =>
      settings.isConfigured('max.connections')
        ? settings.number('max.connections')
        : Math.min(limits.connectionsMax, affordable),
    connectionsPerAddressMax: () => settings.number('max.connections.per.ip'),
    rates: new ConnectionRateQuotas({
      clock: world.clock,
      metrics,
      settings,
      image: () => quorum.image,
      isForBrokers,
    }),
    isForBrokers,
    idleMsMax: () => settings.number('connections.max.idle.ms'),
    frameSizeBytesMax: () => settings.number('socket.request.max.bytes'),
  }
}
