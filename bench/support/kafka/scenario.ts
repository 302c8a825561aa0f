/** What a scenario is. Each of its bursts yields one sample for each of its rows. */
import type { Cluster, Disk } from './cluster.ts'
import { verify } from './loads.ts'
import type { Sample } from './statistics.ts'
import { deleteTopic, type Topic } from './topic.ts'

export interface Row {
  /** Unique among all scenarios. */
  readonly name: string
  /** Less is better, except for a rate. */
  readonly unit: 'CPU s/GB' | 'CPU ms' | 'cores' | 'MB/s' | 'sends/s' | 'commits/s' | 'ms' | 'MB'
}

/** The ways in which one load runs on one cluster. They take turns like the products. */
export type Variant = 'default' | 'direct' | 'gateway' | 'shared address' | 'delayed commits' | 'syncing'

export interface Load {
  /** In the order of the rows. A floor may leave out the last ones. */
  burst(): Promise<Sample[]>
  close?(): Promise<void>
}

export interface Scenario {
  /** The size of the warm clusters. With 0, the scenario starts its own nodes. */
  readonly nodes: 0 | 1 | 3
  readonly disk?: Disk | undefined
  readonly rows: readonly Row[]
  /** The first is what a client gets with its defaults. */
  readonly variants?: readonly Variant[]
  /** By default, Kafka runs the first variant. */
  readonly kafkaVariants?: readonly Variant[]
  /** For how long unmeasured bursts of each variant come first. */
  readonly warmUpMs?: { readonly sluice: number; readonly kafka: number }
  /** The time for opening the loads, and for the rounds. In a round, each variant on each product has one burst. */
  readonly measureMs: number
  open(cluster: Cluster, variant: Variant): Promise<Load>
  openFloor?: (() => Promise<Load>) | undefined
}

export const BURST_MS = 1_000

export const single = (amount: number): Sample => ({ amount, per: 1 })

export const percentiles = (latenciesMs: readonly number[]): Sample[] =>
  [0.5, 0.99].map((share) => ({ latenciesMs, share }))

export async function timed<Result>(processes: Pick<Cluster, 'cpuSeconds'>, work: () => Promise<Result>) {
  const cpuBefore = processes.cpuSeconds()
  const startedMs = performance.now()
  const result = await work()
  return {
    result,
    cpuSeconds: processes.cpuSeconds() - cpuBefore,
    seconds: (performance.now() - startedMs) / 1_000,
  }
}

export const bulkRows = (name: string): Row[] => [
  { name: `${name}, rate`, unit: 'MB/s' },
  { name: `${name}, broker CPU`, unit: 'CPU s/GB' },
]

/** The samples for `bulkRows`. */
export const bulkSamples = (bytes: number, cost: { cpuSeconds: number; seconds: number }): Sample[] => [
  { amount: bytes / 1e6, per: cost.seconds },
  { amount: cost.cpuSeconds, per: bytes / 1e9 },
]

/** Reads the topic back, and deletes it. */
export async function finish(cluster: Cluster, topic: Topic, acknowledged: number): Promise<void> {
  await verify(topic, acknowledged)
  await deleteTopic(cluster, topic)
}
