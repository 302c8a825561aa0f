/**
 * Measures the cost of many partitions: creation time, idle memory and CPU, failover time and restart time.
 *
 *   npm run faults -- scale [--one 10000] [--three 1000] [--at-once]     (Linux: reads /proc)
 *
 * Each cost is measured at a quarter, half and all of the count, and should grow linearly. `--one` is the
 * partition count for one node, and `--three` for three nodes with three replicas; 0 skips that case.
 * `--at-once` creates all partitions in one request instead of a few hundred at a time.
 */
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { cpuSeconds, memoryKiB } from '../../support/process-usage.ts'
import { until } from '../../support/wait.ts'
import { type Costs, costLine } from '../support/costs.ts'
import { GapWriter } from '../support/gap-writer.ts'
import { isProgram, numberArgument, pause } from '../support/script.ts'

const TOPIC_PARTITIONS = 50
const TOPICS_PER_REQUEST = process.argv.includes('--at-once') ? Number.POSITIVE_INFINITY : 10
const SAMPLE = 'sample'
const SAMPLE_PARTITIONS = 9
const SETTLE_MS = 4_000
const SETTLED_CPU_SHARE = 0.05
const IDLE_MS = 15_000
const WAIT_MS_MAX = 600_000

const average = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length

const residentMiB = (pid: number): number => memoryKiB(pid) / 1_024

class Scene {
  readonly #cluster: BrokerCluster
  readonly #nodes: number
  readonly #partitions: number

  constructor(cluster: BrokerCluster, nodes: number, partitions: number) {
    this.#cluster = cluster
    this.#nodes = nodes
    this.#partitions = partitions
  }

  async measure(): Promise<Costs> {
    const createS = await this.#create()
    await this.#settle()
    const created = { createS, createCpuS: this.#cpuSeconds(1) }
    const idle = await this.#idle()
    const victim = this.#nodes
    if (this.#nodes > 1) {
      const failover = await this.#failover(victim)
      return { ...created, ...idle, ...failover, backInEveryIsrS: await this.#restart(victim) }
    }
    await this.#cluster.kill(victim)
    const restartS = await this.#restart(victim)
    await this.#settle()
    return { ...created, ...idle, restartS, restartCpuS: this.#cpuSeconds(victim) }
  }

  /** Since the node's process started. */
  #cpuSeconds(node: number): number {
    return cpuSeconds(this.#cluster.node(node).process.pid ?? 0)
  }

  /** Creates the partitions and waits until the same node reports a leader for each. */
  async #create(): Promise<number> {
    const connection = await RawConnection.open(this.#cluster.portOf(1))
    const startedMs = performance.now()
    const topics = [
      { name: SAMPLE, numPartitions: SAMPLE_PARTITIONS },
      ...Array.from(
        { length: Math.ceil((this.#partitions - SAMPLE_PARTITIONS) / TOPIC_PARTITIONS) },
        (_, index) => ({
          name: `many-${index}`,
          numPartitions: Math.min(
            TOPIC_PARTITIONS,
            this.#partitions - SAMPLE_PARTITIONS - index * TOPIC_PARTITIONS,
          ),
        }),
      ),
    ]
    for (let first = 0; first < topics.length; first += TOPICS_PER_REQUEST) {
      const response = await connection.request(createTopics, 7, {
        topics: topics.slice(first, first + TOPICS_PER_REQUEST).map((topic) => ({
          ...topic,
          replicationFactor: this.#nodes,
          assignments: [],
          configs: [],
        })),
        timeoutMs: WAIT_MS_MAX,
      })
      const refused = response.topics.find(({ errorCode }) => errorCode !== 0)
      if (refused !== undefined) throw new Error(`${refused.name}: ${refused.errorMessage}`)
    }
    connection.close()
    await this.#until('every partition has a leader', 1, ({ leaderId }) => leaderId > 0)
    return (performance.now() - startedMs) / 1_000
  }

  /** New partitions have files to sync, which happens in the background. */
  async #settle(): Promise<void> {
    const pid = this.#cluster.node(1).process.pid ?? 0
    await until('the node is idle', WAIT_MS_MAX, async () => {
      const before = cpuSeconds(pid)
      await pause(SETTLE_MS)
      return cpuSeconds(pid) - before < (SETTLED_CPU_SHARE * SETTLE_MS) / 1_000
    })
  }

  async #idle(): Promise<Costs> {
    const pids = this.#cluster.runningNodes.map((node) => this.#cluster.node(node).process.pid ?? 0)
    const before = pids.map(cpuSeconds)
    await pause(IDLE_MS)
    const used = pids.map((pid, index) => cpuSeconds(pid) - (before[index] ?? 0))
    return {
      residentMiB: average(pids.map(residentMiB)),
      idleCpuPercent: (average(used) / (IDLE_MS / 1_000)) * 100,
    }
  }

  async #failover(victim: number): Promise<Costs> {
    const writers = Array.from(
      { length: SAMPLE_PARTITIONS },
      (_, partition) => new GapWriter(this.#cluster, SAMPLE, partition, () => 0),
    )
    const loops = writers.map((writer) => writer.run())
    await pause(1_000)
    const injectedMs = performance.now()
    await this.#cluster.kill(victim)
    await this.#until(
      'every partition has a leader again',
      1,
      ({ leaderId }) => leaderId > 0 && leaderId !== victim,
    )
    const allLedMs = performance.now() - injectedMs
    await pause(1_000)
    const endMs = performance.now()
    for (const writer of writers) writer.stop()
    await Promise.all(loops)
    return {
      longestGapMs: Math.max(...writers.map((writer) => writer.acknowledged.gapMs(injectedMs, endMs))),
      allLedMs,
    }
  }

  /** Restarts the node and waits until it reports that every ISR is full. */
  async #restart(node: number): Promise<number> {
    const startedMs = performance.now()
    await this.#cluster.startNode(node, undefined, WAIT_MS_MAX)
    await this.#until(
      'back in every ISR',
      node,
      ({ leaderId, isrNodes }) => leaderId > 0 && isrNodes.length === this.#nodes,
    )
    return (performance.now() - startedMs) / 1_000
  }

  /** Waits until the condition holds for every partition in the node's metadata. */
  async #until(
    what: string,
    node: number,
    holds: (partition: { readonly leaderId: number; readonly isrNodes: readonly number[] }) => boolean,
  ): Promise<void> {
    await until(what, WAIT_MS_MAX, async () => {
      const connection = await RawConnection.open(this.#cluster.portOf(node))
      const response = await connection.request(metadata, 12, { topics: null })
      connection.close()
      const partitions = response.topics
        .filter(({ name }) => name === SAMPLE || name?.startsWith('many-'))
        .flatMap((topic) => topic.partitions)
      return partitions.length === this.#partitions && partitions.every(holds)
    })
  }
}

/** Measures a quarter, half and all of the count, each on a new cluster. */
export async function measureScale(
  nodes: number,
  partitions: number,
  log: (line: string) => void,
): Promise<Costs[]> {
  const results: Costs[] = []
  for (const count of [partitions / 4, partitions / 2, partitions]) {
    const cluster = await BrokerCluster.start({ nodes })
    try {
      const costs = await new Scene(cluster, nodes, count).measure()
      log(`${count} partitions × ${nodes} replicas: ${costLine(costs, results.at(-1))}`)
      results.push(costs)
    } finally {
      await cluster.close()
    }
  }
  return results
}

if (isProgram(import.meta.url)) {
  const log = (line: string): void => console.log(line)
  log('in brackets: the ratio to half as many partitions')
  const one = numberArgument('one', 10_000)
  const three = numberArgument('three', 1_000)
  if (one > 0) await measureScale(1, one, log)
  if (three > 0) await measureScale(3, three, log)
}
