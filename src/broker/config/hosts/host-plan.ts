/**
 * Derives the brokers of `sluice start --brokers N` from the config of one node.
 *
 * The first broker is that node, with its id, ports, directories and vote, so N can be raised on existing data. A broker's
 * values depend only on its position, and not on N.
 */

import { formatAddress } from '../../../common/address.ts'
import { BROKER_ID_STEP } from '../../../common/hosts.ts'
import { joinPath } from '../../../runtime/disk.ts'
import { type ContainerLimits, limits } from '../../../runtime/limits.ts'
import type { BrokerConfig } from '../broker-config.ts'
import { configList } from '../config-list.ts'
import { type Address, DEFAULT_LISTENER, type Endpoint, isWildcardHost } from '../endpoints.ts'
import { BROKERS_DIRECTORY, type HostLayout } from './host-layout.ts'

type Config = readonly [name: string, value: string]

export interface HostBroker {
  readonly id: number
  readonly listeners: readonly Endpoint[]
  readonly directories: readonly string[]
  /** These override the node's configs. */
  readonly configs: readonly Config[]
}

export interface HostPlan {
  readonly hostId: string
  /** The brokers beyond this count are drained and removed. */
  readonly count: number
  readonly brokers: readonly HostBroker[]
}

/** Distance from a standalone node's client port to its controller port, as with `--nodes`. */
const CONTROLLER_PORT_OFFSET = 1_000
const PORT_MAX = 65_535

/** `auto` never lowers the stored count, because a start on a smaller machine must not move data. */
export function brokerCountOf(
  requested: number | 'auto' | null,
  stored: HostLayout | null,
  { cpus, memoryBytes }: ContainerLimits,
): number {
  const storedCount = stored?.count ?? 1
  if (requested !== 'auto') return requested ?? storedCount
  const fitting = Math.min(cpus / limits.autoBrokerCpus, memoryBytes / limits.autoBrokerMemoryBytes)
  return Math.max(storedCount, Math.min(Math.floor(fitting), limits.hostBrokersMax))
}

/** Throws if the config does not allow several brokers. */
export function planHost(config: BrokerConfig, count: number, stored: HostLayout | null): HostPlan {
  const problem = configProblem(config, stored)
  if (problem !== null) throw new Error(problem)

  const hostId = config.hostId ?? stored?.hostId ?? `host-${config.nodeId}`
  const quorum = localQuorum(config)
  const common: Config[] = [['broker.host.id', hostId]]
  if (quorum !== null) common.push(['controller.quorum.voters', quorum.voters])
  // The supervisor restarts a broker that the watchdog has killed.
  if (!config.statics.has('watchdog.timeout.ms'))
    common.push(['watchdog.timeout.ms', String(limits.supervisedWatchdogMs)])

  const firstConfigs = [...common]
  if (quorum !== null && isWildcardHost(config.listeners[0]?.host ?? ''))
    firstConfigs.push(['listeners', formatEndpoints([...config.listeners, quorum.listener])])
  const { nodeId: id, listeners, logDirectories: directories } = config
  const brokers: HostBroker[] = [{ id, listeners, directories, configs: firstConfigs }]

  const ports = new Ports([...listeners, config.observability, quorum?.listener ?? config.quorum.listener])
  while (brokers.length < Math.max(count, stored?.brokers.length ?? 0)) {
    const broker = furtherBroker(config, id + brokers.length * BROKER_ID_STEP, ports)
    brokers.push({ ...broker, configs: [...common, ...broker.configs] })
  }
  return { hostId, count, brokers }
}

function configProblem(config: BrokerConfig, stored: HostLayout | null): string | null {
  const storedId = stored?.brokers[0]?.id ?? config.nodeId
  if (storedId !== config.nodeId)
    return `${config.logDirectories.join(', ')} belongs to node ${storedId}, this is node ${config.nodeId}`
  if (!config.quorum.roles.includes('broker')) return '--brokers needs the role broker in process.roles'
  if (config.nodeId >= BROKER_ID_STEP)
    return `--brokers needs a node.id below ${BROKER_ID_STEP}, because the further brokers add multiples of ${BROKER_ID_STEP} to it`
  if (config.listeners.some(({ port }) => port === 0))
    return '--brokers needs fixed ports in listeners, because the further brokers take the next ones'
  return null
}

/** A standalone node has no controller listener, so it gets one on loopback for the other brokers. Null for other nodes. */
function localQuorum(config: BrokerConfig): { readonly voters: string; readonly listener: Endpoint } | null {
  const { nodeId, quorum, listeners } = config
  const isStandalone = quorum.clusterId === null && quorum.bootstrapServers.length === 0
  if (!isStandalone) return null

  const [first = DEFAULT_LISTENER] = listeners
  const port = first.port + CONTROLLER_PORT_OFFSET
  if (port > PORT_MAX)
    throw new Error(`--brokers needs port ${port} for the controller; choose a lower port, or set --quorum`)
  const listener = { name: quorum.listenerName, host: DEFAULT_LISTENER.host, port }
  // With a wildcard in the voter list, the brokers are advertised at the address that a client connected to.
  const host = isWildcardHost(first.host) ? '0.0.0.0' : listener.host
  return { voters: `${nodeId}@${host}:${port}`, listener }
}

function furtherBroker(config: BrokerConfig, id: number, ports: Ports): HostBroker {
  const { statics, observability, metadataLogDirectory } = config
  const own = (directory: string): string => joinPath(directory, BROKERS_DIRECTORY, String(id))
  const directories = config.logDirectories.map(own)
  const listeners = config.listeners.map((listener) => ({ ...listener, port: ports.after(listener.port) }))
  const configs: Config[] = [
    ['node.id', String(id)],
    ['process.roles', 'broker'],
    ['log.dirs', directories.join()],
    ...listenerConfigs(config, listeners),
  ]

  if (statics.has('broker.id')) configs.push(['broker.id', String(id)])
  if (statics.has('log.dir')) configs.push(['log.dir', directories.join()])
  if (metadataLogDirectory !== null) configs.push(['metadata.log.dir', own(metadataLogDirectory)])
  const cordoned = configList(statics.get('cordoned.log.dirs'))
  if (cordoned.length > 0 && !cordoned.includes('*'))
    configs.push(['cordoned.log.dirs', cordoned.map(own).join()])
  if (observability !== null && observability.port !== 0)
    configs.push([
      'observability.listener',
      formatAddress({ ...observability, port: ports.after(observability.port) }),
    ])
  return { id, listeners, directories, configs }
}

/** An advertised port moves as far as the port that it stands for, unless all brokers share it. */
function listenerConfigs(config: BrokerConfig, listeners: readonly Endpoint[]): Config[] {
  const advertised = [...config.advertised.values()].flatMap((endpoint) => {
    if (endpoint.name === config.sharedListener?.name) return [endpoint]
    const named = config.listeners.filter(({ name }) => name === endpoint.name)
    const bound = named.find(({ port }) => port === endpoint.port) ?? named[0]
    const moved = bound && listeners[config.listeners.indexOf(bound)]
    return bound && moved ? [{ ...endpoint, port: endpoint.port + moved.port - bound.port }] : []
  })
  if (config.statics.has('listeners'))
    return [
      ['listeners', formatEndpoints(listeners)],
      ['advertised.listeners', formatEndpoints(advertised)],
    ]
  // Like a single node, a broker on the default address also accepts connections on ::1.
  return [
    ['listeners', formatEndpoints(listeners.map((listener) => ({ ...listener, host: 'localhost' })))],
    ['advertised.listeners', formatEndpoints(advertised.length > 0 ? advertised : listeners)],
  ]
}

function formatEndpoints(endpoints: readonly Endpoint[]): string {
  return endpoints.map((endpoint) => `${endpoint.name}://${formatAddress(endpoint)}`).join()
}

/** Hands out the ports that no broker of the host uses yet. */
class Ports {
  readonly #taken: Set<number | undefined>

  constructor(taken: readonly (Address | null)[]) {
    this.#taken = new Set(taken.map((address) => address?.port))
  }

  after(first: number): number {
    let port = first
    while (this.#taken.has(port)) port++
    if (port > PORT_MAX) throw new Error(`--brokers finds too few ports above ${first}; choose a lower one`)
    this.#taken.add(port)
    return port
  }
}
