/** Turns `sluice start --nodes N` into one command line per node, after checking the configs and the data directory. */

import { formatAddress } from '../../../common/address.ts'
import { decodeHistory } from '../../../coordination/cluster-history.ts'
import { staticDefault } from '../../../coordination/configs/supported-configs.ts'
import { limits } from '../../../runtime/limits.ts'
import { configList } from '../config-list.ts'
import { type Address, DEFAULT_LISTENER, type Endpoint, endpointsOf } from '../endpoints.ts'
import { effectiveEntries, observabilityOf } from '../load-config.ts'
import { clusterIdOf, type VoterEntry } from '../quorum-config.ts'
import { SecurityProtocols } from '../security-protocols.ts'
import {
  COMMAND_LINE,
  type ConfigEntries,
  type Diagnostics,
  type ReadFile,
  valuesOf,
} from '../sources/config-entry.ts'
import type { ConfigSources } from '../sources/config-sources.ts'
import { isContainerImage } from '../sources/container-defaults.ts'
import {
  DEFAULT_LOG_DIRECTORY,
  isFormatted,
  logDirectoriesEntry,
  storedProperties,
} from '../storage-config.ts'

export interface LocalNode {
  readonly id: number
  readonly address: Address
  /** Whether a listener uses TLS or SASL. */
  readonly isSecured: boolean
  /** Whether the listener at `address` does. */
  readonly isAddressSecured: boolean
  readonly arguments: readonly string[]
}

/** The nodes may be started only if there are no problems. */
export interface LocalClusterPlan extends Diagnostics {
  readonly nodes: readonly LocalNode[]
}

/** Distance from a node's client port to its controller port. */
const CONTROLLER_PORT_OFFSET = 1_000
/** Configs from which each node's own value is derived. */
const DERIVED = ['listeners', 'log.dirs', 'log.dir', 'metadata.log.dir', 'observability.listener']

export function planLocalCluster(count: number, sources: Required<ConfigSources>): LocalClusterPlan {
  const diagnostics: Diagnostics = { problems: [], warnings: [] }
  const { problems } = diagnostics
  // Each node logs the warnings about its sources.
  const entries = effectiveEntries(sources, { problems, warnings: [] })
  problems.push(...singleNodeConfigProblems(entries))

  const secured = securedListeners(entries, count, problems)
  const first = secured[0] ?? firstAddress(entries, isContainerImage(sources.environment), problems)
  const directory = baseDirectory(entries, sources.readFile, diagnostics)
  const mismatch = storedClusterProblem(directory, count, first, entries.has('cluster.id'), sources.readFile)
  if (mismatch !== null) problems.push(`${mismatch}, or choose another --data-dir`)

  const observability = observabilityOf(valuesOf(entries), problems)
  const metadataDirectory = entries.get('metadata.log.dir')?.value
  const voters = votersOf(count, first).map((voter) => `${voter.id}@${formatAddress(voter)}`)
  const nodes = nodeIds(count).map((id) => {
    const address = addressOf(id, first)
    const configs = sources.overrides.filter(([name]) => !DERIVED.includes(name))
    if (observability !== null)
      configs.push(['observability.listener', formatAddress(addressOf(id, observability))])
    if (metadataDirectory) configs.push(['metadata.log.dir', `${metadataDirectory}/${id}`])
    // Like a single node, a node on the default address also accepts connections on ::1.
    const listened = first === DEFAULT_LISTENER ? { ...address, host: 'localhost' } : address
    if (listened !== address && !entries.has('advertised.listeners'))
      configs.push(['advertised.listeners', `${DEFAULT_LISTENER.name}://${formatAddress(address)}`])
    const options = [
      ['--node-id', String(id)],
      ...(secured.length === 0
        ? [['--listen', formatAddress(listened)]]
        : secured.map((listener) => [
            '--listen',
            `${listener.name}://${formatAddress(addressOf(id, listener))}`,
          ])),
      ['--quorum', voters.join(',')],
      ['--data-dir', `${directory}/${id}`],
      sources.files.flatMap((file) => ['--config', file]),
      ...[...new Map(configs)].map(([name, value]) => ['--set', `${name}=${value}`]),
    ]
    return {
      id,
      address,
      isSecured: secured.length > 0,
      isAddressSecured: secured[0]?.isSecured ?? false,
      arguments: ['start', ...options.flat()],
    }
  })
  return { ...diagnostics, nodes }
}

function nodeIds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}

function addressOf(id: number, { host, port }: Address): Address {
  return { host, port: port === 0 ? 0 : port + id - 1 }
}

function votersOf(count: number, { host, port }: Address): VoterEntry[] {
  return nodeIds(count).map((id) => ({ id, ...addressOf(id, { host, port: port + CONTROLLER_PORT_OFFSET }) }))
}

/** A file that was written for a single node stays usable: its id and its voter are overridden, with a warning. */
function singleNodeConfigProblems(entries: ConfigEntries): string[] {
  const conflicts = [...entries.values()].filter(({ name, value, origin }) => {
    switch (name) {
      case 'advertised.listeners':
        return configList(value).some((endpoint) => !endpoint.includes('://:'))
      case 'broker.id':
      case 'shared.address':
        return true
      case 'node.id':
        return origin === COMMAND_LINE
      case 'controller.quorum.voters':
        return origin === COMMAND_LINE || configList(value).length > 1
      case 'process.roles':
        return configList(value).length < 2
      default:
        return false
    }
  })
  return conflicts.map(
    ({ name, origin }) =>
      `--nodes sets ${name} for each node; remove it (set by ${origin}), or start the nodes one by one`,
  )
}

/** All client listeners if any of them uses TLS or SASL, and otherwise none. Each node adds its offset to every port. */
function securedListeners(
  entries: ConfigEntries,
  count: number,
  problems: string[],
): (Endpoint & { readonly isSecured: boolean })[] {
  const statics = valuesOf(entries)
  const protocols = new SecurityProtocols(statics, { problems, warnings: [] })
  const controllerNames = configList(
    statics.get('controller.listener.names')?.toUpperCase() ?? staticDefault('controller.listener.names'),
  )
  const listeners = endpointsOf(statics, 'listeners', problems)
    .filter(({ name }) => !controllerNames.includes(name))
    .map((listener) => ({
      ...listener,
      host: listener.host || '0.0.0.0',
      isSecured: protocols.resolve(listener.name) !== 'PLAINTEXT',
    }))
  const [first] = listeners
  if (first === undefined || !listeners.some(({ isSecured }) => isSecured)) return []
  const ports = [...listeners.map(({ port }) => port), first.port + CONTROLLER_PORT_OFFSET]
  const overlap = ports.some((port, index) =>
    ports.slice(index + 1).some((other) => Math.abs(port - other) < count),
  )
  if (overlap || ports.includes(0))
    problems.push(`listeners: with --nodes ${count}, the ports must be fixed and at least ${count} apart`)
  return listeners
}

/** Only the command line moves the cluster, because its id is derived from the addresses. */
function firstAddress(entries: ConfigEntries, isContainer: boolean, problems: string[]): Address {
  const listeners = endpointsOf(valuesOf(entries), 'listeners', [])
  if (entries.get('listeners')?.origin !== COMMAND_LINE)
    return isContainer ? { ...DEFAULT_LISTENER, host: '0.0.0.0' } : DEFAULT_LISTENER
  const [first = DEFAULT_LISTENER] = listeners
  if (listeners.length > 1 || first.name !== DEFAULT_LISTENER.name || first.port === 0)
    problems.push('--nodes takes a single --listen HOST:PORT, with the fixed port of the first node')
  return { host: first.host || '0.0.0.0', port: first.port }
}

function baseDirectory(
  entries: ConfigEntries,
  readFile: ReadFile,
  { problems, warnings }: Diagnostics,
): string {
  const entry = logDirectoriesEntry(entries)
  if (entry === undefined) return DEFAULT_LOG_DIRECTORY
  const holdsNodes = (directory: string): boolean => storedNodes(directory, readFile).length > 0
  // Version 0.1.0 used ./data unless --data-dir was given.
  if (entry.origin !== COMMAND_LINE && !holdsNodes(entry.value) && holdsNodes(DEFAULT_LOG_DIRECTORY)) {
    warnings.push(
      `using the existing cluster in ${DEFAULT_LOG_DIRECTORY} instead of ${entry.value} (${entry.origin}); pass --data-dir to choose`,
    )
    return DEFAULT_LOG_DIRECTORY
  }
  if (configList(entry.value).length !== 1)
    problems.push(`--nodes takes a single data directory (set by ${entry.origin})`)
  return entry.value
}

function storedNodes(directory: string, readFile: ReadFile): number[] {
  return nodeIds(limits.localNodesMax).filter((id) => isFormatted(`${directory}/${id}`, readFile))
}

function storedClusterProblem(
  directory: string,
  count: number,
  first: Address,
  hasConfiguredId: boolean,
  readFile: ReadFile,
): string | null {
  const stored = storedNodes(directory, readFile)
  if (stored.length === 0)
    return isFormatted(directory, readFile)
      ? `${directory} holds the data of a single node; start it without --nodes`
      : null
  // A restored cluster may have any size, and at first only one node has data.
  const { clusterId, history = '' } = storedProperties(`${directory}/${stored[0]}`, readFile) ?? {}
  const isRestored = decodeHistory(history).recovery?.lostNodes.length === 0
  if (isRestored && (stored.length === 1 || stored.length > count / 2) && stored.every((id) => id <= count))
    return null

  // The cluster id reveals the original size even if the directory of the last node was lost.
  const size = nodeIds(limits.localNodesMax).find(
    (candidate) => clusterIdOf(votersOf(candidate, first)) === clusterId,
  )
  if (size !== undefined)
    return size === count
      ? null
      : `${directory} holds a cluster of ${size} nodes; start it with --nodes ${size}`
  // The addresses changed or the id is configured. Only in the second case can a node with an empty directory rejoin.
  const fits = hasConfiguredId ? stored.length > count / 2 : stored.length === count
  if (fits && stored.every((id) => id <= count)) return null
  return `${directory} holds nodes ${stored.join(', ')} of a cluster; start it with its original --nodes and --listen`
}
