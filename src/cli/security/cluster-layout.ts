/** Where the nodes of a new secure cluster run: on this machine, in Compose, or one on each of several hosts. */

import { formatAddress } from '../../common/address.ts'
import { limits } from '../../runtime/limits.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

export interface NodeLayout {
  /** The name of the node's directory. */
  readonly name: string
  /** Where the node finds that directory. */
  readonly runtimeDirectory: string
  /** For its certificate. */
  readonly hosts: readonly string[]
  /** The configs that depend on the layout. */
  readonly configs: Readonly<Record<string, string>>
}

export interface ClusterLayout {
  readonly nodes: readonly NodeLayout[]
  readonly bootstrap: string
}

/** Where a node's directory is mounted or copied to. */
export const INSTALLED_DIRECTORY = '/etc/sluice'
/** Distances from a node's client port. The second is the one that `sluice start --nodes` uses. */
export const REPLICATION_PORT_OFFSET = 100
export const CONTROLLER_PORT_OFFSET = 1_000
/** From 9092 to 9095. */
export const SHARED_PORT_OFFSET = 3
/** From 9092 to 9644. */
export const METRICS_PORT_OFFSET = 552
export const CLIENT_PORT_DEFAULT = 9_092
export const containerPorts = {
  clients: 29_092,
  replication: 29_093,
  controller: 9_192,
  metrics: 9_644,
} as const

export const LOOPBACK = ['localhost', '127.0.0.1', '::1']
const PROTOCOLS = 'CLIENT:SASL_SSL,REPLICATION:SSL,CONTROLLER:SSL'

/** Docker or systemd restarts a killed node. Its clients gain from that only if another node can serve them meanwhile. */
function watchdogFor(voters: readonly string[]): Record<string, string> {
  return voters.length > 1 ? { 'watchdog.timeout.ms': String(limits.supervisedWatchdogMs) } : {}
}

function nodeIds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}

function localBootstrap(count: number, port: number, host = 'localhost'): string {
  return nodeIds(count)
    .map((id) => formatAddress({ host, port: port + id - 1 }))
    .join(',')
}

/** All nodes share one directory, because `sluice start --nodes` derives their ids and ports from one file. */
export function localLayout(directory: string, count: number, port: number): ClusterLayout {
  const configs = {
    listeners: `CLIENT://127.0.0.1:${port},REPLICATION://127.0.0.1:${port + REPLICATION_PORT_OFFSET}`,
    'listener.security.protocol.map': PROTOCOLS,
  }
  return {
    nodes: [{ name: 'node', runtimeDirectory: `${directory}/node`, hosts: LOOPBACK, configs }],
    bootstrap: localBootstrap(count, port),
  }
}

/** CLIENT serves the clients that reach this machine as `host`, and INSIDE serves other containers. */
export function composeLayout(count: number, port: number, host = 'localhost'): ClusterLayout {
  const { clients, replication, controller } = containerPorts
  const voters = nodeIds(count).map((id) => `${id}@sluice-${id}:${controller}`)
  const nodes = nodeIds(count).map((id) => {
    const listeners = (outside: string, inside: string): string =>
      `CLIENT://${formatAddress({ host: outside, port: port + id - 1 })},INSIDE://${inside}:${clients},REPLICATION://${inside}:${replication}`
    const configs = {
      'node.id': String(id),
      'controller.quorum.voters': voters.join(','),
      ...watchdogFor(voters),
      listeners: listeners('0.0.0.0', '0.0.0.0'),
      'advertised.listeners': listeners(host, `sluice-${id}`),
      'listener.security.protocol.map': `INSIDE:SASL_SSL,${PROTOCOLS}`,
    }
    return {
      name: `node-${id}`,
      runtimeDirectory: INSTALLED_DIRECTORY,
      hosts: [...new Set([`sluice-${id}`, host, ...LOOPBACK])],
      configs,
    }
  })
  return { nodes, bootstrap: localBootstrap(count, port, host) }
}

/** With `shared`, each node also has the listener SHARED, for a balancer at that address. */
export function hostsLayout(hosts: readonly string[], port: number, shared?: Address): ClusterLayout {
  const listeners = (host: string): string =>
    `CLIENT://${formatAddress({ host, port })},REPLICATION://${formatAddress({ host, port: port + REPLICATION_PORT_OFFSET })}`
  const voters = hosts.map(
    (host, index) => `${index + 1}@${formatAddress({ host, port: port + CONTROLLER_PORT_OFFSET })}`,
  )
  const nodes = hosts.map((host, index) => {
    const own = `${listeners('')},CONTROLLER://:${port + CONTROLLER_PORT_OFFSET}`
    const configs = {
      'node.id': String(index + 1),
      'controller.quorum.voters': voters.join(','),
      ...watchdogFor(voters),
      listeners: own,
      'advertised.listeners': listeners(host),
      'listener.security.protocol.map': PROTOCOLS,
      ...(shared && {
        listeners: `${own},SHARED://:${port + SHARED_PORT_OFFSET}`,
        'advertised.listeners': `${listeners(host)},SHARED://${formatAddress(shared)}`,
        'listener.security.protocol.map': `${PROTOCOLS},SHARED:SASL_SSL`,
        'shared.listener.name': 'SHARED',
      }),
    }
    return {
      name: `node-${index + 1}`,
      runtimeDirectory: INSTALLED_DIRECTORY,
      hosts: [...new Set([host, shared?.host ?? host, ...LOOPBACK])],
      configs,
    }
  })
  return { nodes, bootstrap: hosts.map((host) => formatAddress({ host, port })).join(',') }
}
