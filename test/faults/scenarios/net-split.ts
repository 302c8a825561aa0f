/**
 * Partitions the network between three real brokers and checks every acknowledged write.
 *
 *   npm run faults -- net-split --minutes 15 [--seed N] [--log debug]    (root, Linux: network namespaces)
 *
 * A fault isolates one node in one or both directions, with or without the clients; or all nodes from each
 * other; or two nodes while the third reaches both. A node may be restarted meanwhile. The workload is
 * `ClusterLoad`. After each round the network heals and all nodes must return the same metadata. At the end
 * the replicas are compared byte by byte. `--log` also prints the nodes' logs.
 */
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { ClusterLoad, LOADED_TOPICS } from '../support/cluster-load.ts'
import { agreed, compareReplicas, healed } from '../support/healed-cluster.ts'
import { type Direction, NodeNetworks, whyNoNetworks } from '../support/node-networks.ts'
import { conclude, isProgram, numberArgument, pause, textArgument } from '../support/script.ts'
import { seededRandom } from '../support/seeded-random.ts'

const NODE_IDS = [1, 2, 3] as const
const SETTINGS = { 'offsets.topic.num.partitions': '4' }
/** Short, so that clients soon give up on a partitioned node. */
const REQUEST_TIMEOUT_MS = 4_000
const BOTH: readonly Direction[] = ['in', 'out']

export interface NetSplitReport {
  readonly rounds: number
  readonly faults: ReadonlyMap<string, number>
  readonly summary: readonly string[]
  /** The time from the end of a fault until every ISR was full. */
  readonly healMs: { readonly worst: number; readonly mean: number }
  readonly violations: readonly string[]
}

class Splits {
  readonly #cluster: BrokerCluster
  readonly #networks: NodeNetworks
  readonly #random: () => number
  readonly counts = new Map<string, number>()

  constructor(cluster: BrokerCluster, networks: NodeNetworks, seed: number) {
    this.#cluster = cluster
    this.#networks = networks
    this.#random = seededRandom(seed)
  }

  #between(least: number, most: number): number {
    return least + this.#random() * (most - least)
  }

  #node(): number {
    return 1 + Math.floor(this.#random() * NODE_IDS.length)
  }

  /** Injects one fault, waits for it to end and returns its description. */
  async inject(): Promise<string> {
    const node = this.#node()
    const others = NODE_IDS.filter((other) => other !== node)
    const cuts = [
      ['alone', () => this.#networks.cut(node, others, BOTH)],
      ['isolated, also from clients', () => this.#alone(node, others, BOTH)],
      ['deaf', () => this.#networks.cut(node, others, ['in'])],
      ['deaf, also to clients', () => this.#alone(node, others, ['in'])],
      ['mute', () => this.#networks.cut(node, others, ['out'])],
      ['mute, also to clients', () => this.#alone(node, others, ['out'])],
      ['all isolated', () => this.#isolateAll()],
      ['two disconnected', () => this.#networks.cut(node, others.slice(0, 1), BOTH)],
    ] as const
    const [name, cut] = cuts[Math.floor(this.#random() * cuts.length)] ?? cuts[0]
    const kills = this.#random() < 0.3
    const killed = this.#node()
    this.#count(name)
    cut()
    if (kills) await this.#killDuring(killed)
    else await pause(this.#between(300, 9_000))
    return `${name}, node ${node}${kills ? `, node ${killed} killed` : ''}`
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  #alone(node: number, others: readonly number[], directions: readonly Direction[]): void {
    this.#networks.cut(node, others, directions)
    this.#networks.cutClients(node, directions)
  }

  #isolateAll(): void {
    for (const node of NODE_IDS)
      this.#networks.cut(
        node,
        NODE_IDS.filter((other) => other !== node),
        BOTH,
      )
  }

  /** Restarts a partitioned node. Its startup may not complete until the partition heals. */
  async #killDuring(node: number): Promise<void> {
    this.#count('SIGKILL during a partition')
    await pause(this.#between(0, 4_000))
    await this.#cluster.kill(node)
    await pause(this.#between(0, 2_000))
    const started = this.#cluster.startNode(node)
    await pause(this.#between(0, 3_000))
    this.#networks.heal()
    await started
  }
}

/** Runs until the time is up, `rounds` have completed or a violation is found. */
async function runRounds(
  options: { readonly minutes: number; readonly rounds: number; readonly seed: number },
  cluster: BrokerCluster,
  networks: NodeNetworks,
  log: (line: string) => void,
): Promise<NetSplitReport> {
  const violations: string[] = []
  const healMs: number[] = []
  const splits = new Splits(cluster, networks, options.seed)
  const load = await ClusterLoad.open(cluster, REQUEST_TIMEOUT_MS)
  const untilMs = performance.now() + options.minutes * 60_000
  let round = 0
  while (round < options.rounds && performance.now() < untilMs && violations.length === 0) {
    round++
    await pause(500)
    const injectedMs = performance.now()
    const fault = await splits.inject()
    networks.heal()
    const healedFromMs = performance.now()
    await pause(300)
    await healed(cluster)
    healMs.push(performance.now() - healedFromMs)
    await load.compare(violations, () => agreed(cluster))
    const cutMs = healedFromMs - injectedMs
    log(
      `round ${round}: ${fault}; ${cutMs.toFixed(0)} ms, healed after ${healMs.at(-1)?.toFixed(0)} ms; ${load.summary.join('; ')}`,
    )
    load.resume()
  }
  if (violations.length === 0) {
    await load.close(violations)
    await agreed(cluster)
    compareReplicas(cluster, LOADED_TOPICS, violations)
  }
  const mean = healMs.reduce((sum, ms) => sum + ms, 0) / Math.max(1, healMs.length)
  return {
    rounds: round,
    faults: splits.counts,
    summary: load.summary,
    healMs: { worst: Math.max(0, ...healMs), mean },
    violations,
  }
}

/** Runs in temporary network namespaces. `log` receives a line per round. */
export async function runNetSplits(
  options: {
    readonly minutes: number
    readonly rounds: number
    readonly seed: number
    readonly settings?: Readonly<Record<string, string>>
  },
  log: (line: string) => void,
): Promise<NetSplitReport> {
  const networks = new NodeNetworks(NODE_IDS.length)
  let cluster: BrokerCluster | null = null
  const tellErrors = (): void => {
    for (const node of cluster?.runningNodes ?? [])
      log(`node ${node}: ${cluster?.node(node).errors().split('\n').slice(-400).join('\n')}`)
  }
  try {
    cluster = await BrokerCluster.start({
      places: NODE_IDS.map((node) => ({
        host: networks.hostOf(node),
        launcher: networks.launcherOf(node),
      })),
      settings: { ...SETTINGS, ...options.settings },
    })
    const report = await runRounds(options, cluster, networks, log)
    if (report.violations.length > 0 || options.settings !== undefined) tellErrors()
    return report
  } catch (error) {
    tellErrors()
    throw error
  } finally {
    networks.heal()
    await cluster?.close()
    networks.remove()
  }
}

if (isProgram(import.meta.url)) {
  const problem = whyNoNetworks()
  if (problem !== null) {
    console.log(`Cannot partition the network on this machine: ${problem}`)
    process.exit(2)
  }
  const level = textArgument('log')
  const report = await runNetSplits(
    {
      minutes: numberArgument('minutes', 15),
      rounds: numberArgument('rounds', 1_000_000),
      seed: numberArgument('seed', 1),
      ...(level !== null && { settings: { 'log.level': level || 'info' } }),
    },
    (line) => console.log(line),
  )
  console.log(
    `${report.rounds} rounds: ${[...report.faults].map(([name, count]) => `${count} × ${name}`).join(', ')}`,
  )
  console.log(
    `ISRs recovered after ${report.healMs.mean.toFixed(0)} ms on average, ${report.healMs.worst.toFixed(0)} at worst`,
  )
  for (const line of report.summary) console.log(line)
  conclude(
    report.violations,
    'no acknowledged write was lost, duplicated, reordered or rolled back, and the replicas are equal',
  )
}
