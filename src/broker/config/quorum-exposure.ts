/** Detects a node that authenticates its clients, but lets anyone on the network use its quorum port. */
import { formatAddress, isLoopback } from '../../common/address.ts'
import { withoutListenerPrefix } from '../../coordination/configs/definition.ts'
import { usesSasl } from '../../security/security-protocol.ts'
import type { BrokerConfig } from './broker-config.ts'

/** Null if there is nothing to warn about. */
export function quorumExposureWarning({ quorum, securityProtocols, statics }: BrokerConfig): string | null {
  const { listener, tls, tlsMode } = quorum
  if (listener === null || isLoopback(listener.host) || (tls !== null && tlsMode === 'require')) return null
  const restrictsClients =
    [...securityProtocols.values()].some(usesSasl) ||
    Boolean(statics.get('authorizer.class.name')?.trim()) ||
    [...statics].some(
      ([name, value]) =>
        (withoutListenerPrefix(name) ?? name) === 'ssl.client.auth' && /^\s*requ/i.test(value),
    )
  if (tls === null && !restrictsClients) return null
  const remedy =
    tls === null
      ? `Map ${listener.name} to SSL in listener.security.protocol.map`
      : `Finish the move to TLS, and remove controller.quorum.tls.mode=${tlsMode}`
  return `The quorum listener ${formatAddress(listener)} does not authenticate its peers: anyone who reaches it can read and change the cluster's metadata, including users and ACLs. ${remedy} (see docs/secure/tls.md)`
}
