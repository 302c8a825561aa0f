/** What is measured. A scenario's turn yields one value for each of its rows. */

import { setTimeout as sleep } from 'node:timers/promises'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { holdMemory } from '../held-memory.ts'
import { endToEnd } from '../latency.ts'
import { percentile } from '../percentile.ts'
import { type Cluster, type Disk, KAFKA, startCluster } from './cluster.ts'
import { connectKafkajs } from './kafkajs-load.ts'
import { decode, frameOf } from './link.ts'
import { consume, LARGE_RECORDS, type ProduceLoad, produceAll, SMALL_RECORDS, verify } from './loads.ts'
import { createTopic, type Durability, deleteTopic, type Topic, withLink } from './topic.ts'

export interface Row {
  readonly name: string
  /** Less is better, except for MB/s. */
  readonly unit: 'CPU s/GB' | 'CPU ms' | 'cores' | 'MB/s' | 'ms' | 'MB'
  /** Set if the row compares with passing this much through a socket into a file. */
  readonly floorGigabytes?: number | undefined
}

/** A CPU time comes with its part in user space. The kernel's part varies far more between runs. */
export type Sample = number | { readonly total: number; readonly user: number }

export interface Scenario {
  readonly nodes: 1 | 3
  readonly disk?: Disk
  readonly rows: readonly Row[]
  /** The warm-up turn may differ in length. */
  turn(cluster: Cluster, isWarmUp: boolean): Promise<Sample[]>
}

interface Throughput extends Partial<ProduceLoad> {
  readonly nodes?: 3
  readonly partitions?: number
  readonly durability?: Durability
  readonly tls?: true
  readonly tailReaders?: number
  /** The rows that the turn reports. */
  readonly cpu?: string
  readonly rate?: string
  readonly fetchCpu?: string
}

/** About 0.5 GB of values, or half of that on each of three nodes. */
const BATCHES = { 1: 8_000, 3: 4_000 }
const HELD_BYTES = 1024 ** 3
const LATENCY = { recordsPerSecond: 10_000, warmUpMs: 2_000, measureMs: 10_000 }
/** At 1,000 requests per second, the JIT compilers need this long for the small produce and fetch paths. */
const LATENCY_WARM_UP_MS = 30_000
const KAFKAJS = { partitions: 24, warmUpMs: 3_000, measureMs: 15_000 }
const KAFKAJS_FIRST_WARM_UP_MS = { sluice: 45_000, kafka: 120_000 }
const SMALL_BATCHES = { partitions: 100, warmUpMs: { sluice: 12_000, kafka: 60_000 }, measureMs: 3_000 }
const METADATA = { topics: 110, partitions: 100, requests: 200 }
const IDLE_MS = 10_000

async function onTopic(
  cluster: Cluster,
  partitions: number,
  durability: Durability,
  use: (topic: Topic) => Promise<Sample[]>,
): Promise<Sample[]> {
  const topic = await createTopic(cluster, partitions, durability)
  const values = await use(topic)
  await deleteTopic(cluster, topic)
  return values
}

async function timed<Result>(cluster: Cluster, work: () => Promise<Result>) {
  const [cpuBefore, userBefore, startedMs] = [cluster.cpuSeconds(), cluster.userSeconds(), performance.now()]
  const result = await work()
  return {
    result,
    cpuSeconds: cluster.cpuSeconds() - cpuBefore,
    userSeconds: cluster.userSeconds() - userBefore,
    seconds: (performance.now() - startedMs) / 1_000,
  }
}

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
  const hasFloor = nodes === 1 && load.codec === 'none' && !options.tls && tailReaders === 0
  const rows: Row[] = [
    { name: options.cpu, unit: 'CPU s/GB', floorGigabytes: hasFloor ? gigabytes : undefined },
    { name: options.rate, unit: 'MB/s' },
    { name: options.fetchCpu, unit: 'CPU s/GB' },
  ]
  const isReported = (_: unknown, index: number): boolean => rows[index].name !== undefined
  const run = async (cluster: Cluster, plain: Topic): Promise<Sample[]> => {
    const topic = options.tls
      ? { ...plain, leaders: [{ ...plain.leaders[0], endpoint: cluster.tls }] }
      : plain
    const release = await holdMemory(HELD_BYTES)
    await release()
    const tail = (): Promise<void> => consume(topic.name, topic.leaders[0], records)
    const written = await timed(cluster, () =>
      Promise.all([produceAll(topic, load), ...Array.from({ length: tailReaders }, tail)]),
    )
    const read = await timed(cluster, () => verify(topic, records))
    return [
      { total: written.cpuSeconds / gigabytes, user: written.userSeconds / gigabytes },
      (gigabytes * 1_000) / written.seconds,
      { total: read.cpuSeconds / gigabytes, user: read.userSeconds / gigabytes },
    ]
  }
  return {
    nodes,
    rows: rows.filter(isReported),
    turn: async (cluster) =>
      (await onTopic(cluster, partitions, durability, (topic) => run(cluster, topic))).filter(isReported),
  }
}

function latency(name: string, nodes: 1 | 3, acks: 1 | -1, durability: Durability): Scenario {
  return {
    nodes,
    rows: [
      { name: `End-to-end p50, ${name}`, unit: 'ms' },
      { name: `End-to-end p99, ${name}`, unit: 'ms' },
      { name: `Busy cores, ${name}`, unit: 'cores' },
    ],
    turn: (cluster, isWarmUp) =>
      onTopic(cluster, 1, durability, async (topic) => {
        const load = { ...LATENCY, acks, ...(isWarmUp && { warmUpMs: LATENCY_WARM_UP_MS }) }
        const { result, cpuSeconds, seconds } = await timed(cluster, () =>
          endToEnd(cluster.nodes[0], topic.name, load),
        )
        await verify(topic, ((load.warmUpMs + load.measureMs) * load.recordsPerSecond) / 1_000)
        return [result.p50Ms, result.p99Ms, cpuSeconds / seconds]
      }),
  }
}

function kafkajsApplication(disk: Disk): Scenario {
  const run = async (cluster: Cluster, topic: Topic, warmUpMs: number): Promise<Sample[]> => {
    const application = await connectKafkajs(cluster, topic.name)
    const warmUp = await application.send(warmUpMs)
    const { cpuSeconds, userSeconds, result } = await timed(cluster, () =>
      application.send(KAFKAJS.measureMs),
    )
    await application.close()
    await verify(topic, warmUp.length + result.length)

    const cpu = { total: (cpuSeconds * 1_000) / result.length, user: (userSeconds * 1_000) / result.length }
    return [cpu, percentile(result, 0.5), percentile(result, 0.99)]
  }
  return {
    nodes: 3,
    disk,
    rows: [
      { name: `kafkajs, ${disk} disk, cost of a record`, unit: 'CPU ms' },
      { name: `kafkajs, ${disk} disk, end-to-end p50`, unit: 'ms' },
      { name: `kafkajs, ${disk} disk, end-to-end p99`, unit: 'ms' },
    ],
    turn: (cluster, isWarmUp) =>
      onTopic(cluster, KAFKAJS.partitions, 'default', (topic) =>
        run(
          cluster,
          topic,
          isWarmUp
            ? KAFKAJS_FIRST_WARM_UP_MS[cluster.product === KAFKA ? 'kafka' : 'sluice']
            : KAFKAJS.warmUpMs,
        ),
      ),
  }
}

/** Batches of 1 KB. A turn has a fixed duration, because the brokers' rates differ many times over. */
function smallBatches(disk: Disk, durability: Durability): Scenario {
  const batches = { recordBytes: 100, batchRecords: 9, batches: 5_000, batchesPerRequest: 10 }
  const load: ProduceLoad = { acks: -1, connections: 4, inFlight: 5, codec: 'none', ...batches }
  const run = async (topic: Topic, forMs: number): Promise<Sample[]> => {
    // A log's first sync also covers its new files.
    const first = await produceAll(topic, { ...load, batches: 2 * SMALL_BATCHES.partitions })
    let records = 0
    const startedMs = performance.now()
    while (performance.now() - startedMs < forMs) records += await produceAll(topic, load)
    const rate = (records * load.recordBytes) / 1_000 / (performance.now() - startedMs)
    await verify(topic, first + records)
    return [rate]
  }
  return {
    nodes: 1,
    disk,
    rows: [
      {
        name: `Small batches, ${disk} disk, ${durability === 'sync' ? 'syncing' : 'no syncs'}`,
        unit: 'MB/s',
      },
    ],
    turn: (cluster, isWarmUp) =>
      onTopic(cluster, SMALL_BATCHES.partitions, durability, (topic) =>
        run(
          topic,
          isWarmUp
            ? SMALL_BATCHES.warmUpMs[cluster.product === KAFKA ? 'kafka' : 'sluice']
            : SMALL_BATCHES.measureMs,
        ),
      ),
  }
}

/** Leaves its partitions behind, so it is the last scenario on its cluster. */
const metadataOfAll: Scenario = {
  nodes: 1,
  rows: [{ name: 'Metadata for 11,000 partitions', unit: 'ms' }],
  async turn(cluster, isWarmUp) {
    for (let count = 0; isWarmUp && count < METADATA.topics; count++)
      await createTopic(cluster, METADATA.partitions, 'default')
    if (isWarmUp) await sleep(IDLE_MS)
    const frame = frameOf(metadata, 12, { topics: null })
    return await withLink(cluster.nodes[0], async (link) => {
      const { topics } = decode(metadata, 12, await link.send(frame))
      const led = topics.flatMap(({ partitions }) => partitions).filter(({ leaderId }) => leaderId === 1)
      if (led.length < METADATA.topics * METADATA.partitions)
        throw new Error(`Metadata lists ${led.length} leaders`)
      const requests = METADATA.requests * (isWarmUp ? 5 : 1)
      const { seconds } = await timed(cluster, async () => {
        for (let count = 0; count < requests; count++) await link.send(frame)
      })
      return [(seconds * 1_000) / requests]
    })
  },
}

const footprint: Scenario = {
  nodes: 1,
  rows: [
    { name: 'Start, until Metadata is served', unit: 'ms' },
    { name: 'Idle memory', unit: 'MB' },
  ],
  async turn({ product }, isWarmUp) {
    const fresh = await startCluster(product, 1)
    if (!isWarmUp) await sleep(IDLE_MS)
    const values = [fresh.startMs, fresh.residentMegabytes()]
    await fresh.close()
    return values
  },
}

const gracefulShutdown: Scenario = {
  nodes: 1,
  rows: [{ name: 'Graceful shutdown after 1 GiB without syncs', unit: 'ms' }],
  async turn({ product }) {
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
    return [stopMs]
  },
}

export const scenarios: readonly Scenario[] = [
  kafkajsApplication('local'),
  kafkajsApplication('cloud'),
  smallBatches('local', 'no sync'),
  smallBatches('local', 'sync'),
  smallBatches('cloud', 'sync'),
  footprint,
  gracefulShutdown,
  throughput({ partitions: 1, acks: 1, cpu: 'Produce, 1 partition, acks=1' }),
  throughput({ cpu: 'Produce, 10 partitions, acks=all', fetchCpu: 'Fetch history from the page cache' }),
  throughput({ ...SMALL_RECORDS, cpu: 'Produce, 100 B records' }),
  throughput({ partitions: 100, acks: 1, cpu: 'Produce, 100 partitions, acks=1' }),
  throughput({ partitions: 100, cpu: 'Produce, 100 partitions, acks=all' }),
  throughput({ connections: 1, inFlight: 1, acks: 1, cpu: 'Produce, one request in flight' }),
  throughput({ tailReaders: 3, cpu: 'Produce, with three consumers at the tail' }),
  throughput({ codec: 'lz4', cpu: 'Produce with lz4' }),
  throughput({ codec: 'snappy', cpu: 'Produce with snappy' }),
  throughput({ codec: 'zstd', cpu: 'Produce with zstd' }),
  throughput({ tls: true, cpu: 'Produce over TLS', fetchCpu: 'Fetch over TLS' }),
  throughput({ durability: 'sync', batches: 4_000, rate: 'Produce, both syncing' }),
  throughput({ durability: 'default', rate: 'Produce, default durability' }),
  latency('one node, acks=1', 1, 1, 'no sync'),
  metadataOfAll,
  throughput({ nodes: 3, cpu: 'Produce, three replicas' }),
  throughput({ nodes: 3, durability: 'default', rate: 'Produce, three replicas, default durability' }),
  latency('three replicas', 3, -1, 'no sync'),
  latency('three replicas, default durability', 3, -1, 'default'),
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
