/** What is measured. Each burst of a scenario yields one sample for each of its rows. */

import { setTimeout as sleep } from 'node:timers/promises'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { holdMemory } from '../held-memory.ts'
import { endToEnd } from '../latency.ts'
import { capacity } from './capacity.ts'
import { type Cluster, type Disk, SLUICE, startCluster } from './cluster.ts'
import { copyToFile, openCachedFile, startReplicatedWrites } from './floor.ts'
import { type Application, connectApplication, type Library } from './kafkajs-load.ts'
import { decode, frameOf } from './link.ts'
import { consume, LARGE_RECORDS, type ProduceLoad, produceAll, SMALL_RECORDS, verify } from './loads.ts'
import type { Sample } from './statistics.ts'
import {
  awaitInSync,
  createTopic,
  type Durability,
  delayCommits,
  deleteTopic,
  electPreferredLeaders,
  type Topic,
  withLink,
} from './topic.ts'

export interface Row {
  readonly name: string
  /** Less is better, except for a rate. */
  readonly unit: 'CPU s/GB' | 'CPU ms' | 'cores' | 'MB/s' | 'sends/s' | 'ms' | 'MB'
}

export interface Load {
  /** A floor yields null for the rows that it has no figure for. */
  burst(): Promise<(Sample | null)[]>
  close?(): Promise<void>
}

export interface Scenario {
  readonly nodes: 1 | 3
  readonly disk?: Disk | undefined
  readonly rows: readonly Row[]
  /** For how long unmeasured bursts come first. */
  readonly warmUpMs?: { readonly sluice: number; readonly kafka: number }
  /** Set if a burst is slow. */
  readonly roundsMax?: number
  open(cluster: Cluster): Promise<Load>
  openFloor?: (() => Promise<Load>) | undefined
}

interface Throughput extends Partial<ProduceLoad> {
  readonly nodes?: 3
  readonly disk?: 'cloud'
  readonly partitions?: number
  readonly durability?: Durability
  readonly tls?: true
  readonly tailReaders?: number
  /** The rows that a burst reports. */
  readonly cpu?: string
  readonly rate?: string
  readonly fetchCpu?: string
}

/** About 0.13 GB of values, or half of that on each of three nodes. */
const BATCHES = { 1: 2_000, 3: 1_000 }
const HELD_BYTES = 256 * 1024 ** 2
const BURST_MS = 1_000
/** The load is a new process in each burst, which needs a warm-up of its own. */
const STEADY_STREAM = { recordsPerSecond: 10_000, warmUpMs: 500, measureMs: BURST_MS, listsAll: true }
const APPLICATION_PARTITIONS = 24
const COMMIT_DELAY_MS = 100
const SMALL_BATCH_PARTITIONS = 100
const METADATA = { topics: 110, partitions: 100, requests: 200 }
const IDLE_MS = 10_000
/** About 0.5 GB, most of it beyond the tail that the broker reads on its event loop. */
const HISTORY = { partitions: 4, records: 8_000 * LARGE_RECORDS.batchRecords }
const HISTORY_GIGABYTES = (HISTORY.records * LARGE_RECORDS.recordBytes) / 1e9
const AFTER_RESTART_MS = 10_000

const single = (amount: number): Sample => ({ amount, per: 1 })
const perHistoryGigabyte = ({ cpuSeconds }): Sample => ({ amount: cpuSeconds, per: HISTORY_GIGABYTES })
const percentiles = (latenciesMs: readonly number[]): Sample[] =>
  [0.5, 0.99].map((share) => ({ latenciesMs, share }))

async function timed<Result>(processes: Pick<Cluster, 'cpuSeconds'>, work: () => Promise<Result>) {
  const cpuBefore = processes.cpuSeconds()
  const startedMs = performance.now()
  const result = await work()
  return {
    result,
    cpuSeconds: processes.cpuSeconds() - cpuBefore,
    seconds: (performance.now() - startedMs) / 1_000,
  }
}

/** Reads the topic back, and deletes it. */
async function finish(cluster: Cluster, topic: Topic, acknowledged: number): Promise<void> {
  await verify(topic, acknowledged)
  await deleteTopic(cluster, topic)
}

/** Each burst has a topic of its own, so that no earlier burst is written back meanwhile. */
function throughput(options: Throughput): Scenario {
  const { nodes = 1, partitions = nodes === 1 ? 10 : 6, durability = 'no sync', tailReaders = 0 } = options
  const connections = nodes === 1 ? 4 : 2
  const load: ProduceLoad = {
    acks: -1,
    connections,
    inFlight: 5,
    codec: 'none',
    batches: BATCHES[nodes],
    ...LARGE_RECORDS,
    ...options,
  }
  const records = load.batches * load.batchRecords
  const gigabytes = (records * load.recordBytes) / 1e9
  const rows: Row[] = [
    { name: options.cpu, unit: 'CPU s/GB' },
    { name: options.rate, unit: 'MB/s' },
    { name: options.fetchCpu, unit: 'CPU s/GB' },
  ]
  const isReported = (_: unknown, index: number): boolean => rows[index].name !== undefined
  const samplesOf = (written: { cpuSeconds: number; seconds: number }, read?: { cpuSeconds: number }) =>
    [
      { amount: written.cpuSeconds, per: gigabytes },
      { amount: gigabytes * 1_000, per: written.seconds },
      read === undefined ? null : { amount: read.cpuSeconds, per: gigabytes },
    ].filter(isReported)

  async function burst(cluster: Cluster): Promise<Sample[]> {
    const plain = await createTopic(cluster, partitions, durability)
    const topic = options.tls
      ? { ...plain, leaders: [{ ...plain.leaders[0], endpoint: cluster.tls }] }
      : plain
    await (await holdMemory(HELD_BYTES))()
    const tail = (): Promise<void> => consume(topic.name, topic.leaders[0], records)
    const written = await timed(cluster, () =>
      Promise.all([produceAll(topic, load), ...Array.from({ length: tailReaders }, tail)]),
    )
    const read = await timed(cluster, () => verify(topic, records))
    await deleteTopic(cluster, topic)
    return samplesOf(written, read)
  }
  async function floorBurst(): Promise<(Sample | null)[]> {
    await (await holdMemory(HELD_BYTES))()
    return samplesOf(await copyToFile(gigabytes, durability !== 'no sync'))
  }

  const hasFloor = nodes === 1 && load.codec === 'none' && !options.tls && !options.disk && tailReaders === 0
  return {
    nodes,
    disk: options.disk,
    rows: rows.filter(isReported),
    warmUpMs: { sluice: 3_000, kafka: 10_000 },
    open: async (cluster) => ({ burst: () => burst(cluster) }),
    openFloor: hasFloor ? async () => ({ burst: floorBurst }) : undefined,
  }
}

function history(batchKiB: number): Scenario {
  // Records of 1 KiB, and room for their headers.
  const batchRecords = batchKiB - 1
  const batches = Math.round(HISTORY.records / batchRecords)
  return {
    nodes: 1,
    rows: [{ name: `Fetch history from the page cache, batches of ${batchKiB} KiB`, unit: 'CPU s/GB' }],
    warmUpMs: { sluice: 10_000, kafka: 30_000 },
    async open(cluster) {
      const topic = await createTopic(cluster, HISTORY.partitions, 'sync')
      const load = { connections: 4, inFlight: 5, ...LARGE_RECORDS, batchRecords, batches }
      const records = await produceAll(topic, { acks: -1, codec: 'none', ...load })
      return {
        burst: async () => [perHistoryGigabyte(await timed(cluster, () => verify(topic, records)))],
        close: () => deleteTopic(cluster, topic),
      }
    },
    async openFloor() {
      const file = await openCachedFile(HISTORY_GIGABYTES)
      return { burst: async () => [perHistoryGigabyte(await file.send())], close: async () => file.close() }
    },
  }
}

function steadyStream(name: string, nodes: 1 | 3, acks: 1 | -1, durability: Durability): Scenario {
  const burstRecords = ((STEADY_STREAM.warmUpMs + BURST_MS) * STEADY_STREAM.recordsPerSecond) / 1_000
  return {
    nodes,
    rows: [
      { name: `End-to-end p50, ${name}`, unit: 'ms' },
      { name: `End-to-end p99, ${name}`, unit: 'ms' },
      { name: `Busy cores, ${name}`, unit: 'cores' },
    ],
    warmUpMs: { sluice: 30_000, kafka: 30_000 },
    async open(cluster) {
      const topic = await createTopic(cluster, 1, durability)
      let records = 0
      return {
        async burst() {
          const { result, cpuSeconds } = await timed(cluster, () =>
            endToEnd(cluster.nodes[0], topic.name, { ...STEADY_STREAM, acks }),
          )
          records += burstRecords
          const cores = { amount: cpuSeconds, per: burstRecords / STEADY_STREAM.recordsPerSecond }
          return [...percentiles(result.allMs), cores]
        },
        close: () => finish(cluster, topic, records),
      }
    },
  }
}

/** Only this build delays its commits. A peer runs the same load with its default. */
function application(library: Library, disk: Disk, commitDelayMs = 0): Scenario {
  const name = `${library}${commitDelayMs > 0 ? ' with delayed commits' : ''}, ${disk} disk`
  async function burst(processes: Pick<Cluster, 'cpuSeconds'>, { send }: Application) {
    const { cpuSeconds, result } = await timed(processes, () => send(BURST_MS))
    const count = result.latenciesMs.length
    const [acknowledgement] = percentiles(result.acksMs)
    return {
      count,
      samples: [
        { amount: cpuSeconds * 1_000, per: count },
        acknowledgement,
        ...percentiles(result.latenciesMs),
      ],
    }
  }
  async function openFloor(): Promise<Load> {
    const floor = await startReplicatedWrites(disk)
    return {
      burst: async () => (await burst(floor, floor)).samples,
      close: async () => void (await floor.close()),
    }
  }

  return {
    nodes: 3,
    disk,
    rows: [
      { name: `${name}, cost of a record`, unit: 'CPU ms' },
      { name: `${name}, acknowledgement p50`, unit: 'ms' },
      { name: `${name}, end-to-end p50`, unit: 'ms' },
      { name: `${name}, end-to-end p99`, unit: 'ms' },
    ],
    warmUpMs: { sluice: 45_000, kafka: 120_000 },
    async open(cluster) {
      const topic = await createTopic(cluster, APPLICATION_PARTITIONS, 'default')
      if (commitDelayMs > 0 && cluster.product === SLUICE)
        await delayCommits(cluster, topic.name, commitDelayMs)
      const connected = await connectApplication(cluster, library, topic.name)
      let records = 0
      return {
        async burst() {
          const { count, samples } = await burst(cluster, connected)
          records += count
          return samples
        },
        close: () => connected.close().then(() => finish(cluster, topic, records)),
      }
    },
    openFloor: commitDelayMs === 0 ? openFloor : undefined,
  }
}

/**
 * A rolling restart. In each burst the application goes on while the next node restarts and catches up. It is measured from when
 * that node leads again. No node gets fully warm, so the warm figures are those of the application's own rows.
 */
const restart: Scenario = {
  nodes: 3,
  rows: [
    { name: 'After a restart, end-to-end p50', unit: 'ms' },
    { name: 'After a restart, end-to-end p99', unit: 'ms' },
  ],
  roundsMax: 12,
  async open(cluster) {
    const topic = await createTopic(cluster, APPLICATION_PARTITIONS, 'default')
    const { send, close } = await connectApplication(cluster, 'replacement', topic.name)
    let restarts = 0
    return {
      async burst() {
        let isBack = false
        const restarted = cluster
          .restart(restarts++ % cluster.nodes.length)
          .then(() => awaitInSync(cluster, topic))
        void restarted.then(() => (isBack = true))
        while (!isBack) await send(BURST_MS)

        const [{ latenciesMs }] = await Promise.all([
          send(AFTER_RESTART_MS),
          electPreferredLeaders(cluster, topic),
        ])
        return percentiles(latenciesMs)
      },
      close: () => close().then(() => deleteTopic(cluster, topic)),
    }
  },
}

/** Batches of 1 KB. A burst has a fixed duration, because the brokers' rates differ many times over. */
function smallBatches(disk: Disk, durability: Durability): Scenario {
  const batches = { recordBytes: 100, batchRecords: 9, batches: 2_000, batchesPerRequest: 10 }
  const load: ProduceLoad = { acks: -1, connections: 4, inFlight: 5, codec: 'none', ...batches }
  return {
    nodes: 1,
    disk,
    rows: [
      {
        name: `Small batches, ${disk} disk, ${durability === 'sync' ? 'syncing' : 'no syncs'}`,
        unit: 'MB/s',
      },
    ],
    warmUpMs: { sluice: 12_000, kafka: 60_000 },
    async open(cluster) {
      const topic = await createTopic(cluster, SMALL_BATCH_PARTITIONS, durability)
      let records = 0
      return {
        async burst() {
          const recordsBefore = records
          const startedMs = performance.now()
          while (performance.now() - startedMs < BURST_MS) records += await produceAll(topic, load)
          return [
            {
              amount: ((records - recordsBefore) * load.recordBytes) / 1_000,
              per: performance.now() - startedMs,
            },
          ]
        },
        close: () => finish(cluster, topic, records),
      }
    },
  }
}

/** Leaves its partitions behind, so it is the last scenario on its cluster. */
const metadataOfAll: Scenario = {
  nodes: 1,
  rows: [{ name: 'Metadata for 11,000 partitions', unit: 'ms' }],
  warmUpMs: { sluice: IDLE_MS, kafka: IDLE_MS },
  async open(cluster) {
    for (let count = 0; count < METADATA.topics; count++)
      await createTopic(cluster, METADATA.partitions, 'default')
    const frame = frameOf(metadata, 12, { topics: null })
    return {
      burst: () =>
        withLink(cluster.nodes[0], async (link) => {
          const { topics } = decode(metadata, 12, await link.send(frame))
          const led = topics.flatMap(({ partitions }) => partitions).filter(({ leaderId }) => leaderId === 1)
          if (led.length < METADATA.topics * METADATA.partitions)
            throw new Error(`Metadata lists ${led.length} leaders`)
          const { seconds } = await timed(cluster, async () => {
            for (let count = 0; count < METADATA.requests; count++) await link.send(frame)
          })
          return [{ amount: seconds * 1_000, per: METADATA.requests }]
        }),
    }
  },
}

const footprint: Scenario = {
  nodes: 1,
  rows: [
    { name: 'Start, until Metadata is served', unit: 'ms' },
    { name: 'Idle memory', unit: 'MB' },
  ],
  roundsMax: 10,
  open: async ({ product }) => ({
    async burst() {
      const fresh = await startCluster(product, 1)
      await sleep(IDLE_MS)
      const values = [fresh.startMs, fresh.residentMegabytes()]
      await fresh.close()
      return values.map(single)
    },
  }),
}

const gracefulShutdown: Scenario = {
  nodes: 1,
  rows: [{ name: 'Graceful shutdown after 1 GiB without syncs', unit: 'ms' }],
  roundsMax: 10,
  open: async ({ product }) => ({
    async burst() {
      const fresh = await startCluster(product, 1)
      const topic = await createTopic(fresh, 10, 'no sync')
      const batches = Math.round(1024 ** 3 / (LARGE_RECORDS.batchRecords * LARGE_RECORDS.recordBytes))
      await produceAll(topic, {
        acks: 1,
        connections: 4,
        inFlight: 5,
        codec: 'none',
        batches,
        ...LARGE_RECORDS,
      })
      const startedMs = performance.now()
      await fresh.stop()
      const stopMs = performance.now() - startedMs
      await fresh.close()
      return [single(stopMs)]
    },
  }),
}

export const scenarios: readonly Scenario[] = [
  application('kafkajs', 'local'),
  application('kafkajs', 'local', COMMIT_DELAY_MS),
  application('replacement', 'local'),
  capacity('local'),
  application('kafkajs', 'cloud'),
  application('kafkajs', 'cloud', COMMIT_DELAY_MS),
  application('replacement', 'cloud'),
  capacity('cloud'),
  smallBatches('local', 'no sync'),
  smallBatches('local', 'sync'),
  smallBatches('cloud', 'sync'),
  footprint,
  gracefulShutdown,
  throughput({ partitions: 1, acks: 1, cpu: 'Produce, 1 partition, acks=1' }),
  throughput({ cpu: 'Produce, 10 partitions, acks=all' }),
  history(64),
  history(16),
  throughput({ ...SMALL_RECORDS, cpu: 'Produce, 100 B records' }),
  throughput({ batchRecords: 1_000, batches: 125, cpu: 'Produce, batches of 1 MB' }),
  throughput({ partitions: 100, acks: 1, cpu: 'Produce, 100 partitions, acks=1' }),
  throughput({ partitions: 100, cpu: 'Produce, 100 partitions, acks=all' }),
  throughput({ connections: 1, inFlight: 1, acks: 1, cpu: 'Produce, one request in flight' }),
  throughput({ tailReaders: 3, cpu: 'Produce, with three consumers at the tail' }),
  throughput({ codec: 'lz4', cpu: 'Produce with lz4' }),
  throughput({ codec: 'snappy', cpu: 'Produce with snappy' }),
  throughput({ codec: 'zstd', cpu: 'Produce with zstd' }),
  throughput({ tls: true, cpu: 'Produce over TLS', fetchCpu: 'Fetch over TLS' }),
  throughput({ durability: 'sync', rate: 'Produce, both syncing' }),
  throughput({ durability: 'default', rate: 'Produce, default durability' }),
  throughput({ durability: 'default', disk: 'cloud', rate: 'Produce, cloud disk, default durability' }),
  steadyStream('one node, acks=1', 1, 1, 'no sync'),
  metadataOfAll,
  throughput({ nodes: 3, cpu: 'Produce, three replicas' }),
  throughput({ nodes: 3, durability: 'default', rate: 'Produce, three replicas, default durability' }),
  steadyStream('three replicas', 3, -1, 'no sync'),
  steadyStream('three replicas, default durability', 3, -1, 'default'),
  // Last, because it leaves a cold node behind.
  restart,
]

/** Produces and reads back, until the JIT compilers have had the given time. */
export async function warmUp(cluster: Cluster, forMs: number): Promise<void> {
  const load: ProduceLoad = {
    acks: -1,
    connections: 2,
    inFlight: 2,
    codec: 'none',
    batches: 4_000,
    ...LARGE_RECORDS,
  }
  for (const untilMs = performance.now() + forMs; performance.now() < untilMs; ) {
    const topic = await createTopic(cluster, 6, 'no sync')
    await verify(topic, await produceAll(topic, load))
    await deleteTopic(cluster, topic)
  }
}
