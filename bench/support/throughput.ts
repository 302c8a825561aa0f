/**
 * Runs the same load in alternation against the broker, the skeleton and optionally another broker.
 *
 * The main figure is CPU per request, which is the least sensitive to a noisy machine.
 */
import { join } from 'node:path'
import { launch } from '../../test/support/processes.ts'
import { holdMemory } from './held-memory.ts'
import { median } from './percentile.ts'
import type { Measurable } from './servers.ts'
import { bounded, flushingEach, onBroker, onCluster, onOther, onSkeleton, unflushed } from './sides.ts'

export interface Scenario {
  readonly name: string
  readonly kind: 'produce' | 'fetch'
  readonly sizeBytes: number
  readonly connections: number
  readonly depth: number
  readonly acks: number
  /** The target for broker CPU divided by skeleton CPU, if there is one. */
  readonly ratioMax?: number
}

export const scenarios: readonly Scenario[] = [
  {
    name: 'produce 200 B',
    kind: 'produce',
    sizeBytes: 200,
    connections: 8,
    depth: 32,
    acks: 1,
    ratioMax: 2.5,
  },
  {
    name: 'produce 16 KiB',
    kind: 'produce',
    sizeBytes: 16 * 1024,
    connections: 8,
    depth: 4,
    acks: 1,
    ratioMax: 2,
  },
  {
    name: 'produce 64 KiB',
    kind: 'produce',
    sizeBytes: 64 * 1024,
    connections: 8,
    depth: 2,
    acks: 1,
  },
  {
    name: 'produce 1 MiB',
    kind: 'produce',
    sizeBytes: 1024 * 1024,
    connections: 4,
    depth: 1,
    acks: 1,
    ratioMax: 2,
  },
  {
    name: 'fetch 256 KiB',
    kind: 'fetch',
    sizeBytes: 256 * 1024,
    connections: 8,
    depth: 1,
    acks: 1,
    ratioMax: 1.5,
  },
]

export interface Measured {
  readonly cpuMicrosPerRequest: number
  readonly cpuSecondsPerGigabyte: number
  readonly megabytesPerSecond: number
  readonly requestsPerSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
}

interface Durations {
  readonly warmUpMs: number
  readonly measureMs: number
}

/** Long enough for JIT compilation, and for startup memory to be released. */
const DURATIONS: Durations = { warmUpMs: 3_000, measureMs: 1_500 }
/**
 * A follower fetches only a few hundred times per second at any load, so its JIT warm-up takes a minute, as
 * in Kafka.
 */
const CLUSTER_WARM_UP: Durations = { warmUpMs: 60_000, measureMs: 1_000 }
/** Short turns expose both sides to the same noise on a shared machine. */
const CLUSTER_TURN: Durations = { warmUpMs: 2_000, measureMs: 2_000 }
const TURNS_PER_ROUND = 5

/** Runs one load against a running server, on freshly touched memory. */
async function measure(
  server: Measurable,
  topic: string,
  scenario: Scenario,
  durations = DURATIONS,
): Promise<Measured> {
  const giveMemoryBack = await holdMemory()
  return await runLoad(server, topic, scenario, durations, giveMemoryBack)
}

/** Runs the load generator. Calls `warm` between the warm-up and the measurement. */
export async function runLoad(
  server: Measurable,
  topic: string,
  scenario: Scenario,
  durations: Durations,
  warm: () => Promise<void> = async () => {},
): Promise<Measured> {
  const options = { ...scenario, ...durations, port: server.port, topic }
  const { child, lines } = launch(
    [process.execPath, join(import.meta.dirname, 'load.ts'), JSON.stringify(options)],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  )
  let cpuBefore = 0
  for await (const line of lines()) {
    if (line === 'warm') {
      await warm()
      child.stdin.write('go\n')
    } else if (line === 'measuring') cpuBefore = server.cpuSeconds()
    else return measuredOf(JSON.parse(line) as Counted, server.cpuSeconds() - cpuBefore)
  }
  throw new Error('The load generator exited without a result')
}

interface Counted {
  readonly requests: number
  readonly bytes: number
  readonly seconds: number
  readonly p50Ms: number
  readonly p99Ms: number
}

function measuredOf({ requests, bytes, seconds, p50Ms, p99Ms }: Counted, cpuSeconds: number): Measured {
  return {
    cpuMicrosPerRequest: (cpuSeconds * 1e6) / requests,
    cpuSecondsPerGigabyte: (cpuSeconds * 1e9) / bytes,
    megabytesPerSecond: bytes / 1e6 / seconds,
    requestsPerSecond: requests / seconds,
    p50Ms,
    p99Ms,
  }
}

function medianOf(runs: readonly Measured[]): Measured {
  const of = (pick: (run: Measured) => number): number => median(runs.map(pick))
  return {
    cpuMicrosPerRequest: of((run) => run.cpuMicrosPerRequest),
    cpuSecondsPerGigabyte: of((run) => run.cpuSecondsPerGigabyte),
    megabytesPerSecond: of((run) => run.megabytesPerSecond),
    requestsPerSecond: of((run) => run.requestsPerSecond),
    p50Ms: of((run) => run.p50Ms),
    p99Ms: of((run) => run.p99Ms),
  }
}

export interface Compared {
  readonly broker: Measured
  readonly skeleton: Measured
  readonly other?: Measured
  /** The broker's CPU per request divided by the skeleton's. */
  readonly ratio: number
}

/** Alternates between the servers for `rounds` rounds, and compares the medians. */
export async function compare(
  scenario: Scenario,
  rounds: number,
  other: Measurable | undefined,
): Promise<Compared> {
  const broker: Measured[] = []
  const skeleton: Measured[] = []
  const others: Measured[] = []
  const load = (server: Measurable, topic: string): Promise<Measured> => measure(server, topic, scenario)
  const turns = [
    async () => skeleton.push(await onSkeleton(load)),
    async () => broker.push(await onBroker(unflushed, load)),
    async () => other !== undefined && others.push(await onOther(other, unflushed, load)),
  ]
  for (let round = 0; round < rounds; round++) {
    for (const turn of round % 2 === 0 ? turns : turns.toReversed()) await turn()
  }
  const result = { broker: medianOf(broker), skeleton: medianOf(skeleton) }
  const ratio = result.broker.cpuMicrosPerRequest / result.skeleton.cpuMicrosPerRequest
  return { ...result, ratio, ...(other !== undefined && { other: medianOf(others) }) }
}

export interface Durability {
  readonly durable: Measured
  readonly relaxed: Measured
  readonly other?: Measured
}

/**
 * Measures acks=all throughput with group commit, without syncing, and on the other broker with a flush per
 * batch.
 */
export async function measureDurability(rounds: number, other: Measurable | undefined): Promise<Durability> {
  const scenario: Scenario = {
    name: 'durable',
    kind: 'produce',
    sizeBytes: 16 * 1024,
    connections: 8,
    depth: 8,
    acks: -1,
  }
  const load = (server: Measurable, topic: string): Promise<Measured> => measure(server, topic, scenario)
  const durable: Measured[] = []
  const relaxed: Measured[] = []
  const others: Measured[] = []
  for (let round = 0; round < rounds; round++) {
    durable.push(await onBroker({}, load))
    relaxed.push(await onBroker(unflushed, load))
    if (other !== undefined) others.push(await onOther(other, flushingEach, load))
  }
  return {
    durable: medianOf(durable),
    relaxed: medianOf(relaxed),
    ...(other !== undefined && { other: medianOf(others) }),
  }
}

export interface Replicated {
  readonly cluster: Measured
  readonly single: Measured
  /** The CPU time of three nodes divided by that of a single node. */
  readonly ratio: number
}

/**
 * Compares acks=all on three replicas with a single node, both syncing before they respond. Both stay warm
 * and take the load in short turns. The result is the median ratio of the pairs.
 */
export async function measureReplication(sizeBytes: number, rounds: number): Promise<Replicated> {
  const scenario: Scenario = {
    name: 'replicated',
    kind: 'produce',
    sizeBytes,
    connections: 8,
    depth: 8,
    acks: -1,
  }
  const cluster: Measured[] = []
  const single: Measured[] = []
  const ratios: number[] = []
  await onBroker(bounded, (one, topic) =>
    onCluster({ 'min.insync.replicas': '2', ...bounded }, async (three) => {
      await runLoad(one, topic, scenario, CLUSTER_WARM_UP)
      await runLoad(three, topic, scenario, CLUSTER_WARM_UP)
      for (let turn = 0; turn < rounds * TURNS_PER_ROUND; turn++) {
        const alone = await measure(one, topic, scenario, CLUSTER_TURN)
        const replicated = await measure(three, topic, scenario, CLUSTER_TURN)
        single.push(alone)
        cluster.push(replicated)
        ratios.push(replicated.cpuMicrosPerRequest / alone.cpuMicrosPerRequest)
      }
    }),
  )
  return { cluster: medianOf(cluster), single: medianOf(single), ratio: median(ratios) }
}
