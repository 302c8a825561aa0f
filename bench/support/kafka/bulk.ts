/** Scenarios of prebuilt batches. */
import { holdMemory } from '../held-memory.ts'
import { endToEnd } from '../latency.ts'
import type { Cluster, Disk } from './cluster.ts'
import { copyToFile, openCachedFile } from './floor.ts'
import { consume, LARGE_RECORDS, type ProduceLoad, prime, produceAll, verify } from './loads.ts'
import { BURST_MS, bulkRows, bulkSamples, finish, percentiles, type Scenario, timed } from './scenario.ts'
import type { Sample } from './statistics.ts'
import { createTopic, type Durability, deleteTopic } from './topic.ts'

interface Throughput extends Partial<ProduceLoad> {
  readonly nodes?: 3
  readonly disk?: 'cloud'
  readonly partitions?: number
  readonly durability?: Durability
  /** Also reports the cost of reading the records back. */
  readonly tls?: true
  readonly tailReaders?: number
}

/** About 0.13 GB of values, or half of that on each of three nodes. */
const BATCHES = { 1: 2_000, 3: 1_000 }
const HELD_BYTES = 256 * 1024 ** 2
/** The load is a new process in each burst, which needs a warm-up of its own. */
const STEADY_STREAM = { recordsPerSecond: 10_000, warmUpMs: 500, measureMs: BURST_MS, listsAll: true }
const SMALL_BATCH_PARTITIONS = 100
/** About 0.5 GB, most of it beyond the tail that the broker reads on its event loop. */
const HISTORY = { partitions: 4, records: 8_000 * LARGE_RECORDS.batchRecords }
const HISTORY_BYTES = HISTORY.records * LARGE_RECORDS.recordBytes
/** A batch for each of them fits into the 1 MiB of Java's `max.request.size`. */
const FAST_CLIENT_PARTITIONS = 12

/** Each burst has a topic of its own, so that no earlier burst is written back meanwhile. */
export function throughput(name: string, options: Throughput): Scenario {
  const { nodes = 1, partitions = nodes === 1 ? 10 : 6, durability = 'no sync', tailReaders = 0 } = options
  const load: ProduceLoad = {
    acks: -1,
    connections: nodes === 1 ? 4 : 2,
    inFlight: 5,
    codec: 'none',
    batches: BATCHES[nodes],
    ...LARGE_RECORDS,
    ...options,
  }
  const records = load.batches * load.batchRecords
  const bytes = records * load.recordBytes

  async function burst(cluster: Cluster, isSyncing: boolean): Promise<Sample[]> {
    const plain = await createTopic(cluster, partitions, isSyncing ? 'sync' : durability)
    const topic = options.tls
      ? { ...plain, leaders: [{ ...plain.leaders[0], endpoint: cluster.tls }] }
      : plain
    const primed = nodes === 1 ? 0 : await prime(topic)
    await (await holdMemory(HELD_BYTES))()
    const tail = (): Promise<void> => consume(topic.name, topic.leaders[0], records)
    const written = await timed(cluster, () =>
      Promise.all([produceAll(topic, load), ...Array.from({ length: tailReaders }, tail)]),
    )
    const read = await timed(cluster, () => verify(topic, primed + records))
    await deleteTopic(cluster, topic)
    return [...bulkSamples(bytes, written), ...bulkSamples(bytes, read)]
  }
  async function floorBurst(): Promise<Sample[]> {
    await (await holdMemory(HELD_BYTES))()
    return bulkSamples(bytes, await copyToFile(bytes / 1e9, durability !== 'no sync'))
  }

  const isPlain = nodes === 1 && load.codec === 'none' && !options.tls && !options.disk && tailReaders === 0
  return {
    nodes,
    disk: options.disk,
    rows: [...bulkRows(name), ...(options.tls ? bulkRows('Fetch over TLS') : [])],
    kafkaVariants: isPlain && durability === 'default' ? ['default', 'syncing'] : ['default'],
    warmUpMs: { sluice: 2_000, kafka: 4_000 },
    measureMs: 45_000,
    open: async (cluster, variant) => ({ burst: () => burst(cluster, variant === 'syncing') }),
    openFloor: isPlain ? async () => ({ burst: floorBurst }) : undefined,
  }
}

/**
 * Sends as Java's producer does when it has a backlog: one connection to each broker, five requests in flight on each, and in each
 * request a batch for every partition of that broker. A shared address is one broker.
 */
export const fastClient: Scenario = {
  nodes: 3,
  rows: bulkRows('Fast client, bulk writes'),
  variants: ['direct', 'shared address'],
  warmUpMs: { sluice: 3_000, kafka: 10_000 },
  measureMs: 65_000,
  open: async (cluster, variant) => ({
    async burst() {
      const topic = await createTopic(cluster, FAST_CLIENT_PARTITIONS, 'default')
      const partitions = topic.leaders.flatMap((leader) => leader.partitions).sort((a, b) => a - b)
      const leaders = variant === 'direct' ? topic.leaders : [{ endpoint: cluster.shared[0], partitions }]
      const load: ProduceLoad = {
        acks: -1,
        connections: 1,
        inFlight: 5,
        codec: 'none',
        batches: Number.POSITIVE_INFINITY,
        forMs: BURST_MS,
        batchesPerRequest: leaders[0].partitions.length,
        ...LARGE_RECORDS,
      }
      const primed = await prime(topic)
      await (await holdMemory(2 * HELD_BYTES))()
      const written = await timed(cluster, () => produceAll({ ...topic, leaders }, load))
      await finish(cluster, topic, primed + written.result)
      return bulkSamples(written.result * load.recordBytes, written)
    },
  }),
}

export function history(batchKiB: number): Scenario {
  // Records of 1 KiB, and room for their headers.
  const batchRecords = batchKiB - 1
  const batches = Math.round(HISTORY.records / batchRecords)
  return {
    nodes: 1,
    rows: bulkRows(`Fetch history, batches of ${batchKiB} KiB`),
    warmUpMs: { sluice: 5_000, kafka: 10_000 },
    measureMs: 30_000,
    async open(cluster) {
      const topic = await createTopic(cluster, HISTORY.partitions, 'sync')
      const load = { connections: 4, inFlight: 5, ...LARGE_RECORDS, batchRecords, batches }
      const records = await produceAll(topic, { acks: -1, codec: 'none', ...load })
      return {
        burst: async () => bulkSamples(HISTORY_BYTES, await timed(cluster, () => verify(topic, records))),
        close: () => deleteTopic(cluster, topic),
      }
    },
    async openFloor() {
      const file = await openCachedFile(HISTORY_BYTES / 1e9)
      return {
        burst: async () => bulkSamples(HISTORY_BYTES, await file.send()),
        close: async () => file.close(),
      }
    },
  }
}

export function steadyStream(name: string, nodes: 1 | 3, acks: 1 | -1, durability: Durability): Scenario {
  const burstRecords = ((STEADY_STREAM.warmUpMs + BURST_MS) * STEADY_STREAM.recordsPerSecond) / 1_000
  return {
    nodes,
    rows: [
      { name: `End-to-end p50, ${name}`, unit: 'ms' },
      { name: `End-to-end p99, ${name}`, unit: 'ms' },
      { name: `Busy cores, ${name}`, unit: 'cores' },
    ],
    warmUpMs: { sluice: 30_000, kafka: 30_000 },
    measureMs: 120_000,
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

/** Batches of 1 KB. A burst has a fixed duration, because the brokers' rates differ many times over. */
export function smallBatches(disk: Disk, durability: Durability): Scenario {
  const load: ProduceLoad = {
    acks: -1,
    connections: 4,
    inFlight: 5,
    codec: 'none',
    recordBytes: 100,
    batchRecords: 9,
    batches: Number.POSITIVE_INFINITY,
    forMs: BURST_MS,
    batchesPerRequest: 10,
  }
  return {
    nodes: 1,
    disk,
    rows: bulkRows(`Small batches, ${disk} disk${durability === 'default' ? '' : `, ${durability}`}`),
    kafkaVariants: durability === 'default' ? ['default', 'syncing'] : ['default'],
    warmUpMs: { sluice: 4_000, kafka: 8_000 },
    measureMs: 25_000,
    async open(cluster, variant) {
      const topic = await createTopic(
        cluster,
        SMALL_BATCH_PARTITIONS,
        variant === 'syncing' ? 'sync' : durability,
      )
      let records = 0
      return {
        async burst() {
          const written = await timed(cluster, () => produceAll(topic, load))
          records += written.result
          return bulkSamples(written.result * load.recordBytes, written)
        },
        close: () => finish(cluster, topic, records),
      }
    },
  }
}
