/**
 * Injects process faults into three real brokers and checks every acknowledged write.
 *
 *   npm run faults -- chaos --minutes 60 [--seed N]
 *
 * The faults are SIGKILL of one or more nodes, SIGSTOP for 1 to 30 seconds, graceful shutdowns and a wiped
 * disk. The workload is `ClusterLoad`. After each round the cluster heals and is compared with the
 * acknowledgements. At the end the replicas are compared byte by byte.
 */
import { rmSync } from 'node:fs'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { ClusterLoad, LOADED_TOPICS } from '../support/cluster-load.ts'
import { compareReplicas, healed } from '../support/healed-cluster.ts'
import { conclude, isProgram, numberArgument, pause } from '../support/script.ts'
import { seededRandom } from '../support/seeded-random.ts'

const NODES = 3
const SETTINGS = { 'offsets.topic.num.partitions': '4' }
const REQUEST_TIMEOUT_MS = 10_000

export interface ChaosReport {
  readonly faults: ReadonlyMap<string, number>
  readonly summary: readonly string[]
  readonly violations: readonly string[]
}

class Chaos {
  readonly #cluster: BrokerCluster
  readonly #random: () => number
  readonly counts = new Map<string, number>()

  constructor(cluster: BrokerCluster, seed: number) {
    this.#cluster = cluster
    this.#random = seededRandom(seed)
  }

  #between(least: number, most: number): number {
    return least + this.#random() * (most - least)
  }

  #node(): number {
    return 1 + Math.floor(this.#random() * NODES)
  }

  /** Injects one fault and waits for it to end. */
  async inject(): Promise<void> {
    const faults = [
      ['kill', () => this.#kill()],
      ['kill', () => this.#kill()],
      ['freeze', () => this.#freeze()],
      ['freeze', () => this.#freeze()],
      ['stop', () => this.#stop()],
      ['kill all', () => this.#killAll()],
      ['wipe', () => this.#wipe()],
      ['kill two', () => this.#killTwo()],
    ] as const
    const chosen = faults[Math.floor(this.#random() * faults.length)] ?? faults[0]
    this.counts.set(chosen[0], (this.counts.get(chosen[0]) ?? 0) + 1)
    await chosen[1]()
  }

  async #kill(): Promise<void> {
    const node = this.#node()
    await this.#cluster.kill(node)
    await pause(this.#between(0, 4_000))
    await this.#cluster.startNode(node)
  }

  async #killTwo(): Promise<void> {
    const spared = this.#node()
    const injected = [1, 2, 3].filter((node) => node !== spared)
    await Promise.all(injected.map((node) => this.#cluster.kill(node)))
    await pause(this.#between(0, 2_000))
    await Promise.all(injected.map((node) => this.#cluster.startNode(node)))
  }

  async #killAll(): Promise<void> {
    await Promise.all([1, 2, 3].map((node) => this.#cluster.kill(node)))
    await Promise.all([1, 2, 3].map((node) => this.#cluster.startNode(node)))
  }

  async #freeze(): Promise<void> {
    const node = this.#node()
    this.#cluster.signal(node, 'SIGSTOP')
    await pause(this.#between(1_000, 30_000))
    this.#cluster.signal(node, 'SIGCONT')
  }

  async #stop(): Promise<void> {
    const node = this.#node()
    await this.#cluster.kill(node, 'SIGTERM')
    await pause(this.#between(0, 1_000))
    await this.#cluster.startNode(node)
  }

  /** Wipes one node's disk. The other nodes hold all its data. */
  async #wipe(): Promise<void> {
    const node = this.#node()
    await this.#cluster.kill(node)
    rmSync(this.#cluster.dataDirectory(node), { recursive: true, force: true })
    await this.#cluster.startNode(node)
  }
}

/** Runs until the time is up or `rounds` have completed. `log` receives a line per round. */
export async function runChaos(
  options: { readonly minutes: number; readonly rounds: number; readonly seed: number },
  log: (line: string) => void,
): Promise<ChaosReport> {
  const cluster = await BrokerCluster.start({ settings: SETTINGS })
  const violations: string[] = []
  let load: ClusterLoad | null = null
  try {
    const chaos = new Chaos(cluster, options.seed)
    load = await ClusterLoad.open(cluster, REQUEST_TIMEOUT_MS)
    const untilMs = performance.now() + options.minutes * 60_000
    for (
      let round = 1;
      round <= options.rounds && performance.now() < untilMs && violations.length === 0;
      round++
    ) {
      await pause(500)
      await chaos.inject()
      await pause(500)
      await healed(cluster)
      await load.compare(violations)
      if (round % 10 === 0) log(`round ${round}: ${load.summary.join('; ')}`)
      load.resume()
    }
    await load.close(violations)
    await healed(cluster)
    compareReplicas(cluster, LOADED_TOPICS, violations)
    return { faults: chaos.counts, summary: load.summary, violations }
  } catch (error) {
    for (const node of cluster.runningNodes)
      log(`node ${node}: ${cluster.node(node).errors().split('\n').slice(-12).join('\n')}`)
    for (const line of load?.logged ?? []) log(`client: ${line}`)
    throw error
  } finally {
    await cluster.close()
  }
}

if (isProgram(import.meta.url)) {
  const seed = numberArgument('seed', 1)
  const options = { minutes: numberArgument('minutes', 5), rounds: numberArgument('rounds', 1_000_000), seed }
  const report = await runChaos(options, (line) => console.log(line))
  console.log([...report.faults].map(([name, count]) => `${count} × ${name}`).join(', '))
  for (const line of report.summary) console.log(line)
  conclude(
    report.violations,
    'no acknowledged write was lost, duplicated, reordered or rolled back, and the replicas are equal',
  )
}
