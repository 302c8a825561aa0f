/** The listeners that serve clients and other brokers, and the addresses that are advertised for them. */
import { type SecurityProtocol, usesTls } from '../../security/security-protocol.ts'
import type { BrokerConfig } from './broker-config.ts'
import { configList } from './config-list.ts'
import { DEFAULT_LISTENER, type Endpoint, endpointsOf, isWildcardHost, parseEndpoint } from './endpoints.ts'
import type { QuorumConfig } from './quorum-config.ts'
import type { SecurityProtocols } from './security-protocols.ts'
import type { Diagnostics } from './sources/config-entry.ts'
import { tlsSettings } from './tls-settings.ts'

type Statics = ReadonlyMap<string, string>

/** The port of the listener that `shared.address` adds. */
const SHARED_PORT = 9095

/** `allListeners` includes the controller listeners. */
export function listenerConfig(
  statics: Statics,
  allListeners: readonly Endpoint[],
  quorum: QuorumConfig,
  protocols: SecurityProtocols,
  diagnostics: Diagnostics,
): Pick<
  BrokerConfig,
  'listeners' | 'securityProtocols' | 'interBrokerListener' | 'advertised' | 'sharedListener'
> {
  const { problems } = diagnostics
  const isBroker = quorum.roles.includes('broker')
  const controllerNames = configList(statics.get('controller.listener.names')?.toUpperCase())
  const listeners = allListeners.filter(
    (endpoint) => isBroker && !controllerNames.includes(endpoint.name) && endpoint !== quorum.listener,
  )
  const shared = isBroker ? sharedEndpointOf(statics, problems) : null
  const [first] = listeners
  if (shared !== null && first !== undefined && !listeners.some(({ name }) => name === shared.name))
    listeners.push({ name: shared.name, host: first.host, port: SHARED_PORT })

  const securityProtocols = new Map(listeners.map(({ name }) => [name, protocols.resolveForClients(name)]))
  for (const [name, protocol] of securityProtocols) {
    const settings = usesTls(protocol) ? tlsSettings(statics, name, protocol) : null
    if (settings?.ok === false) problems.push(settings.message)
  }
  if (isBroker && listeners.length === 0 && problems.length === 0)
    problems.push('listeners: a broker needs a listener that is not a controller listener')
  const knownNames = [
    ...[...allListeners, ...listeners].map(({ name }) => name),
    ...controllerNames,
    quorum.listenerName,
  ]
  const config = {
    listeners,
    securityProtocols,
    interBrokerListener: interBrokerListenerOf(statics, securityProtocols, problems),
    advertised: advertisedListeners(statics, knownNames, diagnostics),
  }
  if (shared !== null) config.advertised.set(shared.name, shared)
  return { ...config, sharedListener: isBroker ? sharedListenerOf(statics, config, problems) : null }
}

function sharedListenerName(statics: Statics): string | undefined {
  return (
    statics.get('shared.listener.name')?.trim().toUpperCase() ||
    (statics.get('shared.address')?.trim() ? 'SHARED' : undefined)
  )
}

function sharedEndpointOf(statics: Statics, problems: string[]): Endpoint | null {
  const text = statics.get('shared.address')?.trim()
  const name = sharedListenerName(statics)
  if (!text || name === undefined) return null
  const parsed = parseEndpoint(text)
  const isValid =
    parsed.ok && !text.includes('/') && parsed.value.port > 0 && !isWildcardHost(parsed.value.host)
  if (!isValid) problems.push(`shared.address: "${text}" is not the HOST:PORT that clients dial`)
  // A placeholder avoids the follow-up error of a missing listener.
  return { ...(parsed.ok ? parsed.value : DEFAULT_LISTENER), name }
}

function sharedListenerOf(
  statics: Statics,
  {
    securityProtocols,
    interBrokerListener,
    advertised,
  }: Pick<BrokerConfig, 'securityProtocols' | 'interBrokerListener' | 'advertised'>,
  problems: string[],
): Endpoint | null {
  const name = sharedListenerName(statics)
  if (name === undefined) return null
  const report = (problem: string): null => {
    problems.push(
      `${statics.has('shared.listener.name') ? 'shared.listener.name' : 'shared.address'}: ${problem}`,
    )
    return null
  }

  if (!securityProtocols.has(name)) return report(`there is no listener ${name}`)
  if (name === interBrokerListener)
    return report(
      `brokers cannot replicate through a shared address; set inter.broker.listener.name to another listener than ${name}`,
    )
  // A listener without a protocol is PLAINTEXT, and would open a secured cluster to the balancer's clients.
  const isMapped =
    name === 'PLAINTEXT' ||
    configList(statics.get('listener.security.protocol.map')?.toUpperCase()).some(
      (pair) => pair.split(':')[0]?.trim() === name,
    )
  if (
    securityProtocols.get(name) === 'PLAINTEXT' &&
    !isMapped &&
    new Set(securityProtocols.values()).size > 1
  )
    return report(
      `other listeners are secured, so give ${name} its protocol in listener.security.protocol.map`,
    )
  return advertised.get(name) ?? report(`add the balancer's address for ${name} to advertised.listeners`)
}

function advertisedListeners(
  statics: Statics,
  knownNames: readonly string[],
  { problems, warnings }: Diagnostics,
): Map<string, Endpoint> {
  const advertised = endpointsOf(statics, 'advertised.listeners', problems)
  for (const { name, host } of advertised) {
    if (host !== '' && isWildcardHost(host))
      problems.push(`advertised.listeners: clients cannot connect to ${host}; use a routable address`)
    if (knownNames.includes(name)) continue
    // A leftover name is never sent to a client. Without `listeners`, though, the user expects these ports to be bound.
    const messages = statics.has('listeners') ? warnings : problems
    messages.push(`advertised.listeners names ${name}, but there is no such listener; add it to listeners`)
  }
  return new Map(advertised.filter(({ host }) => host !== '').map((endpoint) => [endpoint.name, endpoint]))
}

/** As in Kafka, `security.inter.broker.protocol` selects the listener that is named after the protocol. */
function interBrokerListenerOf(
  statics: Statics,
  protocols: ReadonlyMap<string, SecurityProtocol>,
  problems: string[],
): string {
  const protocol = statics.get('security.inter.broker.protocol')?.trim().toUpperCase()
  const configured = statics.get('inter.broker.listener.name')?.toUpperCase()
  const name = configured ?? protocol ?? 'PLAINTEXT'
  const [first] = protocols
  if (first === undefined) return name
  const actual = protocols.get(name)
  if (actual !== undefined) {
    if (protocol !== undefined && protocol !== actual)
      problems.push(
        `security.inter.broker.protocol is ${protocol}, but the inter-broker listener ${name} uses ${actual}; set only inter.broker.listener.name`,
      )
    return name
  }
  // Falling back to another listener could send replication traffic over a public network.
  if (configured !== undefined) problems.push(`inter.broker.listener.name: there is no listener ${name}`)
  else if (protocol !== undefined && (protocol !== 'PLAINTEXT' || first[1] !== 'PLAINTEXT'))
    problems.push(
      `security.inter.broker.protocol: there is no listener named ${name}; add one, or set inter.broker.listener.name instead`,
    )
  return first[1] === 'PLAINTEXT' ? name : first[0]
}
