/** Scenarios of programs that use kafkajs's API. */
import { until } from '../../../test/support/wait.ts'
import { holdMemory } from '../held-memory.ts'
import type { Cluster, Disk } from './cluster.ts'
import { startReplicatedWrites } from './floor.ts'
import {
  type Application,
  type ApplicationShape,
  connectApplication,
  type Library,
  loadClient,
} from './kafkajs-load.ts'
import { LARGE_RECORDS, prime, produceAll } from './loads.ts'
import {
  BURST_MS,
  bulkRows,
  bulkSamples,
  finish,
  type Load,
  percentiles,
  type Scenario,
  timed,
  type Variant,
} from './scenario.ts'
import {
  awaitInSync,
  createPlainTopic,
  createTopic,
  delayCommits,
  deleteTopic,
  electPreferredLeaders,
  findLeaders,
} from './topic.ts'

/** Those of a producer. */
export const KAFKAJS_PATHS: readonly Variant[] = ['gateway', 'shared address']

const PARTITIONS = 24
/** It covers the time in which the balancer brings a topic's leaders to its writers. */
const STEADY_WARM_UP_MS = 25_000
const KEYED = { recordsPerSend: 20, callers: 4, valueBytes: 280 }
const COMMIT_DELAY_MS = 100
const AFTER_RESTART_MS = 10_000
const BULK = {
  partitions: 24,
  valueBytes: 1_000,
  recordsPerSend: 500,
  sendsInFlight: 4,
  heldBytes: 256 * 1024 ** 2,
}
/** About 0.25 GB. */
const BACKLOG = { partitions: 12, batches: 3_840, readMsMax: 60_000 }

/** Single sends at a steady rate, which a group reads and commits. */
export function singleRecords(
  library: Library,
  disk: Disk,
  variants: readonly Variant[],
  {
    name = `${library}, single records, ${disk} disk`,
    partitions = PARTITIONS,
    ...shape
  }: ApplicationShape & { name?: string; partitions?: number } = {},
): Scenario {
  async function burst(processes: Pick<Cluster, 'cpuSeconds'>, { send }: Application) {
    const { cpuSeconds, result } = await timed(processes, () => send(BURST_MS))
    const count = result.latenciesMs.length
    const cost = { amount: cpuSeconds * 1_000, per: count }
    return { count, samples: [cost, ...percentiles(result.acksMs), ...percentiles(result.latenciesMs)] }
  }
  async function openFloor(): Promise<Load> {
    const floor = await startReplicatedWrites(disk)
    return {
      // The floor has no consumer, and so no end-to-end latency.
      burst: async () => (await burst(floor, floor)).samples.slice(0, 3),
      close: async () => void (await floor.close()),
    }
  }

  return {
    nodes: 3,
    disk,
    rows: [
      { name: `${name}, broker CPU`, unit: 'CPU ms' },
      { name: `${name}, acknowledgement p50`, unit: 'ms' },
      { name: `${name}, acknowledgement p99`, unit: 'ms' },
      { name: `${name}, end-to-end p50`, unit: 'ms' },
      { name: `${name}, end-to-end p99`, unit: 'ms' },
    ],
    variants,
    warmUpMs: { sluice: STEADY_WARM_UP_MS, kafka: 40_000 },
    measureMs: 90_000,
    async open(cluster, variant) {
      const topic = await createPlainTopic(cluster, partitions)
      if (variant === 'delayed commits') await delayCommits(cluster, topic, COMMIT_DELAY_MS)
      const connected = await connectApplication(cluster, library, topic, variant, shape)
      let records = 0
      return {
        async burst() {
          const { count, samples } = await burst(cluster, connected)
          records += count
          return samples
        },
        async close() {
          await connected.close()
          await finish(cluster, await findLeaders(cluster, topic), records)
        },
      }
    },
    openFloor,
  }
}

/** Two services with their own client ids. Both sizes of the topic get one rate, which kafkajs can sustain with the larger. */
export function twoServices(partitions: number): Scenario {
  const shape = {
    name: `kafkajs, two services, ${partitions} partitions`,
    partitions,
    sendsPerSecond: 80,
    hasOwnIds: true,
  }
  return {
    ...singleRecords('kafkajs', 'local', ['gateway'], shape),
    warmUpMs: { sluice: STEADY_WARM_UP_MS, kafka: 15_000 },
    measureMs: 25_000,
    openFloor: undefined,
  }
}

/** Each caller sends its next keyed records as soon as the last have been acknowledged. */
export const keyedSends: Scenario = {
  nodes: 3,
  rows: [
    { name: 'kafkajs, keyed sends, rate', unit: 'sends/s' },
    { name: 'kafkajs, keyed sends, broker CPU', unit: 'CPU ms' },
    { name: 'kafkajs, keyed sends, acknowledgement p50', unit: 'ms' },
    { name: 'kafkajs, keyed sends, acknowledgement p99', unit: 'ms' },
  ],
  variants: ['gateway'],
  warmUpMs: { sluice: STEADY_WARM_UP_MS, kafka: 30_000 },
  measureMs: 30_000,
  async open(cluster, variant) {
    const topic = await createPlainTopic(cluster, PARTITIONS)
    const producer = (await loadClient(cluster, 'kafkajs', topic, variant)).producer()
    const value = Buffer.alloc(KEYED.valueBytes)
    let records = 0
    await producer.connect()
    return {
      async burst() {
        const untilMs = performance.now() + BURST_MS
        const acksMs: number[] = []
        async function call(): Promise<void> {
          for (let startMs = performance.now(); startMs < untilMs; startMs = performance.now()) {
            const messages = Array.from({ length: KEYED.recordsPerSend }, () => ({
              key: String(records++),
              value,
            }))
            await producer.send({ topic, messages })
            acksMs.push(performance.now() - startMs)
          }
        }
        const { seconds, cpuSeconds } = await timed(cluster, () =>
          Promise.all(Array.from({ length: KEYED.callers }, call)),
        )
        const count = acksMs.length
        return [
          { amount: count, per: seconds },
          { amount: cpuSeconds * 1_000, per: count },
          ...percentiles(acksMs),
        ]
      },
      async close() {
        await producer.disconnect()
        await finish(cluster, await findLeaders(cluster, topic), records)
      },
    }
  },
}

/** Each burst has a topic of its own, so that no earlier burst is written back meanwhile. */
export const bulkWrites: Scenario = {
  nodes: 3,
  rows: bulkRows('kafkajs, bulk writes'),
  variants: KAFKAJS_PATHS,
  warmUpMs: { sluice: 1_000, kafka: 6_000 },
  measureMs: 85_000,
  async open(cluster, variant) {
    const client = await loadClient(cluster, 'kafkajs', 'bulk', variant)
    const messages = Array(BULK.recordsPerSend).fill({ value: Buffer.alloc(BULK.valueBytes) })
    return {
      async burst() {
        const topic = await createTopic(cluster, BULK.partitions, 'default')
        const primed = await prime(topic)
        // An earlier producer would create its deleted topic again. The first send fetches the metadata and connects.
        const producer = client.producer()
        await producer.connect()
        await producer.send({ topic: topic.name, messages })
        await (await holdMemory(BULK.heldBytes))()

        const untilMs = performance.now() + BURST_MS
        let records = 0
        async function sendAll(): Promise<void> {
          while (performance.now() < untilMs) {
            await producer.send({ topic: topic.name, messages })
            records += messages.length
          }
        }
        const cost = await timed(cluster, () =>
          Promise.all(Array.from({ length: BULK.sendsInFlight }, sendAll)),
        ).finally(() => producer.disconnect())
        await finish(cluster, topic, primed + messages.length + records)
        return bulkSamples(records * BULK.valueBytes, cost)
      },
    }
  },
}

/** In each burst a new group reads the whole topic. The time counts from when its member has joined. */
export const backlog: Scenario = {
  nodes: 3,
  rows: bulkRows('kafkajs, reading a backlog'),
  variants: [...KAFKAJS_PATHS, 'direct'],
  warmUpMs: { sluice: 2_000, kafka: 6_000 },
  measureMs: 75_000,
  async open(cluster, variant) {
    // Synced, so that it is not written back during a burst.
    const topic = await createTopic(cluster, BACKLOG.partitions, 'sync')
    const load = { connections: 1, inFlight: 5, batches: BACKLOG.batches, batchesPerRequest: 4 }
    const records = await produceAll(topic, { acks: -1, codec: 'none', ...load, ...LARGE_RECORDS })
    let groupCount = 0
    return {
      async burst() {
        const client = await loadClient(cluster, 'kafkajs', `${topic.name}-${groupCount++}`, variant)
        // `disconnect` takes as long as this wait.
        const consumer = client.consumer({ maxWaitTimeInMs: 250 })
        const nextOffsets: number[] = Array(BACKLOG.partitions).fill(0)
        let readCount = 0
        let isInOrder = true
        async function eachBatch({ batch: { partition, messages } }): Promise<void> {
          isInOrder &&= Number(messages[0].offset) === nextOffsets[partition]
          nextOffsets[partition] += messages.length
          readCount += messages.length
        }

        await consumer.subscribe({ topic: topic.name, fromBeginning: true })
        await consumer.run({ eachBatch })
        const cost = await timed(cluster, () =>
          until('the group has read the backlog', BACKLOG.readMsMax, () => readCount >= records, 5),
        ).finally(() => consumer.disconnect())
        if (!isInOrder || readCount !== records) throw new Error('The group skipped or repeated records')
        return bulkSamples(records * LARGE_RECORDS.recordBytes, cost)
      },
      close: () => deleteTopic(cluster, topic),
    }
  },
}

/**
 * A rolling restart. In each burst the application goes on while the next node restarts and catches up. It is measured from when
 * that node leads again. No node gets fully warm, so the warm figures are those of the application's own rows.
 */
export const restart: Scenario = {
  nodes: 3,
  rows: [
    { name: 'After a restart, end-to-end p50', unit: 'ms' },
    { name: 'After a restart, end-to-end p99', unit: 'ms' },
  ],
  measureMs: 600_000,
  async open(cluster) {
    const topic = await createTopic(cluster, PARTITIONS, 'default')
    const { send, close } = await connectApplication(cluster, 'replacement', topic.name, 'default')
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
