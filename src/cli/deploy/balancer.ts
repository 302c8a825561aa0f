/** The HAProxy config for the shared address of a deployment on hosts. */
import { formatAddress } from '../../common/address.ts'
import type { Address } from '../security/cluster-layout.ts'

export const BALANCER_FILE = 'haproxy.cfg'

/** A node's shared listener. */
export interface BalancedNode extends Address {
  readonly id: number
}

const SERVER_LINE = /^\s*server\s+node-(\d+)(?:-dns)?\s/
const RESOLVERS_SECTION = /^resolvers\s+dns\s/m
const IP_ADDRESS = /^[\d.]+$|:/

/**
 * HAProxy resolves a server's name once, at its start. With `resolvers` it follows DNS, but disables every server whose name is
 * only in /etc/hosts, and all of them while DNS is down. So a name gets one server of each kind, and the second is a backup.
 */
function serverLines({ id, host, port }: BalancedNode, hasResolvers: boolean): string[] {
  const address = formatAddress({ host, port })
  const fixed = `  server node-${id} ${address}`
  if (!hasResolvers || IP_ADDRESS.test(host)) return [fixed]
  return [fixed, `  server node-${id}-dns ${address} backup resolvers dns resolve-opts allow-dup-ip`]
}

/** A test keeps this equal to the config in docs/operate/connecting.md. */
export function balancerConfig(address: Address, checkPort: number, nodes: readonly BalancedNode[]): string {
  return `# For HAProxy at ${formatAddress(address)}. "sluice deploy" adds and removes the servers, and keeps your other changes.
resolvers dns
  parse-resolv-conf

listen kafka
  mode tcp
  bind ${address.host.includes(':') ? '::' : ''}:${address.port}
  option redispatch
  option allbackups
  option httpchk GET /health/shared-address
  timeout connect 1s
  timeout check 3s
  timeout client 15m
  timeout server 15m
  default-server check port ${checkPort} inter 1s fall 2 rise 2 on-marked-down shutdown-sessions init-addr libc,none
${nodes.flatMap((node) => serverLines(node, true)).join('\n')}
`
}

/** Adds and removes servers until they are these nodes. A server that stays keeps its line. */
export function withServers(config: string, nodes: readonly BalancedNode[]): string {
  const lines = config.trimEnd().split('\n')
  const ids = lines.map((line) => Number(SERVER_LINE.exec(line)?.[1]))
  const lastIndex = ids.findLastIndex(Number.isInteger)
  // The operator has named the servers differently, so their lines are not ours to change.
  if (lastIndex < 0) return config

  const hasResolvers = RESOLVERS_SECTION.test(config)
  const added = nodes.filter(({ id }) => !ids.includes(id)).flatMap((node) => serverLines(node, hasResolvers))
  const edited = lines.flatMap((line, index) => {
    const isRemoved = Number.isInteger(ids[index]) && !nodes.some(({ id }) => id === ids[index])
    return [...(isRemoved ? [] : [line]), ...(index === lastIndex ? added : [])]
  })
  return `${edited.join('\n')}\n`
}
