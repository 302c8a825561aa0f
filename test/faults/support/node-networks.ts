/**
 * Puts each test node in its own network namespace, connected to the clients by a bridge.
 *
 * Partitions drop packets inside one namespace, so they can be one-way. This needs root. All resources use
 * this module's names, and leftovers of an earlier run are removed first. The only other change is one
 * firewall rule for the bridge.
 */
import { executeSync, tryExecuteSync } from '../../support/processes.ts'

const BRIDGE = 'sluicebr0'
const SUBNET = '10.213.77'
const CLIENTS = 254
/** Where `ip netns` keeps namespaces. */
const NAMESPACES = '/run/netns'

export type Direction = 'in' | 'out'

function namespaceOf(node: number): string {
  return `sluice-node-${node}`
}

function cableOf(node: number): string {
  return `sluiceve${node}`
}

/** Needed if the firewall also filters bridged packets. */
const LET_BRIDGED_PASS = ['FORWARD', '-i', BRIDGE, '-o', BRIDGE, '-j', 'ACCEPT'] as const

/** Returns why this machine cannot create namespaces, or null if it can. */
export function whyNoNetworks(): string | null {
  if (process.getuid?.() !== 0) return 'only root can create network namespaces'
  try {
    new NodeNetworks(1).remove()
    return null
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}

export class NodeNetworks {
  readonly #nodes: readonly number[]
  /** The nodes that have rules of `blockPort`. */
  readonly #blocking = new Set<number>()

  constructor(nodes: number) {
    this.#nodes = Array.from({ length: nodes }, (_, index) => index + 1)
    this.remove()
    try {
      this.#build()
    } catch (error) {
      this.remove()
      throw error
    }
  }

  hostOf(node: number): string {
    return `${SUBNET}.${node}`
  }

  /**
   * The command prefix that execs a program in a node's namespace. `ip netns exec` would also create a mount
   * namespace, which would pin file systems that another test unmounts.
   */
  launcherOf(node: number): readonly string[] {
    return ['nsenter', `--net=${NAMESPACES}/${namespaceOf(node)}`]
  }

  /** Drops the packets between `node` and `others` in the given directions. */
  cut(node: number, others: readonly number[], directions: readonly Direction[]): void {
    for (const other of others) this.#drop(node, this.hostOf(other), directions)
  }

  /** Drops the packets between `node` and the clients. */
  cutClients(node: number, directions: readonly Direction[]): void {
    this.#drop(node, `${SUBNET}.${CLIENTS}`, directions)
  }

  /** Drops what `from` sends to a port of `to`, as a firewall there does. Needs `nft`. */
  blockPort(from: number, to: number, port: number, { sparesEstablished = false } = {}): void {
    const match = `ip saddr ${this.hostOf(from)} tcp dport ${port} ${sparesEstablished ? 'tcp flags & (syn | ack) == syn' : ''}`
    this.#inside(
      to,
      'nft',
      `add table ip links; add chain ip links input { type filter hook input priority 0; }; add rule ip links input ${match} drop`,
    )
    this.#blocking.add(to)
  }

  /** Removes all drop rules. */
  heal(): void {
    for (const node of this.#blocking) this.#inside(node, 'nft', 'delete table ip links')
    this.#blocking.clear()
    for (const node of this.#nodes) this.#inside(node, 'iptables', '-w', '-F')
  }

  /** Removes the namespaces, the bridge and their processes, including those of an earlier run. */
  remove(): void {
    for (const name of tryExecuteSync(['ip', 'netns', 'list'])
      .stdout.split('\n')
      .map((line) => line.split(' ')[0] ?? '')) {
      if (!name.startsWith(namespaceOf(0).slice(0, -1))) continue
      for (const id of tryExecuteSync(['ip', 'netns', 'pids', name]).stdout.split('\n').filter(Boolean))
        killed(Number(id))
      executeSync(['ip', 'netns', 'delete', name])
    }
    for (const node of [1, 2, 3, 4, 5]) tryExecuteSync(['ip', 'link', 'delete', cableOf(node)])
    tryExecuteSync(['ip', 'link', 'delete', BRIDGE])
    while (tryExecuteSync(['iptables', '-w', '-D', ...LET_BRIDGED_PASS]).code === 0);
  }

  #build(): void {
    executeSync(['ip', 'link', 'add', BRIDGE, 'type', 'bridge'])
    executeSync(['ip', 'address', 'add', `${SUBNET}.${CLIENTS}/24`, 'dev', BRIDGE])
    executeSync(['ip', 'link', 'set', BRIDGE, 'up'])
    executeSync(['iptables', '-w', '-I', ...LET_BRIDGED_PASS])
    for (const node of this.#nodes) {
      const [namespace, cable] = [namespaceOf(node), cableOf(node)]
      executeSync(['ip', 'netns', 'add', namespace])
      executeSync(['ip', 'link', 'add', cable, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace])
      executeSync(['ip', 'link', 'set', cable, 'master', BRIDGE, 'up'])
      this.#inside(node, 'ip', 'address', 'add', `${this.hostOf(node)}/24`, 'dev', 'eth0')
      this.#inside(node, 'ip', 'link', 'set', 'lo', 'up')
      this.#inside(node, 'ip', 'link', 'set', 'eth0', 'up')
    }
  }

  #drop(node: number, address: string, directions: readonly Direction[]): void {
    for (const direction of directions)
      if (direction === 'in') this.#inside(node, 'iptables', '-w', '-A', 'INPUT', '-s', address, '-j', 'DROP')
      else this.#inside(node, 'iptables', '-w', '-A', 'OUTPUT', '-d', address, '-j', 'DROP')
  }

  #inside(node: number, command: string, ...values: readonly string[]): void {
    const [launcher = '', ...prefix] = this.launcherOf(node)
    executeSync([launcher, ...prefix, command, ...values])
  }
}

/** Kills a process that may have exited already. */
function killed(id: number): void {
  try {
    process.kill(id, 'SIGKILL')
  } catch {
    // It has exited.
  }
}
